package account

import (
	"cmp"
	"slices"
)

// Warnings holds the signs that someone else may know the account's password. No sign-in is refused because of them.
type Warnings struct {
	List []Warning `cbor:"1,keyasint,omitempty"` // oldest first
	// FirstDropped is the time of the first warning that has left List while it was open, or 0.
	FirstDropped Time `cbor:"2,keyasint,omitempty"`

	Codes    []SeenCode `cbor:"3,keyasint,omitempty"` // see countWrongCode
	Notified Time       `cbor:"4,keyasint,omitempty"` // time of the last NoticeWrongCodes
	Count    uint32     `cbor:"5,keyasint,omitempty"` // of all warnings from levelDismissals on: see WarningsVersion
}

// HistoryPeriod is how long warnings and the origins of sign-ins are shown.
const HistoryPeriod Time = 7 * 24 * 60 * minuteInMilliseconds

// maxWarnings is how many warnings an account keeps with their details.
const maxWarnings = 8

// Warning is a denied prompt, or a series of wrong codes after a verified password.
type Warning struct {
	Time         Time   `cbor:"1,keyasint"`
	DeniedSignIn string `cbor:"2,keyasint,omitempty"` // empty for wrong codes
	Application  string `cbor:"3,keyasint,omitempty"`
	Origin       Origin `cbor:"4,keyasint,omitzero"`
	IsCleared    bool   `cbor:"5,keyasint,omitempty"` // the password has changed since
	IsDismissed  bool   `cbor:"6,keyasint,omitempty"` // see DismissWarnings
}

// isOpen reports whether the warning still puts the account at risk.
func (w Warning) isOpen() bool { return !w.IsCleared && !w.IsDismissed }

func (w *Warnings) validate(v *validation) {
	v.check(len(w.List) <= maxWarnings && len(w.Codes) <= maxSeenCodes, "warnings", "too many")
}

// WarnedSince returns the time of the first warning since the last password change or dismissal, or 0 if there is
// none. It doesn't expire.
func (s *State) WarnedSince() Time {
	if s.Warnings.FirstDropped != 0 {
		return s.Warnings.FirstDropped
	}
	for _, warning := range s.Warnings.List {
		if warning.isOpen() {
			return warning.Time
		}
	}
	return 0
}

// RecentWarnings returns the warnings of the last HistoryPeriod, newest first.
func (s *State) RecentWarnings(now Time) (recent []Warning) {
	for _, warning := range slices.Backward(s.Warnings.List) {
		if now-warning.Time < HistoryPeriod {
			recent = append(recent, warning)
		}
	}
	return recent
}

// clearWarnings records a password change. Earlier warnings are still shown, but no longer count for WarnedSince, and
// earlier wrong codes no longer count towards a warning. s is the new state.
func (s *State) clearWarnings(changedAt Time) {
	w := &s.Warnings
	if w.FirstDropped <= changedAt {
		w.FirstDropped = 0
	}
	w.List = copyAndEdit(w.List, func(x *Warning) { x.IsCleared = x.IsCleared || x.Time <= changedAt })
	w.stopCountingCodes(changedAt)
}

// backdate moves all times back to now at the latest, after a clock correction.
func (w *Warnings) backdate(now Time) {
	w.FirstDropped, w.Notified = min(w.FirstDropped, now), min(w.Notified, now)
	w.List = copyAndEdit(w.List, func(x *Warning) { x.Time = min(x.Time, now) })
	w.Codes = copyAndEdit(w.Codes, func(x *SeenCode) { x.Time = min(x.Time, now) })
}

// SeenCode identifies a code that was entered recently, so that a repetition isn't taken for a new guess.
type SeenCode struct {
	Digest    uint32 `cbor:"1,keyasint"` // of its MAC
	Time      Time   `cbor:"2,keyasint"`
	IsCounted bool   `cbor:"3,keyasint,omitempty"` // towards the next warning
}

// The owner is warned after WrongCodesToWarn different wrong codes within WrongCodesWithin, each after a verified
// password. A correct code doesn't reset the count. Otherwise, the owner's own sign-ins would hide a patient attacker.
const (
	WrongCodesToWarn      = 5
	WrongCodesWithin Time = 24 * 60 * minuteInMilliseconds
	// WrongCodesNoticePause is the shortest time between two NoticeWrongCodes of an account.
	WrongCodesNoticePause Time = 60 * minuteInMilliseconds

	maxSeenCodes = 16
)

func (w *Warnings) stopCountingCodes(until Time) {
	w.Codes = copyAndEdit(w.Codes, func(x *SeenCode) { x.IsCounted = x.IsCounted && x.Time > until })
}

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

// WasRemovedAsStolen reports whether a theft report, which no reset has followed yet, has removed a credential.
func (s *State) WasRemovedAsStolen(id string) bool { return slices.Contains(s.Risk.Stolen, id) }
