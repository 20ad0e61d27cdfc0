//go:build cgo

package pkcs11

import (
	"crypto/aes"
	"crypto/ecdh"
	"encoding/asn1"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// GenerateSeed makes a seed of a whole HMAC block inside the module, seals it, delivers it to the recipient, and
// destroys it.
func (s *session) GenerateSeed(
	b hsm.Binding, h hsm.Hash, recipient *ecdh.PublicKey,
) (hsm.SealedSeed, *hsm.Envelope, error) {
	if _, _, err := hmacMechanism(h); err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	defer s.unlockLibrary()
	seed, err := s.generateSecret(p, h)
	if err != nil {
		return hsm.SealedSeed{}, nil, translateError("generating a seed", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, seed) }()
	sealed, err := s.seal(p, b, h, seed)
	if err != nil || recipient == nil {
		return sealed, nil, err
	}
	envelope, err := s.wrapSeedForDevice(p, b, seed, recipient)
	return sealed, envelope, err
}

// generateSecret makes an HMAC key of a whole block that may be wrapped.
func (s *session) generateSecret(p *cryptoki, h hsm.Hash) (pkcs11.ObjectHandle, error) {
	fit := &s.backend.features
	return p.GenerateKey(s.handle, newMechanism(fit.secrets.keys[h].generate),
		fit.freshSeedTemplate(h, newAttribute(pkcs11.CKA_VALUE_LEN, h.BlockSize())))
}

// RevealSeed makes a seed from the module's random generator. The host sees it once, for a QR code.
func (s *session) RevealSeed(b hsm.Binding, h hsm.Hash) (hsm.SealedSeed, *hsm.Secret, error) {
	_, size, err := hmacMechanism(h)
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	random, err := p.GenerateRandom(s.handle, size)
	s.unlockLibrary()
	if err != nil {
		return hsm.SealedSeed{}, nil, translateError("drawing a seed", err)
	}
	secret := hsm.NewSecret(random)
	sealed, err := s.ImportSeed(b, h, secret)
	if err != nil {
		secret.Destroy()
		return hsm.SealedSeed{}, nil, err
	}
	return sealed, secret, nil
}

func (s *session) ImportSeed(b hsm.Binding, h hsm.Hash, seed *hsm.Secret) (hsm.SealedSeed, error) {
	block, err := hsm.BlockOf(h, seed)
	if err != nil {
		return hsm.SealedSeed{}, err
	}
	defer block.Destroy()
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.SealedSeed{}, err
	}
	defer s.unlockLibrary()
	object, err := s.importKey(p, s.backend.features.freshSeedTemplate(h), block.Reveal())
	if err != nil {
		return hsm.SealedSeed{}, translateError("importing a seed", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, object) }()
	return s.seal(p, b, h, object)
}

// importKey makes a secret key with a value that the host knows.
func (s *session) importKey(p *cryptoki, template []*pkcs11.Attribute, value []byte) (pkcs11.ObjectHandle, error) {
	if s.backend.features.importsEncrypted {
		return s.importEncrypted(p, template, value)
	}
	return p.CreateObject(s.handle, append(slices.Clip(template), newAttribute(pkcs11.CKA_VALUE, value)))
}

// importEncrypted imports a secret key by having the module encrypt its value with a temporary key, and unwrap the
// result. A Luna HSM accepts secret keys only in this way. The temporary key protects nothing, so neither the zero IV
// nor CBC's padding matters.
func (s *session) importEncrypted(p *cryptoki, template []*pkcs11.Attribute, value []byte) (pkcs11.ObjectHandle, error) {
	carrier, err := p.GenerateKey(s.handle, newMechanism(pkcs11.CKM_AES_KEY_GEN), secretKeyTemplate(pkcs11.CKK_AES, sessionPlacement, false,
		newAttribute(pkcs11.CKA_VALUE_LEN, 32), newAttribute(pkcs11.CKA_ENCRYPT, true), newAttribute(pkcs11.CKA_UNWRAP, true)))
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.DestroyObject(s.handle, carrier) }()
	cbc := []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_AES_CBC_PAD, make([]byte, aes.BlockSize))}
	if err := p.EncryptInit(s.handle, cbc, carrier); err != nil {
		return 0, err
	}
	blob, err := p.Encrypt(s.handle, value)
	if err != nil {
		return 0, err
	}
	return unwrapKey(p, s.handle, cbc, carrier, blob, template, len(value))
}

// seal wraps a fresh seed under the active version of the wrapping key, and adds the MAC (the tag) that ties the record
// to its credential.
func (s *session) seal(
	p *cryptoki, b hsm.Binding, h hsm.Hash, seed pkcs11.ObjectHandle,
) (sealed hsm.SealedSeed, err error) {
	sealed.Hash = h
	var wrapping pkcs11.ObjectHandle
	if wrapping, sealed.KeyVersion, err = s.sealingKey(p); err != nil {
		return hsm.SealedSeed{}, err
	}
	if sealed.Blob, err = s.wrap(wrapping, seed); err != nil {
		return hsm.SealedSeed{}, translateError("sealing a seed", err)
	}
	if sealed.Tag, err = s.computeTag(p, sealed.Tagged(b)); err != nil {
		return hsm.SealedSeed{}, err
	}
	return sealed, nil
}

// wrapSeedForDevice wraps a fresh seed to a device's public key. The ephemeral and derived keys that this needs are
// made, used and destroyed inside the module. See hsm.OpenEnvelope for the format.
func (s *session) wrapSeedForDevice(
	p *cryptoki, b hsm.Binding, seed pkcs11.ObjectHandle, recipient *ecdh.PublicKey,
) (*hsm.Envelope, error) {
	public, private, err := p.GenerateKeyPair(s.handle, newMechanism(pkcs11.CKM_EC_KEY_PAIR_GEN),
		[]*pkcs11.Attribute{
			newAttribute(pkcs11.CKA_TOKEN, false),
			newAttribute(pkcs11.CKA_EC_PARAMS, oidP256),
		},
		[]*pkcs11.Attribute{
			newAttribute(pkcs11.CKA_TOKEN, false),
			newAttribute(pkcs11.CKA_PRIVATE, true),
			newAttribute(pkcs11.CKA_SENSITIVE, true),
			newAttribute(pkcs11.CKA_EXTRACTABLE, false),
			newAttribute(pkcs11.CKA_DERIVE, true),
		})
	if err != nil {
		return nil, translateError("making an ephemeral key", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, public) }()
	defer func() { _ = p.DestroyObject(s.handle, private) }()

	ephemeral, err := s.readECPoint(p, public)
	if err != nil {
		return nil, err
	}
	context := hsm.EnvelopeContext(b, recipient.Bytes(), ephemeral)
	envelope := &hsm.Envelope{Ephemeral: ephemeral, Format: s.backend.features.envelope}
	var wrapper pkcs11.ObjectHandle
	if envelope.Format == hsm.EnvelopeX963 {
		wrapper, err = s.deriveECDHKey(p, private, recipient, pkcs11.CKD_SHA256_KDF, context[:], newAttribute(pkcs11.CKA_WRAP, true))
	} else {
		wrapper, err = s.deriveCBCEnvelopeKey(p, private, recipient, context[:])
	}
	if err != nil {
		return nil, translateError("agreeing on a key with the device", err)
	}
	defer func() { _ = p.DestroyObject(s.handle, wrapper) }()
	if envelope.Wrapped, err = s.wrap(wrapper, seed); err != nil {
		return nil, translateError("sealing a seed to its device", err)
	}
	return envelope, nil
}

// deriveECDHKey makes an AES-256 key of one purpose from an ECDH secret.
func (s *session) deriveECDHKey(
	p *cryptoki, private pkcs11.ObjectHandle, peer *ecdh.PublicKey, kdf uint, info []byte, purpose *pkcs11.Attribute,
) (pkcs11.ObjectHandle, error) {
	params := pkcs11.NewECDH1DeriveParams(kdf, info, peer.Bytes())
	return p.DeriveKey(s.handle, []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_ECDH1_DERIVE, params)},
		private, derivedKeyTemplate(purpose))
}

// deriveCBCEnvelopeKey makes the key of hsm.EnvelopeCBC.
func (s *session) deriveCBCEnvelopeKey(
	p *cryptoki, private pkcs11.ObjectHandle, peer *ecdh.PublicKey, context []byte,
) (pkcs11.ObjectHandle, error) {
	shared, err := s.deriveECDHKey(p, private, peer, pkcs11.CKD_NULL, nil, newAttribute(pkcs11.CKA_DERIVE, true))
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.DestroyObject(s.handle, shared) }()
	var memory arena
	defer memory.free()
	return p.DeriveKey(s.handle,
		[]*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_AES_CBC_ENCRYPT_DATA, memory.cbcEncryptData(context))},
		shared, derivedKeyTemplate(newAttribute(pkcs11.CKA_WRAP, true)))
}

// derivedKeyTemplate describes an AES-256 key of one purpose that stays in the module.
func derivedKeyTemplate(purpose *pkcs11.Attribute) []*pkcs11.Attribute {
	return secretKeyTemplate(pkcs11.CKK_AES, sessionPlacement, false, newAttribute(pkcs11.CKA_VALUE_LEN, 32), purpose)
}

// oidP256 is the DER of prime256v1's object identifier (RFC 5480, Section 2.1.1.1).
var oidP256 = []byte{0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07}

// readECPoint reads a public key's point: raw, or in the OCTET STRING that PKCS#11 v2.40 asks for.
func (s *session) readECPoint(p *cryptoki, public pkcs11.ObjectHandle) ([]byte, error) {
	values, err := p.GetAttributeValue(s.handle, public, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_EC_POINT, nil)})
	if err != nil {
		return nil, translateError("reading a public key", err)
	}
	raw := values[0].Value
	isPoint := func(b []byte) bool { return len(b) == 65 || len(b) == 32 }
	if isPoint(raw) { // first, because a raw point can look like an OCTET STRING
		return raw, nil
	}
	var inner []byte
	if rest, err := asn1.Unmarshal(raw, &inner); err != nil || len(rest) > 0 || !isPoint(inner) {
		return nil, fmt.Errorf("reading a public key: %d bytes are not a point of P-256 or Ed25519", len(raw))
	}
	return inner, nil
}
