package tpm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/go-tpm/tpm2"
)

// borrowing is the state of a Backend that borrows the direct device, /dev/tpm0, for the MACs under one key at a time.
// Through /dev/tpmrm0, Linux would load, save and unload that key around each command. SHARING.md has the rules.
type borrowing struct {
	device string // empty: the backend doesn't borrow
	// mayHaveLeftover is true if a key of this process, or of a killed one, may still be loaded. Backend.mu guards it.
	mayHaveLeftover bool

	failures  atomic.Uint64
	firstFail atomic.Pointer[borrowFailure] // since the last success; nil: there was none
}

type borrowFailure struct {
	at    time.Time
	cause error
}

// borrowPatience is how long borrowing may fail before that is a warning. Other programs can have the device for a moment.
var borrowPatience = 10 * time.Second

// DirectDevice returns the device that leads to the same chip as path, without the kernel's resource manager.
// It returns false if path is not that of a resource manager.
func DirectDevice(path string) (string, bool) {
	number, isManaged := strings.CutPrefix(path, "/dev/tpmrm")
	if !isManaged || isSocket(path) {
		return "", false
	}
	return "/dev/tpm" + number, true
}

// borrowDirectDevice returns a link to the direct device, which the caller closes. It returns nil if the backend doesn't
// borrow, or if the device is busy or forbidden. The caller holds mu.
func (b *Backend) borrowDirectDevice() *link {
	state := &b.borrowing
	if state.device == "" {
		return nil
	}

	opened, err := openDevice(state.device)
	if err != nil {
		state.failures.Add(1)
		state.firstFail.CompareAndSwap(nil, &borrowFailure{at: time.Now(), cause: err})
		return nil
	}
	state.firstFail.Store(nil)

	direct := &link{transport: opened, meter: &b.meter}
	if state.mayHaveLeftover {
		state.mayHaveLeftover = direct.flushOwnLeftovers() != nil
	}
	return direct
}

// CountBorrowFailures says how often the direct device couldn't be borrowed.
func (b *Backend) CountBorrowFailures() uint64 { return b.borrowing.failures.Load() }

// describeFailure returns a warning if the direct device has been unavailable for a while, and otherwise nothing.
func (state *borrowing) describeFailure() string {
	failure := state.firstFail.Load()
	if failure == nil || time.Since(failure.at) < borrowPatience {
		return ""
	}

	cure := "Give the module's service access to it"
	if errors.Is(failure.cause, syscall.EBUSY) {
		cure = "Stop the program that keeps it open, or set module.never_borrow"
	}
	return fmt.Sprintf("sign-ins take the TPM at least three times as long, because the node can't borrow %s (%v). "+
		`%s. See "Share the TPM" in tpm.md`, state.device, failure.cause, cure)
}

// directDeviceWait is how long a check waits for the direct device. A node under full load gives it up while it signs its log.
var directDeviceWait = 6 * time.Second

// awaitDirectDevice opens the direct device, and waits for it if a node is borrowing it. While it is open, no node keeps
// a key loaded, so the caller has all of the TPM's slots.
func awaitDirectDevice(device string) (link, error) {
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		direct, err := dial(device)
		if errors.Is(err, syscall.EBUSY) && time.Since(began) < directDeviceWait {
			continue
		}
		if err != nil {
			return link{}, err
		}

		if err := direct.flushOwnLeftovers(); err != nil {
			return link{}, errors.Join(err, direct.Close())
		}
		return direct, nil
	}
}

// pauseBorrowers makes a node on the same TPM use the resource manager until resume is called. It is for work that loads
// three objects. If the direct device isn't available, that work can still succeed, so there is no error.
func pauseBorrowers(path string) (resume func()) {
	var direct link
	if device, hasDirectDevice := DirectDevice(path); hasDirectDevice {
		direct, _ = awaitDirectDevice(device)
	}
	return func() { _ = direct.Close() }
}

// flushOwnLeftovers unloads what a borrower has left in the TPM when it was killed. The objects and sessions of other
// programs stay. The link must be to the direct device: while that is open, no living borrower has a key loaded.
func (l link) flushOwnLeftovers() error {
	loaded, err := l.listHandles(firstLoadedObject)
	if err != nil || len(loaded) == 0 {
		return err
	}
	parents, err := l.readQualifiedNamesOfParents()
	if err != nil {
		return err
	}

	for _, handle := range loaded {
		found, err := tpm2.ReadPublic{ObjectHandle: handle}.Execute(l)
		if errors.Is(err, tpm2.TPMRCSequence) { // another program's hash, which has no public area
			continue
		}
		if err != nil {
			return fmt.Errorf("reading an object that was left in the TPM: %w", err)
		}

		isOwn := slices.ContainsFunc(parents, func(parent []byte) bool { return isChildOf(parent, found) })
		if !isOwn {
			continue
		}
		if _, err := (tpm2.FlushContext{FlushHandle: handle}).Execute(l); err != nil {
			return fmt.Errorf("unloading a key that was left in the TPM: %w", err)
		}
	}
	return nil
}

// readQualifiedNamesOfParents returns the qualified names of the keys under which a borrower loads: the wrapping keys,
// and the placeholders that stand in for them in a check.
func (l link) readQualifiedNamesOfParents() (names [][]byte, _ error) {
	handles, err := l.listHandles(bindingHandle + 1)
	if err != nil {
		return nil, err
	}

	for _, handle := range handles {
		if handle >= firstPlaceholderKey+placeholderRangeSize {
			break
		}
		found, err := tpm2.ReadPublic{ObjectHandle: handle}.Execute(l)
		if err != nil {
			return nil, fmt.Errorf("reading the key at %#x: %w", uint32(handle), err)
		}
		public, err := found.OutPublic.Contents()
		if err != nil {
			return nil, fmt.Errorf("reading the key at %#x: %w", uint32(handle), err)
		}

		isWrappingKey := handle <= bindingHandle+maxVersion && isOwnKey(object{handle: handle, public: *public})
		if isWrappingKey || bytes.Equal(public.AuthPolicy.Buffer, placeholderMark[:]) {
			names = append(names, found.QualifiedName.Buffer)
		}
	}
	return names, nil
}

// isChildOf reports whether an object was loaded under the parent with this qualified name. The TPM computes an object's
// qualified name as the hash of its parent's and of its own name (TPM 2.0, Part 1, "Qualified Name").
func isChildOf(parent []byte, child *tpm2.ReadPublicResponse) bool {
	sum := sha256.Sum256(slices.Concat(parent, child.Name.Buffer))
	return bytes.HasSuffix(child.QualifiedName.Buffer, sum[:])
}
