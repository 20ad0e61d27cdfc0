//go:build cgo

package pkcs11

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/miekg/pkcs11"
)

// ownKey is a key that Strongroom has made on the token, or a half of one.
type ownKey struct {
	handle  pkcs11.ObjectHandle
	class   uint
	version uint32 // or its day
}

// listOwnKeys lists Strongroom's keys with a label. It skips another program's objects with the same label, which
// either aren't keys or have a different form of CKA_ID. Strongroom uses and destroys only the objects that this
// function and listTrustedPeerKeys return.
func (s *session) listOwnKeys(p *cryptoki, label string) (keys []ownKey, err error) {
	found, err := findObjects(p, s.handle, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_TOKEN, true), newAttribute(pkcs11.CKA_LABEL, label)})
	if err != nil {
		return nil, err
	}
	for _, object := range found {
		values, err := p.GetAttributeValue(s.handle, object,
			[]*pkcs11.Attribute{newAttribute(pkcs11.CKA_CLASS, nil), newAttribute(pkcs11.CKA_ID, nil)})
		if hasErrorCode(err, pkcs11.CKR_ATTRIBUTE_TYPE_INVALID) { // it has no CKA_ID
			continue
		}
		if err != nil {
			return nil, translateError("reading a key's version", err)
		}
		version, own := parseKeyID(label, values[1].Value)
		for _, class := range []uint{pkcs11.CKO_SECRET_KEY, pkcs11.CKO_PRIVATE_KEY, pkcs11.CKO_PUBLIC_KEY} {
			if own && hasClass(values, class) {
				keys = append(keys, ownKey{object, class, version})
			}
		}
	}
	return keys, nil
}

func hasClass(attributes []*pkcs11.Attribute, class uint) bool {
	want := appendWord(make([]byte, 0, 8), uint64(class))
	return slices.ContainsFunc(attributes, func(a *pkcs11.Attribute) bool { return a.Type == pkcs11.CKA_CLASS && bytes.Equal(a.Value, want) })
}

// findKeys lists the keys on the token with a given label, version and class. Normally there is at most one.
func (s *session) findKeys(p *cryptoki, label string, version uint32, class uint) (found []pkcs11.ObjectHandle, err error) {
	keys, err := s.listOwnKeys(p, label)
	for _, k := range keys {
		if k.class == class && k.version == version {
			found = append(found, k.handle)
		}
	}
	return found, err
}

// listTrustedPeerKeys lists the public keys that the security officer has marked trusted for Strongroom.
func listTrustedPeerKeys(p *cryptoki, session pkcs11.SessionHandle, more ...*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error) {
	found, err := findObjects(p, session, append(labelSearchTemplate(peerLabel, pkcs11.CKO_PUBLIC_KEY), more...))
	return slices.DeleteFunc(found, func(key pkcs11.ObjectHandle) bool {
		values, err := p.GetAttributeValue(session, key, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_TRUSTED, nil)})
		return err != nil || !bytes.Equal(values[0].Value, []byte{1})
	}), err
}

// tokenObjectsMu keeps searches from running while token objects are created or destroyed. Otherwise, SoftHSM drops the
// object that is being made, and answers CKR_GENERAL_ERROR. Session objects don't need the lock.
var tokenObjectsMu sync.RWMutex

// findObjects lists the objects that match a template.
func findObjects(p *cryptoki, session pkcs11.SessionHandle, template []*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error) {
	tokenObjectsMu.RLock()
	defer tokenObjectsMu.RUnlock()
	return findObjectsLocked(p, session, template)
}

const (
	// pageSize is how many objects one C_FindObjects asks for.
	pageSize = 256
	// maxFound ends a search that the module never ends. It is far more than the keys with one label: two for each day.
	maxFound = 1 << 16
)

func findObjectsLocked(p *cryptoki, session pkcs11.SessionHandle, template []*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error) {
	if err := p.FindObjectsInit(session, template); err != nil {
		return nil, translateError("searching the token", err)
	}
	found, err := readPages(p, session)
	if finalErr := p.FindObjectsFinal(session); err == nil {
		err = finalErr
	}
	return found, translateError("searching the token", err)
}

// readPages reads all results of a search. Only an empty page is the end: more may follow a short one.
func readPages(p *cryptoki, session pkcs11.SessionHandle) ([]pkcs11.ObjectHandle, error) {
	var found []pkcs11.ObjectHandle
	for len(found) <= maxFound {
		page, _, err := p.FindObjects(session, pageSize)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			return found, nil
		}
		found = append(found, page...)
	}
	return nil, fmt.Errorf("the module lists more than %d objects with one label; check the token with its vendor's tools", maxFound)
}

// destroyKeysByLabel destroys Strongroom's keys with these labels, in the versions for which chosen returns true. If
// chosen is nil, it destroys all versions.
func (s *session) destroyKeysByLabel(p *cryptoki, chosen func(version uint32) bool, labels ...string) error {
	defer s.login.forgetHandles(labels...)
	for _, label := range labels {
		keys, err := s.listOwnKeys(p, label)
		if err != nil {
			return err
		}
		for _, k := range keys {
			if chosen != nil && !chosen(k.version) {
				continue
			}
			if err := s.destroyObject(p, k.handle); err != nil {
				return fmt.Errorf("destroying %s: %w", label, err)
			}
		}
	}
	return nil
}

func (s *session) destroyObject(p *cryptoki, object pkcs11.ObjectHandle) error {
	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	return s.destroyObjectLocked(p, object)
}

// destroyObjectLocked destroys an object, and checks that it is gone: a module may only say so. The caller holds
// tokenObjectsMu.
func (s *session) destroyObjectLocked(p *cryptoki, object pkcs11.ObjectHandle) error {
	if err := p.DestroyObject(s.handle, object); err != nil {
		return translateError("destroying a key", err)
	}
	if _, err := readID(p, s.handle, object); err == nil {
		return errors.New("destroying a key: the module reports success, but the key is still there")
	}
	return nil
}
