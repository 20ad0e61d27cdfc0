package tpm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// minPIN is the shortest PIN, in bytes. The TPM doesn't count wrong ones: otherwise anybody could lock it.
const minPIN = 16

func (b *Backend) readPIN() error {
	current, legacy, err := b.config.readAuthValues()
	if err == nil {
		b.pin, b.legacyPIN = current, legacy
	}
	return err
}

// readAuthValues derives the keys' authorization value from the PIN, both in the current form and in the form that
// earlier releases used. Both are nil if no PIN is configured.
func (c Config) readAuthValues() (current, legacy []byte, _ error) {
	if c.PIN == nil {
		return nil, nil, nil
	}
	pin, err := c.PIN()
	if err != nil {
		return nil, nil, fmt.Errorf("reading the PIN: %w", err)
	}
	defer pin.Destroy()
	if len(pin.Reveal()) < minPIN {
		return nil, nil, fmt.Errorf("reading the PIN: a TPM's PIN must have at least %d characters, "+
			"because guesses at it are not limited: `openssl rand -hex 16` makes one", minPIN)
	}
	sum := sha256.Sum256(pin.Reveal())
	// In the HMAC of a session, go-tpm cuts an authorization value at its first zero byte. One hash in nine has one.
	return bytes.ReplaceAll(sum[:], []byte{0}, []byte{1}), sum[:], nil
}

// selectKeyPIN finds the authorization value that a key needs, and sets key.pin. A key needs the PIN if the node had
// one when it made or imported the key. It returns hsm.ErrAnotherPIN if the key has a different PIN.
func (b *Backend) selectKeyPIN(key *object) error {
	if key.handle == bindingHandle { // it never has one
		return nil
	}
	for _, key.pin = range [][]byte{nil, b.pin, b.legacyPIN} {
		if err := b.tpm.tryAuthValue(*key); !errors.Is(err, tpm2.TPMRCBadAuth) {
			return err
		}
	}
	return fmt.Errorf("using the key at %#x: %w", uint32(key.handle), hsm.ErrAnotherPIN)
}

// warnOfKeyWithoutPIN adds to the module's warning if a PIN is configured, but a wrapping key works without it. Such a
// key was either generated in this TPM while it served as a safe (the offline module that holds the wrapping keys), or
// imported before there was a PIN.
func (b *Backend) warnOfKeyWithoutPIN() error {
	versions, err := b.wrappingVersions()
	for _, version := range versions {
		if key, err := b.findWrappingKey(version); err == nil && b.pin != nil && key.pin == nil {
			b.info.Warning = strings.TrimPrefix(b.info.Warning+". "+keyWithoutPINWarning, ". ")
			break
		}
	}
	return err
}

const keyWithoutPINWarning = hsm.WarningKeyWithoutPIN +
	`. For a node, see "A node is also the safe" in incidents.md`

// findUnlessAbandoned returns one of a node's own keys. If the key has a different PIN and the TPM holds no wrapping
// key, the key is left over from an installation that was removed before it joined a cluster. Then it destroys the key
// and returns hsm.ErrNoKey. Otherwise, the TPM would have to be cleared.
//
// If no PIN is configured, it destroys nothing. Somebody may have named, as the safe (the offline module), the TPM of a
// node that is waiting to join.
func (b *Backend) findUnlessAbandoned(handle tpm2.TPMHandle) (object, error) {
	key, err := b.findKeyCached(handle)
	if !errors.Is(err, hsm.ErrPIN) || b.pin == nil {
		return key, err
	}
	if versions, unknown := b.wrappingVersions(); unknown != nil || len(versions) > 0 {
		return key, err
	}
	return object{}, cmp.Or(b.destroyKey(handle), hsm.ErrNoKey)
}

// tryAuthValue checks that the TPM accepts key.pin as the key's authorization value. It uses a command that has no
// effect. That command's parameters are valid for all of Strongroom's keys, because a TPM may check them before the
// authorization.
func (l link) tryAuthValue(key object) error {
	_, err := tpm2.Certify{
		ObjectHandle: key.authHandle(nil), SignHandle: tpm2.AuthHandle{Handle: tpm2.TPMRHNull, Auth: tpm2.PasswordAuth(nil)},
		InScheme: tpm2.TPMTSigScheme{Scheme: tpm2.TPMAlgNull},
	}.Execute(l)
	if err != nil && !isBadAuthOrGone(err) {
		// Some chips refuse the null signer. This Load is well-formed and always fails, after the authorization.
		private := append([]byte{0, sha256.Size}, make([]byte, 2*sha256.Size)...)
		_, err = tpm2.Load{
			ParentHandle: key.parentAuthHandle(tpm2.TPMCCLoad), InPrivate: tpm2.TPM2BPrivate{Buffer: private}, InPublic: tpm2.New2B(key.public),
		}.Execute(l)
	}
	if isBadAuthOrGone(err) {
		return fmt.Errorf("trying the key at %#x: %w", uint32(key.handle), err)
	}
	return nil
}

func isBadAuthOrGone(err error) bool {
	return errors.Is(err, tpm2.TPMRCBadAuth) || errors.Is(err, hsm.ErrGone)
}

// tryPIN tests that PINs work on this TPM. It protects a temporary key of each kind with a PIN, and checks that
// selectKeyPIN accepts that PIN and refuses a wrong one.
func (s *session) tryPIN() error {
	right := &Backend{tpm: s.tpm, pin: []byte("the PIN of a trial")}
	wrong := &Backend{tpm: s.tpm, pin: []byte("another PIN")}
	parent, err := s.tpm.createPrimary(rootKeyTemplate)
	if err != nil {
		return err
	}
	defer s.tpm.flush(parent.handle)

	for _, template := range []tpm2.TPMTPublic{
		storageKeyTemplate(s.policy, tpm2.TPMSECCPoint{}), signingKeyTemplate(nil), transportKeyTemplate(tpm2.TPMSECCPoint{}),
	} {
		made, err := s.tpm.createObject(parent, template, nil, nil)
		if err == nil {
			made, err = right.protectWithPIN(parent, made)
		}
		if err != nil {
			return err
		}
		key, err := s.tpm.loadObject(parent, made)
		if err != nil {
			return err
		}
		refusal, err := wrong.selectKeyPIN(&key), right.selectKeyPIN(&key)
		s.tpm.flush(key.handle)
		if err != nil {
			return err
		}
		if !errors.Is(refusal, hsm.ErrPIN) || !bytes.Equal(key.pin, right.pin) {
			return errors.New("the TPM's answers don't tell a right PIN from a wrong one")
		}
	}
	return nil
}

// protectWithPIN gives a key the PIN as its authorization value.
func (b *Backend) protectWithPIN(parent object, made sealedObject) (sealedObject, error) {
	if b.pin == nil {
		return made, nil
	}
	key, err := b.tpm.loadObject(parent, made)
	if err != nil {
		return sealedObject{}, err
	}
	defer b.tpm.flush(key.handle)
	r, err := tpm2.ObjectChangeAuth{
		ObjectHandle: key.authHandle(nil), ParentHandle: parent.namedHandle(), NewAuth: tpm2.TPM2BAuth{Buffer: b.pin},
	}.Execute(b.tpm, tpm2.HMAC(tpm2.TPMAlgSHA256, nonceSize, tpm2.AESEncryption(128, tpm2.EncryptIn),
		tpm2.Salted(parent.handle, parent.public)))
	if err != nil {
		return sealedObject{}, fmt.Errorf("protecting a key with the PIN: %w", err)
	}
	made.Private = r.OutPrivate.Buffer
	return made, nil
}
