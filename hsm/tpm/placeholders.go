package tpm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// A placeholder is a persistent key or an NV index that a check stores for a moment, instead of one of a node's. It has
// a handle in one of these two ranges, and placeholderMark as its policy. So whatever a killed check has left can be
// recognised, and no node mistakes it for its own.
const (
	firstPlaceholderKey   tpm2.TPMHandle = 0x81540100
	firstPlaceholderIndex tpm2.TPMHandle = 0x01530100
	placeholderRangeSize                 = 0x100
)

var placeholderMark = sha256.Sum256([]byte("strongroom/placeholder/v1"))

// maxWriteWait is how long a check waits for a TPM that delays a write to protect its memory from wear.
const maxWriteWait = 30 * time.Second

// retryDelayedWrite repeats a write while the TPM asks for that. A node writes a few times a day, but a check writes
// dozens of times in a row, just before the node stores its first keys.
func retryDelayedWrite(write func() error) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := write(); !isWriteDelayed(err) || time.Since(began) > maxWriteWait {
			return err
		}
	}
}

func isWriteDelayed(err error) bool {
	return errors.Is(err, tpm2.TPMRCNVRate) || errors.Is(err, tpm2.TPMRCNVUnavailable)
}

// storePlaceholderKey stores a copy of a loaded key, whose policy must be placeholderMark.
func (l link) storePlaceholderKey(key object) (stored object, err error) {
	stored = key
	if stored.handle, err = l.findPlaceholderHandle(firstPlaceholderKey); err != nil {
		return object{}, err
	}
	return stored, retryDelayedWrite(func() error { return l.evictControl(key, stored.handle) })
}

// storePlaceholderIndex defines an index of the same type and size as a template.
func (l link) storePlaceholderIndex(template tpm2.TPMSNVPublic) (err error) {
	template.AuthPolicy.Buffer = placeholderMark[:]
	if template.NVIndex, err = l.findPlaceholderHandle(firstPlaceholderIndex); err != nil {
		return err
	}
	return retryDelayedWrite(func() error { return l.defineSpace(template) })
}

// findPlaceholderHandle returns the first free handle of a range.
func (l link) findPlaceholderHandle(first tpm2.TPMHandle) (tpm2.TPMHandle, error) {
	taken, err := l.listHandles(first)
	if err != nil {
		return 0, err
	}
	for handle := first; handle < first+placeholderRangeSize; handle++ {
		if !slices.Contains(taken, handle) {
			return handle, nil
		}
	}
	return 0, tpm2.TPMRCNVSpace
}

// removePlaceholders destroys all placeholders, also those of other processes, and returns their number.
func (l link) removePlaceholders() (removed int, _ error) {
	for _, first := range []tpm2.TPMHandle{firstPlaceholderIndex, firstPlaceholderKey} {
		handles, err := l.listHandles(first)
		if err != nil {
			return removed, err
		}

		// The newest goes first, because a TPM may close a gap by writing all later entries again.
		for _, handle := range slices.Backward(handles) {
			if handle >= first+placeholderRangeSize {
				continue
			}
			switch err := retryDelayedWrite(func() error { return l.removePlaceholder(handle) }); {
			case err == nil:
				removed++
			case !errors.Is(err, errForeign) && !errors.Is(err, hsm.ErrNoKey) && !errors.Is(err, tpm2.TPMRCHandle):
				return removed, err
			}
		}
	}
	return removed, nil
}

// removePlaceholder destroys the key or index at a handle, or returns errForeign if that isn't a placeholder.
func (l link) removePlaceholder(handle tpm2.TPMHandle) error {
	if handle >= firstPlaceholderKey {
		key, err := l.findPersistentKey(handle)
		if err != nil {
			return err
		}
		if !bytes.Equal(key.public.AuthPolicy.Buffer, placeholderMark[:]) {
			return errForeign
		}
		return l.evictControl(key, handle)
	}

	index, err := l.findAnyIndex(handle)
	if err != nil {
		return err
	}
	if !bytes.Equal(index.public.AuthPolicy.Buffer, placeholderMark[:]) {
		return errForeign
	}
	return l.deleteIndex(index.public)
}

// displacePlaceholders stores a real key or index. If the TPM is full, it removes any placeholders and tries again.
// Otherwise, a check that runs at the same time, or was killed, could make a join or a rotation fail.
func (l link) displacePlaceholders(store func() error) error {
	if err := store(); !errors.Is(err, tpm2.TPMRCNVSpace) {
		return err
	}
	if _, err := l.removePlaceholders(); err != nil {
		return err
	}
	return store()
}
