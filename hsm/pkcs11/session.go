//go:build cgo

package pkcs11

import (
	"bytes"
	"crypto/hmac"
	"errors"
	"fmt"
	"time"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// session implements hsm.Session, where its methods are documented. Only one goroutine uses it at a time.
type session struct {
	backend *Backend
	login   *login
	handle  pkcs11.SessionHandle

	pings    int                 // since the last search for a wrapping key
	wrapping pkcs11.ObjectHandle // that the search found; 0: none
	id       []byte              // of it: another object may get a destroyed key's handle
}

// searchEvery is how many health checks pass between two searches of the token's objects. A search looks at every
// object, the loaded seeds too: with thousands of them it takes ten milliseconds.
const searchEvery = 10

// lockLibrary begins a call into the library. The caller must call unlockLibrary, unless there is an error.
func (s *session) lockLibrary() (*cryptoki, error) {
	s.backend.lib.mu.RLock()
	if s.login.epoch != s.backend.lib.epoch {
		s.backend.lib.mu.RUnlock()
		return nil, fmt.Errorf("using a session: the module was restarted: %w", hsm.ErrSession)
	}
	return s.backend.lib.ctx, nil
}

func (s *session) unlockLibrary() { s.backend.lib.mu.RUnlock() }

// Ping checks that the token still answers, by reading the wrapping key's ID in a new session. In an old session, a
// library may answer from its cache without asking the token.
func (s *session) Ping() error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	if !tokenObjectsMu.TryRLock() {
		return nil // it is making or ending a key right now, which may take seconds; the next ping looks
	}
	defer tokenObjectsMu.RUnlock()
	for tries := 0; ; tries++ {
		_, err := p.GetTokenInfo(s.login.slot)
		if err == nil {
			break
		}
		if tries == 3 || !hasErrorCode(err, pkcs11.CKR_GENERAL_ERROR) {
			return translateError("asking for the token", err)
		}
		time.Sleep(5 * time.Millisecond) // SoftHSM can't read the token while another process logs in
	}
	if err := s.login.pingKeeper(p); err != nil {
		return err
	}
	if err := checkLoggedIn(p, s.handle); err != nil {
		return err
	}

	fresh, err := p.OpenSession(s.login.slot, pkcs11.CKF_SERIAL_SESSION)
	if err != nil {
		return translateError("opening a session", err)
	}
	defer func() { _ = p.CloseSession(fresh) }()
	if err := checkLoggedIn(p, fresh); err != nil {
		return err
	}
	if s.pings++; s.wrapping != 0 && s.pings < searchEvery {
		if id, err := readID(p, fresh, s.wrapping); err == nil && bytes.Equal(id, s.id) {
			return nil
		}
	}
	s.pings, s.wrapping = 0, 0
	found, err := findObjectsLocked(p, fresh, labelSearchTemplate(wrappingLabel, pkcs11.CKO_SECRET_KEY))
	if err != nil {
		return err
	}
	for _, key := range found {
		if s.id, err = readID(p, fresh, key); err != nil {
			return fmt.Errorf("reading the wrapping key's id: %w (%w)", hsm.ErrGone, err)
		}
		if _, own := parseKeyID(wrappingLabel, s.id); own {
			s.wrapping = key
			return nil
		}
	}
	if s.login.hasCachedKey(wrappingLabel) {
		return fmt.Errorf("looking for the wrapping key: it is no longer there: %w", hsm.ErrGone)
	}
	return nil
}

// pingKeeper uses the long-lived session that holds the cluster's keys, because some modules close idle sessions. If it
// is closed all the same, the cluster's keys went with it, and only Recover brings them back.
func (l *login) pingKeeper(p *cryptoki) error {
	if !l.mu.TryLock() {
		return nil // the next ping asks
	}
	defer l.mu.Unlock()

	err := checkLoggedIn(p, l.keeper)
	if errors.Is(err, hsm.ErrSession) {
		return fmt.Errorf("%w: it has closed the session with the cluster's keys: %s", hsm.ErrGone, err.Error())
	}
	return err
}

// readID reads a key's id. It comes from the token, not from the library's list of objects.
func readID(p *cryptoki, session pkcs11.SessionHandle, key pkcs11.ObjectHandle) ([]byte, error) {
	values, err := p.GetAttributeValue(session, key, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_ID, nil)})
	if err != nil {
		return nil, err
	}
	return values[0].Value, nil
}

func (s *session) Load(b hsm.Binding, sealed hsm.SealedSeed) (hsm.Handle, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return 0, err
	}
	defer s.unlockLibrary()
	if err := s.checkTag(p, sealed.Tagged(b), sealed.Tag); err != nil {
		return 0, err
	}
	key, err := s.unseal(p, sealed)
	return hsm.Handle(key), err
}

// unseal loads a seed, or a cluster's MAC key. The caller has checked its tag.
func (s *session) unseal(p *cryptoki, sealed hsm.SealedSeed) (pkcs11.ObjectHandle, error) {
	wrapping, err := s.findSecretKey(p, wrappingLabel, sealed.KeyVersion)
	if err != nil {
		return 0, err
	}
	key, err := s.unwrap(wrapping, sealed.Blob, s.backend.features.unsealedSeedTemplate(sealed.Hash))
	return key, translateError("unsealing a seed", err)
}

// wrap wraps a key by RFC 5649 (AES key wrap with padding). unwrap reverses it.
func (s *session) wrap(wrapper, key pkcs11.ObjectHandle) ([]byte, error) {
	return s.backend.lib.shim.wrap(uint(s.handle), s.backend.features.kwp, uint(wrapper), uint(key))
}

func (s *session) unwrap(wrapper pkcs11.ObjectHandle, blob []byte, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if len(blob) == 0 {
		return 0, errNoBlob
	}
	if s.backend.features.needsValueLength && hasClass(template, pkcs11.CKO_SECRET_KEY) {
		template = withValueLength(template, len(blob)-8)
	}
	return unwrapRetryingWithLength(template, len(blob)-8, func(template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		return s.backend.lib.shim.unwrap(uint(s.handle), s.backend.features.kwp, uint(wrapper), blob, template)
	})
}

var errNoBlob = errors.New("the wrapped key is empty, so there is nothing to unwrap")

// unwrapKey unwraps with any mechanism, in any session.
func unwrapKey(
	p *cryptoki, session pkcs11.SessionHandle, m []*pkcs11.Mechanism, wrapper pkcs11.ObjectHandle, blob []byte,
	template []*pkcs11.Attribute, length int,
) (pkcs11.ObjectHandle, error) {
	if len(blob) == 0 { // miekg/pkcs11 panics
		return 0, errNoBlob
	}
	return unwrapRetryingWithLength(template, length, func(template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		return p.UnwrapKey(session, m, wrapper, blob, template)
	})
}

// unwrapRetryingWithLength calls unwrap, and retries with CKA_VALUE_LEN (in bytes) if the module demands it, as Luna
// does. The first try adds no length, because the standard forbids it.
func unwrapRetryingWithLength(
	template []*pkcs11.Attribute, length int, unwrap func([]*pkcs11.Attribute) (pkcs11.ObjectHandle, error),
) (pkcs11.ObjectHandle, error) {
	key, err := unwrap(template)
	if isMissingLengthError(err) && hasClass(template, pkcs11.CKO_SECRET_KEY) {
		return unwrap(withValueLength(template, length))
	}
	return key, err
}

// isMissingLengthError reports whether a module may have refused to unwrap because CKA_VALUE_LEN is missing. A Luna HSM
// reports that as CKR_ATTRIBUTE_TYPE_INVALID.
func isMissingLengthError(err error) bool {
	return hasErrorCode(err, pkcs11.CKR_TEMPLATE_INCOMPLETE, pkcs11.CKR_ATTRIBUTE_TYPE_INVALID)
}

// withValueLength puts CKA_VALUE_LEN first in a template: CKA_MODIFIABLE has to stay last.
func withValueLength(template []*pkcs11.Attribute, length int) []*pkcs11.Attribute {
	if template[0].Type == pkcs11.CKA_VALUE_LEN {
		return template
	}
	return append([]*pkcs11.Attribute{newAttribute(pkcs11.CKA_VALUE_LEN, length)}, template...)
}

func (s *session) MAC(seed hsm.Handle, h hsm.Hash, messages [][]byte) ([][]byte, error) {
	mechanism, size, err := hmacMechanism(h)
	if err != nil {
		return nil, err
	}
	return s.computeMACs(pkcs11.ObjectHandle(seed), mechanism, messages, size)
}

func (s *session) computeMACs(key pkcs11.ObjectHandle, mechanism uint, messages [][]byte, size int) ([][]byte, error) {
	if _, err := s.lockLibrary(); err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	macs, err := s.backend.lib.shim.macs(uint(s.handle), uint(key), mechanism, messages, size)
	if err != nil {
		return nil, translateError("computing MACs", err)
	}
	return macs, nil
}

func (s *session) Unload(seed hsm.Handle) error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	return translateError("destroying a seed", p.DestroyObject(s.handle, pkcs11.ObjectHandle(seed)))
}

// Close closes the session; its loaded seeds go with it.
func (s *session) Close() error {
	p, err := s.lockLibrary()
	if err != nil {
		return nil // went with the restart
	}
	defer s.unlockLibrary()
	return translateError("closing a session", p.CloseSession(s.handle))
}

// computeTag returns the HMAC of a record under the binding key.
func (s *session) computeTag(p *cryptoki, data []byte) ([]byte, error) {
	key, err := s.findSecretKey(p, bindingLabel, 1)
	if err != nil {
		return nil, err
	}
	return s.computeHMAC(key, hsm.SHA256, data)
}

// computeHMAC computes one MAC. The caller has called lockLibrary.
func (s *session) computeHMAC(key pkcs11.ObjectHandle, h hsm.Hash, data []byte) ([]byte, error) {
	mechanism, size, err := hmacMechanism(h)
	if err != nil {
		return nil, err
	}
	macs, err := s.backend.lib.shim.macs(uint(s.handle), uint(key), mechanism, [][]byte{data}, size)
	if err != nil {
		return nil, translateError("computing a MAC", err)
	}
	return macs[0], nil
}

// checkTag returns hsm.ErrTag unless tag is right for data. It compares on the host, because C_Verify in NSS reports a
// wrong MAC as a broken device.
func (s *session) checkTag(p *cryptoki, data, tag []byte) error {
	right, err := s.computeTag(p, data)
	if err == nil && !hmac.Equal(right, tag) {
		err = fmt.Errorf("checking a record's tag: %w", hsm.ErrTag)
	}
	return err
}

// findSecretKey finds a secret key of the token and remembers its handle until the library is restarted.
func (s *session) findSecretKey(p *cryptoki, label string, version uint32) (pkcs11.ObjectHandle, error) {
	return s.findKeyCached(p, label, version, pkcs11.CKO_SECRET_KEY)
}

func (s *session) findKeyCached(p *cryptoki, label string, version uint32, class uint) (pkcs11.ObjectHandle, error) {
	id := objectID{label, version, class}
	s.login.mu.Lock()
	handle, known := s.login.handles[id]
	forgets := s.login.cacheClears
	s.login.mu.Unlock()
	if known {
		return handle, nil
	}
	found, err := s.findKeys(p, label, version, class)
	if err != nil {
		return 0, err
	}
	switch len(found) {
	case 0:
		return 0, fmt.Errorf("finding the key %s version %d: %w", label, version, hsm.ErrNoKey)
	case 1:
	default:
		return 0, fmt.Errorf("finding the key %s version %d: the token has %d such keys, but must have only one",
			label, version, len(found))
	}

	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	if forgets == s.login.cacheClears { // else it may be a key that was destroyed meanwhile
		s.login.handles[id] = found[0]
	}
	return found[0], nil
}
