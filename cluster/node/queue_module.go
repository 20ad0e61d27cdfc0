package node

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"io"

	"strongroom.internal/hsm"
)

// queuedModule is a TPM whose calls wait in a ModuleQueue. It overrides each method that a request can reach, and that
// sends commands to the chip.
type queuedModule struct {
	Module
	queue *ModuleQueue
}

// callInTurn makes one call of the module in a turn of the context's Work.
func callInTurn[T any](ctx context.Context, q *ModuleQueue, call func() (T, error)) (result T, err error) {
	leave, err := q.AwaitTurn(ctx)
	if err != nil {
		return result, err
	}
	defer leave()
	return call()
}

func (m queuedModule) Match(ctx context.Context, a *hsm.Attempt) (hsm.Matched, error) {
	if isOnlyFingerprint := a.TypedKey != 0 && len(a.Sent)+len(a.Records) == 0; isOnlyFingerprint {
		return m.Module.Match(ctx, a) // the module's process computes that by itself
	}
	return callInTurn(ctx, m.queue, func() (hsm.Matched, error) { return m.Module.Match(ctx, a) })
}

func (m queuedModule) SealSent(ctx context.Context, code hsm.SentCode, device *ecdh.PublicKey, info []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func() ([]byte, error) { return m.Module.SealSent(ctx, code, device, info) })
}

func (m queuedModule) TextSent(ctx context.Context, code hsm.SentCode) (*hsm.Secret, error) {
	return callInTurn(ctx, m.queue, func() (*hsm.Secret, error) { return m.Module.TextSent(ctx, code) })
}

func (m queuedModule) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	return callInTurn(ctx, m.queue, func() ([][]byte, error) { return m.Module.Pepper(ctx, messages) })
}

func (m queuedModule) PepperOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error) {
	module, hasVersions := m.Module.(versionedPepper)
	if !hasVersions {
		return nil, hsm.ErrNoKey
	}
	return callInTurn(ctx, m.queue, func() ([][]byte, error) { return module.PepperOfVersion(ctx, version, messages) })
}

func (m queuedModule) SignNotice(ctx context.Context, b hsm.Binding, secret hsm.SealedSeed, content []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func() ([]byte, error) { return m.Module.SignNotice(ctx, b, secret, content) })
}

func (m queuedModule) GenerateSeed(
	ctx context.Context, b hsm.Binding, h hsm.Hash, device *ecdh.PublicKey,
) (hsm.SealedSeed, *hsm.Envelope, error) {
	leave, err := m.queue.AwaitTurn(ctx)
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	defer leave()
	return m.Module.GenerateSeed(ctx, b, h, device)
}

func (m queuedModule) RevealSeed(ctx context.Context, b hsm.Binding, h hsm.Hash) (hsm.SealedSeed, *hsm.Secret, error) {
	leave, err := m.queue.AwaitTurn(ctx)
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	defer leave()
	return m.Module.RevealSeed(ctx, b, h)
}

func (m queuedModule) ImportSeed(ctx context.Context, b hsm.Binding, h hsm.Hash, seed *hsm.Secret) (hsm.SealedSeed, error) {
	return callInTurn(ctx, m.queue, func() (hsm.SealedSeed, error) { return m.Module.ImportSeed(ctx, b, h, seed) })
}

func (m queuedModule) ReplaceSeed(ctx context.Context, b hsm.Binding, old hsm.SealedSeed, resealed []byte) (hsm.SealedSeed, error) {
	return callInTurn(ctx, m.queue, func() (hsm.SealedSeed, error) { return m.Module.ReplaceSeed(ctx, b, old, resealed) })
}

func (m queuedModule) ReplaceClusterKey(ctx context.Context, old hsm.SealedKey, resealed []byte) (hsm.SealedKey, error) {
	return callInTurn(ctx, m.queue, func() (hsm.SealedKey, error) { return m.Module.ReplaceClusterKey(ctx, old, resealed) })
}

func (m queuedModule) SnapshotMAC(ctx context.Context, message []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func() ([]byte, error) { return m.Module.SnapshotMAC(ctx, message) })
}

func (m queuedModule) BackupKey(ctx context.Context, about []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func() ([]byte, error) { return m.Module.BackupKey(ctx, about) })
}

func (m queuedModule) KeyChecks(ctx context.Context) ([]hsm.KeyCheck, error) {
	return callInTurn(ctx, m.queue, func() ([]hsm.KeyCheck, error) { return m.Module.KeyChecks(ctx) })
}

func (m queuedModule) OpenDay(ctx context.Context, day uint32, sealed []byte) (*hsm.Secret, error) {
	return callInTurn(ctx, m.queue, func() (*hsm.Secret, error) { return m.Module.OpenDay(ctx, day, sealed) })
}

func (m queuedModule) Sign(ctx context.Context, name hsm.KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return callInTurn(ctx, m.queue, func() ([]byte, error) { return m.Module.Sign(ctx, name, digest, opts) })
}

// Signer returns a key whose signatures count as the context's Work.
func (m queuedModule) Signer(ctx context.Context, name hsm.KeyName) (crypto.Signer, error) {
	key, err := m.Module.Signer(ctx, name)
	if err != nil {
		return nil, err
	}
	return queuedSigner{key, func() (func(), error) { return m.queue.AwaitTurn(ctx) }}, nil
}

// queuedSigner signs in a turn of the ModuleQueue.
type queuedSigner struct {
	crypto.Signer
	awaitTurn func() (leave func(), err error)
}

func (s queuedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	leave, err := s.awaitTurn()
	if err != nil {
		return nil, err
	}
	defer leave()
	return s.Signer.Sign(random, digest, opts)
}
