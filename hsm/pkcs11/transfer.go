//go:build cgo

package pkcs11

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// transportBits is the size of a joiner's key: RSA, because that is what every module unwraps with (NIST SP 800-56B).
const transportBits = 3072

// transportLabels are the labels of a node's and of a safe's transport key. Such a key's CKA_ID has the first version
// of the wrapping key that it is to import.
var transportLabels = []string{transportLabel, spareLabel}

// transportUnwrapTemplate returns a transport key's CKA_UNWRAP_TEMPLATE. Without it, anybody with the recipient's PIN
// could unwrap the wrapping key as a key that is readable, that decrypts, or (on a node) that can be exported.
//
// If nested is true, it also forces the wrapping key's own unwrap template, which keeps unwrapped seeds unreadable.
// Some modules, such as SoftHSM, can't nest templates. There, an attacker with the recipient's PIN and the key package
// can import the wrapping key without that template between CreateTransportKey and ImportFrom, and so read seeds.
func (f *moduleFeatures) transportUnwrapTemplate(a *arena, leaves, nested bool) *pkcs11.Attribute {
	template := arrivalAttributes(leaves)
	if f.forcesMechanisms {
		template = append(template, f.arrivalLimit())
	}
	if nested {
		template = append(template, a.template(pkcs11.CKA_UNWRAP_TEMPLATE, unextractableTemplate))
	}
	return a.template(pkcs11.CKA_UNWRAP_TEMPLATE, template)
}

// arrivalAttributes returns the part of a transport key's unwrap template that every module has to enforce.
func arrivalAttributes(leaves bool) []*pkcs11.Attribute {
	return append([]*pkcs11.Attribute{
		newAttribute(pkcs11.CKA_SENSITIVE, true),
		newAttribute(pkcs11.CKA_EXTRACTABLE, leaves),
		newAttribute(pkcs11.CKA_WRAP_WITH_TRUSTED, true),
		newAttribute(pkcs11.CKA_ENCRYPT, false),
		newAttribute(pkcs11.CKA_DECRYPT, false),
	}, immutableAttributes...)
}

// CreateTransportKey makes a node's transport key pair. Keys imported with it can't be exported.
func (s *session) CreateTransportKey() ([]byte, error) { return s.createTransportKey(transportLabel) }

// CreateSpareKey makes the transport key pair for a second safe (an offline module that holds the wrapping keys). Keys
// imported with it can be exported again.
func (s *session) CreateSpareKey() ([]byte, error) { return s.createTransportKey(spareLabel) }

func (s *session) createTransportKey(label string) ([]byte, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	versions, err := s.wrappingVersions(p)
	if err != nil {
		return nil, err
	}
	if err := s.destroyKeysByLabel(p, nil, transportLabels...); err != nil {
		return nil, err
	}
	var memory arena
	defer memory.free()
	f := &s.backend.features
	tokenObjectsMu.Lock()
	public, _, err := f.generateTransportKey(p, s.handle,
		f.transportUnwrapTemplate(&memory, label == spareLabel, f.nestsTemplates),
		tokenPlacement(label, newestVersion(versions)+1))
	tokenObjectsMu.Unlock()
	if err != nil {
		return nil, err
	}

	if err := s.searchStoredTransportKey(p); err != nil {
		return nil, err
	}
	return s.readTransportKeyDER(p, public)
}

// generateTransportKey makes a pair that unwraps with OAEP and a template, and does nothing else.
func (f *moduleFeatures) generateTransportKey(
	p *cryptoki, session pkcs11.SessionHandle, unwrapTemplate *pkcs11.Attribute, place []*pkcs11.Attribute,
) (public, private pkcs11.ObjectHandle, err error) {
	place = slices.Clip(place)
	public, private, err = p.GenerateKeyPair(session, newMechanism(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN),
		append(place,
			newAttribute(pkcs11.CKA_MODULUS_BITS, transportBits),
			newAttribute(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
			newAttribute(pkcs11.CKA_WRAP, false), newAttribute(pkcs11.CKA_ENCRYPT, false)),
		append(append(f.limitTo(pkcs11.CKM_RSA_PKCS_OAEP, place),
			newAttribute(pkcs11.CKA_PRIVATE, true), newAttribute(pkcs11.CKA_SENSITIVE, true),
			newAttribute(pkcs11.CKA_EXTRACTABLE, false), newAttribute(pkcs11.CKA_UNWRAP, true),
			newAttribute(pkcs11.CKA_DECRYPT, false), newAttribute(pkcs11.CKA_SIGN, false),
			newAttribute(pkcs11.CKA_SIGN_RECOVER, false), unwrapTemplate), immutableAttributes...))
	return public, private, translateError("making a transport key", err)
}

func (s *session) readTransportKeyDER(p *cryptoki, public pkcs11.ObjectHandle) ([]byte, error) {
	values, err := p.GetAttributeValue(s.handle, public, []*pkcs11.Attribute{
		newAttribute(pkcs11.CKA_MODULUS, nil), newAttribute(pkcs11.CKA_PUBLIC_EXPONENT, nil),
	})
	if err != nil {
		return nil, translateError("reading the transport key", err)
	}
	return x509.MarshalPKIXPublicKey(&rsa.PublicKey{
		N: new(big.Int).SetBytes(values[0].Value), E: int(new(big.Int).SetBytes(values[1].Value).Int64()),
	})
}

// ExportTo wraps keys to a module whose transport key the security officer has put on this token as trusted.
func (s *session) ExportTo(pkix []byte, version uint32) (hsm.KeyPackage, error) {
	recipient, err := parseTransportKey(pkix)
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	defer s.unlockLibrary()

	versions, err := s.wrappingVersions(p)
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	if key, there := versions[version]; there {
		versions = map[uint32]pkcs11.ObjectHandle{version: key}
	} else if version != hsm.AllKeys {
		return hsm.KeyPackage{}, fmt.Errorf("wrapping version %d of the wrapping key: %w", version, hsm.ErrNoKey)
	}

	binding, err := s.findSecretKey(p, bindingLabel, 1)
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	checks, err := s.computeKeyChecks(p, versions, binding)
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	peer, err := s.findTrustedPeerKey(p, recipient)
	if err != nil {
		return hsm.KeyPackage{}, err
	}
	// For one use: whatever comes of it, the trusted key is not left on the token.
	defer func() { _ = s.destroyObject(p, peer) }()

	sum := sha256.Sum256(pkix)
	pack := hsm.KeyPackage{Recipient: sum[:], Checks: checks, OAEPHash: s.backend.features.oaep.name}
	wrap := func(key pkcs11.ObjectHandle) ([]byte, error) {
		blob, err := p.WrapKey(s.handle, s.backend.features.oaep.mechanism(), peer, key)
		if hasErrorCode(err, pkcs11.CKR_KEY_UNEXTRACTABLE) {
			return nil, errors.New("wrapping the keys: this token can't export the cluster's keys; " +
				"only a safe (the offline module) can")
		}
		return blob, translateError("wrapping the keys", err)
	}

	for _, v := range slices.Sorted(maps.Keys(versions)) {
		blob, err := wrap(versions[v])
		if err != nil {
			return hsm.KeyPackage{}, err
		}
		pack.Wrapping = append(pack.Wrapping, hsm.WrappedKey{Version: v, Blob: blob})
	}
	if version == hsm.AllKeys {
		pack.Binding, err = wrap(binding)
	}
	return pack, err
}

// findTrustedPeerKey finds the joiner's key among the trusted ones.
func (s *session) findTrustedPeerKey(p *cryptoki, recipient *rsa.PublicKey) (pkcs11.ObjectHandle, error) {
	found, err := listTrustedPeerKeys(p, s.handle, newAttribute(pkcs11.CKA_MODULUS, recipient.N.Bytes()))
	if err != nil {
		return 0, err
	}
	if len(found) == 0 {
		return 0, fmt.Errorf("finding the joiner's transport key: %w", hsm.ErrUntrusted)
	}
	return found[0], nil
}

// ImportFrom imports those keys of a package that the token lacks. The transport key is destroyed whatever happens: an
// attacker who has the package, this token and its PIN could use it again.
func (s *session) ImportFrom(pack hsm.KeyPackage) error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	err = s.importKeys(p, pack)
	if destroyErr := s.destroyKeysByLabel(p, nil, transportLabels...); destroyErr != nil {
		return errors.Join(err, fmt.Errorf("destroying the transport key: %w", destroyErr))
	}

	s.backend.leaks.update(func() { s.backend.leaks.transport = nil })
	return err
}

func (s *session) importKeys(p *cryptoki, pack hsm.KeyPackage) error {
	oaep, err := oaepHashByName(pack.OAEPHash)
	if err != nil {
		return err
	}
	if err := pack.Validate(maxVersions); err != nil {
		return err
	}
	transport, err := s.findTransportKey(p)
	if err != nil {
		return err
	}
	if sum := sha256.Sum256(transport.pkix); !bytes.Equal(sum[:], pack.Recipient) {
		return errors.New("importing the wrapping key: the key package was encrypted to a different transport key " +
			"from this module's")
	}

	f, leaves := &s.backend.features, transport.isSafes
	versions, err := s.wrappingVersions(p)
	if err != nil {
		return err
	}
	if len(versions) == 0 { // a binding key that a crash left has tagged nothing
		if err := s.destroyKeysByLabel(p, nil, bindingLabel); err != nil {
			return err
		}
	}
	binding, err := s.findSecretKey(p, bindingLabel, 1)
	if err != nil && !errors.Is(err, hsm.ErrNoKey) {
		return err
	}
	var memory arena
	defer memory.free()
	unwrap := func(blob []byte, template []*pkcs11.Attribute, length int) (pkcs11.ObjectHandle, error) {
		key, err := unwrapKey(p, s.handle, oaep.mechanism(), transport.private, blob, template, length)
		return key, translateUnwrapError("unwrapping the keys", err)
	}
	unwrapBinding := func(place []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		return unwrap(pack.Binding, f.receivedBindingKeyTemplate(&memory, place, leaves), sha256.BlockSize)
	}

	// All keys are compared before the first one comes onto the token, so that a crash leaves none that is wrong.
	lacksBinding := binding == 0
	if lacksBinding {
		if len(pack.Binding) == 0 { // miekg/pkcs11 panics at an empty blob
			return errors.New("importing the wrapping key: the package is for a module that already has the " +
				"cluster's binding key, and this one doesn't")
		}
		if binding, err = unwrapBinding(sessionPlacement); err != nil {
			return err
		}
		defer func() { _ = p.DestroyObject(s.handle, binding) }()
	}
	compared := make(map[uint32]pkcs11.ObjectHandle)
	var lacks []hsm.WrappedKey
	for _, k := range pack.Wrapping {
		key, there := versions[k.Version]
		if !there {
			template := f.receivedWrappingKeyTemplate(&memory, sessionPlacement, leaves)
			if key, err = unwrap(k.Blob, template, wrappingLength); err != nil {
				return err
			}
			defer func() { _ = p.DestroyObject(s.handle, key) }()
			lacks = append(lacks, k)
		}
		compared[k.Version] = key
	}
	checks, err := s.computeKeyChecks(p, compared, binding)
	if err != nil {
		return err
	}
	if !hsm.SameChecks(checks, pack.Checks) {
		return errors.New("importing the wrapping key: a key's check value does not match the cluster's")
	}

	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	if lacksBinding {
		if _, err := unwrapBinding(tokenPlacement(bindingLabel, 1)); err != nil {
			return err
		}
	}
	for _, k := range lacks {
		template := f.receivedWrappingKeyTemplate(&memory, tokenPlacement(wrappingLabel, k.Version), leaves)
		if _, err := unwrap(k.Blob, template, wrappingLength); err != nil {
			return err
		}
	}
	return nil
}

// translateUnwrapError translates the error of an unwrap, so that an invalid blob isn't reported as hsm.ErrGone.
// SoftHSM answers CKR_GENERAL_ERROR when the padding is wrong. A module that is really gone fails the next ping.
func translateUnwrapError(doing string, err error) error {
	if hasErrorCode(err, pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_DEVICE_ERROR) {
		return fmt.Errorf("%s: the module can't unwrap the key (%v)", doing, err)
	}
	return translateError(doing, err)
}

// transportKey is an RSA key pair with which this module receives the cluster's keys, in an hsm.KeyPackage.
type transportKey struct {
	private pkcs11.ObjectHandle
	pkix    []byte
	isSafes bool // what it unwraps may leave the module again
}

// findTransportKey returns the transport key on the token, or hsm.ErrNoKey.
func (s *session) findTransportKey(p *cryptoki) (transportKey, error) {
	for _, label := range transportLabels {
		keys, err := s.listOwnKeys(p, label)
		if err != nil {
			return transportKey{}, err
		}
		halves := make(map[uint]pkcs11.ObjectHandle)
		for _, k := range keys {
			halves[k.class] = k.handle
		}
		public, private := halves[pkcs11.CKO_PUBLIC_KEY], halves[pkcs11.CKO_PRIVATE_KEY]
		if len(keys) != 2 || public == 0 || private == 0 {
			continue
		}
		pkix, err := s.readTransportKeyDER(p, public)
		return transportKey{private: private, pkix: pkix, isSafes: label == spareLabel}, err
	}
	return transportKey{}, fmt.Errorf("finding the transport key: %w", hsm.ErrNoKey)
}

func parseTransportKey(pkix []byte) (*rsa.PublicKey, error) {
	parsed, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return nil, fmt.Errorf("reading a transport key: %w", err)
	}
	key, ok := parsed.(*rsa.PublicKey)
	if !ok || key.N.BitLen() < transportBits {
		return nil, fmt.Errorf("reading a transport key: it must be RSA of at least %d bits", transportBits)
	}
	return key, nil
}
