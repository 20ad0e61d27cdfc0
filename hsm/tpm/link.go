package tpm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/internal/activity"
)

// link is the connection to a TPM. A failure of the connection is hsm.ErrGone; all other errors are the TPM's answers.
type link struct {
	transport     transport.TPMCloser // nil: closed
	ownerPassword []byte              // see loadOwnerPassword
	meter         *activity.Meter
	isManaged     bool // it goes through the kernel's resource manager
	// wasSessionRefused, unless it is nil, says how the last try to start a session has ended.
	wasSessionRefused *atomic.Bool
}

func isSocket(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeSocket != 0
}

// dial opens a device, or the Unix socket of a TPM in software.
func dial(path string) (link, error) {
	open := openDevice
	if isSocket(path) {
		open = openSocket
	}
	t, err := open(path)
	if errors.Is(err, syscall.EBUSY) {
		err = fmt.Errorf("%w: only one program at a time can open this device; stop the other one, or use /dev/tpmrm0", err)
	}
	if err != nil {
		return link{}, fmt.Errorf("opening the TPM: %w: %w", hsm.ErrGone, err)
	}
	return link{transport: t, meter: new(activity.Meter), isManaged: strings.HasPrefix(path, "/dev/tpmrm")}, nil
}

// dialShared opens a TPM that a Backend may have open. Linux opens /dev/tpm0 only once, but /dev/tpmrm0 leads to the same chip.
func dialShared(path string) (link, error) {
	l, err := dial(path)
	if number, ok := strings.CutPrefix(path, "/dev/tpm"); ok && errors.Is(err, syscall.EBUSY) {
		return dial("/dev/tpmrm" + number)
	}
	return l, err
}

// useResourceManager sends a link's commands to /dev/tpmrm0 instead of /dev/tpm0, until restore is called. It is for
// work that loads three objects: Linux disables a TPM that has no room for its own key (tpm2_load_null).
func (l *link) useResourceManager(path string) (restore func()) {
	shared, err := dialShared(path)
	if err != nil {
		return func() {}
	}

	direct := l.transport
	l.transport = shared.transport
	return func() {
		l.transport = direct
		_ = shared.Close()
	}
}

// Dial opens a raw connection to a TPM, even one that a Backend has open.
func Dial(path string) (transport.TPMCloser, error) {
	l, err := dialShared(path)
	if err != nil {
		return nil, err
	}
	return &l, nil
}

// testingTime is how long a TPM may test itself after it was powered up.
const testingTime = 5 * time.Second

// Each command and each response begins with a header: a tag, the size, and the code.
const headerSize, codeOffset = 10, 6

// readCode returns the code of a command or of a response, or 0 if it has no header.
func readCode(message []byte) uint32 {
	if len(message) < headerSize {
		return 0
	}
	return binary.BigEndian.Uint32(message[codeOffset:])
}

// kindOfCommand says how long a TPM may take for a command. A write to its flash memory may have to erase blocks first.
// TPM2_Create is ordinary, because a serving node creates only HMAC keys with it.
func kindOfCommand(command []byte) activity.Kind {
	switch tpm2.TPMCC(readCode(command)) {
	case tpm2.TPMCCCreatePrimary, tpm2.TPMCCEvictControl, tpm2.TPMCCNVDefineSpace, tpm2.TPMCCNVUndefineSpace,
		tpm2.TPMCCNVWrite, tpm2.TPMCCNVIncrement:
		return activity.Lengthy
	}
	return activity.Ordinary
}

// Activity returns the count of the TPM's commands, by which an hsm.Pool tells whether it still answers.
func (b *Backend) Activity() *activity.Meter { return &b.meter }

// Send sends a command. go-tpm sends it again when the answer is TPM_RC_RETRY.
func (l link) Send(command []byte) ([]byte, error) {
	response, err := l.sendUntilReady(command)
	if tpm2.TPMCC(readCode(command)) != tpm2.TPMCCStartAuthSession {
		return response, err
	}

	if errors.Is(err, syscall.EFAULT) { // Linux's answer if it can't save the session (tpm2_save_context)
		err = errSessionNotSaved
	}
	if l.wasSessionRefused != nil {
		l.wasSessionRefused.Store(IsSessionRefused(err) || IsSessionRefused(tpm2.TPMRC(readCode(response))))
	}
	return response, err
}

// sendUntilReady sends a command, and repeats it while the TPM tests itself.
func (l link) sendUntilReady(command []byte) ([]byte, error) {
	if l.transport == nil {
		return nil, fmt.Errorf("asking the TPM: it is not open: %w", hsm.ErrGone)
	}
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		pending := l.meter.Begin(kindOfCommand(command))
		response, err := l.transport.Send(command)
		pending.End()
		if err != nil {
			return nil, fmt.Errorf("asking the TPM: %w: %w", hsm.ErrGone, err)
		}
		if response == nil { // go-tpm has given up
			return nil, fmt.Errorf("asking the TPM: %w: it keeps answering %w", hsm.ErrGone, tpm2.TPMRCRetry)
		}
		if len(response) < headerSize {
			return nil, fmt.Errorf("asking the TPM: %w: its response has only %d bytes", hsm.ErrGone, len(response))
		}
		switch code := tpm2.TPMRC(readCode(response)); code {
		case tpm2.TPMRCYielded, tpm2.TPMRCTesting:
			if time.Since(began) < testingTime {
				continue
			}
		case tpm2.TPMRCFailure:
			return nil, fmt.Errorf("asking the TPM: %w: it is in failure mode, and refuses commands until it is reset: restart the "+
				"machine, and update the TPM's firmware if it happens again (%w)", hsm.ErrGone, code)
		case tpm2.TPMRCInitialize:
			return nil, fmt.Errorf("asking the TPM: %w: %w", hsm.ErrGone, code)
		}
		return response, nil
	}
}

// Close closes the connection, and wipes the owner's password. It may be called more than once.
func (l *link) Close() error {
	if l.transport == nil {
		return nil
	}
	defer func() { clear(l.ownerPassword); *l = link{} }()
	return l.transport.Close()
}

// flush unloads an object. If that fails, the next start unloads it.
func (l link) flush(h tpm2.TPMHandle) { _, _ = tpm2.FlushContext{FlushHandle: h}.Execute(l) }

// listHandles lists the handles of one kind, beginning with from.
func (l link) listHandles(from tpm2.TPMHandle) (all []tpm2.TPMHandle, _ error) {
	for {
		r, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: uint32(from), PropertyCount: 64}.Execute(l)
		if err != nil {
			return nil, fmt.Errorf("listing what is in the TPM: %w", err)
		}
		list, err := r.CapabilityData.Data.Handles()
		if err != nil {
			return nil, fmt.Errorf("listing what is in the TPM: %w", err)
		}
		all = append(all, list.Handle...)
		if !r.MoreData || len(list.Handle) == 0 || all[len(all)-1] < from {
			return all, nil
		}
		from = all[len(all)-1] + 1
	}
}

// readProperty reads one of the numbers that describe the TPM.
func (l link) readProperty(which tpm2.TPMPT) (uint32, error) {
	r, err := tpm2.GetCapability{Capability: tpm2.TPMCapTPMProperties, Property: uint32(which), PropertyCount: 1}.Execute(l)
	if err != nil {
		return 0, fmt.Errorf("asking for the TPM's limits: %w", err)
	}
	list, err := r.CapabilityData.Data.TPMProperties()
	if err != nil {
		return 0, fmt.Errorf("asking for the TPM's limits: %w", err)
	}
	if len(list.TPMProperty) == 0 || list.TPMProperty[0].Property != which {
		return 0, fmt.Errorf("asking for the TPM's limits: it has no property %#x", uint32(which))
	}
	return list.TPMProperty[0].Value, nil
}
