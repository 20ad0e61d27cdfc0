//go:build cgo

package pkcs11

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// PKCS#11 v3.0's EdDSA on Curve25519, which SoftHSM has under v2.40 too.
const (
	ckmECEdwardsKeyPairGen = 0x1055
	ckmEdDSA               = 0x1057
)

// ed25519Params are the ways to name the curve: a PrintableString, and the object identifier of RFC 8410.
var ed25519Params = [][]byte{append([]byte{0x13, 12}, "edwards25519"...), {0x06, 0x03, 0x2b, 0x65, 0x70}}

func nodeLabel(name hsm.KeyName) (string, error) {
	switch name {
	case hsm.KeyIdentity, hsm.KeyLog:
		return "strongroom-" + string(name), nil
	}
	return "", fmt.Errorf("%q is not a key of a node", name)
}

// CreateNodeKey makes a signing key on the token that can't leave it, unless there is one.
func (s *session) CreateNodeKey(name hsm.KeyName) (crypto.PublicKey, error) {
	label, err := nodeLabel(name)
	if err != nil {
		return nil, err
	}
	if public, err := s.PublicKey(name); err == nil || !errors.Is(err, hsm.ErrNoKey) {
		return public, err
	}
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	var params []byte // P-256
	if name == hsm.KeyLog {
		params = s.backend.features.ed25519
	}
	tokenObjectsMu.Lock()
	_, _, err = s.generateNodeKey(p, tokenPlacement(label, 1), params)
	tokenObjectsMu.Unlock()
	s.unlockLibrary()
	if err != nil {
		return nil, translateError("making the "+string(name)+" key", err)
	}
	return s.PublicKey(name)
}

// generateNodeKey makes a signing key pair: Ed25519 with the curve parameters in ed25519, or P-256 if that is nil.
func (s *session) generateNodeKey(
	p *cryptoki, place []*pkcs11.Attribute, ed25519 []byte,
) (public, private pkcs11.ObjectHandle, err error) {
	kind, signature, params := uint(pkcs11.CKM_EC_KEY_PAIR_GEN), uint(pkcs11.CKM_ECDSA), oidP256
	if ed25519 != nil {
		kind, signature, params = ckmECEdwardsKeyPairGen, ckmEdDSA, ed25519
	}
	place = slices.Clip(place)
	return p.GenerateKeyPair(s.handle, newMechanism(kind),
		append(place, newAttribute(pkcs11.CKA_EC_PARAMS, params), newAttribute(pkcs11.CKA_VERIFY, true)),
		append(append(s.backend.features.limitTo(signature, place),
			newAttribute(pkcs11.CKA_PRIVATE, true), newAttribute(pkcs11.CKA_SENSITIVE, true),
			newAttribute(pkcs11.CKA_EXTRACTABLE, false), newAttribute(pkcs11.CKA_SIGN, true),
			newAttribute(pkcs11.CKA_DECRYPT, false), newAttribute(pkcs11.CKA_UNWRAP, false)), immutableAttributes...))
}

func (s *session) PublicKey(name hsm.KeyName) (crypto.PublicKey, error) {
	label, err := nodeLabel(name)
	if err != nil {
		key, err := s.findInstalledKey(name)
		if err == nil && key.public == nil {
			err = fmt.Errorf("the %s key has no public half", name)
		}
		return key.public, err
	}

	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	object, err := s.findKeyCached(p, label, 1, pkcs11.CKO_PUBLIC_KEY)
	if err != nil {
		return nil, err
	}

	s.login.mu.Lock()
	key, known := s.login.publics[object]
	s.login.mu.Unlock()
	if known {
		return key, nil
	}
	if key, err = s.readPublicKey(p, object); err != nil {
		return nil, fmt.Errorf("reading the %s key: %w", name, err)
	}

	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	s.login.publics[object] = key
	return key, nil
}

// readPublicKey reads an Ed25519 or P-256 key.
func (s *session) readPublicKey(p *cryptoki, object pkcs11.ObjectHandle) (crypto.PublicKey, error) {
	raw, err := s.readECPoint(p, object)
	if err != nil {
		return nil, err
	}
	if len(raw) == ed25519.PublicKeySize {
		return ed25519.PublicKey(raw), nil
	}
	return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), raw)
}

func (s *session) Sign(name hsm.KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	public, err := s.PublicKey(name)
	if err != nil {
		return nil, err
	}
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()

	var key pkcs11.ObjectHandle
	if label, err := nodeLabel(name); err == nil {
		if key, err = s.findKeyCached(p, label, 1, pkcs11.CKO_PRIVATE_KEY); err != nil {
			return nil, err
		}
	} else if installed, err := s.findInstalledKey(name); err == nil {
		key = installed.handle
	} else {
		return nil, err
	}

	if _, ok := public.(ed25519.PublicKey); ok {
		if opts.HashFunc() != 0 {
			return nil, errors.New("signing: Ed25519 signs messages, not digests")
		}
		return s.sign(ckmEdDSA, key, digest)
	}
	if opts.HashFunc() != 0 && len(digest) != opts.HashFunc().Size() {
		return nil, errors.New("signing: the digest has the wrong length for its hash")
	}
	return s.signECDSA(key, digest)
}

func (s *session) sign(kind uint, key pkcs11.ObjectHandle, data []byte) ([]byte, error) {
	signature, err := s.backend.lib.shim.sign(uint(s.handle), uint(key), kind, data)
	return signature, translateError("signing", err)
}

func (s *session) signECDSA(key pkcs11.ObjectHandle, digest []byte) ([]byte, error) {
	signature, err := s.sign(pkcs11.CKM_ECDSA, key, digest)
	if err != nil {
		return nil, err
	}
	// PKCS#11 gives r and s side by side; X.509 and TLS want them in a SEQUENCE (RFC 3279, Section 2.2.3).
	half := len(signature) / 2
	return asn1.Marshal(struct{ R, S *big.Int }{
		new(big.Int).SetBytes(signature[:half]), new(big.Int).SetBytes(signature[half:]),
	})
}
