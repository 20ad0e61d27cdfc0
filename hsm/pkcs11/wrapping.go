//go:build cgo

package pkcs11

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// maxVersions bounds how many versions of the wrapping key a token has. Two are enough: an old one and a new one.
const maxVersions = hsm.MaxVersionsInToken

// wrappingLength is the length of a wrapping key in bytes.
const wrappingLength = 32

// CreateWrappingKey makes a version on the token, and the binding key with the first one.
func (s *session) CreateWrappingKey(version uint32) error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()

	versions, err := s.wrappingVersions(p)
	if err != nil {
		return err
	}
	refuse := func(why string) error {
		return fmt.Errorf("making version %d of the wrapping key: %s", version, why)
	}
	switch old := newestVersion(versions); {
	case version == 0:
		return refuse("the first one is version 1")
	case version <= old:
		return refuse(fmt.Sprintf("the token belongs to a cluster and has version %d already", old))
	case len(versions) >= maxVersions:
		return refuse(fmt.Sprintf("the token has %d older ones: destroy those that are retired", len(versions)))
	case version == 1:
		if err := s.createBindingKey(p); err != nil {
			return err
		}
	case len(versions) == 0:
		return fmt.Errorf("making version %d of the wrapping key: the token has no earlier version: %w",
			version, hsm.ErrNoKey)
	}

	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	_, err = s.generateWrappingKey(p, tokenPlacement(wrappingLabel, version))
	return err
}

// createBindingKey makes the binding key on a token without a wrapping key. It replaces one that a crash has left,
// which can't have tagged anything yet.
func (s *session) createBindingKey(p *cryptoki) error {
	if err := s.destroyKeysByLabel(p, nil, bindingLabel); err != nil {
		return err
	}
	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	_, err := s.generateBindingKey(p, tokenPlacement(bindingLabel, 1))
	return err
}

func (s *session) generateBindingKey(p *cryptoki, place []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	fit := &s.backend.features
	key, err := p.GenerateKey(s.handle, newMechanism(fit.secrets.keys[hsm.SHA256].generate),
		append(fit.bindingKeyTemplate(place, true), newAttribute(pkcs11.CKA_VALUE_LEN, sha256.BlockSize)))
	return key, translateError("making the binding key", err)
}

func (s *session) generateWrappingKey(p *cryptoki, place []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	var memory arena
	defer memory.free()
	template := s.backend.features.wrappingKeyTemplate(&memory, place, true)
	key, err := p.GenerateKey(s.handle, newMechanism(pkcs11.CKM_AES_KEY_GEN),
		append(template, newAttribute(pkcs11.CKA_VALUE_LEN, wrappingLength)))
	return key, translateError("making the wrapping key", err)
}

// DestroyWrappingKey destroys a version of the wrapping key. It refuses the version that seals new records, and every
// version while that one is unknown.
func (s *session) DestroyWrappingKey(version uint32) error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	versions, err := s.wrappingVersions(p)
	if err != nil {
		return err
	}
	key, there := versions[version]
	if !there {
		return nil
	}
	sealing := s.backend.sealingVersion.Load()
	if _, known := versions[sealing]; !known || version == sealing {
		return fmt.Errorf("destroying version %d of the wrapping key: make another version the active one first", version)
	}
	defer s.login.forgetHandles(wrappingLabel)
	if err := s.destroyObject(p, key); err != nil {
		return err
	}

	s.backend.leaks.update(func() { delete(s.backend.leaks.wrapping, version) })
	return nil
}

// wrappingVersions lists the token's wrapping keys by version. If there is only one, and no version is active yet, it
// makes that one the active version, which seals new records. That is done here because this function runs whenever a
// token is opened or its keys change.
func (s *session) wrappingVersions(p *cryptoki) (map[uint32]pkcs11.ObjectHandle, error) {
	keys, err := s.listOwnKeys(p, wrappingLabel)
	if err != nil {
		return nil, err
	}
	versions := make(map[uint32]pkcs11.ObjectHandle, len(keys))
	for _, k := range keys {
		if k.class == pkcs11.CKO_SECRET_KEY {
			versions[k.version] = k.handle
		}
	}
	if len(versions) == 1 {
		s.backend.sealingVersion.CompareAndSwap(0, newestVersion(versions))
	}
	return versions, nil
}

func newestVersion(versions map[uint32]pkcs11.ObjectHandle) (newest uint32) {
	for version := range versions {
		newest = max(newest, version)
	}
	return newest
}

// sealingKey returns the wrapping key that seals new records, and its version.
func (s *session) sealingKey(p *cryptoki) (pkcs11.ObjectHandle, uint32, error) {
	if s.backend.sealingVersion.Load() == 0 {
		versions, err := s.wrappingVersions(p)
		switch {
		case err != nil:
			return 0, 0, err
		case len(versions) == 0:
			return 0, 0, fmt.Errorf("finding the wrapping key: %w", hsm.ErrNoKey)
		case len(versions) > 1:
			return 0, 0, fmt.Errorf("finding the wrapping key: the token has %d versions, "+
				"and none was chosen as the active one",
				len(versions))
		}
	}
	version := s.backend.sealingVersion.Load()
	key, err := s.findSecretKey(p, wrappingLabel, version)
	return key, version, err
}

func (s *session) KeyChecks() ([]hsm.KeyCheck, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	versions, err := s.wrappingVersions(p)
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, fmt.Errorf("computing check values: %w", hsm.ErrNoKey)
	}
	binding, err := s.findSecretKey(p, bindingLabel, 1)
	if err != nil {
		return nil, err
	}
	return s.computeKeyChecks(p, versions, binding)
}

// computeKeyChecks returns the key check values. For each wrapping key, that is a hash of an all-zero key wrapped under
// it. For the binding key, it is a MAC of a constant.
func (s *session) computeKeyChecks(
	p *cryptoki, versions map[uint32]pkcs11.ObjectHandle, binding pkcs11.ObjectHandle,
) ([]hsm.KeyCheck, error) {
	known, err := s.importKey(p, s.backend.features.freshSeedTemplate(hsm.SHA256), make([]byte, 32))
	if err != nil {
		return nil, translateError("importing the test key for check values", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, known) }()
	var checks []hsm.KeyCheck
	for _, version := range slices.Sorted(maps.Keys(versions)) {
		wrapped, err := s.wrap(versions[version], known)
		if err != nil {
			return nil, translateError("computing a wrapping key's check value", err)
		}
		sum := sha256.Sum256(wrapped)
		checks = append(checks, hsm.KeyCheck{Name: hsm.KeyWrapping, Version: version, Value: sum[:8]})
	}
	mac, err := s.computeHMAC(binding, hsm.SHA256, []byte("strongroom/key-check/v1"))
	if err != nil {
		return nil, err
	}
	return append(checks, hsm.KeyCheck{Name: hsm.KeyBinding, Version: 1, Value: mac[:8]}), nil
}
