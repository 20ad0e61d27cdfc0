package account

import "slices"

// Tightenings counts, for each kind of proof, how often a tenant's policy was changed to refuse it. Checking only the
// current policy wouldn't do: an ended session would become valid again when the setting is unset.
type Tightenings struct {
	Codes      uint32 `cbor:"1,keyasint,omitempty"` // all proofs but passkeys
	Passkeys   uint32 `cbor:"2,keyasint,omitempty"` // all passkeys, when the relying party changes
	Synced     uint32 `cbor:"3,keyasint,omitempty"`
	Unverified uint32 `cbor:"4,keyasint,omitempty"`
	WebApps    uint32 `cbor:"5,keyasint,omitempty"`
	Browsers   uint32 `cbor:"6,keyasint,omitempty"` // trusted browsers, and web apps, which can stand in for them

	Waivers uint32 `cbor:"110,keyasint,omitempty"` // any change of a waiver

	// Recoveries counts how often recoveries were turned off. The state machine counts them, from LevelContainment on.
	Recoveries uint32 `cbor:"60,keyasint,omitempty"`
}

// CountChange returns the counters after a policy change. It adds one for each sign-in method that next restricts more
// than old did.
func (t Tightenings) CountChange(old, next *Policy) Tightenings {
	count := func(counter *uint32, isTightened bool) {
		if isTightened {
			*counter++
		}
	}
	count(&t.Codes, next.PasskeyRequired && !old.PasskeyRequired)
	count(&t.Passkeys, next.PasskeyRPID != old.PasskeyRPID && old.PasskeyRPID != "")
	count(&t.Synced, next.PasskeyDeviceBound && !old.PasskeyDeviceBound)
	count(&t.Unverified, next.PasskeyUserVerification && !old.PasskeyUserVerification)
	count(&t.WebApps, next.NoWebDevices && !old.NoWebDevices)
	count(&t.Browsers, next.NoBrowserTrust && !old.NoBrowserTrust)
	isSameWaiver := next.EnrolUntil == old.EnrolUntil && next.EnrolAccounts == old.EnrolAccounts && slices.Equal(next.EnrolApplications, old.EnrolApplications)
	count(&t.Waivers, old.EnrolUntil != 0 && !isSameWaiver)
	return t
}

// ApplyTightenings returns the state with earlier sign-ins and sessions invalidated, if the tenant's policy has since
// forbidden their kind of second factor. It runs on each read until a write stores the result, so a policy change
// needn't rewrite all accounts. Later sign-ins aren't affected, because each one writes the account.
func (s *State) ApplyTightenings(tightenings Tightenings) *State {
	if s == nil || s.Tightenings == tightenings {
		return s
	}

	next := *s
	next.Tightenings = tightenings
	if tightenings.Recoveries != s.Tightenings.Recoveries && s.Access.Recovery.Running(s.Time) {
		next.endRecovery(RecoveryEndCancelled, "")
		next.Access.Next = s.Access.Next // it may have been the owner's, so the pause after a veto doesn't apply
	}

	// Nothing says any more whether the policy would refuse a factor that was removed.
	next.SignIns = copyWithout(next.SignIns, func(x SignIn) bool { return x.HasOutlivedFactor })
	for _, added := range s.listAdditions() {
		if !s.isRefusedByTightenings(added.id, tightenings) {
			continue
		}
		next.endProofsOf(added.id, "")
		if s.Passkey(added.id) != nil {
			next.clonePasskey(added.id).Unverified = false
		}
	}
	return &next
}

func (s *State) isRefusedByTightenings(credential string, tightenings Tightenings) bool {
	was := s.Tightenings
	switch passkey := s.Passkey(credential); {
	case passkey != nil:
		isSameParty := func(other *Passkey) bool { return other.RPID == passkey.RPID }
		return tightenings.Passkeys != was.Passkeys ||
			tightenings.Synced != was.Synced && passkey.Synced ||
			tightenings.Unverified != was.Unverified && passkey.Unverified ||
			tightenings.Codes != was.Codes && s.isWaitingBesideOlderPasskey(passkey, passkey.LastUsed, isSameParty)
	case tightenings.Codes != was.Codes:
		return true
	case s.Find(credential).IsWebApp():
		return tightenings.WebApps != was.WebApps || tightenings.Browsers != was.Browsers
	}
	return tightenings.Browsers != was.Browsers && s.Browser(credential) != nil
}
