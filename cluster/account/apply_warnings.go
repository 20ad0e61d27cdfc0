package account

import (
	"cmp"
	"slices"

	"strongroom.internal/hsm/message"
)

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
		if policy.Level >= LevelSafeDefaults && cmd.Suspend != nil && d.Result.Outcome == Done {
			d.Next.recordSuspensionByStaff(cmd.Suspend, cmd.Claims.Requester)
		}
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

// countWrongCode counts a code that followed a verified password, and warns the owner if it is one too many.
//
// It remembers correct codes too, if the node has sent their MAC, which it does after a wrong one. Some VPN clients
// replay the last code whenever they reconnect, and each of those would otherwise be a different wrong code.
func (d *Decision) countWrongCode(policy Policy, prev *State, cmd *Command) {
	mac, outcome := cmd.identifyCode(), d.Result.Outcome
	isWrong := outcome == Wrong || outcome == Suspended
	if len(mac) == 0 || d.Entry == nil || !isWrong && outcome != Accepted && outcome != Spent {
		return
	}
	if !prev.hasFactor() || prev.Suspended != 0 { // the owner's codes fail too
		return
	}

	w, now := &d.Next.Warnings, d.Next.Time
	w.rememberCode(SeenCode{Digest: uint32(digest(string(mac))), Time: now, IsCounted: isWrong})
	if len(copyWithout(w.Codes, isUncounted)) < WrongCodesToWarn {
		return
	}

	warning := describeWarning(prev, cmd)
	w.add(policy, warning)
	w.stopCountingCodes(now)
	if now-w.Notified >= WrongCodesNoticePause {
		w.Notified = now
		d.addNotices(cmd, Notice{
			Kind: NoticeWrongCodes, Service: warning.Application,
			Place: Place{Label: warning.Origin.Place}, Device: NewDevice{Name: warning.Origin.Browser},
		})
	}
}

// identifyCode returns a value that is the same for attempts with the same code, or nil if the command has none.
func (c *Command) identifyCode() []byte {
	switch {
	case c.Verify != nil:
		return c.Verify.Repeat
	case c.Enter != nil && len(c.Enter.Typed) > 0:
		return c.Enter.Typed
	case c.Enter != nil && !c.Enter.Combined: // a password in the same field is checked only after the code
		return c.Enter.Repeat
	case c.VerifyBackupCode != nil:
		return c.VerifyBackupCode.MAC
	case c.VerifyTwoStep != nil && !c.VerifyTwoStep.Recovery: // each code that is sent allows one attempt
		return []byte(message.Uint64(uint64(c.VerifyTwoStep.Code)))
	}
	return nil
}

// rememberCode adds a code unless it is known. A full list forgets its oldest code that isn't counted.
func (w *Warnings) rememberCode(code SeenCode) {
	if slices.ContainsFunc(w.Codes, func(x SeenCode) bool { return x.Digest == code.Digest }) {
		return
	}

	w.Codes = append(slices.Clip(w.Codes), code)
	if len(w.Codes) > maxSeenCodes {
		i := max(slices.IndexFunc(w.Codes, isUncounted), 0)
		w.Codes = slices.Delete(w.Codes, i, i+1)
	}
}

func isUncounted(code SeenCode) bool { return !code.IsCounted }

// noteOrigin sets d.Origin if the command has accepted or refused a sign-in.
func (d *Decision) noteOrigin(prev *State, cmd *Command) {
	origin, outcome := cmd.findOrigin(prev), d.Result.Outcome
	if origin == (Origin{}) || d.Entry == nil || !cmd.canAdmitOrRefuse() || cmd.Begin != nil && outcome == Done {
		return
	}

	isAccepted := outcome == Accepted || outcome == Waived || outcome == Done && cmd.ReportRefusal == nil
	d.Origin = SignInOrigin{Origin: origin, HasFailed: !isAccepted}
}

// findOrigin returns the origin of a command's sign-in, or the zero value if it is unknown.
func (c *Command) findOrigin(prev *State) Origin {
	origin, signIn := c.Claims.Origin, prev.SignIn(c.findSignInToFinish())
	switch {
	case c.Begin != nil:
		signIn = &SignIn{Place: c.Begin.Place, Purpose: c.Begin.Purpose, Device: c.Begin.Device}
	case c.Decide != nil:
		signIn = prev.SignIn(c.Decide.SignIn)
	case c.IssueToken != nil:
		if held := prev.Sessions.FindByKey(c.IssueToken.Grant.KeyID); held != nil {
			return Origin{cmp.Or(origin.Place, held.Place), held.Browser} // a stolen cookie is used elsewhere
		}
	}

	if signIn != nil {
		origin.Place = cmp.Or(signIn.Place.Label, origin.Place)
		if signIn.Purpose != ForLegacy { // whose device is named after the service
			origin.Browser = cmp.Or(signIn.Device.Name, origin.Browser)
		}
	}
	return origin
}
