package account

import (
	"fmt"
	"slices"
)

// levelDismissals is the feature level from which the owner can dismiss warnings. From it on, a node may propose
// DismissWarnings, and a challenge with its action.
const levelDismissals = 9

// DismissWarnings is the owner's statement that they caused all open warnings themselves. Those warnings then no longer
// put the account at risk. A suspension or a disabling still does.
//
// It needs a step-up with a factor that is older than the first of them. Otherwise, an intruder could add a factor and
// cover their tracks. An ordinary sign-in isn't enough, or one lucky guess would dismiss the warnings about the others.
type DismissWarnings struct {
	Version string `cbor:"1,keyasint"` // State.WarningsVersion when the owner saw the warnings
	SignIn  string `cbor:"2,keyasint,omitempty"`
}

func (*DismissWarnings) operationName() string { return "dismiss-warnings" }

func (q *DismissWarnings) validate(v *validation) {
	v.checkText("warnings version", q.Version, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *DismissWarnings) fingerprint() (kind uint8, about uint64) {
	return requestDismissWarnings, digest(q.Version)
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
	hasStepUp := prev.hasFreshProofForChange(policy, q.SignIn, committedTime(prev, cmd)) ||
		prev.hasPasskeyApproval(policy, cmd, q.SignIn)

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

// findFactorSince returns when a credential became a second factor, or 0 if it isn't one.
func (s *State) findFactorSince(id string) Time {
	seed, phone, passkey := s.Find(id), s.Phone(id), s.Passkey(id)
	switch {
	case seed != nil && !seed.Unused:
		return max(seed.Added, seed.Confirmed)
	case phone != nil:
		return phone.Verified
	case passkey != nil:
		return passkey.Added
	case id == BackupCodesID:
		return s.BackupCodes.Added
	}
	return 0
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
