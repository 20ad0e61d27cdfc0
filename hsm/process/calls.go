package process

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"crypto/x509"
	"fmt"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// The calls of a node. Each has a registerCall that both ends share, and a method of Client. There are no others: so a caller
// can't compute a MAC of its choice, pass a key on or unseal a seed.

// stub is the function with which a client makes one kind of remote call to the module's process.
type stub[Q, A any] func(ctx context.Context, c *Client, q Q) (A, error)

// handlers maps the name of each remote call to the function that serves it in the module's process.
var handlers = make(map[string]func(ctx context.Context, s *Server, raw []byte) (any, error))

// registerCall adds the handler of a call, and returns its stub.
func registerCall[Q, A any](name string, do func(ctx context.Context, s *Server, q Q) (A, error)) stub[Q, A] {
	handlers[name] = func(ctx context.Context, s *Server, raw []byte) (any, error) {
		var q Q
		if err := decode(raw, &q); err != nil {
			return nil, fmt.Errorf("reading a request to the module: %w", err)
		}
		return do(ctx, s, q)
	}
	return func(ctx context.Context, c *Client, q Q) (a A, err error) {
		return a, c.call(ctx, name, q, &a)
	}
}

type none struct{}

// matchRequest is an hsm.Attempt on the wire. It carries the codes as text, because an otp.Code can't be marshalled.
type matchRequest struct {
	hsm.Attempt
	Digits []string `cbor:"10,keyasint,omitempty"`
	After  string   `cbor:"11,keyasint,omitempty"`
}

func parseCode(digits string) (otp.Code, error) {
	if len(digits) == otp.ShortDigits {
		return otp.ParseShort(digits)
	}
	return otp.ParseCode(digits)
}

var match = registerCall("match", func(ctx context.Context, s *Server, q matchRequest) (m hsm.Matched, err error) {
	for _, digits := range q.Digits {
		code, err := parseCode(digits)
		if err != nil {
			return m, err
		}
		q.Codes = append(q.Codes, code)
	}
	if q.After != "" {
		if q.Next, err = parseCode(q.After); err != nil {
			return m, err
		}
	}
	if err := s.Guard.validateAttempt(&q.Attempt); err != nil {
		return m, err
	}
	return s.Guard.compareWithRateLimit(q.Attempt, func(a *hsm.Attempt) (hsm.Matched, error) { return s.Pool.Match(ctx, a) })
})

// Match compares a typed code with an account's valid codes, by calling hsm.Pool.Match in the module's process. It
// refuses steps far from the clock of the module's process (hsm.ErrStep), and an account at which too many wrong codes
// were tried (hsm.ErrGuesses, with Matched.RetryAt).
func (c *Client) Match(ctx context.Context, a *hsm.Attempt) (hsm.Matched, error) {
	q := matchRequest{Attempt: *a, After: a.Next.Reveal()}
	for _, code := range a.Codes {
		q.Digits = append(q.Digits, code.Reveal())
	}
	m, err := match(ctx, c, q)
	if err == nil && m.RetryAt != 0 {
		err = hsm.ErrGuesses
	}
	return m, err
}

type sealSentRequest struct {
	Code   hsm.SentCode `cbor:"1,keyasint"`
	Device []byte       `cbor:"2,keyasint"`
	Info   []byte       `cbor:"3,keyasint"`
}

var sealSent = registerCall("seal-sent", func(ctx context.Context, s *Server, q sealSentRequest) ([]byte, error) {
	device, err := ecdh.P256().NewPublicKey(q.Device)
	if err != nil {
		return nil, err
	}
	return s.Pool.SealSent(ctx, q.Code, device, q.Info)
})

// SealSent calls hsm.Pool.SealSent in the module's process. The methods without a comment forward their calls in the
// same way.
func (c *Client) SealSent(ctx context.Context, code hsm.SentCode, device *ecdh.PublicKey, info []byte) ([]byte, error) {
	return sealSent(ctx, c, sealSentRequest{code, device.Bytes(), info})
}

var textSent = registerCall("text-sent", func(ctx context.Context, s *Server, q hsm.SentCode) ([]byte, error) {
	return revealSecret(s.Pool.TextSent(ctx, q))
})

func (c *Client) TextSent(ctx context.Context, code hsm.SentCode) (*hsm.Secret, error) {
	return wrapSecret(textSent(ctx, c, code))
}

func revealSecret(s *hsm.Secret, err error) ([]byte, error) { return s.Reveal(), err }

func wrapSecret(b []byte, err error) (*hsm.Secret, error) {
	if err != nil {
		return nil, err
	}
	return hsm.NewSecret(b), nil
}

var pepper = registerCall("pepper", func(ctx context.Context, s *Server, messages [][]byte) ([][]byte, error) {
	return s.Pool.Pepper(ctx, messages)
})

func (c *Client) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	return pepper(ctx, c, messages)
}

type pepperRequest struct {
	Version  uint32   `cbor:"1,keyasint"`
	Messages [][]byte `cbor:"2,keyasint"`
}

var pepperOfVersion = registerCall("pepper-of-version", func(ctx context.Context, s *Server, q pepperRequest) ([][]byte, error) {
	return s.Pool.PepperOfVersion(ctx, q.Version, q.Messages)
})

func (c *Client) PepperOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error) {
	return pepperOfVersion(ctx, c, pepperRequest{version, messages})
}

// seedRequest is the request of all calls about one seed.
type seedRequest struct {
	Binding   hsm.Binding    `cbor:"1,keyasint"`
	Hash      hsm.Hash       `cbor:"2,keyasint,omitempty"`
	Recipient []byte         `cbor:"3,keyasint,omitempty"`
	Sealed    hsm.SealedSeed `cbor:"4,keyasint"`
	Content   []byte         `cbor:"5,keyasint,omitempty"` // a notice to sign, a seed to import, or one that was resealed
}

type newSeedResponse struct {
	Sealed   hsm.SealedSeed `cbor:"1,keyasint"`
	Envelope *hsm.Envelope  `cbor:"2,keyasint,omitempty"`
	Shown    []byte         `cbor:"3,keyasint,omitempty"`
}

var signNotice = registerCall("sign-notice", func(ctx context.Context, s *Server, q seedRequest) ([]byte, error) {
	return s.Pool.SignNotice(ctx, q.Binding, q.Sealed, q.Content)
})

func (c *Client) SignNotice(ctx context.Context, b hsm.Binding, secret hsm.SealedSeed, content []byte) ([]byte, error) {
	return signNotice(ctx, c, seedRequest{Binding: b, Sealed: secret, Content: content})
}

var generateSeed = registerCall("generate-seed", func(ctx context.Context, s *Server, q seedRequest) (m newSeedResponse, err error) {
	var recipient *ecdh.PublicKey
	if q.Recipient != nil {
		if recipient, err = ecdh.P256().NewPublicKey(q.Recipient); err != nil {
			return m, err
		}
	}
	m.Sealed, m.Envelope, err = s.Pool.GenerateSeed(ctx, q.Binding, q.Hash, recipient)
	return m, err
})

func (c *Client) GenerateSeed(
	ctx context.Context, b hsm.Binding, h hsm.Hash, recipient *ecdh.PublicKey,
) (hsm.SealedSeed, *hsm.Envelope, error) {
	q := seedRequest{Binding: b, Hash: h}
	if recipient != nil {
		q.Recipient = recipient.Bytes()
	}
	m, err := generateSeed(ctx, c, q)
	return m.Sealed, m.Envelope, err
}

var revealSeed = registerCall("reveal-seed", func(ctx context.Context, s *Server, q seedRequest) (m newSeedResponse, err error) {
	var shown *hsm.Secret
	m.Sealed, shown, err = s.Pool.RevealSeed(ctx, q.Binding, q.Hash)
	m.Shown = shown.Reveal()
	return m, err
})

func (c *Client) RevealSeed(ctx context.Context, b hsm.Binding, h hsm.Hash) (hsm.SealedSeed, *hsm.Secret, error) {
	m, err := revealSeed(ctx, c, seedRequest{Binding: b, Hash: h})
	if err != nil {
		return hsm.SealedSeed{}, nil, err
	}
	return m.Sealed, hsm.NewSecret(m.Shown), nil
}

var importSeed = registerCall("import-seed", func(ctx context.Context, s *Server, q seedRequest) (hsm.SealedSeed, error) {
	own := hsm.NewSecret(q.Content)
	defer own.Destroy()
	return s.Pool.ImportSeed(ctx, q.Binding, q.Hash, own)
})

func (c *Client) ImportSeed(ctx context.Context, b hsm.Binding, h hsm.Hash, s *hsm.Secret) (hsm.SealedSeed, error) {
	return importSeed(ctx, c, seedRequest{Binding: b, Hash: h, Content: s.Reveal()})
}

var replaceSeed = registerCall("replace-seed", func(ctx context.Context, s *Server, q seedRequest) (hsm.SealedSeed, error) {
	return s.Pool.ReplaceSeed(ctx, q.Binding, q.Sealed, q.Content)
})

func (c *Client) ReplaceSeed(
	ctx context.Context, b hsm.Binding, old hsm.SealedSeed, resealed []byte,
) (hsm.SealedSeed, error) {
	return replaceSeed(ctx, c, seedRequest{Binding: b, Sealed: old, Content: resealed})
}

type forgetRequest struct {
	Tenant  string `cbor:"1,keyasint"`
	Account string `cbor:"2,keyasint"`
}

var forget = registerCall("forget", func(_ context.Context, s *Server, q forgetRequest) (none, error) {
	s.Pool.Forget(q.Tenant, q.Account)
	return none{}, nil
})

func (c *Client) Forget(tenant, account string) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	_, _ = forget(ctx, c, forgetRequest{tenant, account}) // if this fails, the process is gone and the seeds with it
}

var installKeys = registerCall("install-keys", func(ctx context.Context, s *Server, q []hsm.SealedKey) (none, error) {
	return none{}, s.Pool.InstallClusterKeys(ctx, q)
})

func (c *Client) InstallClusterKeys(ctx context.Context, keys []hsm.SealedKey) error {
	_, err := installKeys(ctx, c, keys)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.installed = append([]hsm.SealedKey(nil), keys...)
	}
	return err
}

type replaceKeyRequest struct {
	Old      hsm.SealedKey `cbor:"1,keyasint"`
	Resealed []byte        `cbor:"2,keyasint"`
}

var replaceKey = registerCall("replace-key", func(ctx context.Context, s *Server, q replaceKeyRequest) (hsm.SealedKey, error) {
	return s.Pool.ReplaceClusterKey(ctx, q.Old, q.Resealed)
})

func (c *Client) ReplaceClusterKey(ctx context.Context, old hsm.SealedKey, resealed []byte) (hsm.SealedKey, error) {
	return replaceKey(ctx, c, replaceKeyRequest{old, resealed})
}

var sealUnder = registerCall("seal-under", func(_ context.Context, s *Server, version uint32) (none, error) {
	s.Pool.SealUnder(version)
	return none{}, nil
})

// SealUnder calls hsm.Pool.SealUnder in the module's process, and again whenever that process restarts.
func (c *Client) SealUnder(version uint32) {
	c.mu.Lock()
	same := c.version == version
	c.version = version
	c.mu.Unlock()
	if same {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	_, _ = sealUnder(ctx, c, version) // if this fails, the next process is told
}

var destroyWrappingKey = registerCall("destroy-wrapping-key", func(ctx context.Context, s *Server, version uint32) (none, error) {
	return none{}, s.Pool.DestroyWrappingKey(ctx, version)
})

func (c *Client) DestroyWrappingKey(ctx context.Context, version uint32) error {
	_, err := destroyWrappingKey(ctx, c, version)
	return err
}

var createTransportKey = registerCall("create-transport-key", func(ctx context.Context, s *Server, _ none) ([]byte, error) {
	return s.Pool.CreateTransportKeyInService(ctx)
})

func (c *Client) CreateTransportKey(ctx context.Context) ([]byte, error) {
	return createTransportKey(ctx, c, none{})
}

var importKeys = registerCall("import-keys", func(ctx context.Context, s *Server, q hsm.KeyPackage) (none, error) {
	return none{}, s.Pool.ImportFrom(ctx, q)
})

func (c *Client) ImportFrom(ctx context.Context, keys hsm.KeyPackage) error {
	_, err := importKeys(ctx, c, keys)
	return err
}

var keyChecks = registerCall("key-checks", func(ctx context.Context, s *Server, _ none) ([]hsm.KeyCheck, error) {
	return s.Pool.KeyChecks(ctx)
})

func (c *Client) KeyChecks(ctx context.Context) ([]hsm.KeyCheck, error) {
	return keyChecks(ctx, c, none{})
}

var snapshotMAC = registerCall("snapshot-mac", func(ctx context.Context, s *Server, message []byte) ([]byte, error) {
	return s.Pool.SnapshotMAC(ctx, message)
})

func (c *Client) SnapshotMAC(ctx context.Context, message []byte) ([]byte, error) {
	return snapshotMAC(ctx, c, message)
}

// backupKey is the call for hsm.Pool.BackupKey.
var backupKey = registerCall("backup-key-v2", func(ctx context.Context, s *Server, about []byte) ([]byte, error) {
	return s.Pool.BackupKey(ctx, about)
})

func (c *Client) BackupKey(ctx context.Context, about []byte) ([]byte, error) {
	return backupKey(ctx, c, about)
}

type dayKeyRequest struct {
	Day    uint32 `cbor:"1,keyasint"`
	Sealed []byte `cbor:"2,keyasint,omitempty"`
}

var createDayKey = registerCall("create-day-key", func(ctx context.Context, s *Server, q dayKeyRequest) (hsm.DayKey, error) {
	return s.Pool.CreateDayKey(ctx, q.Day)
})

func (c *Client) CreateDayKey(ctx context.Context, d uint32) (hsm.DayKey, error) {
	return createDayKey(ctx, c, dayKeyRequest{Day: d})
}

var dayKeys = registerCall("day-keys", func(ctx context.Context, s *Server, _ none) ([]uint32, error) { return s.Pool.DayKeys(ctx) })

func (c *Client) DayKeys(ctx context.Context) ([]uint32, error) { return dayKeys(ctx, c, none{}) }

var openDay = registerCall("open-day", func(ctx context.Context, s *Server, q dayKeyRequest) ([]byte, error) {
	return revealSecret(s.Pool.OpenDay(ctx, q.Day, q.Sealed))
})

func (c *Client) OpenDay(ctx context.Context, d uint32, sealed []byte) (*hsm.Secret, error) {
	return wrapSecret(openDay(ctx, c, dayKeyRequest{d, sealed}))
}

var destroyDayKey = registerCall("destroy-day-key", func(ctx context.Context, s *Server, q dayKeyRequest) (none, error) {
	return none{}, s.Pool.DestroyDayKey(ctx, q.Day)
})

func (c *Client) DestroyDayKey(ctx context.Context, d uint32) error {
	_, err := destroyDayKey(ctx, c, dayKeyRequest{Day: d})
	return err
}

// signRequest asks for a signature, or for a public key.
type signRequest struct {
	Name   hsm.KeyName `cbor:"1,keyasint"`
	Digest []byte      `cbor:"2,keyasint,omitempty"`
	Hash   crypto.Hash `cbor:"3,keyasint,omitempty"`
}

var publicKey = registerCall("public-key", func(ctx context.Context, s *Server, q signRequest) ([]byte, error) {
	signer, err := s.Pool.Signer(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	return x509.MarshalPKIXPublicKey(signer.Public())
})

var sign = registerCall("sign", func(ctx context.Context, s *Server, q signRequest) ([]byte, error) {
	return s.Pool.Sign(ctx, q.Name, q.Digest, q.Hash)
})

func (c *Client) Sign(ctx context.Context, name hsm.KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return sign(ctx, c, signRequest{name, digest, opts.HashFunc()})
}

func (c *Client) Signer(ctx context.Context, name hsm.KeyName) (crypto.Signer, error) {
	pkix, err := publicKey(ctx, c, signRequest{Name: name})
	if err != nil {
		return nil, err
	}
	public, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return nil, err
	}
	return hsm.NewSigner(c, name, public), nil
}
