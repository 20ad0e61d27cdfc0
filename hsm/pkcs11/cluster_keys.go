//go:build cgo

package pkcs11

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"fmt"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// installedKey is a cluster key that is loaded in login.keeper, the session that stays open.
type installedKey struct {
	former pkcs11.ObjectHandle // that this one has replaced; 0: none. Another session may still be using it
	handle pkcs11.ObjectHandle
	public crypto.PublicKey // nil for a MAC key
}

// isSigningKey is true for a cluster key that signs, and false for one that computes MACs.
func isSigningKey(name hsm.KeyName) (bool, error) {
	switch name {
	case hsm.KeyDeviceTrust, hsm.KeyAuthority:
		return true, nil
	case hsm.KeyCode, hsm.KeyPepper:
		return false, nil
	}
	return false, fmt.Errorf("%q is not a cluster key", name)
}

// GenerateClusterKey generates a cluster key in the module, and returns it sealed under the wrapping key. It destroys
// the unsealed key.
func (s *session) GenerateClusterKey(name hsm.KeyName, version uint32) (hsm.SealedKey, error) {
	pair, err := isSigningKey(name)
	if err != nil {
		return hsm.SealedKey{}, fmt.Errorf("making a cluster key: %w", err)
	}
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedKey{}, err
	}
	defer s.unlockLibrary()

	sealed := hsm.SealedKey{Name: name, Version: version}
	var key pkcs11.ObjectHandle
	if pair {
		var public pkcs11.ObjectHandle
		if public, key, err = s.generateSigner(p); err != nil {
			return hsm.SealedKey{}, translateError("making a cluster key", err)
		}
		defer func() { _ = p.DestroyObject(s.handle, public) }()
		if sealed.Public, err = s.readPublicKeyDER(p, public); err != nil {
			return hsm.SealedKey{}, err
		}
	} else {
		if key, err = s.generateSecret(p, hsm.SHA256); err != nil {
			return hsm.SealedKey{}, translateError("making a cluster key", err)
		}
	}
	defer func() { _ = p.DestroyObject(s.handle, key) }()

	wrapping, keyVersion, err := s.sealingKey(p)
	if err != nil {
		return hsm.SealedKey{}, err
	}
	sealed.KeyVersion = keyVersion
	if sealed.Blob, err = s.wrap(wrapping, key); err != nil {
		return hsm.SealedKey{}, translateError("sealing a cluster key", err)
	}
	sealed.Tag, err = s.computeTag(p, sealed.Tagged())
	return sealed, err
}

// generateSigner makes a P-256 pair whose private half may be wrapped.
func (s *session) generateSigner(p *cryptoki) (public, private pkcs11.ObjectHandle, err error) {
	return p.GenerateKeyPair(s.handle, newMechanism(pkcs11.CKM_EC_KEY_PAIR_GEN),
		append([]*pkcs11.Attribute{
			newAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_EC), // openCryptoki wants it in both templates
			newAttribute(pkcs11.CKA_EC_PARAMS, oidP256),
		}, sessionPlacement...), freshSignerTemplate())
}

// InstallClusterKey loads a cluster key into the session that always stays open, so that every session can use it.
func (s *session) InstallClusterKey(k hsm.SealedKey) error {
	pair, err := isSigningKey(k.Name)
	if err != nil {
		return fmt.Errorf("installing a cluster key: %w", err)
	}
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()

	if err := s.checkTag(p, k.Tagged(), k.Tag); err != nil {
		return fmt.Errorf("installing the %s key: %w", k.Name, err)
	}
	wrapping, err := s.findSecretKey(p, wrappingLabel, k.KeyVersion)
	if err != nil {
		return err
	}

	key := installedKey{}
	template := s.backend.features.unsealedSeedTemplate(hsm.SHA256)
	if pair {
		if key.public, err = x509.ParsePKIXPublicKey(k.Public); err != nil {
			return fmt.Errorf("installing the %s key: reading its public half: %w", k.Name, err)
		}
		template = s.backend.features.unsealedSignerTemplate()
	}

	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	if key.handle, err = unwrapKey(p, s.login.keeper, newMechanism(s.backend.features.kwp), wrapping, k.Blob, template, len(k.Blob)-8); err != nil {
		return translateError("unsealing the "+string(k.Name)+" key", err)
	}
	if old, ok := s.login.installed[k.Name.OfVersion(k.Version)]; ok {
		if err := s.checkSameKey(old, key); err != nil {
			_ = p.DestroyObject(s.login.keeper, key.handle)
			return fmt.Errorf("installing the %s key in the place of the present one: %w", k.Name, err)
		}
		if old.former != 0 {
			_ = p.DestroyObject(s.login.keeper, old.former)
		}
		key.former = old.handle
	}
	s.login.installed[k.Name.OfVersion(k.Version)] = key
	return nil
}

// checkSameKey returns hsm.ErrAnotherKey unless next is the same key as the installed one. A valid tag isn't enough,
// because anybody with the PIN can compute one.
func (s *session) checkSameKey(old, next installedKey) error {
	if old.public == nil {
		return s.checkSameMACs(old.handle, next.handle, hsm.SHA256)
	}
	if public, ok := old.public.(*ecdsa.PublicKey); !ok || !public.Equal(next.public) {
		return hsm.ErrAnotherKey
	}
	return s.checkKeyPair(next.handle, old.public)
}

func (s *session) findInstalledKey(name hsm.KeyName) (installedKey, error) {
	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	key, ok := s.login.installed[name]
	if !ok {
		return installedKey{}, fmt.Errorf("using the %s key: %w", name, hsm.ErrNoKey)
	}
	return key, nil
}

func (s *session) KeyedMAC(name hsm.KeyName, messages [][]byte) ([][]byte, error) {
	key, err := s.findInstalledKey(name)
	if err != nil {
		return nil, err
	}
	if key.public != nil {
		return nil, fmt.Errorf("computing MACs: the %s key is a signing key", name)
	}
	return s.computeMACs(key.handle, pkcs11.CKM_SHA256_HMAC, messages, 32)
}

func (s *session) BindingMAC(message []byte) ([]byte, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	return s.computeTag(p, message)
}

// readPublicKeyDER encodes a P-256 public key object as PKIX.
func (s *session) readPublicKeyDER(p *cryptoki, public pkcs11.ObjectHandle) ([]byte, error) {
	raw, err := s.readECPoint(p, public)
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), raw)
	if err != nil {
		return nil, fmt.Errorf("reading a public key: %w", err)
	}
	return x509.MarshalPKIXPublicKey(key)
}
