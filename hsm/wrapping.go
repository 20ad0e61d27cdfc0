package hsm

import (
	"context"
	"errors"
	"fmt"
)

// The wrapping key over its life. A safe, which is a module apart from the nodes, makes a version and passes it on. The nodes
// take it in and seal under it, and destroy it in the end. The methods of Session with the same names say more.

// The most versions of the wrapping key that a module makes, or takes in at once.
const (
	MaxVersionsInTPM   = 3
	MaxVersionsInToken = 16
)

// CreateWrappingKey makes a version of the wrapping key. Version 1 starts a new cluster.
func (p *Pool) CreateWrappingKey(ctx context.Context, version uint32) error {
	return withSession(ctx, p, func(s Session) error { return s.CreateWrappingKey(version) })
}

// SealUnder sets the version of the wrapping key that seals new records. The choice survives a recovery of the module,
// but ends with the Pool.
func (p *Pool) SealUnder(version uint32) {
	p.backend.SealUnder(version)
	p.hasSealingVersion.Store(version != 0)
}

// DestroyWrappingKey destroys a version that seals nothing any more. It refuses one that an installed cluster key needs:
// that key couldn't be installed again after a loss of the module.
func (p *Pool) DestroyWrappingKey(ctx context.Context, version uint32) error {
	for _, k := range p.installedKeys() {
		if k.KeyVersion == version {
			return fmt.Errorf("destroying version %d of the wrapping key: the %s key is sealed under it: "+
				"install the resealed keys first", version, k.Name)
		}
	}
	if decoy := p.decoySeed.Load(); decoy != nil && decoy.KeyVersion == version {
		p.decoySeed.CompareAndSwap(decoy, nil)
	}
	return withSession(ctx, p, func(s Session) error { return s.DestroyWrappingKey(version) })
}

// CreateTransportKey makes the key pair with which a node imports the wrapping key, which it then can't export.
func (p *Pool) CreateTransportKey(ctx context.Context) ([]byte, error) {
	return callWithRetry(ctx, p, Session.CreateTransportKey)
}

// CreateSpareKey makes the one-use key pair with which a second safe (an offline module that holds the wrapping keys)
// receives the wrapping key. It returns the public key.
func (p *Pool) CreateSpareKey(ctx context.Context) ([]byte, error) {
	return callWithRetry(ctx, p, Session.CreateSpareKey)
}

// ExportTo wraps one version of the wrapping key to another module's transport key (PKIX DER), which must be marked as
// trusted. If version is AllKeys, it wraps all versions and the binding key.
func (p *Pool) ExportTo(ctx context.Context, pkix []byte, version uint32) (KeyPackage, error) {
	return callWithRetry(ctx, p, func(s Session) (KeyPackage, error) { return s.ExportTo(pkix, version) })
}

// ImportFrom imports the keys of a package. It is not tried twice: the first try may destroy the transport key.
func (p *Pool) ImportFrom(ctx context.Context, pack KeyPackage) error {
	return withSessionNoRetry(ctx, p, func(s Session) error { return s.ImportFrom(pack) })
}

// CreateResealingKey is the first step of re-wrapping seeds under a new wrapping key. It returns a public key, which
// the security officer must mark as trusted before StartResealing.
func (p *Pool) CreateResealingKey(ctx context.Context) ([]byte, error) {
	p.isResealing.Store(true)
	return callWithRetry(ctx, p, Session.CreateResealingKey)
}

// StartResealing prepares a safe (the offline module that holds the wrapping keys) to re-wrap seeds with Reseal. It is
// never retried, because the first try uses up the security officer's approval.
func (p *Pool) StartResealing(ctx context.Context) error {
	return withSessionNoRetry(ctx, p, Session.StartResealing)
}

// Reseal re-wraps a blob from an old version of the wrapping key to the one chosen with SealUnder.
func (p *Pool) Reseal(ctx context.Context, from uint32, blob []byte) ([]byte, error) {
	return callWithRetry(ctx, p, func(s Session) ([]byte, error) { return s.Reseal(from, blob) })
}

// ReplaceSeed verifies that a re-wrapped blob holds the same seed as old, and returns its new record.
func (p *Pool) ReplaceSeed(ctx context.Context, b Binding, old SealedSeed, resealed []byte) (SealedSeed, error) {
	return callWithSelfTest(ctx, p, func(s Session) (SealedSeed, error) { return s.ReplaceSeed(b, old, resealed) })
}

// ReplaceClusterKey verifies that a re-wrapped blob holds the same key as old, and returns its new record.
func (p *Pool) ReplaceClusterKey(ctx context.Context, old SealedKey, resealed []byte) (SealedKey, error) {
	return callWithSelfTest(ctx, p, func(s Session) (SealedKey, error) { return s.ReplaceClusterKey(old, resealed) })
}

// withSessionNoRetry is withSession for what must not be tried a second time. It first replaces a session that the
// module has closed while it was idle.
func withSessionNoRetry(ctx context.Context, p *Pool, fn func(Session) error) error {
	pingAndCall := func(s Session) (wasDead bool, err error) {
		if err := s.Ping(); errors.Is(err, ErrSession) {
			return true, err
		}
		return false, fn(s)
	}

	wasDead, err := callOnce(ctx, p, pingAndCall)
	if wasDead {
		_, err = callOnce(ctx, p, pingAndCall)
	}
	return err
}
