package tpm

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// session implements hsm.Session, where its methods are documented.
type session struct{ *Backend }

// loadedSeed is a sealed seed whose tag matches its binding. The TPM opens it at each use.
type loadedSeed struct {
	stored     sealedObject
	place      [sha256.Size]byte // hash of the binding, and the authorization value
	keyVersion uint32            // version of the wrapping key
	owner      *session
}

// Ping has the TPM list the wrapping keys.
func (s *session) Ping() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkOwnerPasswordIfDue()
	s.checkSessionsIfDue()
	versions, err := s.wrappingVersions()
	if err == nil && len(versions) == 0 && s.sealingVersion.Load() != 0 {
		return fmt.Errorf("%w: the wrapping key is no longer there: %w", hsm.ErrGone, hsm.ErrReplaced)
	}
	return err
}

func (s *session) GenerateSeed(
	b hsm.Binding, h hsm.Hash, recipient *ecdh.PublicKey,
) (hsm.SealedSeed, *hsm.Envelope, error) {
	if _, err := hashAlgorithm(h); err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	s.lockAndFlush()
	defer s.mu.Unlock()

	if recipient == nil {
		sealed, _, err := s.seal(b, h, nil, nil)
		return sealed, nil, err
	}
	device, err := describeObject(storageKeyTemplate(nil, parsePoint(recipient.Bytes())))
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	sealed, made, err := s.seal(b, h, nil, &device)
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	parent, err := s.findWrappingKey(sealed.KeyVersion)
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}

	envelope, err := s.sealToDevice(parent, made, device)
	if err != nil {
		return hsm.SealedSeed{}, nil, fmt.Errorf("sealing a seed to a device: %w", err)
	}
	return sealed, envelope, nil
}

// sealToDevice exports a new seed to the key of its device. It loads both as late as it can, because /dev/tpmrm0 swaps
// each loaded object out and in again for each command.
func (b *Backend) sealToDevice(parent object, stored sealedObject, device object) (*hsm.Envelope, error) {
	public, err := stored.publicArea()
	if err != nil {
		return nil, err
	}
	seed, err := describeObject(*public)
	if err != nil {
		return nil, err
	}
	session := b.newDuplicationSession(seed.name, device.name, nil, stored.Device)
	defer b.tpm.flushSession(session)
	if err := session.Init(b.tpm); err != nil {
		return nil, err
	}

	if seed, err = b.tpm.loadObject(parent, stored); err != nil {
		return nil, err
	}
	defer b.tpm.flush(seed.handle)
	if device, err = b.tpm.loadExternalKey(device.public, tpm2.TPMRHNull); err != nil {
		return nil, err
	}
	defer b.tpm.flush(device.handle)

	sent, err := b.tpm.duplicateInSession(seed, device, session)
	if err != nil {
		return nil, err
	}
	ephemeral, err := tpm2.Unmarshal[tpm2.TPMSECCPoint](sent.Secret)
	if err != nil {
		return nil, err
	}
	wrapped := slices.Concat(seed.name.Buffer, sent.Private)
	return &hsm.Envelope{Format: hsm.EnvelopeTPM, Ephemeral: marshalPoint(ephemeral), Wrapped: wrapped}, nil
}

// seal generates a seed, or imports data as one. The TPM uses it only with the hash of its binding as authorization value. So
// the TPM itself refuses a record that was moved to another account or credential. The tag only detects damage early.
func (s *session) seal(b hsm.Binding, h hsm.Hash, data []byte, device *object) (hsm.SealedSeed, sealedObject, error) {
	hash, err := hashAlgorithm(h)
	if err != nil {
		return hsm.SealedSeed{}, sealedObject{}, err
	}
	parent, version, err := s.sealingKey()
	if err != nil {
		return hsm.SealedSeed{}, sealedObject{}, err
	}

	policy, delivery := s.policy, []byte(nil)
	if device != nil {
		if delivery, err = duplicationPolicy(device.name); err == nil {
			policy, err = orPolicyDigest(s.policy, delivery)
		}
		if err != nil {
			return hsm.SealedSeed{}, sealedObject{}, err
		}
	}

	place, template := b.Place(), hmacKeyTemplate(hash, data == nil, policy)
	made, err := s.tpm.createObject(parent, template, place[:], data)
	if IsSessionRefused(err) && b.IsDecoy() { // the seed of a self-test protects nothing, and codes need that test
		made, err = s.tpm.createObjectInSessions(parent, template, place[:], data)
	}
	if err != nil {
		return hsm.SealedSeed{}, sealedObject{}, fmt.Errorf("sealing a seed: %w", err)
	}
	made.Device = delivery
	sealed := hsm.SealedSeed{KeyVersion: version, Hash: h, Blob: made.marshal()}
	sealed.Tag = computeSeedTag(b, sealed)
	return sealed, made, nil
}

func computeSeedTag(b hsm.Binding, s hsm.SealedSeed) []byte {
	sum := sha256.Sum256(s.Tagged(b))
	return sum[:]
}

// RevealSeed generates the seed on the host, which sees it anyway. So it needn't be read back over the TPM's bus.
func (s *session) RevealSeed(b hsm.Binding, h hsm.Hash) (hsm.SealedSeed, *hsm.Secret, error) {
	if _, err := hashAlgorithm(h); err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	raw := make([]byte, h.Crypto().Size())
	_, _ = rand.Read(raw)
	shown := hsm.NewSecret(raw)
	sealed, err := s.ImportSeed(b, h, shown)
	if err != nil {
		shown.Destroy()
		return hsm.SealedSeed{}, nil, err
	}
	return sealed, shown, nil
}

func (s *session) ImportSeed(b hsm.Binding, h hsm.Hash, seed *hsm.Secret) (hsm.SealedSeed, error) {
	block, err := hsm.BlockOf(h, seed)
	if err != nil {
		return hsm.SealedSeed{}, err
	}
	defer block.Destroy()
	s.lockAndFlush()
	defer s.mu.Unlock()
	sealed, _, err := s.seal(b, h, block.Reveal(), nil)
	return sealed, err
}

func (s *session) Load(b hsm.Binding, sealed hsm.SealedSeed) (hsm.Handle, error) {
	if !bytes.Equal(computeSeedTag(b, sealed), sealed.Tag) {
		return 0, fmt.Errorf("loading a seed: %w", hsm.ErrTag)
	}
	object, err := parseSealedObject(sealed.Blob)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", hsm.ErrTag, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastHandle++
	s.seeds[s.lastHandle] = loadedSeed{stored: object, place: b.Place(), keyVersion: sealed.KeyVersion, owner: s}
	return s.lastHandle, nil
}

func (s *session) MAC(handle hsm.Handle, _ hsm.Hash, messages [][]byte) ([][]byte, error) {
	s.mu.Lock()
	seed, loaded := s.seeds[handle]
	s.mu.Unlock()
	if !loaded {
		return nil, fmt.Errorf("computing MACs: the seed is not loaded: %w", hsm.ErrSession)
	}
	return s.computeMACs(seed.keyVersion, seed.stored, seed.place[:], messages)
}

// translateTagError returns hsm.ErrTag if the parent can't open an object, or if the TPM refuses its authorization value.
func translateTagError(err error) error {
	for _, refusal := range []error{tpm2.TPMRCIntegrity, tpm2.TPMRCBadAuth, tpm2.TPMRCAuthFail} {
		if errors.Is(err, refusal) {
			return fmt.Errorf("%w: %w", hsm.ErrTag, err)
		}
	}
	return err
}

func (s *session) Unload(handle hsm.Handle) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seeds, handle)
	return nil
}

// Close forgets the seeds that the session loaded.
func (s *session) Close() error {
	s.lockAndFlush()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.seeds, func(_ hsm.Handle, seed loadedSeed) bool { return seed.owner == s })
	return nil
}
