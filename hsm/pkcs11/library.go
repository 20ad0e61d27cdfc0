//go:build cgo

package pkcs11

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"unsafe"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// library is one vendor's library in this process, initialised once for all backends.
type library struct {
	ctx  *cryptoki
	shim *shim
	path string
	args arena // the text for each initialisation, if there is one
	refs int   // guarded by loaded.mu

	// mu is held for reading by every call into the library and for writing while it is re-initialised.
	mu    sync.RWMutex
	epoch uint64 // counts initialisations; guarded by mu
}

var openLibraries = struct {
	mu        sync.Mutex
	libraries map[string]*library
}{libraries: make(map[string]*library)}

// loadLibrary loads and initialises a library, or returns the instance that this process already has. Only the first
// caller's initArgs count.
func loadLibrary(path, initArgs string) (*library, error) {
	openLibraries.mu.Lock()
	defer openLibraries.mu.Unlock()
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, fmt.Errorf("loading the PKCS#11 module: %w", err)
	}
	if lib := openLibraries.libraries[resolved]; lib != nil {
		lib.refs++
		return lib, nil
	}

	lib := &library{ctx: new(cryptoki), path: resolved, refs: 1}
	if initArgs != "" {
		lib.args.bytes(append([]byte(initArgs), 0))
	}
	if lib.ctx.binding = pkcs11.New(resolved); lib.ctx.binding == nil {
		return nil, explainLoadFailure(resolved)
	}
	if lib.shim, err = openShim(resolved, lib.ctx); err != nil {
		return nil, err
	}
	if err := lib.initialize(); err != nil {
		return nil, err
	}
	openLibraries.libraries[resolved] = lib
	return lib, nil
}

// release drops one reference to the library. The last one finalises and unloads it.
func (l *library) release() {
	openLibraries.mu.Lock()
	defer openLibraries.mu.Unlock()
	if l.refs--; l.refs > 0 {
		return
	}
	delete(openLibraries.libraries, l.path)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epoch++
	_ = l.ctx.Finalize() // nothing of this process is left in it
	l.shim.close()
	l.ctx.binding.Destroy()
	l.args.free()
}

func (l *library) initialize() error {
	var reserved unsafe.Pointer
	if len(l.args) > 0 {
		reserved = l.args[0]
	}
	err := l.ctx.Initialize(pkcs11.InitializeWithReserved(reserved))
	if err != nil && !hasErrorCode(err, pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED) {
		return contactError{translateError("initialising the PKCS#11 module", err)}
	}
	l.epoch++
	return nil
}

// reinitialize finalises the library and initialises it again, after the calls under way have ended. The argument is
// the epoch that the caller last saw. If the epoch has changed since, it does nothing, because another caller has
// already restarted it.
func (l *library) reinitialize(seen uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.epoch != seen {
		return nil
	}
	if err := l.ctx.Finalize(); err != nil && !hasErrorCode(err, pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED) {
		return translateError("finalising the PKCS#11 module", err)
	}
	return l.initialize()
}

// findSlot finds the configured token.
func (l *library) findSlot(c Config) (uint, pkcs11.TokenInfo, error) {
	slots, err := l.ctx.GetSlotList(true)
	if err != nil {
		return 0, pkcs11.TokenInfo{}, contactError{translateError("listing the module's slots", err)}
	}

	var found []uint
	var info pkcs11.TokenInfo
	for _, slot := range slots {
		token, err := l.ctx.GetTokenInfo(slot)
		if err != nil {
			continue // another token that is not well
		}
		if (c.TokenLabel == "" || trimPadding(token.Label) == c.TokenLabel) &&
			(c.TokenSerial == "" || trimPadding(token.SerialNumber) == c.TokenSerial) {
			found, info = append(found, slot), token
		}
	}

	switch len(found) {
	case 0:
		return 0, info, fmt.Errorf("finding the token %s: %w, or this user lacks the permission to use it",
			c.describeToken(), hsm.ErrGone)
	case 1:
		return found[0], info, nil
	}
	return 0, info, errors.New("finding the token: there are several tokens " + c.describeToken() +
		"; name it by its label and its serial")
}
