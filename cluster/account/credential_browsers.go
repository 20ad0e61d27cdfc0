package account

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"
	"strings"

	"strongroom.internal/hsm/message"
)

// Browsers are the browsers that the account's owner trusts, in the order in which they became trusted.
type Browsers struct {
	List []Browser `cbor:"1,keyasint,omitempty"` // at most MaxBrowsers
}

// Browser is one trusted browser. Its token isn't stored: it is the device-trust key's signature of a
// BrowserTokenMessage, and N says which token is valid.
type Browser struct {
	ID string `cbor:"1,keyasint"`
	// Digest is the pepper's MAC of a BrowserMessage. So a state doesn't reveal the front-end's id of the browser.
	Digest []byte `cbor:"2,keyasint"`
	N      uint32 `cbor:"3,keyasint"` // number of the valid token; each use makes the next one
	Name   string `cbor:"4,keyasint,omitempty"`
	Added  Time   `cbor:"5,keyasint,omitempty"`
	// LastUsed is when N last changed; 0: never.
	LastUsed Time `cbor:"6,keyasint,omitempty"`
	Expires  Time `cbor:"7,keyasint,omitempty"` // by the policy of that time; a later policy can only shorten it
}

// BrowserPolicy is the part of a tenant's policy about trust in browsers and about new devices. By default, a browser
// whose owner trusts it stays trusted for DefaultBrowserDays.
type BrowserPolicy struct {
	// NoBrowserTrust turns trust in browsers off, also for those that are trusted already.
	NoBrowserTrust bool `cbor:"23,keyasint,omitempty" json:"no_browser_trust,omitempty"`
	// BrowserDays is for how many days a browser is trusted without a code; 0: DefaultBrowserDays. A shorter time
	// applies at once to all browsers.
	BrowserDays uint16 `cbor:"24,keyasint,omitempty" json:"browser_days,omitempty"`
	// OpenEnrolment lets front-ends add devices and apps without a recently verified sign-in, also to accounts that
	// have a device or are protected.
	OpenEnrolment bool `cbor:"25,keyasint,omitempty" json:"open_enrolment,omitempty"`
}

func (p BrowserPolicy) browserTrustLifetime() Time {
	return Time(orDefaultCapped(p.BrowserDays, DefaultBrowserDays, MaxBrowserDays)) * 24 * 60 * 60 * 1000
}

func (b *Browser) hasExpired(policy BrowserPolicy, now Time) bool {
	return now >= min(b.Expires, b.Added+policy.browserTrustLifetime())
}

// TrustedUntil is when the trust ends; 0: the browser isn't trusted now.
func (b *Browser) TrustedUntil(policy BrowserPolicy, now Time) Time {
	if policy.NoBrowserTrust || b.hasExpired(policy, now) {
		return 0
	}
	return min(b.Expires, b.Added+policy.browserTrustLifetime())
}

// Browser returns the browser with this id, or nil. Don't write to the result.
func (s *State) Browser(id string) *Browser {
	if s != nil {
		if i := s.Browsers.indexOfID(id); i >= 0 {
			return &s.Browsers.List[i]
		}
	}
	return nil
}

func (b *Browsers) indexOfID(id string) int {
	return slices.IndexFunc(b.List, func(x Browser) bool { return x.ID == id })
}

// indexOfIDAndDigest finds the browser with this id and digest; -1: there is none. It always makes MaxBrowsers comparisons.
func (b *Browsers) indexOfIDAndDigest(id string, digest []byte) int {
	found := -1
	for i := range MaxBrowsers {
		stored, there := decoyMAC[:], 0
		if i < len(b.List) && b.List[i].ID == id {
			stored, there = b.List[i].Digest, 1
		}
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(stored, digest)&there, i, found)
	}
	return found
}

// removeBrowsers removes the browsers for which drop is true, and returns their ids. s is the new state.
func (s *State) removeBrowsers(drop func(*Browser) bool) (ids []string) {
	var kept []Browser
	for i := range s.Browsers.List {
		if browser := &s.Browsers.List[i]; drop(browser) {
			ids = append(ids, browser.ID)
		} else {
			kept = append(kept, *browser)
		}
	}
	s.Browsers.List = kept
	return ids
}

func everyBrowser(*Browser) bool { return true }

func (b *Browser) validate(v *validation) {
	v.checkText("browser", b.ID, 1, MaxID)
	v.checkText("browser's name", b.Name, 0, MaxText)
	v.check(len(b.Digest) == MACSize, "browser", "its digest must have 32 bytes")
	for _, t := range []Time{b.Added, b.LastUsed} {
		v.check(t >= 0 && t <= MaxTime, "browser", "its times are out of bounds")
	}
	v.check(b.Expires >= 0 && b.Expires <= MaxTime+MaxBrowserDays*24*60*60*1000,
		"browser", "its times are out of bounds")
}

func (b *Browsers) validate(v *validation) {
	v.check(len(b.List) <= MaxBrowsers, "browsers", "too many")
	for i := range b.List {
		b.List[i].validate(v)
		v.check(b.indexOfID(b.List[i].ID) == i, "browser", "its id is used twice")
	}
}

// TrustBrowser trusts the browser in which a sign-in was just verified. That works once for each sign-in. The core sets
// the browser's N and times.
type TrustBrowser struct {
	Browser Browser `cbor:"1,keyasint"`
	SignIn  string  `cbor:"2,keyasint"`
	MACs    uint32  `cbor:"3,keyasint,omitempty"`
}

func (*TrustBrowser) operationName() string { return "trust-browser" }

func (q *TrustBrowser) validate(v *validation) {
	q.Browser.validate(v)
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	browser := &q.Browser
	v.check(browser.N == 0 && browser.Added == 0 && browser.LastUsed == 0 && browser.Expires == 0, "browser",
		"is new, so its times and usage fields must be empty")
}

func (q *TrustBrowser) fingerprint() (kind uint8, about uint64) {
	return requestTrustBrowser, digest(q.SignIn, q.Browser.Name, string(q.Browser.Digest))
}

func (q *TrustBrowser) macCount() uint32 { return q.MACs }

func (*TrustBrowser) decidesAnyName() {}

// decide trusts the browser if its sign-in was verified recently. An unknown name gets the same answer as an account
// whose sign-in isn't verified.
func (q *TrustBrowser) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: StepUp, subject: q.Browser.ID, clusterKey: PepperKey, macs: q.MACs}
	if policy.NoBrowserTrust {
		result.outcome = RefusedByPolicy
	}
	if prev == nil || prev.Phantom {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	at := prev.signInIndex(q.SignIn)
	switch {
	case policy.NoBrowserTrust, !prev.Fresh(q.SignIn, TrustWithin, next.Time), prev.SignIns[at].Trusted:
		return saveAndRemember(next, cmd, result)
	case prev.SignIns[at].Purpose != ForBrowser:
		result.outcome = NotEligible
		return saveAndRemember(next, cmd, result)
	case prev.Browsers.indexOfID(q.Browser.ID) >= 0:
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	}

	signIn := next.cloneSignIn(at)
	signIn.Trusted = true
	next.removeBrowsers(func(browser *Browser) bool {
		return browser.hasExpired(policy.BrowserPolicy, next.Time) ||
			subtle.ConstantTimeCompare(browser.Digest, q.Browser.Digest) == 1
	})
	var gone []string
	if len(next.Browsers.List) >= MaxBrowsers { // the browser that was used longest ago will need a code again
		oldest := slices.MinFunc(next.Browsers.List, func(x, y Browser) int {
			return int(max(x.Added, x.LastUsed) - max(y.Added, y.LastUsed))
		})
		gone = next.removeBrowsers(func(b *Browser) bool { return b.ID == oldest.ID })
	}

	browser := q.Browser
	browser.N, browser.Added, browser.Expires =
		firstTokenNumber(cmd.Salt), next.Time, next.Time+policy.browserTrustLifetime()
	next.Browsers.List = append(next.Browsers.List, browser)
	result.outcome, result.credential = Done, browser.ID

	decision := saveAndRemember(next, cmd, result)
	if len(gone) > 0 && decision.Entry != nil {
		decision.Entry.Detail = "in the place of " + strings.Join(gone, " ")
	}
	decision.logTokenSigning(browser.ID)
	notice := signInNotice(NoticeBrowserTrusted, signIn)
	notice.Credential, notice.Name, notice.Nonce, notice.Expires = browser.ID, browser.Name, nil, browser.Expires
	notice.Devices = prev.devicesToNotify(signIn)
	decision.addNotices(cmd, notice)
	return decision
}

// firstTokenNumber is the number of a browser's first token. It is random, so that a later number doesn't tell how often the
// browser was used.
func firstTokenNumber(salt []byte) uint32 {
	var b [4]byte
	copy(b[:], salt)
	return binary.BigEndian.Uint32(b[:])>>2 + 1
}

// logTokenSigning adds a log entry for signing a trusted browser's token, which happens once this decision is
// committed.
func (d *Decision) logTokenSigning(id string) {
	if d.addEntry(opSignToken, deviceTrustKey, id); len(d.Also) > 0 {
		entry := d.Also[len(d.Also)-1]
		entry.MACs, entry.Detail = 0, ""
	}
}

// CheckBrowser asks whether a browser is trusted now. The command contains neither the browser's token nor the
// signature in that token: anyone who reads the log of commands from a disk could sign in with them.
type CheckBrowser struct {
	ID     string `cbor:"1,keyasint,omitempty"` // as in the token; empty: there was no token
	N      uint32 `cbor:"2,keyasint,omitempty"` // as in the token
	Digest []byte `cbor:"3,keyasint"`           // MAC of the front-end's id of the browser that shows the token
	// Genuine says that the device-trust key signed the token for this account and browser.
	Genuine bool        `cbor:"4,keyasint,omitempty"`
	MACs    uint32      `cbor:"5,keyasint,omitempty"`
	Session *NewSession `cbor:"100,keyasint,omitempty"`
}

func (*CheckBrowser) operationName() string { return "verify-browser" }

func (q *CheckBrowser) validate(v *validation) {
	q.Session.validate(v)
	v.checkText("browser", q.ID, 0, MaxID)
	v.check(len(q.Digest) == MACSize, "browser", "its digest must have 32 bytes")
	v.check(q.ID != "" || !q.Genuine && q.N == 0, "browser", "has token fields but no id")
}

func (q *CheckBrowser) fingerprint() (kind uint8, about uint64) {
	return requestCheckBrowser, q.Session.addToFingerprint(digest(q.ID, message.Uint64(uint64(q.N)), string(q.Digest)))
}

func (q *CheckBrowser) macCount() uint32 { return q.MACs }

func (*CheckBrowser) decidesAnyName() {}

// decide checks a trusted browser's token, and rotates it. It charges nothing for a wrong token, because a signature
// can't be guessed. It also works on a locked account: somebody who guesses codes must not lock out the owner's
// browser.
func (q *CheckBrowser) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: Wrong, clusterKey: PepperKey, macs: q.MACs}
	if prev == nil || prev.Phantom {
		(&Browsers{}).indexOfIDAndDigest(q.ID, q.Digest)
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	i := prev.Browsers.indexOfIDAndDigest(q.ID, q.Digest)
	if i < 0 || !q.Genuine {
		return saveAndRemember(next, cmd, result)
	}

	browser := prev.Browsers.List[i]
	result.subject = browser.ID
	switch {
	case policy.NoBrowserTrust:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case browser.hasExpired(policy.BrowserPolicy, next.Time):
		next.removeBrowsers(func(x *Browser) bool { return x.ID == browser.ID })
		result.outcome = Expired
		return saveAndRemember(next, cmd, result)
	case prev.isBarred(browser.ID):
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	case q.N == browser.N:
		next.Browsers.List = slices.Clone(prev.Browsers.List)
		next.Browsers.List[i].N++
		next.Browsers.List[i].LastUsed = next.Time
	case q.N+1 == browser.N && next.Time-browser.LastUsed < RotateGrace:
		// Two pages loaded at once, or an answer was lost. The browser gets the token that N names.
	default:
		// Two browsers have had this token. Nobody can tell which one is the thief's.
		next.removeBrowsers(func(x *Browser) bool { return x.ID == browser.ID })
		result.outcome = Reused
		decision := saveAndRemember(next, cmd, result)
		decision.addNotices(cmd, Notice{
			Kind: NoticeBrowserReused, Credential: browser.ID, Name: browser.Name,
			Devices: prev.devicesToNotify(&SignIn{}),
		})
		return decision
	}

	result.outcome, result.credential = Accepted, browser.ID
	decision := saveAndRemember(next, cmd, result)
	decision.logTokenSigning(browser.ID)
	return decision
}

const (
	browserDomain = "strongroom/browser/v1"
	tokenDomain   = "strongroom/browser-token/v1"
)

// BrowserMessage returns the message whose MAC identifies a browser. The MAC key is the pepper, a secret in the node's
// HSM or TPM. The message is the domain string, tenant, account and the front-end's id of the browser, each after its
// length in four bytes, high byte first.
func BrowserMessage(tenant, account, browser string) []byte {
	return message.New(browserDomain, tenant, account, browser)
}

// BrowserTokenMessage is what the device-trust key signs: the domain string, tenant, account, digest, id and N as eight
// bytes, high byte first. Each part follows its length in four bytes.
func BrowserTokenMessage(tenant, account string, digest []byte, id string, number uint32) []byte {
	return message.New(tokenDomain, tenant, account, string(digest), id, message.Uint64(uint64(number)))
}
