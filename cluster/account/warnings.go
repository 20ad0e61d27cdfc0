package account

import "slices"

// LevelWarnings is the feature level from which accounts keep Warnings, Origins and Suspenders. From it on, a node may
// set the claims IsPasswordVerified, Origin and Requester, and Enter.Typed.
const LevelWarnings = 8

// HistoryPeriod is how long warnings and the origins of sign-ins are shown.
const HistoryPeriod Time = 7 * 24 * 60 * minuteInMilliseconds

// maxWarnings is how many warnings an account keeps with their details.
const maxWarnings = 8

// Warnings holds the signs that someone else may know the account's password. No sign-in is refused because of them.
type Warnings struct {
	List []Warning `cbor:"1,keyasint,omitempty"` // oldest first
	// FirstDropped is the time of the first warning that has left List while it was open, or 0.
	FirstDropped Time `cbor:"2,keyasint,omitempty"`

	Codes    []SeenCode `cbor:"3,keyasint,omitempty"` // see countWrongCode
	Notified Time       `cbor:"4,keyasint,omitempty"` // time of the last NoticeWrongCodes
	Count    uint32     `cbor:"5,keyasint,omitempty"` // of all warnings from levelDismissals on: see WarningsVersion
}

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

// recordHistory keeps what the owner and the help desk need to notice and investigate a break-in. It changes no result.
func (d *Decision) recordHistory(policy Policy, prev *State, cmd *Command) {
	if policy.Level < LevelWarnings || prev == nil || prev.Phantom {
		return
	}

	d.noteOrigin(prev, cmd)
	if d.Erase {
		d.ChangesWarnedIndex = len(prev.Warnings.List) > 0
	} else if d.Next != nil {
		d.updateWarnings(policy, prev, cmd)
		d.Next.updateSuspenders(prev, cmd.Claims.Requester)
	}
}

// updateWarnings adds the warning that a command gives rise to, and drops the outdated ones. d.Next must be set.
func (d *Decision) updateWarnings(policy Policy, prev *State, cmd *Command) {
	// Other commands leave the list alone, because officers' acts are stored without the index of warned accounts.
	w := &d.Next.Warnings
	if len(w.List)+len(w.Codes) > 0 && (cmd.EndSession != nil || cmd.canAdmitOrRefuse()) {
		w.dropOutdated(d.Next.Time)
	}

	switch {
	case cmd.isDenial() && d.Result.Outcome == Done:
		d.warnOfDenial(policy, prev, cmd)
	case cmd.Claims.IsPasswordVerified:
		d.countWrongCode(policy, prev, cmd)
	}
	d.ChangesWarnedIndex = (len(w.List) > 0) != (len(prev.Warnings.List) > 0)
}

// warnOfDenial adds a warning for a denied prompt, or takes it back if the user calls the denial a mistake.
func (d *Decision) warnOfDenial(policy Policy, prev *State, cmd *Command) {
	w, id := &d.Next.Warnings, cmd.Decide.SignIn
	wasDismissed := slices.ContainsFunc(w.List, func(x Warning) bool { return x.DeniedSignIn == id && x.IsDismissed })
	contradictsDismissal := wasDismissed && d.Next.SignIn(id).Reason == NotMe && prev.SignIn(id).Reason != NotMe

	switch {
	case d.Next.SignIn(id).Reason == ByMistake:
		w.List = copyWithout(w.List, func(x Warning) bool { return x.DeniedSignIn == id })
	case prev.SignIn(id).End != Denied, contradictsDismissal:
		warning := describeWarning(prev, cmd)
		warning.DeniedSignIn = id
		w.add(policy, warning)
	}
}

func describeWarning(prev *State, cmd *Command) Warning {
	return Warning{
		Time: committedTime(prev, cmd), Application: cmd.findOccasion(prev).Application, Origin: cmd.findOrigin(prev),
	}
}

func (w *Warnings) add(policy Policy, warning Warning) {
	if policy.Level >= levelDismissals {
		w.Count++
	}
	if len(w.List) == maxWarnings {
		w.dropOldest()
	}
	w.List = append(slices.Clip(w.List), warning)
}

func (w *Warnings) dropOldest() {
	if oldest := w.List[0]; oldest.isOpen() && w.FirstDropped == 0 {
		w.FirstDropped = oldest.Time
	}
	w.List = withoutFirst(w.List)
}

func (w *Warnings) dropOutdated(now Time) {
	for len(w.List) > 0 && now-w.List[0].Time >= HistoryPeriod {
		w.dropOldest()
	}
	for len(w.Codes) > 0 && now-w.Codes[0].Time >= WrongCodesWithin {
		w.Codes = withoutFirst(w.Codes)
	}
}

// withoutFirst returns the rest of a list, or nil if that is empty. An empty list would change the state's encoding.
func withoutFirst[T any](list []T) []T {
	if len(list) == 1 {
		return nil
	}
	return list[1:]
}

// backdate moves all times back to now at the latest, after a clock correction.
func (w *Warnings) backdate(now Time) {
	w.FirstDropped, w.Notified = min(w.FirstDropped, now), min(w.Notified, now)
	w.List = copyAndEdit(w.List, func(x *Warning) { x.Time = min(x.Time, now) })
	w.Codes = copyAndEdit(w.Codes, func(x *SeenCode) { x.Time = min(x.Time, now) })
}
