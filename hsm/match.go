package hsm

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"slices"
	"sync/atomic"

	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// Attempt is a request to compare a typed code with an account's valid codes. The comparison happens next to the
// module, so the caller never sees a valid code.
type Attempt struct {
	Tenant  string `cbor:"1,keyasint"`
	Account string `cbor:"2,keyasint"`
	// Codes has the typed code. If its length is unknown, as at the end of a longer text, there is one candidate for
	// each length.
	Codes []otp.Code `cbor:"-"`
	// Next was typed after Codes[0]: then a step matches only if Next is the code of the step after it.
	Next otp.Code `cbor:"-"`
	// Proof replaces Codes if a device has signed the code, and nobody has typed it.
	Proof   *Proof         `cbor:"3,keyasint,omitempty"`
	Sent    []SentCode     `cbor:"4,keyasint,omitempty"`
	Records []RecordWindow `cbor:"5,keyasint,omitempty"`
	// Typed is a message that encodes the typed input. Its MAC is returned in Matched.Typed, even if there is nothing
	// to compare.
	Typed []byte `cbor:"6,keyasint,omitempty"`
	// TypedKey is the key of that MAC: 0 for the pepper, or the version of a fingerprint key, which costs no call of the hardware.
	// That key is in this process's memory, and its thief can find short messages by trying them all. So name it only for a
	// one-time code, and never for a password or another secret that lasts.
	TypedKey uint32 `cbor:"7,keyasint,omitempty"`
	// Pepper is the version of the pepper, if TypedKey is 0; 0: the first.
	Pepper uint32 `cbor:"8,keyasint,omitempty"`
}

// RecordWindow is one sealed seed of an account, with the time steps or counter values whose codes are accepted.
type RecordWindow struct {
	// Credential and Version complete the Binding. If Credential is empty, a decoy seed replaces Seed, and never
	// matches. So an account without credentials takes as long as any other.
	Credential string     `cbor:"1,keyasint,omitempty"`
	Version    uint32     `cbor:"2,keyasint,omitempty"`
	Seed       SealedSeed `cbor:"3,keyasint"`
	Params     otp.Params `cbor:"4,keyasint"`
	Steps      []otp.Step `cbor:"5,keyasint"`
	// Spent is the newest step whose code can't be accepted any more.
	Spent otp.Step `cbor:"6,keyasint,omitempty"`
	// Cold makes the module unseal the decoy seed again, to imitate the timing of a seed that isn't cached.
	Cold bool `cbor:"7,keyasint,omitempty"`
}

// LastCounter is the highest HOTP counter that the module's process accepts. It is below every TOTP time step since
// 2008. Otherwise, a caller could test future codes of a TOTP seed by presenting it as HOTP.
const LastCounter otp.Step = 20_000_000

// Proof is a signature with which a device proves that it received a sent code.
type Proof struct {
	Key       []byte `cbor:"1,keyasint"` // PKIX DER, P-256
	Signature []byte `cbor:"2,keyasint"` // ECDSA with SHA-256, ASN.1 DER
	// Message was signed, with SHA-256 of the digits as its last part; see package message.
	Message []byte `cbor:"3,keyasint"`
}

// Matched is the result of Match: the sent codes and the steps that match the attempt.
type Matched struct {
	Sent    []int       `cbor:"1,keyasint,omitempty"` // indices of Attempt.Sent
	Records []StepMatch `cbor:"2,keyasint,omitempty"`
	MACs    uint32      `cbor:"3,keyasint,omitempty"` // that were computed for codes
	Typed   []byte      `cbor:"4,keyasint,omitempty"`
	// RetryAt goes with ErrGuesses: when the next code is compared, in Unix milliseconds.
	RetryAt int64 `cbor:"5,keyasint,omitempty"`
	// Ruled is true if the typed code was ruled out for at least one seed, by comparing it without a match. Only then
	// has the caller learnt something about a code that it doesn't know, so only then does the guess count. It can be
	// true along with an error, because a right code would have returned before that error.
	Ruled bool `cbor:"-"`
}

// StepMatch identifies a matching code by its index in Attempt.Records, and its step.
type StepMatch struct {
	Record int      `cbor:"1,keyasint,omitempty"`
	Step   otp.Step `cbor:"2,keyasint"`
}

// Match compares a typed code with the valid codes that the attempt lists: those that were sent to the user, and those
// of each seed's steps. It stops early only at a right code that hasn't been used, so wrong and used codes take equally
// long. List the likeliest candidates first. The errors are those of MAC.
func (p *Pool) Match(ctx context.Context, a *Attempt) (Matched, error) {
	if a.Account == webhookAccount || a.Account == backupAccount {
		return Matched{}, errors.New("comparing a code: this seed is for signing webhook notices or for a backup, " +
			"and must not be used to verify codes")
	}
	var ruled atomic.Bool // by any try: the second one may end sooner than the first
	m, err := callWithRetry(ctx, p, func(s Session) (m Matched, err error) {
		defer func() { ruled.CompareAndSwap(false, m.Ruled) }()
		if a.Typed != nil {
			if m.Typed, err = p.computeFingerprint(s, a); err != nil {
				return Matched{}, err
			}
		}
		if a.TypedKey != 0 && len(a.Sent)+len(a.Records) == 0 { // the module has computed nothing that needs a self-test
			return m, nil
		}
		if err := a.matchSentCodes(s, &m); err != nil || len(m.Sent) > 0 {
			return m, err
		}
		for i := range a.Records {
			if done, err := p.matchRecord(s, a, i, &m); done {
				return m, nil
			} else if err != nil {
				return m, p.confirmBySelfTest(s, err)
			}
		}
		return m, p.confirmWrongCode(s)
	})
	m.Ruled = ruled.Load()
	return m, err
}

// matchRecord compares the attempt with the codes of a.Records[i], and adds the matches to m. It reports whether it has
// found a right code that isn't spent.
func (p *Pool) matchRecord(s Session, a *Attempt, i int, m *Matched) (done bool, err error) {
	r := &a.Records[i]
	e := Evaluation{Binding: Binding{a.Tenant, a.Account, r.Credential, r.Version}, Seed: r.Seed}
	if r.Credential == "" {
		if e.Binding, e.Seed, err = p.loadOrCreateDecoy(s, r.Cold); err != nil {
			return false, err
		}
	}

	// Two codes in a row need all steps together. Otherwise each step is a call: Go's scheduler takes a call of 20 us
	// for one that blocks, and that costs more. People type the code that they see, so it is compared first.
	parts := [][]otp.Step{r.Steps}
	if a.Next.Digits() == 0 {
		parts = slices.Collect(slices.Chunk(r.Steps, 1))
		if r.Params.Mode == otp.TOTP && len(parts) > 0 {
			parts[0], parts[len(parts)/2] = parts[len(parts)/2], parts[0]
		}
	}

	found := false
	for _, steps := range parts {
		e.Messages = counterMessages(steps)
		macs, err := p.computeMACs(s, e)
		if err != nil {
			return false, err
		}
		m.MACs += uint32(len(macs))
		for _, n := range a.matchingIndexes(macs, r.Params.Digits) {
			if r.Credential == "" {
				continue
			}
			m.Records = append(m.Records, StepMatch{i, steps[n]})
			found, done = true, done || steps[n] > r.Spent
		}
		wipeMACs(macs)
		if done {
			return true, nil
		}
	}
	m.Ruled = m.Ruled || !found
	return false, nil
}

// matchingIndexes returns the indexes of the MACs that yield the typed code with this many digits. If Next is set, the
// following MAC must yield Next too.
func (a *Attempt) matchingIndexes(macs [][]byte, digits uint8) []int {
	found := a.codeOfLength(digits).Matches(macs, digits)
	if a.Next.Digits() == 0 {
		return found
	}
	next := a.Next.Matches(macs, digits)
	return slices.DeleteFunc(found, func(n int) bool { return !slices.Contains(next, n+1) })
}

func (a *Attempt) codeOfLength(digits uint8) otp.Code {
	for _, c := range a.Codes {
		if c.Digits() == int(digits) {
			return c
		}
	}
	return otp.Code{}
}

func counterMessages(steps []otp.Step) [][]byte {
	messages := make([][]byte, len(steps))
	for i, step := range steps {
		c := otp.Counter(step)
		messages[i] = c[:]
	}
	return messages
}

// wipeMACs zeroes MACs: each is a code that may still be right.
func wipeMACs(macs [][]byte) {
	for _, mac := range macs {
		clear(mac)
	}
}

// decoyBinding is the binding of decoy and test seeds. No account can have it, because its tenant is empty.
var decoyBinding = Binding{Account: "decoy", Credential: "decoy", Version: 1}

// IsDecoy reports whether the binding is that of decoy and test seeds, which protect nothing.
func (b Binding) IsDecoy() bool { return b == decoyBinding }

// loadOrCreateDecoy returns a seed that belongs to no account, and makes it on first use. Comparing with it makes an
// account without credentials take as long as any other. If cold is true, the decoy is unloaded first, to imitate the
// timing of a seed that isn't cached.
func (p *Pool) loadOrCreateDecoy(s Session, cold bool) (Binding, SealedSeed, error) {
	if cold {
		for _, h := range p.resident.removeMatching(func(b Binding) bool { return b == decoyBinding }) {
			if err := s.Unload(h); err != nil {
				return decoyBinding, SealedSeed{}, err
			}
		}
	}
	if made := p.decoySeed.Load(); made != nil {
		return decoyBinding, *made, nil
	}
	made, _, err := s.GenerateSeed(decoyBinding, SHA1, nil)
	if err == nil {
		p.decoySeed.Store(&made)
	}
	return decoyBinding, made, err
}

// SentCode describes a code that is pushed, sent or read out to a person. The code is the truncated MAC of Message
// under KeyCode, which has no other use.
type SentCode struct {
	Message []byte `cbor:"1,keyasint"`
	Digits  uint8  `cbor:"2,keyasint"`           // 6, or 4 for two-step verification
	Version uint32 `cbor:"3,keyasint,omitempty"` // of KeyCode; 0: the first
}

func (c SentCode) codeFromMAC(mac []byte) otp.Code {
	defer clear(mac)
	if c.Digits == otp.ShortDigits {
		return otp.TruncateShort(mac)
	}
	return otp.Truncate(mac, c.Digits)
}

// computeSentMACs returns the MAC of each sent code. It calls the module once for each run of codes with the same key
// version. All messages have one length.
func computeSentMACs(s Session, codes []SentCode) (all [][]byte, err error) {
	var messages [][]byte
	for i, c := range codes {
		messages = append(messages, c.Message)
		if i+1 < len(codes) && codes[i+1].Version == c.Version {
			continue
		}
		macs, err := s.KeyedMAC(KeyCode.OfVersion(c.Version), messages)
		if err != nil {
			wipeMACs(all)
			return nil, err
		}
		all, messages = append(all, macs...), nil
	}
	return all, nil
}

func (a *Attempt) matchSentCodes(s Session, m *Matched) error {
	macs, err := computeSentMACs(s, a.Sent)
	if err != nil {
		return err
	}
	m.MACs += uint32(len(macs))
	for i, c := range a.Sent {
		code := c.codeFromMAC(macs[i])
		if a.Proof != nil && a.Proof.verify(code) || a.Proof == nil && a.codeOfLength(c.Digits).Equal(code) {
			m.Sent = append(m.Sent, i)
		}
	}
	return nil
}

func (p *Proof) verify(code otp.Code) bool {
	parsed, err := x509.ParsePKIXPublicKey(p.Key)
	key, ok := parsed.(*ecdsa.PublicKey)
	if err != nil || !ok || code.Digits() == 0 {
		return false
	}
	digits := sha256.Sum256([]byte(code.Reveal()))
	signed := sha256.Sum256(message.Append(slices.Clone(p.Message), digits[:]))
	return ecdsa.VerifyASN1(key, signed[:], p.Signature)
}
