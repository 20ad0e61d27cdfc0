package tpm

import (
	"bytes"
	"errors"

	"github.com/google/go-tpm/tpm2"
)

// heldKey is the most recently used HMAC key. It stays loaded in the TPM, so that the MACs of several time steps need
// only one load. Rest, or any other use of the TPM, unloads it.
type heldKey struct {
	object
	stored     sealedObject
	keyVersion uint32
	borrowed   *link // the direct device, through which it was loaded; nil: it was loaded through the backend's own link
}

func (h *heldKey) is(keyVersion uint32, s sealedObject) bool {
	return h.keyVersion == keyVersion && bytes.Equal(h.stored.Private, s.Private) && bytes.Equal(h.stored.Public, s.Public)
}

// computeMACs returns the MAC of each message under a sealed key.
func (b *Backend) computeMACs(under uint32, s sealedObject, auth []byte, messages [][]byte) (macs [][]byte, err error) {
	macs = make([][]byte, len(messages))
	for i, m := range messages {
		if macs[i], err = b.computeMAC(under, s, auth, m); err != nil {
			return nil, translateTagError(err)
		}
	}
	return macs, nil
}

func (b *Backend) computeMAC(under uint32, s sealedObject, auth, message []byte) ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	mayBorrow := len(message) <= maxHMAC // a longer one needs a second object, and other programs need that slot
	canReuse := b.held != nil && b.held.is(under, s) && (mayBorrow || b.held.borrowed == nil)
	if !canReuse {
		b.flushHeldKey()
		if err := b.holdKey(under, s, mayBorrow); err != nil {
			return nil, err
		}
	}

	via := &b.tpm
	if b.held.borrowed != nil {
		via = b.held.borrowed
	}
	mac, err := via.computeHMAC(b.held.object, auth, message)
	if err != nil {
		b.flushHeldKey()
	}
	return mac, err
}

// holdKey loads a sealed key, and sets b.held.
func (b *Backend) holdKey(under uint32, s sealedObject, mayBorrow bool) error {
	parent, err := b.findWrappingKey(under)
	if err != nil {
		return err
	}

	held := &heldKey{stored: s, keyVersion: under}
	isParentPersistent := tpm2.TPMHT(parent.handle>>24) == tpm2.TPMHTPersistent // a trial's exists only in its own file
	if mayBorrow && isParentPersistent {
		held.borrowed = b.borrowDirectDevice()
	}

	if held.borrowed == nil {
		held.object, err = b.tpm.loadObject(parent, s)
	} else {
		held.object, err = b.loadThroughDirectDevice(held.borrowed, parent, s)
	}
	if err == nil {
		b.held = held
	}
	return err
}

// loadThroughDirectDevice loads a key, and makes room for it if a killed borrower has left some. After a failure, it gives
// the device back.
func (b *Backend) loadThroughDirectDevice(direct *link, parent object, s sealedObject) (object, error) {
	key, err := direct.loadObject(parent, s)
	if errors.Is(err, tpm2.TPMRCObjectMemory) && direct.flushOwnLeftovers() == nil {
		key, err = direct.loadObject(parent, s)
	}

	if err != nil {
		_ = direct.Close()
	}
	return key, err
}

// lockAndFlush locks b.mu and unloads the held key, for work that may need all the room in the TPM.
func (b *Backend) lockAndFlush() {
	b.mu.Lock()
	b.flushHeldKey()
}

// flushHeldKey unloads the held key, if there is one, and gives the direct device back.
func (b *Backend) flushHeldKey() {
	held := b.held
	b.held = nil

	switch {
	case held == nil:
	case held.borrowed == nil:
		b.tpm.flush(held.handle)
	default:
		if _, err := (tpm2.FlushContext{FlushHandle: held.handle}).Execute(held.borrowed); err != nil {
			b.borrowing.mayHaveLeftover = true
		}
		_ = held.borrowed.Close()
	}
}

// Rest unloads the seed that was used last. An hsm.Pool calls it after each of its calls.
func (b *Backend) Rest() {
	b.lockAndFlush()
	defer b.mu.Unlock()
}
