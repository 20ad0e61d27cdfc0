package tpm

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// Timings say how long a TPM takes for the operations that a node performs most often.
type Timings struct {
	// Verification is for a correct code of the current time step.
	Verification time.Duration
	// FurtherMAC is for one more MAC under a key that is loaded.
	FurtherMAC time.Duration
	// Enrolment is for making a seed, and sealing it for a device.
	Enrolment time.Duration
	// Signature is for one P-256 signature, as in a TLS handshake.
	Signature time.Duration
}

// timingRounds is how often Measure repeats each operation.
const timingRounds = 5

// Measure times a TPM with the commands that a node sends, and leaves nothing in it.
func Measure(ctx context.Context, c Config) (_ Timings, err error) {
	b, err := Open(ctx, c)
	if err != nil {
		return Timings{}, err
	}
	defer func() {
		_, removeErr := b.tpm.removePlaceholders()
		err = errors.Join(err, removeErr, b.Close())
	}()
	s := &session{b}

	versions, err := s.wrappingVersions()
	if err != nil {
		return Timings{}, err
	}
	version := uint32(maxVersion)
	if len(versions) > 0 {
		version = slices.Max(versions)
	}
	s.SealUnder(version)

	wrappingTemplate := storageKeyTemplate(placeholderMark[:], tpm2.TPMSECCPoint{})
	if err := s.providePersistentKey(bindingHandle+tpm2.TPMHandle(version), wrappingTemplate); err != nil {
		return Timings{}, err
	}
	if err := s.providePersistentKey(identityHandle, signingKeyTemplate(placeholderMark[:])); err != nil {
		return Timings{}, err
	}
	return s.timeOperations(ctx)
}

// providePersistentKey lets a placeholder stand in for the key at a handle, unless the real key is usable. A key that
// is only loaded would distort the timings, because /dev/tpmrm0 would swap it around each command.
func (s *session) providePersistentKey(handle tpm2.TPMHandle, template tpm2.TPMTPublic) error {
	if _, err := s.findKeyCached(handle); err == nil {
		return nil
	}

	key, err := s.loadTrialKey(template)
	if err != nil {
		return err
	}
	defer s.tpm.flush(key.handle)
	s.keyCache[handle], err = s.tpm.storePlaceholderKey(key)
	return err
}

func (s *session) timeOperations(ctx context.Context) (timings Timings, _ error) {
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return timings, err
	}
	var sealed hsm.SealedSeed
	timings.Enrolment, err = measureMedian(ctx, func() (err error) {
		sealed, _, err = s.GenerateSeed(trialBinding, hsm.SHA1, device.PublicKey())
		return err
	})
	if err != nil {
		return timings, err
	}

	seed, err := s.Load(trialBinding, sealed)
	if err != nil {
		return timings, err
	}
	timeMACs := func(count int) (time.Duration, error) {
		return measureMedian(ctx, func() error {
			defer s.Rest()
			_, err := s.MAC(seed, sealed.Hash, slices.Repeat([][]byte{make([]byte, 8)}, count))
			return err
		})
	}
	threeMACs, err := timeMACs(3)
	if err != nil {
		return timings, err
	}
	if timings.Verification, err = timeMACs(1); err != nil {
		return timings, err
	}
	timings.FurtherMAC = max(0, threeMACs-timings.Verification) / 2

	timings.Signature, err = measureMedian(ctx, func() error {
		_, err := s.tpm.sign(s.keyCache[identityHandle], trialDigest[:])
		return err
	})
	return timings, err
}

// measureMedian returns the median duration of an operation, so that one wait for another program doesn't count.
func measureMedian(ctx context.Context, operation func() error) (time.Duration, error) {
	var durations []time.Duration
	for range timingRounds {
		began := time.Now()
		if err := errors.Join(operation(), ctx.Err()); err != nil {
			return 0, err
		}
		durations = append(durations, time.Since(began))
	}
	slices.Sort(durations)
	return durations[timingRounds/2], nil
}
