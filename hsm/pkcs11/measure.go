//go:build cgo

package pkcs11

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// benchmark is an operation that Measure repeats.
type benchmark struct {
	what string
	do   func(*session, *cryptoki) error
}

// Measure benchmarks the operations that a node performs most often. It leaves the token as it is.
func Measure(ctx context.Context, c Config) ([]Speed, error) {
	b, err := connect(c)
	if err != nil {
		return nil, err
	}
	defer func() { _ = b.Close() }()

	results, err := b.runTrials(trials)
	if err == nil {
		err = errorIfUnfit(results)
	}
	if err != nil {
		return nil, err
	}

	opened, err := b.OpenSession(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = opened.Close() }() // ends the keys that it works with
	works, err := opened.(*session).prepareBenchmarks()
	if err != nil {
		return nil, err
	}

	var speeds []Speed
	for _, w := range works {
		var one, all float64
		if one, err = b.measureRate(ctx, 1, w); err == nil {
			all, err = b.measureRate(ctx, max(1, min(hsm.DefaultSessions, b.limits.Sessions-1)), w)
		}
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", w.what, err)
		}
		latency := time.Duration(float64(time.Second) / one)
		speeds = append(speeds, Speed{What: w.what, One: int(one), All: int(all), Latency: latency})
	}
	return speeds, nil
}

// prepareBenchmarks returns the benchmarks, after making their keys as objects of this session.
func (s *session) prepareBenchmarks() ([]benchmark, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()

	device, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	wrapping, err := s.generateWrappingKey(p, sessionPlacement)
	if err != nil {
		return nil, err
	}
	_, signer, err := s.generateNodeKey(p, sessionPlacement, nil)
	if err != nil {
		return nil, translateError("making a key", err)
	}
	fresh, err := s.generateSecret(p, hsm.SHA1)
	if err != nil {
		return nil, translateError("making a seed", err)
	}
	blob, err := s.wrap(wrapping, fresh)
	if err != nil {
		return nil, translateError("sealing a seed", err)
	}

	unseal := func(s *session, p *cryptoki) (pkcs11.ObjectHandle, error) {
		seed, err := s.unwrap(wrapping, blob, s.backend.features.unsealedSeedTemplate(hsm.SHA1))
		return seed, translateError("unsealing a seed", err)
	}
	loaded, err := unseal(s, p)
	if err != nil {
		return nil, err
	}
	steps := [][]byte{make([]byte, 8), make([]byte, 8), make([]byte, 8)} // a code may be of the step before or after
	verify := func(s *session, seed pkcs11.ObjectHandle) error {
		_, err := s.backend.lib.shim.macs(uint(s.handle), uint(seed), pkcs11.CKM_SHA_1_HMAC, steps, sha1.Size)
		return translateError("computing MACs", err)
	}

	return []benchmark{
		{"codes of loaded seeds", func(s *session, _ *cryptoki) error { return verify(s, loaded) }},
		{SpeedOfVerification, func(s *session, p *cryptoki) error {
			seed, err := unseal(s, p)
			if err != nil {
				return err
			}
			defer func() { _ = p.DestroyObject(s.handle, seed) }()
			return verify(s, seed)
		}},
		{SpeedOfEnrolment, func(s *session, p *cryptoki) error {
			seed, err := s.generateSecret(p, hsm.SHA1)
			if err != nil {
				return translateError("making a seed", err)
			}
			defer func() { _ = p.DestroyObject(s.handle, seed) }()
			if _, err := s.wrap(wrapping, seed); err != nil {
				return translateError("sealing a seed", err)
			}
			_, err = s.wrapSeedForDevice(p, hsm.Binding{}, seed, device.PublicKey())
			return err
		}},
		{"new connections (P-256 signatures)", func(s *session, _ *cryptoki) error {
			_, err := s.signECDSA(signer, make([]byte, sha256.Size))
			return err
		}},
	}, nil
}

// measuredFor is how long each measurement lasts.
const measuredFor = 100 * time.Millisecond

// measureRate repeats a benchmark in some sessions at once, and returns the operations per second.
func (b *Backend) measureRate(ctx context.Context, sessions int, w benchmark) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, measuredFor)
	defer cancel()
	var done atomic.Int64
	errs := make([]error, sessions)
	start := time.Now()
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() {
			errs[i] = b.withSession(func(s *session, p *cryptoki) error {
				for done.Load() == 0 || ctx.Err() == nil { // opening a session can take the whole time
					if err := w.do(s, p); err != nil {
						return err
					}
					done.Add(1)
				}
				return nil
			})
		})
	}
	all.Wait()
	return float64(done.Load()) / time.Since(start).Seconds(), errors.Join(errs...)
}
