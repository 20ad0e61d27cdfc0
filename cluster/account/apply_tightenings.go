package account

import "slices"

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

// CountChange returns the counters after a policy change. It adds one for each sign-in method that next restricts more
// than old did.
func (t Tightenings) CountChange(old, next *Policy) Tightenings {
	count := func(counter *uint32, isTightened bool) {
		if isTightened {
			*counter++
		}
	}
	count(&t.Codes, next.PasskeyRequired && !old.PasskeyRequired)
	count(&t.Passwords, next.SecondFactor == SecondFactorRequired && !old.RequiresSecondFactor())
	count(&t.Passkeys, next.PasskeyRPID != old.PasskeyRPID && old.PasskeyRPID != "")
	count(&t.Synced, next.PasskeyDeviceBound && !old.PasskeyDeviceBound)
	count(&t.Unverified, next.PasskeyUserVerification && !old.PasskeyUserVerification)
	count(&t.WebApps, next.NoWebDevices && !old.NoWebDevices)
	count(&t.Browsers, next.NoBrowserTrust && !old.NoBrowserTrust)
	isSameWaiver := next.EnrolUntil == old.EnrolUntil && next.EnrolAccounts == old.EnrolAccounts && slices.Equal(next.EnrolApplications, old.EnrolApplications)
	count(&t.Waivers, old.EnrolUntil != 0 && !isSameWaiver)
	return t
}
