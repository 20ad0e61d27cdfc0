package account

import "strongroom.internal/hsm/message"

// Permit says that a user may be let in. The account doesn't store it: a node adds a MAC, and the front-end keeps it
// in its session. The zero value is never valid. PERMITS.md has the design.
type Permit struct {
	Issued     Time   `cbor:"1,keyasint,omitempty"` // when the user gave the password or the proof
	Credential string `cbor:"2,keyasint,omitempty"` // that gave the proof; empty: the password was enough
	SignIn     string `cbor:"3,keyasint,omitempty"` // that the proof has finished, if any

	// These are the account's EndedProofs at that time.
	EndsOfAll        uint64 `cbor:"4,keyasint,omitempty"`
	EndsOfCredential uint64 `cbor:"5,keyasint,omitempty"`
}

// IsPasswordOnly reports whether the user has proved no second factor.
func (p Permit) IsPasswordOnly() bool { return p.Credential == "" }

// validate checks the permit's bounds. p may be nil.
func (p *Permit) validate(v *validation) {
	if p == nil {
		return
	}

	v.check(p.Issued >= 0 && p.Issued <= MaxTime, "permit", "its time is out of bounds")
	v.checkText("permit's credential", p.Credential, 0, MaxID)
	v.checkText("permit's sign-in", p.SignIn, 0, MaxID)
}

// digest tells the permits of one account apart. It is 0 if p is nil.
func (p *Permit) digest() uint64 {
	if p == nil {
		return 0
	}
	return digest(message.Uint64(uint64(p.Issued)), p.Credential, p.SignIn,
		message.Uint64(p.EndsOfAll), message.Uint64(p.EndsOfCredential))
}

// addToFingerprint mixes the permit into a request's fingerprint, because the answer can have the next permit. If p is
// nil, it returns about unchanged.
func (p *Permit) addToFingerprint(about uint64) uint64 {
	if p == nil {
		return about
	}
	return digest(message.Uint64(about), message.Uint64(p.digest()))
}

// FirstClick is what a finished sign-in remembers of the request that has finished it, so that a double click gets the
// same answer. The zero value means that no request does.
type FirstClick struct {
	ProofMAC []byte    `cbor:"1,keyasint"`           // see Command.ProofMAC
	Request  RequestID `cbor:"2,keyasint"`           // State.Requests has its answer
	Permit   uint64    `cbor:"3,keyasint,omitempty"` // the digest of the permit that came with it
}
