//go:build cgo

package pkcs11

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// signerLabels are the labels of a signing module's keys. Their versions are random, because several machines may share a token.
var signerLabels = map[x509.PublicKeyAlgorithm]string{x509.RSA: "strongroom-portal-rsa", x509.ECDSA: "strongroom-portal-p256"}

// maxSigningSessions is how many signatures a token computes at once.
const maxSigningSessions = 8

// signingModule implements hsm.SigningModule with a PKCS#11 token.
type signingModule struct {
	backend  *Backend
	sessions chan struct{} // has an element for each open one
}

// OpenSigningModule logs in to a token that only signs. Unlike Open, it runs no trials.
func OpenSigningModule(c Config) (hsm.SigningModule, error) {
	backend, err := connect(c)
	if err != nil {
		return nil, err
	}
	return &signingModule{backend: backend, sessions: make(chan struct{}, min(backend.limits.Sessions, maxSigningSessions))}, nil
}

func (m *signingModule) Info() hsm.Info { return m.backend.Info() }

func (m *signingModule) Close() error { return m.backend.Close() }

func (m *signingModule) withSession(do func(*session, *cryptoki) error) error {
	m.sessions <- struct{}{}
	defer func() { <-m.sessions }()
	return m.backend.withSession(do)
}

func (m *signingModule) CheckFitness() error {
	return m.withSession(func(s *session, p *cryptoki) error {
		for _, label := range append([]string{wrappingLabel}, transportLabels...) {
			keys, err := s.listOwnKeys(p, label)
			if err != nil {
				return err
			}
			if len(keys) > 0 {
				return hsm.ErrSharedWithNode
			}
		}
		return nil
	})
}

func (m *signingModule) CreateKey(algorithm x509.PublicKeyAlgorithm) (crypto.Signer, error) {
	label, isKnown := signerLabels[algorithm]
	if !isKnown {
		return nil, fmt.Errorf("making a signing key: %v isn't supported", algorithm)
	}
	signer := &tokenSigner{module: m, algorithm: algorithm, version: rand.Uint32()}
	err := m.withSession(func(s *session, p *cryptoki) error {
		tokenObjectsMu.Lock()
		public, private, err := s.generateSignerPair(p, tokenPlacement(label, signer.version), algorithm)
		tokenObjectsMu.Unlock()
		if err != nil {
			return translateError("making a signing key", err)
		}
		signer.private = private
		if signer.public, err = s.readSignerPublicKey(p, public, algorithm); err == nil {
			err = s.requireListedPair(p, label, signer.version)
		}
		if err != nil {
			return errors.Join(err, s.destroySignerPair(p, public, private))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return signer, nil
}

// requireListedPair returns an error unless a new key pair can be found again by its label and id. Some tokens take a
// label or an id, and don't keep it.
func (s *session) requireListedPair(p *cryptoki, label string, version uint32) error {
	for _, class := range []uint{pkcs11.CKO_PRIVATE_KEY, pkcs11.CKO_PUBLIC_KEY} {
		found, err := s.findKeys(p, label, version, class)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return errors.New("making a signing key: the token doesn't keep a key's CKA_LABEL or CKA_ID, so the portal could not find " +
				"the key again: use another token, or a TPM")
		}
	}
	return nil
}

// destroySignerPair destroys both halves of a key pair by their handles, so it needs no label. A token may remove the
// public half together with the private one.
func (s *session) destroySignerPair(p *cryptoki, public, private pkcs11.ObjectHandle) error {
	errPrivate := s.destroyObject(p, private)
	if _, err := readID(p, s.handle, public); hasErrorCode(err, pkcs11.CKR_OBJECT_HANDLE_INVALID) {
		return errPrivate
	}
	return errors.Join(errPrivate, s.destroyObject(p, public))
}

// generateSignerPair makes an RSA or P-256 key pair for a signing module. It omits immutableAttributes, which some
// tokens refuse. That is safe, because neither a change nor a copy makes a sensitive key readable.
func (s *session) generateSignerPair(
	p *cryptoki, place []*pkcs11.Attribute, algorithm x509.PublicKeyAlgorithm,
) (public, private pkcs11.ObjectHandle, err error) {
	mechanism := newMechanism(pkcs11.CKM_EC_KEY_PAIR_GEN)
	publicTemplate := []*pkcs11.Attribute{newAttribute(pkcs11.CKA_EC_PARAMS, oidP256), newAttribute(pkcs11.CKA_VERIFY, true)}
	if algorithm == x509.RSA {
		mechanism = newMechanism(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN)
		publicTemplate = []*pkcs11.Attribute{
			newAttribute(pkcs11.CKA_MODULUS_BITS, hsm.SigningRSABits), newAttribute(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
			newAttribute(pkcs11.CKA_VERIFY, true), newAttribute(pkcs11.CKA_WRAP, false), newAttribute(pkcs11.CKA_ENCRYPT, false),
		}
	}
	privateTemplate := []*pkcs11.Attribute{
		newAttribute(pkcs11.CKA_PRIVATE, true), newAttribute(pkcs11.CKA_SENSITIVE, true), newAttribute(pkcs11.CKA_EXTRACTABLE, false),
		newAttribute(pkcs11.CKA_SIGN, true),
		newAttribute(pkcs11.CKA_UNWRAP, false), newAttribute(pkcs11.CKA_DECRYPT, false), newAttribute(pkcs11.CKA_DERIVE, false),
	}
	return p.GenerateKeyPair(s.handle, mechanism, slices.Concat(place, publicTemplate), slices.Concat(place, privateTemplate))
}

func (s *session) readSignerPublicKey(
	p *cryptoki, object pkcs11.ObjectHandle, algorithm x509.PublicKeyAlgorithm,
) (crypto.PublicKey, error) {
	if algorithm == x509.ECDSA {
		return s.readPublicKey(p, object)
	}
	der, err := s.readTransportKeyDER(p, object) // which is an RSA key too
	if err != nil {
		return nil, err
	}
	return x509.ParsePKIXPublicKey(der)
}

func (m *signingModule) ListKeys() (signers []crypto.Signer, err error) {
	err = m.withSession(func(s *session, p *cryptoki) error {
		for algorithm, label := range signerLabels {
			halves, err := s.listOwnKeys(p, label)
			if err != nil {
				return err
			}
			for _, half := range halves {
				private := slices.IndexFunc(halves, func(k ownKey) bool { return k.version == half.version && k.class == pkcs11.CKO_PRIVATE_KEY })
				if half.class != pkcs11.CKO_PUBLIC_KEY || private < 0 {
					continue
				}
				signer := &tokenSigner{module: m, algorithm: algorithm, version: half.version, private: halves[private].handle}
				if signer.public, err = s.readSignerPublicKey(p, half.handle, algorithm); err != nil {
					return err
				}
				signers = append(signers, signer)
			}
		}
		return nil
	})
	return signers, err
}

func (m *signingModule) DestroyKey(signer crypto.Signer) error {
	own, isOwn := signer.(*tokenSigner)
	if !isOwn || own.module != m {
		return fmt.Errorf("destroying a signing key: %w", hsm.ErrNoKey)
	}
	return m.withSession(func(s *session, p *cryptoki) error {
		return s.destroyKeysByLabel(p, func(version uint32) bool { return version == own.version }, signerLabels[own.algorithm])
	})
}

// tokenSigner is a key of a signingModule.
type tokenSigner struct {
	module    *signingModule
	algorithm x509.PublicKeyAlgorithm
	version   uint32
	private   pkcs11.ObjectHandle
	public    crypto.PublicKey
}

// sha256DigestInfo comes before a digest that CKM_RSA_PKCS signs (RFC 8017, Section 9.2).
var sha256DigestInfo = []byte{0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x01, 0x05, 0x00, 0x04, 0x20}

func (k *tokenSigner) Public() crypto.PublicKey { return k.public }

func (k *tokenSigner) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	if opts != crypto.SHA256 || len(digest) != crypto.SHA256.Size() {
		return nil, errors.New("signing: this key signs SHA-256 digests, and nothing else")
	}
	err = k.module.withSession(func(s *session, p *cryptoki) (err error) {
		if signature, err = k.signWithHandle(s, k.private, digest); !errors.Is(err, hsm.ErrSession) {
			return err
		}
		// A handle need only last as long as the session that has got it. AWS says that those of CloudHSM last no longer.
		if found, _ := s.findKeys(p, signerLabels[k.algorithm], k.version, pkcs11.CKO_PRIVATE_KEY); len(found) == 1 {
			signature, err = k.signWithHandle(s, found[0], digest)
		}
		return err
	})
	return signature, err
}

func (k *tokenSigner) signWithHandle(s *session, private pkcs11.ObjectHandle, digest []byte) ([]byte, error) {
	if k.algorithm == x509.RSA {
		return s.sign(pkcs11.CKM_RSA_PKCS, private, slices.Concat(sha256DigestInfo, digest))
	}
	return s.signECDSA(private, digest)
}
