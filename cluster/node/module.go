package node

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// Module is what a node asks of its hardware. It is a hsm.Pool, or a process.Client for a Pool in another process.
// hsm.Pool has the documentation.
type Module interface {
	hsm.Signing
	Info() hsm.Info
	State() hsm.State
	Close() error

	Match(context.Context, *hsm.Attempt) (hsm.Matched, error)
	SealSent(ctx context.Context, code hsm.SentCode, device *ecdh.PublicKey, info []byte) ([]byte, error)
	TextSent(context.Context, hsm.SentCode) (*hsm.Secret, error)
	Pepper(ctx context.Context, messages [][]byte) ([][]byte, error)
	SignNotice(ctx context.Context, b hsm.Binding, secret hsm.SealedSeed, content []byte) ([]byte, error)

	GenerateSeed(context.Context, hsm.Binding, hsm.Hash, *ecdh.PublicKey) (hsm.SealedSeed, *hsm.Envelope, error)
	RevealSeed(context.Context, hsm.Binding, hsm.Hash) (hsm.SealedSeed, *hsm.Secret, error)
	ImportSeed(context.Context, hsm.Binding, hsm.Hash, *hsm.Secret) (hsm.SealedSeed, error)
	ReplaceSeed(ctx context.Context, b hsm.Binding, old hsm.SealedSeed, resealed []byte) (hsm.SealedSeed, error)
	Forget(tenant, account string)

	Signer(context.Context, hsm.KeyName) (crypto.Signer, error)
	SnapshotMAC(ctx context.Context, message []byte) ([]byte, error)
	BackupKey(ctx context.Context, about []byte) ([]byte, error)
	InstallClusterKeys(context.Context, []hsm.SealedKey) error
	ReplaceClusterKey(ctx context.Context, old hsm.SealedKey, resealed []byte) (hsm.SealedKey, error)

	KeyChecks(context.Context) ([]hsm.KeyCheck, error)
	SealUnder(version uint32)
	DestroyWrappingKey(ctx context.Context, version uint32) error
	CreateTransportKey(context.Context) ([]byte, error)
	ImportFrom(context.Context, hsm.KeyPackage) error

	CreateDayKey(ctx context.Context, day uint32) (hsm.DayKey, error)
	DayKeys(context.Context) ([]uint32, error)
	OpenDay(ctx context.Context, day uint32, sealed []byte) (*hsm.Secret, error)
	DestroyDayKey(ctx context.Context, day uint32) error
}

// SealedSeed is a credential's seed, as the module takes it.
func SealedSeed(c *account.Credential) (sealed hsm.SealedSeed, err error) {
	if err := machine.Decode(c.Seed, &sealed); err != nil {
		return sealed, fmt.Errorf("decoding the seed of credential %s: %w", c.ID, err)
	}
	return sealed, nil
}

// Match has the module compare an attempt. The caller says what was typed, and to which credentials and sent codes it
// is compared. The rest is filled in here. If the attempt has a message in Typed, the command gets its CodeMAC.
func (n *Node) Match(
	ctx context.Context, cmd *account.Command, q hsm.Attempt, candidates []account.Candidate,
) (hsm.Matched, []account.Match, error) {
	q.Tenant, q.Account, q.TypedKey = cmd.Tenant, cmd.Account, cmd.TypedKey()
	if err := n.requireFingerprintKey(ctx, q.TypedKey); err != nil {
		return hsm.Matched{}, nil, err
	}
	if q.TypedKey == 0 || len(q.Sent) > 0 {
		rotation, err := n.Rotation(ctx)
		if err != nil {
			return hsm.Matched{}, nil, err
		}
		q.Pepper = rotation.Version
	}
	for _, c := range candidates {
		sealed, err := SealedSeed(c.Credential)
		if err != nil {
			return hsm.Matched{}, nil, err
		}
		q.Records = append(q.Records, hsm.RecordWindow{
			Credential: c.Credential.ID, Version: c.Credential.SeedVersion, Seed: sealed, Params: c.Credential.Params,
			Steps: c.Steps, Spent: c.Spent,
		})
	}
	m, err := n.Pool.Match(ctx, &q)
	// The codes before a damaged seed were compared, and a right one would have been accepted. So they have to be charged.
	for errors.Is(err, hsm.ErrTag) && len(q.Records) > 0 && len(q.Records)+len(q.Sent) > 1 {
		n.Log.Error("a seed of the account is damaged", "tenant", q.Tenant, "account", q.Account)
		q.Records = q.Records[:len(q.Records)-1]
		m, err = n.Pool.Match(ctx, &q)
	}
	if errors.Is(err, hsm.ErrGuesses) { // that is an answer: see Command.Throttled
		cmd.Throttled, err = account.Time(m.RetryAt), nil
		if q.Typed != nil {
			if m.Typed, err = n.Fingerprint(ctx, q.TypedKey, q.Typed); err != nil {
				return m, nil, err
			}
		}
	}
	if err != nil {
		return m, nil, ModuleError("comparing a code", err)
	}
	if q.Typed != nil {
		cmd.CodeMAC = m.Typed[:account.MinCodeMAC]
	}
	var matches []account.Match
	for _, x := range m.Records {
		matches = append(matches, account.Match{Credential: q.Records[x.Record].Credential, Step: x.Step})
	}
	return m, matches, nil
}

// Decoy returns a dummy record to compare when an account has no credentials. So the answer takes as long as for one
// authenticator app, and doesn't allow account enumeration. For a name without an account, the seed is cold, like that of a
// person who has not signed in for long.
func Decoy(state *account.State, now account.Time) []hsm.RecordWindow {
	return []hsm.RecordWindow{{Params: account.DecoyParams, Steps: account.DecoyWindow(now), Cold: state == nil}}
}

// MatchSent has the module compare codes with one that was sent.
func (n *Node) MatchSent(
	ctx context.Context, cmd *account.Command, code otp.Code, sent hsm.SentCode, typed []byte,
) (bool, error) {
	m, _, err := n.Match(ctx, cmd, hsm.Attempt{Codes: []otp.Code{code}, Sent: []hsm.SentCode{sent}, Typed: typed}, nil)
	return len(m.Sent) > 0, err
}

// Fingerprint returns the MAC of a message about what was typed, under a key such as account.Command.TypedKey names.
func (n *Node) Fingerprint(ctx context.Context, key uint32, message []byte) ([]byte, error) {
	if key == 0 {
		return n.Pepper(ctx, message)
	}
	if err := n.requireFingerprintKey(ctx, key); err != nil {
		return nil, err
	}
	m, err := n.Pool.Match(ctx, &hsm.Attempt{Typed: message, TypedKey: key})
	if err != nil {
		return nil, ModuleError("computing the fingerprint of a code", err)
	}
	return m.Typed, nil
}

// ParseDeviceKey reads a device's public key, P-256 as PKIX DER: to check its signatures, and to seal to it.
func ParseDeviceKey(pkix []byte) (*ecdsa.PublicKey, *ecdh.PublicKey, error) {
	invalid := &InvalidError{Field: "public_key", Reason: "must be a P-256 public key as PKIX DER"}
	parsed, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return nil, nil, invalid
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, nil, invalid
	}
	recipient, err := key.ECDH()
	if err != nil {
		return nil, nil, invalid
	}
	return key, recipient, nil
}
