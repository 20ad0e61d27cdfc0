package tpm

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm"
)

// A thief knows this too.
var (
	BindingAt   = bindingHandle
	IdentityAt  = identityHandle
	TransportAt = transportHandle
	ApprovalRef = []byte(approvalRef)
	Parse       = parseSealedObject
	Storage     = storageKeyTemplate
	Receiver    = transportKeyTemplate
	PointOf     = parsePoint
	OnlyTo      = duplicationPolicy
	Verifying   = verifyingKeyTemplate
)

// ReceiverBranches are those of a transport key's policy.
var ReceiverBranches = [][]byte{importPolicy, loadPolicy}

type Stored = sealedObject

var Leaks = checkFirmwareLeak

// UseFormerPIN locks new keys as earlier releases did.
func (b *Backend) UseFormerPIN() { b.pin = b.legacyPIN }

// SkipWaits makes each health check a full one, and ends all patience with the direct device. The test must not be parallel.
func SkipWaits(t *testing.T) {
	for _, wait := range []*time.Duration{&recheckEvery, &borrowPatience, &directDeviceWait} {
		before := *wait
		*wait = 0
		t.Cleanup(func() { *wait = before })
	}
}

// ReplaceDevices has a function open what isn't a socket.
func ReplaceDevices(t *testing.T, open func(string) (transport.TPMCloser, error)) {
	before := openDevice
	openDevice = open
	t.Cleanup(func() { openDevice = before })
}

// CopyRecords returns a function that writes the present records of days again.
func (b *Backend) CopyRecords(t *testing.T) (putBack func()) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := b.readCalendar()
	check(err)
	copies := map[tpm2.TPMHandle][]byte{}
	for _, e := range c {
		if e.kind == recordEntry {
			_, copies[e.index.NVIndex], err = b.tpm.readIndex(e.index)
			check(err)
		}
	}
	return func() {
		for at, record := range copies {
			check(errors.Join(b.tpm.deleteIndex(recordIndex(at)), b.tpm.defineAndWriteIndex(recordIndex(at), record)))
		}
	}
}

// OpenWithoutLooking is OpenDay for a thief, who leaves it to the TPM to look at the counter.
func (b *Backend) OpenWithoutLooking(day uint32, sealed []byte) error {
	c, err := b.readCalendar()
	if err != nil {
		return err
	}
	e := c.entriesOfDay(day)[0]
	e.limit = math.MaxUint64
	key, err := b.loadDayKey(c, e)
	if err != nil {
		return err
	}
	defer b.tpm.flush(key.handle)
	_, err = hsm.OpenDaySecret(day, key, sealed)
	return err
}
