package account

import "slices"

// Transports is the set of ways by which a browser reaches a passkey's authenticator, one bit for each of transportNames. It is only
// a hint for the browser. The empty set says nothing, so the browser tries them all.
type Transports uint8

// transportNames are the values of AuthenticatorTransport in WebAuthn Level 3. Their places are stored: only append.
var transportNames = [...]string{"usb", "nfc", "ble", "smart-card", "hybrid", "internal"}

// ParseTransports converts WebAuthn transport names to a set. If a name is unknown, it returns the empty set, because
// an incomplete hint would keep the browser from trying that transport.
func ParseTransports(names []string) (set Transports) {
	for _, name := range names {
		i := slices.Index(transportNames[:], name)
		if i < 0 {
			return 0
		}
		set |= 1 << i
	}
	return set
}

// Names lists the transports in the set.
func (t Transports) Names() (names []string) {
	for i, name := range transportNames {
		if t&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// PasskeyTransports returns the transports for a credential id from PasskeyHandles. A decoy gets those of a common
// authenticator, or none, like passkeys from before feature level 5.
func (s *State) PasskeyTransports(handle []byte) Transports {
	if passkey := s.findPasskey(func(k Passkey) bool { return slices.Equal(k.Handle, handle) }); passkey != nil {
		return passkey.Transports
	}
	common := [...][]string{nil, {"usb"}, {"usb", "nfc"}, {"internal"}, {"hybrid", "internal"}, {"hybrid", "internal"}}
	return ParseTransports(common[digest("strongroom/phantom-transports/v1", string(s.Salt), string(handle))%uint64(len(common))])
}
