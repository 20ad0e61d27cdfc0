//go:build cgo

package pkcs11

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// resealingState holds the temporary copies of the wrapping keys with which a safe (the offline module) re-wraps seeds
// during a key rotation. A seed that a copy has unwrapped can be wrapped again, which the originals forbid. The copies
// are objects of the long-lived session, login.keeper.
type resealingState struct {
	pkix      []byte              // of the transport key
	transport pkcs11.ObjectHandle // 0: used
	openers   map[uint32]pkcs11.ObjectHandle
}

// CreateResealingKey makes the transport key with which StartResealing copies the wrapping keys. Unlike other transport
// keys, it isn't stored on the token, because the same process uses it. It is an object of the long-lived session,
// login.keeper.
func (s *session) CreateResealingKey() ([]byte, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	l := s.login
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endResealing(p)
	l.resealing.transport, l.resealing.pkix, err = s.generateResealingKey(p, l.keeper)
	return l.resealing.pkix, err
}

// generateResealingKey makes a transport key that dies with a session.
func (s *session) generateResealingKey(p *cryptoki, owner pkcs11.SessionHandle) (pkcs11.ObjectHandle, []byte, error) {
	var memory arena
	defer memory.free()
	public, private, err := s.backend.features.generateTransportKey(p, owner,
		s.backend.features.transportUnwrapTemplate(&memory, false, false), sessionPlacement)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = p.DestroyObject(owner, public) }()
	pkix, err := s.readTransportKeyDER(p, public)
	return private, pkix, err
}

// endResealing destroys the temporary keys that were made for re-wrapping seeds.
func (l *login) endResealing(p *cryptoki) {
	if l.resealing.transport != 0 {
		_ = p.DestroyObject(l.keeper, l.resealing.transport)
	}
	for _, key := range l.resealing.openers {
		_ = p.DestroyObject(l.keeper, key)
	}
	l.resealing = resealingState{}
}

// StartResealing copies the wrapping keys without their CKA_UNWRAP_TEMPLATE, by exporting them to the resealing key and
// importing them again. The package never leaves this function.
func (s *session) StartResealing() error {
	s.login.mu.Lock()
	pkix := s.login.resealing.pkix
	s.login.mu.Unlock()
	if pkix == nil {
		return fmt.Errorf("starting to re-wrap seeds: the temporary key for re-wrapping was not created first: %w",
			hsm.ErrNoKey)
	}
	pack, err := s.ExportTo(pkix, hsm.AllKeys)
	if err != nil {
		return err
	}

	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	l := s.login
	l.mu.Lock()
	defer l.mu.Unlock()

	oaep, transport := s.backend.features.oaep.mechanism(), l.resealing.transport
	defer func() { _ = p.DestroyObject(l.keeper, transport) }()
	l.resealing = resealingState{openers: make(map[uint32]pkcs11.ObjectHandle)}
	for _, k := range pack.Wrapping {
		key, err := unwrapKey(p, l.keeper, oaep, transport, k.Blob, s.backend.features.openerTemplate(), wrappingLength)
		if err != nil {
			return translateUnwrapError("importing a copy of the wrapping key", err)
		}
		l.resealing.openers[k.Version] = key
	}
	return nil
}

// Reseal re-wraps a seed or a cluster key from an old version of the wrapping key to the active one. In between, it is
// an extractable object in the module, as in GenerateSeed.
func (s *session) Reseal(from uint32, blob []byte) ([]byte, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	s.login.mu.Lock()
	wrapping, started := s.login.resealing.openers[from]
	s.login.mu.Unlock()
	if !started {
		return nil, fmt.Errorf("re-wrapping from version %d of the wrapping key was not started on this module: %w",
			from, hsm.ErrNoKey)
	}
	sealing, _, err := s.sealingKey(p)
	if err != nil {
		return nil, err
	}
	return s.reseal(p, wrapping, sealing, blob)
}

func (s *session) reseal(p *cryptoki, from, to pkcs11.ObjectHandle, blob []byte) ([]byte, error) {
	template := freshSignerTemplate()
	if h := hashForBlobSize(blob); h != hsm.InvalidHash {
		template = s.backend.features.freshSeedTemplate(h)
	}
	key, err := s.unwrap(from, blob, template)
	if err != nil {
		return nil, translateUnwrapError("unsealing a seed to reseal it", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, key) }()
	resealed, err := s.wrap(to, key)
	return resealed, translateError("resealing a seed", err)
}

// hashForBlobSize returns the hash whose HMAC block fits the size of a wrapped key, or hsm.InvalidHash if none does. A
// wrapped seed or MAC key is one block plus the 8 bytes that RFC 5649 adds. So InvalidHash indicates a signing key.
func hashForBlobSize(blob []byte) hsm.Hash {
	for _, h := range []hsm.Hash{hsm.SHA256, hsm.SHA512} {
		if len(blob)-8 == h.BlockSize() {
			return h
		}
	}
	return hsm.InvalidHash
}

// ReplaceSeed verifies a re-wrapped seed, and returns its new record. The old and the new seed must give the same MAC
// of a random message.
func (s *session) ReplaceSeed(b hsm.Binding, old hsm.SealedSeed, resealed []byte) (hsm.SealedSeed, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedSeed{}, err
	}
	defer s.unlockLibrary()
	if err := s.checkTag(p, old.Tagged(b), old.Tag); err != nil {
		return hsm.SealedSeed{}, err
	}
	next := hsm.SealedSeed{Hash: old.Hash, Blob: resealed}
	if next.KeyVersion, err = s.checkResealedSecret(p, old, resealed); err != nil {
		return hsm.SealedSeed{}, err
	}
	next.Tag, err = s.computeTag(p, next.Tagged(b))
	return next, err
}

// ReplaceClusterKey verifies a re-wrapped cluster key, and returns its new record. A MAC key is compared as in
// ReplaceSeed. A signing key must make a signature that the old public key verifies.
func (s *session) ReplaceClusterKey(old hsm.SealedKey, resealed []byte) (hsm.SealedKey, error) {
	pair, err := isSigningKey(old.Name)
	if err != nil {
		return hsm.SealedKey{}, fmt.Errorf("replacing a cluster key: %w", err)
	}
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedKey{}, err
	}
	defer s.unlockLibrary()

	if err := s.checkTag(p, old.Tagged(), old.Tag); err != nil {
		return hsm.SealedKey{}, fmt.Errorf("replacing the %s key: %w", old.Name, err)
	}
	next := old
	next.Blob = resealed
	if pair {
		next.KeyVersion, err = s.checkResealedSigner(p, old.Public, resealed)
	} else {
		secret := hsm.SealedSeed{KeyVersion: old.KeyVersion, Hash: hsm.SHA256, Blob: old.Blob}
		next.KeyVersion, err = s.checkResealedSecret(p, secret, resealed)
	}
	if err != nil {
		return hsm.SealedKey{}, fmt.Errorf("replacing the %s key: %w", old.Name, err)
	}
	next.Tag, err = s.computeTag(p, next.Tagged())
	return next, err
}

// checkResealedSecret checks that a re-wrapped blob holds the same secret as old, and returns the version that it is
// sealed under.
func (s *session) checkResealedSecret(p *cryptoki, old hsm.SealedSeed, resealed []byte) (uint32, error) {
	version, key, err := s.unsealUnchecked(p, resealed, s.backend.features.unsealedSeedTemplate(old.Hash))
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.DestroyObject(s.handle, key) }()
	before, err := s.unseal(p, old)
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.DestroyObject(s.handle, before) }()
	return version, s.checkSameMACs(before, key, old.Hash)
}

// checkSameMACs returns hsm.ErrAnotherKey unless two keys give the same MAC of a random message.
func (s *session) checkSameMACs(a, b pkcs11.ObjectHandle, h hsm.Hash) error {
	message := make([]byte, sha256.Size)
	_, _ = rand.Read(message)
	want, err := s.computeHMAC(a, h, message)
	if err != nil {
		return err
	}
	got, err := s.computeHMAC(b, h, message)
	if err == nil && !hmac.Equal(got, want) {
		err = hsm.ErrAnotherKey
	}
	return err
}

// checkResealedSigner checks that a re-wrapped blob holds the private half of pkix, and returns the version that it is
// sealed under.
func (s *session) checkResealedSigner(p *cryptoki, pkix, resealed []byte) (uint32, error) {
	parsed, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return 0, fmt.Errorf("reading its public half: %w", err)
	}
	version, key, err := s.unsealUnchecked(p, resealed, s.backend.features.unsealedSignerTemplate())
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.DestroyObject(s.handle, key) }()
	return version, s.checkKeyPair(key, parsed)
}

// checkKeyPair checks that a key is the private half of a P-256 key.
func (s *session) checkKeyPair(key pkcs11.ObjectHandle, public crypto.PublicKey) error {
	digest := make([]byte, sha256.Size)
	_, _ = rand.Read(digest)
	signature, err := s.signECDSA(key, digest)
	if err != nil {
		return err
	}
	if public, ok := public.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(public, digest, signature) {
		return hsm.ErrAnotherKey
	}
	return nil
}

// unsealUnchecked unwraps a re-wrapped blob, which has no tag to check yet. If the blob is invalid, the error is not
// hsm.ErrGone, because the module itself hasn't failed.
func (s *session) unsealUnchecked(
	p *cryptoki, blob []byte, template []*pkcs11.Attribute,
) (version uint32, key pkcs11.ObjectHandle, err error) {
	sealing, version, err := s.sealingKey(p)
	if err != nil {
		return 0, 0, err
	}
	key, err = s.unwrap(sealing, blob, template)
	err = translateUnwrapError("unsealing what was resealed", err)
	if err != nil && !errors.Is(err, hsm.ErrSession) && !errors.Is(err, hsm.ErrGone) {
		err = fmt.Errorf("%w: %w", hsm.ErrAnotherKey, err)
	}
	return version, key, err
}
