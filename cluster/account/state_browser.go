package account

import (
	"crypto/subtle"
	"slices"
)

// Browsers are the browsers that the account's owner trusts, in the order in which they became trusted.
type Browsers struct {
	List []Browser `cbor:"1,keyasint,omitempty"` // at most MaxBrowsers
}

// Browser is one trusted browser. Its token isn't stored: it is the pepper's MAC of a BrowserMACMessage, and N
// says which token is valid.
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
	// Verifier is the name of the client that has trusted it, if that client can't add factors. No transition reads it.
	Verifier string `cbor:"8,keyasint,omitempty"`
}

func (b *Browser) validate(v *validation) {
	v.checkText("browser", b.ID, 1, MaxID)
	v.checkText("browser's name", b.Name, 0, MaxText)
	v.checkText("browser's verifier", b.Verifier, 0, MaxID)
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
