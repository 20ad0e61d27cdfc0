package site

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

const TOTPPeriod = 30 * time.Second

// App is an authenticator app with one seed.
type App struct {
	Clock    *Clock
	Seed     []byte
	LastStep int64 // of the last code that it has shown
}

// ScanSeed reads the seed from the page with the QR code.
func (p *Page) ScanSeed() *App {
	t := p.Browser.Site.T
	t.Helper()
	text := strings.ToUpper(strings.ReplaceAll(p.ReadElement("code", "seed"), " ", ""))
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(text)
	if err != nil || len(seed) == 0 {
		t.Fatalf("no seed is on %v", p)
	}
	return &App{Clock: p.Browser.Site.Clock, Seed: seed}
}

// NextCode returns a code that was never shown. If that of this period was, it advances the clock by a period.
func (a *App) NextCode() string {
	if a.CurrentStep() <= a.LastStep {
		a.Clock.Advance(TOTPPeriod)
	}
	a.LastStep = a.CurrentStep()
	return a.ComputeCode(a.LastStep)
}

// ComputeCode follows RFC 6238, and shares no code with the server.
func (a *App) ComputeCode(step int64) string {
	mac := hmac.New(sha1.New, a.Seed)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(step)))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0x0f
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

func (a *App) CurrentStep() int64 { return a.Clock.Now().Unix() / int64(TOTPPeriod.Seconds()) }

// ReadBackupCodes is empty if the page shows none.
func (p *Page) ReadBackupCodes() []string { return strings.Fields(p.ReadElement("ul", "codes")) }

// ReadAppPassword is empty if the page shows none.
func (p *Page) ReadAppPassword() string { return p.ReadElement("code", "app-password") }

func NewPasskey() *passkeytest.Key { return passkeytest.New(passkeytest.ES256, rand.Text()) }

// CreatePasskey answers the page that creates a passkey.
func (p *Page) CreatePasskey(key *passkeytest.Key) *Page {
	p.Browser.Site.T.Helper()
	response := key.Create(RelyingParty, p.Browser.Site.PortalURL, p.ReadChallenge("/passkey"))
	return p.Submit("/passkey", Fields{"passkey": response.JSON()})
}

// UsePasskey answers the page that asks for a second factor.
func (p *Page) UsePasskey(key *passkeytest.Key) *Page {
	p.Browser.Site.T.Helper()
	return p.Submit("/step/passkey", p.signChallenge(key))
}

// AnswerFromOrigin sends a form with the answer that a passkey has given to its challenge on the page of any origin.
func (p *Page) AnswerFromOrigin(action string, key *passkeytest.Key, origin string) *Page {
	p.Browser.Site.T.Helper()
	return p.Submit(action, Fields{"passkey": key.Get(RelyingParty, origin, p.ReadChallenge(action)).JSON()})
}

// signChallenge returns the fields with which a passkey answers the page that asks for a second factor.
func (p *Page) signChallenge(key *passkeytest.Key) Fields {
	p.Browser.Site.T.Helper()
	response := key.Get(RelyingParty, p.Browser.Site.PortalURL, p.ReadChallenge("/step/passkey"))
	return Fields{"passkey": response.JSON()}
}

func (p *Page) ReadChallenge(action string) []byte {
	t := p.Browser.Site.T
	t.Helper()
	f, found := p.FindForm(action, nil)
	if !found {
		t.Fatalf("no form for %s is on %v", action, p)
	}
	var options struct{ Challenge string }
	rig.Check(t, json.Unmarshal([]byte(f.PasskeyOptions), &options))
	challenge, err := base64.RawURLEncoding.DecodeString(options.Challenge)
	rig.Check(t, err)
	return challenge
}

// ReceiveCode returns the code that a phone gets because of ask. First it advances the clock past the wait between two codes.
func (s *Site) ReceiveCode(number string, ask func()) string {
	s.T.Helper()
	s.Clock.Advance(2 * time.Second)
	asked := s.Clock.Now()
	ask()
	return s.AwaitCode(number, asked)
}

// AwaitCode waits until a phone has got a code that was asked for at a time of the node's clock, or later.
func (s *Site) AwaitCode(number string, asked time.Time) string {
	s.T.Helper()
	asked = asked.Truncate(time.Millisecond)
	return rig.CodeIn(s.T, s.Texts.Await(func(m wire.Message) bool {
		return m.Type == wire.NoticeCodeSend && m.Data.To.Reveal() == number && !m.Timestamp.Before(asked)
	}))
}

// AnnsNumber is the phone number of the user ann.
const AnnsNumber = "+41445550167"
