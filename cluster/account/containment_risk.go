package account

import (
	"cmp"
	"fmt"
	"slices"
)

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

func (q *DismissWarnings) decide(policy Policy, prev *State, cmd *Command) Decision {
	if policy.Level < levelDismissals {
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	}

	next := nextState(prev, cmd)
	outcome := q.findOutcome(policy, prev, cmd)
	if outcome != Done {
		return saveAndRemember(next, cmd, verdict{outcome: outcome})
	}

	next.Warnings.dismissAll(next.Time)
	return saveAndRemember(next, cmd, verdict{outcome: Done, detail: "proved with " + prev.SignIn(q.SignIn).Prover()})
}

// findOutcome returns Done if the warnings may be dismissed, Exists if none is open, or else the reason to refuse.
func (q *DismissWarnings) findOutcome(policy Policy, prev *State, cmd *Command) Outcome {
	hasStepUp := prev.hasDeliberateProof(policy, cmd, q.SignIn)

	switch {
	case prev.WarnedSince() == 0:
		return Exists
	case prev.Enrolment.Mode == TwoStep: // which doesn't record what gave its proof
		return TwoStepOn
	case !hasStepUp:
		return StepUp
	case q.Version != prev.WarningsVersion():
		return WarningsChanged
	case prev.Warnings.hasOpenOneAfter(prev.SignIn(q.SignIn).Ended): // the owner gave that proof without knowing of it
		return StepUp
	}

	switch since := prev.findFactorSince(prev.SignIn(q.SignIn).Prover()); {
	case since == 0:
		return StepUp
	case since >= prev.WarnedSince():
		return FactorTooNew
	}
	return Done
}

// WarningsVersion identifies the open warnings, or is empty if there are none. From levelDismissals on, it changes with
// each new warning. It doesn't change when a warning loses its details with age.
func (s *State) WarningsVersion() string {
	if s.WarnedSince() == 0 {
		return ""
	}
	return fmt.Sprintf("%d-%d", s.WarnedSince(), s.Warnings.Count)
}

func (w *Warnings) hasOpenOneAfter(at Time) bool {
	return slices.ContainsFunc(w.List, func(x Warning) bool { return x.isOpen() && x.Time > at })
}

// dismissAll dismisses the open warnings. The wrong codes until now no longer count towards the next one.
func (w *Warnings) dismissAll(now Time) {
	w.FirstDropped = 0
	w.List = copyAndEdit(w.List, func(x *Warning) { x.IsDismissed = x.IsDismissed || x.isOpen() })
	w.stopCountingCodes(now)
}
