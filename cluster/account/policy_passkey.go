package account

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/internal/webauthn"
)

// PasskeyPolicy is the part of a tenant's policy about passkeys. The zero value allows none.
type PasskeyPolicy struct {
	PasskeyRPID             string   `cbor:"60,keyasint,omitempty" json:"passkey_rp_id,omitempty"`
	PasskeyOrigins          []string `cbor:"61,keyasint,omitempty" json:"passkey_origins,omitempty"` // compared exactly
	PasskeyUserVerification bool     `cbor:"62,keyasint,omitempty" json:"passkey_user_verification,omitempty"`
	PasskeyDeviceBound      bool     `cbor:"63,keyasint,omitempty" json:"passkey_device_bound,omitempty"`
	// PasskeyRequired refuses all other proofs, except in a sign-in for a change: people need one to add their first passkey.
	PasskeyRequired bool `cbor:"64,keyasint,omitempty" json:"passkey_required,omitempty"`
}

func (p PasskeyPolicy) validate() error {
	id := p.PasskeyRPID
	last := id[strings.LastIndexByte(id, '.')+1:]
	switch {
	case id == "" && (len(p.PasskeyOrigins) > 0 || p.PasskeyUserVerification || p.PasskeyDeviceBound || p.PasskeyRequired):
		return errors.New("passkey_rp_id: is required with the other settings of passkeys")
	case id == "":
		return nil
	case !isValidDomain(id) || strings.Trim(last, "0123456789") == "":
		return errors.New("passkey_rp_id: must be a domain name in lower-case ASCII, such as example.com or localhost: " +
			"browsers don't accept an IP address")
	case len(p.PasskeyOrigins) == 0 || len(p.PasskeyOrigins) > MaxOrigins:
		return fmt.Errorf("passkey_origins: must be 1 to %d origins, such as https://%s", MaxOrigins, id)
	}

	for i, origin := range p.PasskeyOrigins {
		if !isValidOrigin(origin) {
			return fmt.Errorf("passkey_origins[%d]: must be as browsers write it, such as https://%s: in lower case, without a path, "+
				"a final slash or the default port, and at most %d bytes. Only localhost may use http. "+
				"For an Android app, write %sHASH",
				i, id, MaxOrigin, androidOrigin)
		}
	}
	return nil
}

const androidOrigin = "android:apk-key-hash:"

// isValidOrigin reports whether s is an origin exactly as a browser or an Android app would send it. One wrong
// character would make every passkey fail.
func isValidOrigin(s string) bool {
	if hash, is := strings.CutPrefix(s, androidOrigin); is {
		return len(hash) == 43 && strings.Trim(hash, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") == ""
	}
	scheme, rest, _ := strings.Cut(s, "://")
	host, port, hasPort := strings.Cut(rest, ":")
	n, err := strconv.ParseUint(port, 10, 16)
	secure := scheme == "https" && n != 443 || scheme == "http" && n != 80 && strings.HasSuffix("."+host, ".localhost")
	return secure && len(s) <= MaxOrigin && host != "" && isValidDomain(host) && (!hasPort || err == nil && port[0] != '0')
}

// HasPasskeys reports whether passkeys are enabled for the tenant.
func (p Policy) HasPasskeys() bool { return p.Level >= levelPasskeys && p.PasskeyRPID != "" }

// Takes reports whether a passkey can sign in under this policy.
func (p PasskeyPolicy) Takes(passkey *Passkey) bool {
	return passkey.RPID == p.PasskeyRPID && !(passkey.Synced && p.PasskeyDeviceBound)
}

// expectedClientData is what a browser's response must contain in this sign-in.
func (p PasskeyPolicy) expectedClientData(signIn *SignIn) webauthn.Expected {
	return webauthn.Expected{
		RPID: p.PasskeyRPID, Origins: signIn.Challenge.narrowOrigins(p.PasskeyOrigins), Challenge: signIn.Challenge.Sum,
	}
}

// expectedAssertion returns what a WebAuthn assertion must contain in this sign-in. A browser sign-in also accepts the
// help desk's origins: those pages sign their people in, but can't register a passkey or approve a change.
func (p Policy) expectedAssertion(signIn *SignIn) webauthn.Expected {
	want := p.expectedClientData(signIn)
	if signIn.Purpose == ForBrowser {
		want.Origins = slices.Concat(want.Origins, signIn.Challenge.narrowOrigins(p.OfficerOrigins))
	}
	return want
}

// checkAuthenticatorFlags returns an error if the authenticator's flags don't meet the policy: the user wasn't verified
// although that is required, or the passkey can be synced although it must be bound to one device.
func (p PasskeyPolicy) checkAuthenticatorFlags(flags webauthn.Flags) error {
	switch {
	case p.PasskeyUserVerification && !flags.UserVerified:
		return webauthn.ErrUserVerification
	case p.PasskeyDeviceBound && flags.BackupEligible:
		return errors.New("passkeys that can be synced to other devices aren't allowed: use a security key")
	}
	return nil
}

// refusesCodesIn reports that policy lets only a passkey finish the sign-in.
func (p PasskeyPolicy) refusesCodesIn(signIn *SignIn) bool {
	return p.PasskeyRequired && signIn.Purpose != InvalidPurpose && signIn.Purpose != ForChange
}
