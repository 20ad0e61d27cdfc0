//go:build cgo

package pkcs11

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/internal/activity"
)

// Backend is one token, logged in.
type Backend struct {
	config   Config
	lib      *library
	info     hsm.Info
	limits   hsm.Limits
	features moduleFeatures
	leaks    knownLeaks

	sealingVersion atomic.Uint32 // version of the wrapping key that seals; 0: not chosen

	mu     sync.Mutex
	login  *login // nil while the token is away
	pinErr error  // once set, the PIN is never tried again
	closed bool
}

// login is the backend's state between two initialisations of the library.
type login struct {
	epoch  uint64
	slot   uint
	keeper pkcs11.SessionHandle // stays open: closing a process's last session would log it out; owns installed keys

	mu          sync.Mutex // guards the keeper session and what follows
	handles     map[objectID]pkcs11.ObjectHandle
	publics     map[pkcs11.ObjectHandle]crypto.PublicKey // of the node's keys
	cacheClears int                                      // how often handles were forgotten
	installed   map[hsm.KeyName]installedKey
	resealing   resealingState
}

// objectID finds an object on the token.
type objectID struct {
	label   string
	version uint32
	class   uint
}

// forgetHandles drops the handles of the keys with these labels. Call it after one of them was destroyed. Other keys keep theirs:
// a search for them would wait while a transport key is made, which takes seconds.
func (l *login) forgetHandles(labels ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.handles, func(id objectID, _ pkcs11.ObjectHandle) bool { return slices.Contains(labels, id.label) })
	clear(l.publics)
	l.cacheClears++
}

// hasCachedKey says whether a key with this label was used since the login, and not destroyed by us.
func (l *login) hasCachedKey(label string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.handles {
		if id.label == label {
			return true
		}
	}
	return false
}

// Open loads the library, logs in, and tests the functions and protections that Strongroom requires. It returns
// hsm.ErrUnfit if the module lacks one, hsm.ErrGone if the token is not there, and hsm.ErrPIN if the PIN is refused.
//
// Open also looks for ways to extract keys with the PIN. Finding one is not an error, because a cluster that has its
// keys on the module must keep running. Info reports it.
func Open(_ context.Context, c Config) (*Backend, error) {
	b, err := connect(c)
	if err != nil {
		return nil, err
	}
	results, err := b.runTrials(trials)
	if err == nil {
		err = errorIfUnfit(results)
	}
	if err == nil {
		err = b.dropUsedTransportKey()
	}
	if err == nil {
		err = b.withSession((*session).searchModuleAndStoredKeys)
	}
	if err != nil {
		_ = b.Close()
		return nil, err
	}
	b.info.Software = b.isInProcessSoftware()
	return b, nil
}

// connect loads the library and logs in.
func connect(c Config) (*Backend, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	lib, err := loadLibrary(c.Module, c.InitArgs)
	if err != nil {
		return nil, err
	}
	b := &Backend{config: c, lib: lib}
	if err := b.findTokenAndLogIn(); err != nil {
		lib.release()
		return nil, err
	}
	return b, nil
}

// dropUsedTransportKey destroys a transport key that a crash in ImportFrom has left behind. The key counts as used once
// the token has the version that it was made for.
func (b *Backend) dropUsedTransportKey() error {
	return b.withSession(func(s *session, p *cryptoki) error {
		versions, err := s.wrappingVersions(p)
		if err != nil {
			return err
		}
		return s.destroyKeysByLabel(p, func(awaited uint32) bool { return awaited <= newestVersion(versions) }, transportLabels...)
	})
}

// withSession calls do in a session of its own.
func (b *Backend) withSession(do func(*session, *cryptoki) error) error {
	opened, err := b.OpenSession(context.Background())
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }()
	s := opened.(*session)
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	return do(s, p)
}

func (b *Backend) findTokenAndLogIn() error {
	b.lib.mu.RLock()
	defer b.lib.mu.RUnlock()
	slot, token, err := b.lib.findSlot(b.config)
	if err != nil {
		return err
	}
	if b.info == (hsm.Info{}) { // only the first time, because others read these without a lock
		// After it was away, another token with the same label or serial may not take its place.
		b.config.TokenLabel, b.config.TokenSerial = trimPadding(token.Label), trimPadding(token.SerialNumber)
		b.info, b.limits = infoOf(token), limitsOf(token)
	}

	session, err := b.lib.ctx.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return translateError("opening a session", err)
	}
	if err := b.logIn(slot, session); err != nil {
		_ = b.lib.ctx.CloseSession(session)
		return err
	}

	b.login = &login{
		epoch: b.lib.epoch, slot: slot, keeper: session,
		handles: make(map[objectID]pkcs11.ObjectHandle), installed: make(map[hsm.KeyName]installedKey),
		publics: make(map[pkcs11.ObjectHandle]crypto.PublicKey),
	}
	return nil
}

// logIn tries the PIN once. A refusal is remembered: a second try would only bring the token closer to locking.
func (b *Backend) logIn(slot uint, session pkcs11.SessionHandle) error {
	if b.pinErr != nil {
		return b.pinErr
	}
	pin, err := b.readPIN()
	if err != nil {
		return fmt.Errorf("reading the PIN: %w", err)
	}
	if err = b.lib.logIn(slot, session, pkcs11.CKU_USER, pin); errors.Is(err, hsm.ErrPIN) {
		b.pinErr = err
	}
	return err
}

// readPIN returns the PIN. That can take seconds if it is sealed in a TPM.
func (b *Backend) readPIN() (*hsm.Secret, error) {
	defer b.Activity().Begin(activity.Lengthy).End()
	return b.config.PIN()
}

// CanReclaimMemory reports whether the library is SoftHSM, whose memory Recover frees, and whether the PIN for a new
// login is still there.
func (b *Backend) CanReclaimMemory() bool {
	if !strings.HasPrefix(b.info.Manufacturer, "SoftHSM") {
		return false
	}
	pin, err := b.readPIN()
	if err == nil {
		pin.Destroy()
	}
	return err == nil
}

func limitsOf(token pkcs11.TokenInfo) hsm.Limits {
	l := hsm.Limits{Sessions: 64, Resident: 1 << 20}
	// One session is the keeper's and one a Ping's. Unlimited and unknown are CK_EFFECTIVELY_INFINITE and
	// CK_UNAVAILABLE_INFORMATION.
	for _, n := range []uint{token.MaxSessionCount, token.MaxRwSessionCount} {
		if n > 0 && n < 1<<20 {
			l.Sessions = min(l.Sessions, max(1, int(n)-2))
		}
	}
	return l
}

func trimPadding(s string) string { return strings.TrimRight(s, " \x00") }

// Info describes the token.
func (b *Backend) Info() hsm.Info {
	info := b.info
	info.Leaks, info.Warning = b.leaks.describe()
	return info
}

// Limits returns how many sessions and loaded seeds the token allows.
func (b *Backend) Limits() hsm.Limits { return b.limits }

// OpenSession opens a session.
func (b *Backend) OpenSession(context.Context) (hsm.Session, error) {
	login, err := b.currentLogin()
	if err != nil {
		return nil, err
	}
	b.lib.mu.RLock()
	defer b.lib.mu.RUnlock()
	if login.epoch != b.lib.epoch {
		return nil, fmt.Errorf("opening a session: the module was restarted: %w", hsm.ErrGone)
	}
	handle, err := b.lib.ctx.OpenSession(login.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return nil, translateError("opening a session", err)
	}
	if err := checkLoggedIn(b.lib.ctx, handle); err != nil {
		_ = b.lib.ctx.CloseSession(handle)
		return nil, err
	}
	return &session{backend: b, login: login, handle: handle}, nil
}

// checkLoggedIn returns hsm.ErrGone if the login has ended. That happens when somebody closes all sessions of the process, or a
// network module restarts. Then all private objects are gone, and only Recover brings them back.
func checkLoggedIn(p *cryptoki, session pkcs11.SessionHandle) error {
	info, err := p.GetSessionInfo(session)
	if err != nil {
		return translateError("checking the login", err)
	}
	if info.State != pkcs11.CKS_RO_USER_FUNCTIONS && info.State != pkcs11.CKS_RW_USER_FUNCTIONS {
		return fmt.Errorf("the login to the PKCS#11 token has ended: %w", hsm.ErrGone)
	}
	return nil
}

func (b *Backend) currentLogin() (*login, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return nil, errors.New("the connection to the PKCS#11 module is already closed")
	case b.pinErr != nil:
		return nil, b.pinErr
	case b.login == nil:
		return nil, fmt.Errorf("opening a session: %w", hsm.ErrGone)
	}
	return b.login, nil
}

// Recover restarts the library and logs in again.
func (b *Backend) Recover(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return errors.New("the connection to the PKCS#11 module is already closed")
	}
	if b.pinErr != nil {
		return b.pinErr
	}
	var seen uint64
	if b.login != nil {
		seen = b.login.epoch
	} else {
		b.lib.mu.RLock()
		seen = b.lib.epoch
		b.lib.mu.RUnlock()
	}
	b.login = nil
	if err := b.lib.reinitialize(seen); err != nil {
		return err
	}
	return b.findTokenAndLogIn()
}

// SealUnder chooses the version of the wrapping key that seals new records.
func (b *Backend) SealUnder(version uint32) { b.sealingVersion.Store(version) }

// Close ends the login, and unloads the library unless another backend uses it.
func (b *Backend) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	b.closed = true
	if b.login != nil {
		b.lib.mu.RLock()
		if b.login.epoch == b.lib.epoch {
			_ = b.lib.ctx.CloseSession(b.login.keeper) // the last session of a process logs it out
		}
		b.lib.mu.RUnlock()
		b.login = nil
	}
	b.lib.release()
	return nil
}
