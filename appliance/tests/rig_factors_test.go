package tests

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

const totpPeriod = 30 * time.Second

// app is an authenticator app with one seed.
type app struct {
	clock    *clock
	seed     []byte
	lastStep int64 // of the last code that it has shown
}

// scanSeed reads the seed from the page with the QR code.
func (p *page) scanSeed() *app {
	t := p.browser.site.t
	t.Helper()
	text := strings.ToUpper(strings.ReplaceAll(p.readElement("code", "seed"), " ", ""))
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(text)
	if err != nil || len(seed) == 0 {
		t.Fatalf("no seed is on %v", p)
	}
	return &app{clock: p.browser.site.clock, seed: seed}
}

// nextCode returns a code that was never shown. If that of this period was, it advances the clock by a period.
func (a *app) nextCode() string {
	if a.currentStep() <= a.lastStep {
		a.clock.advance(totpPeriod)
	}
	a.lastStep = a.currentStep()
	return a.computeCode(a.lastStep)
}

// computeCode follows RFC 6238, and shares no code with the server.
func (a *app) computeCode(step int64) string {
	mac := hmac.New(sha1.New, a.seed)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(step)))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0x0f
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

func (a *app) currentStep() int64 { return a.clock.now().Unix() / int64(totpPeriod.Seconds()) }

// readBackupCodes is empty if the page shows none.
func (p *page) readBackupCodes() []string { return strings.Fields(p.readElement("ul", "codes")) }

// readAppPassword is empty if the page shows none.
func (p *page) readAppPassword() string { return p.readElement("code", "app-password") }

func newPasskey() *passkeytest.Key { return passkeytest.New(passkeytest.ES256, rand.Text()) }

// createPasskey answers the page that creates a passkey.
func (p *page) createPasskey(key *passkeytest.Key) *page {
	p.browser.site.t.Helper()
	response := key.Create(relyingParty, p.browser.site.portalURL, p.readChallenge("/passkey"))
	return p.submit("/passkey", fields{"passkey": response.JSON()})
}

// usePasskey answers the page that asks for a second factor.
func (p *page) usePasskey(key *passkeytest.Key) *page {
	p.browser.site.t.Helper()
	return p.submit("/step/passkey", p.signChallenge(key))
}

// answerFromOrigin sends a form with the answer that a passkey has given to its challenge on the page of any origin.
func (p *page) answerFromOrigin(action string, key *passkeytest.Key, origin string) *page {
	p.browser.site.t.Helper()
	return p.submit(action, fields{"passkey": key.Get(relyingParty, origin, p.readChallenge(action)).JSON()})
}

// signChallenge returns the fields with which a passkey answers the page that asks for a second factor.
func (p *page) signChallenge(key *passkeytest.Key) fields {
	p.browser.site.t.Helper()
	response := key.Get(relyingParty, p.browser.site.portalURL, p.readChallenge("/step/passkey"))
	return fields{"passkey": response.JSON()}
}

func (p *page) readChallenge(action string) []byte {
	t := p.browser.site.t
	t.Helper()
	f, found := p.findForm(action, nil)
	if !found {
		t.Fatalf("no form for %s is on %v", action, p)
	}
	var options struct{ Challenge string }
	rig.Check(t, json.Unmarshal([]byte(f.passkeyOptions), &options))
	challenge, err := base64.RawURLEncoding.DecodeString(options.Challenge)
	rig.Check(t, err)
	return challenge
}

// receiveCode returns the code that a phone gets because of ask. First it advances the clock past the wait between two codes.
func (s *site) receiveCode(number string, ask func()) string {
	s.t.Helper()
	s.clock.advance(2 * time.Second)
	asked := s.clock.now()
	ask()
	return s.awaitCode(number, asked)
}

// awaitCode waits until a phone has got a code that was asked for at a time of the node's clock, or later.
func (s *site) awaitCode(number string, asked time.Time) string {
	s.t.Helper()
	asked = asked.Truncate(time.Millisecond)
	return rig.CodeIn(s.t, s.texts.await(func(m wire.Message) bool {
		return m.Type == wire.NoticeCodeSend && m.Data.To.Reveal() == number && !m.Timestamp.Before(asked)
	}))
}
