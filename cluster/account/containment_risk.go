package account

import (
	"cmp"
	"slices"
)

// Risk is what an account remembers in order to tell the response to a break-in from a routine password change.
type Risk struct {
	// Settled is the time up to which password changes are dealt with. It starts when the account first has something
	// that a change could end, or at Blocked if that is earlier. Older changes end nothing. 0: it hasn't started.
	Settled Time `cbor:"1,keyasint,omitempty"`
	// Blocked is the time of the first suspension or disabling that no password change has followed yet.
	Blocked Time `cbor:"2,keyasint,omitempty"`
	// SeenDisabled is when a connector last reported that the user is disabled.
	SeenDisabled Time `cbor:"3,keyasint,omitempty"`
	// Stolen lists the suspended browsers and app passwords that the last theft report has removed. The help desk
	// names them in the reset that follows.
	Stolen []string `cbor:"4,keyasint,omitempty"`
	// LostUntil is the end of the gap of the last restore. A password change until then may have answered a warning that is
	// lost, and have revoked an intruder's app password.
	LostUntil Time `cbor:"5,keyasint,omitempty"`
	// AwaitsPasswordDate is true from a restore until a connector reports when the password was last changed. A
	// directory shows only the newest change, so until then any change may hide one in the gap.
	AwaitsPasswordDate bool `cbor:"6,keyasint,omitempty"`
}

const (
	// directoryClockSkew is how far a directory's clock may differ from the cluster's. Kerberos allows as much.
	directoryClockSkew = 5 * minuteInMilliseconds
	// disablingLookback is how long before we see it a user is taken to have been disabled. A directory doesn't say
	// when that was, and IT often sets the new password before anybody has looked the user up.
	disablingLookback = 24 * 60 * minuteInMilliseconds
)

func (r *Risk) validate(v *validation) {
	v.check(min(r.Settled, r.Blocked, r.SeenDisabled, r.LostUntil) >= 0, "risk", "its times are out of bounds")
	v.check(len(r.Stolen) <= maxSuspensions, "stolen credentials", "too many")
}

// backdate adjusts the times after a clock correction. Otherwise, password changes would be ignored until the clocks
// caught up.
func (r *Risk) backdate(now Time) {
	r.Settled, r.Blocked, r.SeenDisabled = min(r.Settled, now), min(r.Blocked, now), 0
	r.LostUntil = min(r.LostUntil, now)
}

// AtRiskSince returns the time of the first warning, suspension or disabling that no password change has followed yet,
// or 0 if there is none. A dismissed warning doesn't count.
func (s *State) AtRiskSince() Time {
	warned, blocked := s.WarnedSince(), s.Risk.Blocked
	return min(cmp.Or(warned, blocked), cmp.Or(blocked, warned))
}

// hasPausableAccess reports whether the account has something that works again after a suspension, without a factor.
func (s *State) hasPausableAccess() bool {
	return len(s.AppPasswords.List) > 0 || len(s.Browsers.List) > 0
}

// noteRisk puts the account at risk if an event has paused any access. s is the new state.
func (s *State) noteRisk(event securityEvent) {
	if s.Risk.Blocked != 0 || !s.hasPausableAccess() {
		return
	}

	switch event {
	case eventSuspension:
		s.Risk.Blocked = s.Time
	case eventDisabledUser:
		s.Risk.Blocked = max(s.Time-disablingLookback, 1)
	}
	s.Risk.Settled = cmp.Or(s.Risk.Settled, s.Risk.Blocked) // the account may have been idle since the upgrade
}

// noteStolenAccess remembers which of the suspended credentials a theft report has removed. s is the new state.
func (s *State) noteStolenAccess() {
	s.Risk.Stolen = nil
	for _, suspension := range s.Suspensions {
		if !s.hasCredential(suspension.Credential) {
			s.Risk.Stolen = append(s.Risk.Stolen, suspension.Credential)
		}
	}
}

// WasRemovedAsStolen reports whether a theft report, which no reset has followed yet, has removed a credential.
func (s *State) WasRemovedAsStolen(id string) bool { return slices.Contains(s.Risk.Stolen, id) }

// updateRisk starts to watch for password changes, and forgets a theft that is over. Apply calls it after every
// command. s is the new state.
func (s *State) updateRisk() {
	if s.Risk.Settled == 0 && (s.hasPausableAccess() || s.WarnedSince() != 0) {
		s.Risk.Settled = s.Time
	}
	if s.Management.Theft == 0 {
		s.Risk.Stolen = nil
	}
}

// settlePasswordChange records that the password was changed at a time, and returns the event that this is: routine,
// unless the account was at risk by then. s is the new state.
func (s *State) settlePasswordChange(policy Policy, changed Time, routine securityEvent) securityEvent {
	if policy.Level < LevelContainment {
		return routine
	}

	if s.Risk.Settled != 0 {
		s.Risk.Settled = max(s.Risk.Settled, changed)
	}
	latest, since := changed+directoryClockSkew, s.AtRiskSince()
	s.clearWarnings(min(latest, s.Time))

	mayBeInGap := changed <= s.Risk.LostUntil || s.Risk.AwaitsPasswordDate
	s.Risk.LostUntil, s.Risk.AwaitsPasswordDate = 0, false
	if mayBeInGap && since > latest { // the later warning still waits for its own change
		return eventPasswordChangeAtRisk
	}
	if !mayBeInGap && (since == 0 || since > latest) {
		return routine
	}

	s.Risk.Blocked = 0
	return eventPasswordChangeAtRisk
}
