package hsm

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdh"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// GenerateSeed makes a seed in the module and seals it: see Session.GenerateSeed. Like the Pool's other methods in this
// file, it runs in one of the pool's sessions.
func (p *Pool) GenerateSeed(
	ctx context.Context, b Binding, h Hash, recipient *ecdh.PublicKey,
) (SealedSeed, *Envelope, error) {
	return sealAndVerify(ctx, p, b, func(s Session) (SealedSeed, *Envelope, error) { return s.GenerateSeed(b, h, recipient) })
}

// RevealSeed makes a seed that the caller sees once, for a QR code.
func (p *Pool) RevealSeed(ctx context.Context, b Binding, h Hash) (SealedSeed, *Secret, error) {
	return sealAndVerify(ctx, p, b, func(s Session) (SealedSeed, *Secret, error) { return s.RevealSeed(b, h) })
}

// ImportSeed seals an existing seed. The caller may destroy the seed as soon as this returns, even if ctx has ended
// while the module is still working: the module uses a copy, which is destroyed when it is done.
func (p *Pool) ImportSeed(ctx context.Context, b Binding, h Hash, seed *Secret) (SealedSeed, error) {
	own := NewSecret(bytes.Clone(seed.Reveal()))
	var using sync.Mutex
	made, _, err := sealAndVerify(ctx, p, b, func(s Session) (made SealedSeed, _ struct{}, err error) {
		using.Lock()
		defer using.Unlock()
		made, err = s.ImportSeed(b, h, own) // after the caller has left, there is nothing in it to import
		return made, struct{}{}, err
	})
	destroy := func() {
		using.Lock()
		defer using.Unlock()
		own.Destroy()
	}
	if ctx.Err() != nil {
		go destroy()
	} else {
		destroy()
	}
	return made, err
}

// GenerateClusterKey makes a sealed cluster key.
func (p *Pool) GenerateClusterKey(ctx context.Context, name KeyName, version uint32) (SealedKey, error) {
	return callWithSelfTest(ctx, p, func(s Session) (SealedKey, error) { return s.GenerateClusterKey(name, version) })
}

// InstallClusterKeys installs keys now and after every recovery of the module. It also tests all keys, until they have
// passed once. So a node that starts with a broken key is never ready.
func (p *Pool) InstallClusterKeys(ctx context.Context, keys []SealedKey) error {
	err := withSession(ctx, p, func(s Session) error {
		for _, k := range keys {
			if err := s.InstallClusterKey(k); err != nil {
				return err
			}
		}

		// This must precede the release of the session. Otherwise a restart of the library could lose the keys.
		p.mu.Lock()
		defer p.mu.Unlock()
		p.installed = slices.Clone(keys)
		return nil
	})
	if err != nil || len(keys) == 0 || p.hasTestedKeys.Load() {
		return err
	}
	return p.testAllKeys(ctx)
}

// installedKeys returns the keys of the last InstallClusterKeys. The caller must not change them.
func (p *Pool) installedKeys() []SealedKey {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.installed
}

func (p *Pool) hasInstalledKeys() bool { return len(p.installedKeys()) > 0 }

// KeyedMAC computes HMAC-SHA-256 with a cluster key.
func (p *Pool) KeyedMAC(ctx context.Context, name KeyName, messages [][]byte) ([][]byte, error) {
	return callWithSelfTest(ctx, p, func(s Session) ([][]byte, error) { return s.KeyedMAC(name, messages) })
}

// SnapshotMAC computes the MAC of a snapshot of the replicated state. It uses the binding key, an HMAC key that a node
// gets when it joins. So a joining node can check a snapshot before it has any of the keys that the state holds.
func (p *Pool) SnapshotMAC(ctx context.Context, message []byte) ([]byte, error) {
	return callWithSelfTest(ctx, p, func(s Session) ([]byte, error) { return s.BindingMAC(snapshotMessage(message)) })
}

// KeyChecks gives the check values of the keys on the module.
func (p *Pool) KeyChecks(ctx context.Context) ([]KeyCheck, error) {
	return callWithSelfTest(ctx, p, Session.KeyChecks)
}

// CreateNodeKey makes a key of this node unless there is one.
func (p *Pool) CreateNodeKey(ctx context.Context, name KeyName) (crypto.PublicKey, error) {
	return callWithRetry(ctx, p, func(s Session) (crypto.PublicKey, error) { return s.CreateNodeKey(name) })
}

func withSession(ctx context.Context, p *Pool, fn func(Session) error) error {
	_, err := callWithRetry(ctx, p, func(s Session) (struct{}, error) { return struct{}{}, fn(s) })
	return err
}

// signTimeout is the time limit for a signature through crypto.Signer, which takes no context.
const signTimeout = 5 * time.Second

// Signer returns a crypto.Signer for a key of the node, or for an installed cluster key. The private half stays in the
// module. Sign waits at most 5 s, unless the pool is patient.
func (p *Pool) Signer(ctx context.Context, name KeyName) (crypto.Signer, error) {
	public, err := callWithRetry(ctx, p, func(s Session) (crypto.PublicKey, error) { return s.PublicKey(name) })
	if err != nil {
		return nil, fmt.Errorf("reading the %s key's public half: %w", name, err)
	}
	return &signer{module: p, name: name, public: public, isPatient: p.config.Patient}, nil
}

// Sign signs with a key of the node, or an installed cluster key.
func (p *Pool) Sign(ctx context.Context, name KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return callWithRetry(ctx, p, func(s Session) ([]byte, error) { return s.Sign(name, digest, opts) })
}

// Signing signs with a module's keys. It is a Pool, or a client of a Pool in another process.
type Signing interface {
	Sign(ctx context.Context, name KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error)
}

// NewSigner returns a crypto.Signer that signs with a key of the module.
func NewSigner(module Signing, name KeyName, public crypto.PublicKey) crypto.Signer {
	return &signer{module: module, name: name, public: public}
}

type signer struct {
	module    Signing
	name      KeyName
	public    crypto.PublicKey
	isPatient bool
}

func (s *signer) Public() crypto.PublicKey { return s.public }

func (s *signer) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if s.isPatient {
		return s.module.Sign(context.Background(), s.name, digest, opts)
	}

	ctx, cancel := context.WithTimeout(context.Background(), signTimeout)
	defer cancel()
	return s.module.Sign(ctx, s.name, digest, opts)
}
