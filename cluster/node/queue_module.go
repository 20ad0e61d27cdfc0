package node

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"io"
	"time"

	"strongroom.internal/hsm"
)

// queuedModule is a TPM whose calls wait in a ModuleQueue. It overrides each method that a request can reach, and that
// sends commands to the chip.
type queuedModule struct {
	Module
	queue *ModuleQueue
}

// maxBegunCall bounds a call whose context has no deadline.
const maxBegunCall = time.Minute

// callInTurn makes one call of the module in a turn of the context's Work. The call keeps the context's deadline, but
// doesn't end when the caller leaves. The TPM would go on anyway, so a caller that hangs up must keep its turn and pay.
func callInTurn[T any](ctx context.Context, q *ModuleQueue, call func(context.Context) (T, error)) (result T, err error) {
	if ctx.Value(workKey{}) == nil {
		return call(ctx)
	}

	leave, err := q.AwaitTurn(ctx)
	if err != nil {
		return result, err
	}
	defer leave()
	if err := ctx.Err(); err != nil {
		return result, describeEndedWait(err)
	}

	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(maxBegunCall)
	}
	begun, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	return call(begun)
}

func (m queuedModule) Match(ctx context.Context, a *hsm.Attempt) (hsm.Matched, error) {
	if isOnlyFingerprint := a.TypedKey != 0 && len(a.Sent)+len(a.Records) == 0; isOnlyFingerprint {
		return m.Module.Match(ctx, a) // the module's process computes that by itself
	}
	return callInTurn(ctx, m.queue, func(ctx context.Context) (hsm.Matched, error) {
		return m.Module.Match(ctx, a)
	})
}

func (m queuedModule) SealSent(ctx context.Context, code hsm.SentCode, device *ecdh.PublicKey, info []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]byte, error) {
		return m.Module.SealSent(ctx, code, device, info)
	})
}

func (m queuedModule) TextSent(ctx context.Context, code hsm.SentCode) (*hsm.Secret, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) (*hsm.Secret, error) {
		return m.Module.TextSent(ctx, code)
	})
}

func (m queuedModule) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([][]byte, error) {
		return m.Module.Pepper(ctx, messages)
	})
}

func (m queuedModule) PepperOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error) {
	module, hasVersions := m.Module.(versionedPepper)
	if !hasVersions {
		return nil, hsm.ErrNoKey
	}
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([][]byte, error) {
		return module.PepperOfVersion(ctx, version, messages)
	})
}

func (m queuedModule) SignNotice(ctx context.Context, b hsm.Binding, secret hsm.SealedSeed, content []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]byte, error) {
		return m.Module.SignNotice(ctx, b, secret, content)
	})
}

func (m queuedModule) GenerateSeed(
	ctx context.Context, b hsm.Binding, h hsm.Hash, device *ecdh.PublicKey,
) (sealed hsm.SealedSeed, envelope *hsm.Envelope, err error) {
	envelope, err = callInTurn(ctx, m.queue, func(ctx context.Context) (*hsm.Envelope, error) {
		sealed, envelope, err = m.Module.GenerateSeed(ctx, b, h, device)
		return envelope, err
	})
	return sealed, envelope, err
}

func (m queuedModule) RevealSeed(
	ctx context.Context, b hsm.Binding, h hsm.Hash,
) (sealed hsm.SealedSeed, seed *hsm.Secret, err error) {
	seed, err = callInTurn(ctx, m.queue, func(ctx context.Context) (*hsm.Secret, error) {
		sealed, seed, err = m.Module.RevealSeed(ctx, b, h)
		return seed, err
	})
	return sealed, seed, err
}

func (m queuedModule) ImportSeed(ctx context.Context, b hsm.Binding, h hsm.Hash, seed *hsm.Secret) (hsm.SealedSeed, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) (hsm.SealedSeed, error) {
		return m.Module.ImportSeed(ctx, b, h, seed)
	})
}

func (m queuedModule) ReplaceSeed(ctx context.Context, b hsm.Binding, old hsm.SealedSeed, resealed []byte) (hsm.SealedSeed, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) (hsm.SealedSeed, error) {
		return m.Module.ReplaceSeed(ctx, b, old, resealed)
	})
}

func (m queuedModule) ReplaceClusterKey(ctx context.Context, old hsm.SealedKey, resealed []byte) (hsm.SealedKey, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) (hsm.SealedKey, error) {
		return m.Module.ReplaceClusterKey(ctx, old, resealed)
	})
}

func (m queuedModule) SnapshotMAC(ctx context.Context, message []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]byte, error) {
		return m.Module.SnapshotMAC(ctx, message)
	})
}

func (m queuedModule) BackupKey(ctx context.Context, about []byte) ([]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]byte, error) {
		return m.Module.BackupKey(ctx, about)
	})
}

func (m queuedModule) KeyChecks(ctx context.Context) ([]hsm.KeyCheck, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]hsm.KeyCheck, error) {
		return m.Module.KeyChecks(ctx)
	})
}

func (m queuedModule) OpenDay(ctx context.Context, day uint32, sealed []byte) (*hsm.Secret, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) (*hsm.Secret, error) {
		return m.Module.OpenDay(ctx, day, sealed)
	})
}

func (m queuedModule) Sign(ctx context.Context, name hsm.KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return callInTurn(ctx, m.queue, func(ctx context.Context) ([]byte, error) {
		return m.Module.Sign(ctx, name, digest, opts)
	})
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
