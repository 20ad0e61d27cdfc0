package account

import (
	"crypto/subtle"
	"net/netip"
	"slices"
)

// AppPasswords are an account's app passwords, oldest first, and what it remembers of wrong ones.
type AppPasswords struct {
	List []AppPassword `cbor:"1,keyasint,omitempty"` // at most MaxAppPasswords
	// Wrong is the start of the MAC of the last password that was refused. A mail program that goes on using a revoked
	// password doesn't guess, so it is charged only once. Only before feature level 4.
	Wrong []byte `cbor:"2,keyasint,omitempty"`
}

// AppPassword is a password for an application that can't ask for a second factor. Only its MAC is stored: HMAC-SHA-256
// under the pepper, a secret key inside the node's HSM or TPM.
type AppPassword struct {
	ID       string `cbor:"1,keyasint"`
	Label    string `cbor:"2,keyasint,omitempty"` // the owner's name for the application
	MAC      []byte `cbor:"3,keyasint"`
	Service  string `cbor:"4,keyasint,omitempty"` // the only service that it opens; empty: see IsForOneService
	Network  string `cbor:"5,keyasint,omitempty"` // the only network from which it works, as CIDR; empty: any
	Expires  Time   `cbor:"6,keyasint,omitempty"` // when it stops working; 0: never
	Added    Time   `cbor:"7,keyasint,omitempty"`
	LastUsed Time   `cbor:"8,keyasint,omitempty"` // 0: never
	LastFrom string `cbor:"9,keyasint,omitempty"` // address of the last use, if the front-end gave it

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first

	// IsForOneService is true if its first use sets Service, unless that is set. Otherwise, the password of the Wi-Fi
	// would open mail and SSH too. Those from before LevelSafeDefaults open any service if they name none.
	IsForOneService bool `cbor:"10,keyasint,omitempty"`
}

func (a *AppPasswords) validate(v *validation) {
	v.check(len(a.List) <= MaxAppPasswords, "app passwords", "too many")
	v.check(len(a.Wrong) == 0 || len(a.Wrong) == WrongSize, "wrong app password", "must have 16 bytes")
	for i := range a.List {
		password := &a.List[i]
		password.validate(v)
		v.check(len(password.MAC) == MACSize, "app password", "its MAC must have 32 bytes")
		v.check(a.indexOfID(password.ID) == i, "app password", "its id is used twice")
	}
}

func (k *AppPassword) validate(v *validation) {
	v.checkText("app password", k.ID, 1, MaxID)
	v.checkText("label", k.Label, 0, MaxText)
	v.checkText("service", k.Service, 0, MaxID)
	v.check(k.Network == "" || isCanonicalNetwork(k.Network), "network", "must be a CIDR network in canonical form")
	v.check(k.LastFrom == "" || isCanonicalAddress(k.LastFrom), "last from", "must be an IP address in canonical form")
	for _, t := range []Time{k.Expires, k.Added, k.LastUsed} {
		v.check(t >= 0 && t <= MaxTime, "time", "out of bounds")
	}
}

// AppPassword returns the app password with this id, or nil. Don't write to the result.
func (s *State) AppPassword(id string) *AppPassword {
	if s != nil {
		if i := s.AppPasswords.indexOfID(id); i >= 0 {
			return &s.AppPasswords.List[i]
		}
	}
	return nil
}

func (a *AppPasswords) indexOfID(id string) int {
	return slices.IndexFunc(a.List, func(k AppPassword) bool { return k.ID == id })
}

// indexOfMAC finds the password with this MAC; -1: there is none. It always makes MaxAppPasswords comparisons.
func (a *AppPasswords) indexOfMAC(mac []byte) int {
	found := -1
	for i := range MaxAppPasswords {
		stored, there := decoyMAC[:], 0
		if i < len(a.List) {
			stored, there = a.List[i].MAC, 1
		}
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(stored, mac)&there, i, found)
	}
	return found
}

// HasAppPassword reports whether an app password has this MAC.
func (s *State) HasAppPassword(mac []byte) bool {
	return s != nil && s.AppPasswords.indexOfMAC(mac) >= 0
}

func (a *AppPasswords) listIDs() (ids []string) {
	for i := range a.List {
		ids = append(ids, a.List[i].ID)
	}
	return ids
}

// isInScope reports whether the password may be used for this service from this address. If it is restricted to a
// service or a network and the front-end didn't supply that value, the result is false.
func (k *AppPassword) isInScope(service, source string) bool {
	if k.hasService() && k.Service != service {
		return false
	}
	if k.Network == "" {
		return true
	}
	network, err := netip.ParsePrefix(k.Network)
	if err != nil {
		return false // validate refuses it
	}
	address, err := netip.ParseAddr(source)
	return err == nil && network.Contains(address)
}

// hasService reports whether the password opens only Service. That is empty if its first use has named none.
func (k *AppPassword) hasService() bool {
	return k.Service != "" || (k.IsForOneService && k.LastUsed != 0)
}

// revokeAppPasswords revokes all app passwords and returns their ids. s is the new state.
func (s *State) revokeAppPasswords() (ids []string) {
	ids = s.AppPasswords.listIDs()
	s.AppPasswords.List = nil
	return ids
}
