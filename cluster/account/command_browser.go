package account

import "strongroom.internal/hsm/message"

// TrustBrowser trusts the browser in which a sign-in was just verified. That works once for each sign-in. The core sets
// the browser's N and times.
type TrustBrowser struct {
	Browser Browser `cbor:"1,keyasint"`
	SignIn  string  `cbor:"2,keyasint"`
	MACs    uint32  `cbor:"3,keyasint,omitempty"`
	// IssuesMAC is true if the browser's token will be a MAC, and not a signature. It needs LevelBrowserMACs.
	IssuesMAC bool `cbor:"4,keyasint,omitempty"`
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

// CheckBrowser asks whether a browser is trusted now. The command contains neither the browser's token nor the
// MAC or signature in that token: anyone who reads the log of commands from a disk could sign in with them.
type CheckBrowser struct {
	ID     string `cbor:"1,keyasint,omitempty"` // as in the token; empty: there was no token
	N      uint32 `cbor:"2,keyasint,omitempty"` // as in the token
	Digest []byte `cbor:"3,keyasint"`           // MAC of the front-end's id of the browser that shows the token
	// Genuine says that the cluster issued the token for this account and browser.
	Genuine bool   `cbor:"4,keyasint,omitempty"`
	MACs    uint32 `cbor:"5,keyasint,omitempty"`
	// IssuesMAC is true if the next token is a MAC, which MACs includes. It needs LevelBrowserMACs.
	IssuesMAC bool `cbor:"6,keyasint,omitempty"`
	// KeptRecovery is the id of a recovery that the user calls their own, so that this sign-in doesn't cancel it.
	KeptRecovery string      `cbor:"7,keyasint,omitempty"`
	Session      *NewSession `cbor:"100,keyasint,omitempty"`
}

func (*CheckBrowser) operationName() string { return "verify-browser" }

func (q *CheckBrowser) validate(v *validation) {
	q.Session.validate(v)
	v.checkText("browser", q.ID, 0, MaxID)
	v.checkText("recovery", q.KeptRecovery, 0, MaxID)
	v.check(len(q.Digest) == MACSize, "browser", "its digest must have 32 bytes")
	v.check(q.ID != "" || !q.Genuine && q.N == 0, "browser", "has token fields but no id")
	v.check(!q.IssuesMAC || q.MACs > 0, "browser", "its MACs must include that of the next token")
}

func (q *CheckBrowser) fingerprint() (kind uint8, about uint64) {
	return requestCheckBrowser, q.Session.addToFingerprint(digest(q.ID, message.Uint64(uint64(q.N)), string(q.Digest)))
}

func (q *CheckBrowser) macCount() uint32 { return q.MACs }

func (*CheckBrowser) decidesAnyName() {}

// EndTrust ends the trust in one browser, in all browsers, or in a device from which the owner signed out completely.
// At most one of Browser, Digest and Device is set. If none is, the trust in all browsers ends.
type EndTrust struct {
	Browser string `cbor:"1,keyasint,omitempty"` // its id
	Digest  []byte `cbor:"2,keyasint,omitempty"` // MAC of the front-end's id of the browser that was signed out
	Device  string `cbor:"3,keyasint,omitempty"` // the device that was signed out
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
}

func (q *EndTrust) operationName() string {
	switch {
	case q.Device != "":
		return "sign-out-device"
	case len(q.Digest) > 0:
		return "sign-out-browser"
	case q.Browser != "":
		return "revoke-browser"
	}
	return "revoke-browsers"
}

func (q *EndTrust) validate(v *validation) {
	v.checkText("browser", q.Browser, 0, MaxID)
	v.checkText("device", q.Device, 0, MaxID)
	v.check(len(q.Digest) == 0 || len(q.Digest) == MACSize, "browser", "its digest must have 32 bytes")
	set := 0
	for _, isSet := range []bool{q.Browser != "", q.Device != "", len(q.Digest) > 0} {
		if isSet {
			set++
		}
	}
	v.check(set <= 1, "trust", "only one can be named")
}

func (q *EndTrust) fingerprint() (kind uint8, about uint64) {
	return requestEndTrust, digest(q.operationName(), q.Browser, string(q.Digest), q.Device)
}

func (q *EndTrust) macCount() uint32 { return q.MACs }
