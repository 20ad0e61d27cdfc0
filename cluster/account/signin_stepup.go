package account

import (
	"bytes"
	"crypto/ed25519"

	"strongroom.internal/hsm/message"
)

// FindStepUp returns the id of the sign-in that a change names as its owner's proof.
func (c *Command) FindStepUp() string {
	switch {
	case c.AddPasskey != nil:
		return c.AddPasskey.SignIn
	case c.AddPhone != nil:
		return c.AddPhone.SignIn
	case c.ChangePassword != nil:
		return c.ChangePassword.SignIn
	case c.CreateAppPassword != nil:
		return c.CreateAppPassword.SignIn
	case c.Delete != nil:
		return c.Delete.SignIn
	case c.DismissWarnings != nil:
		return c.DismissWarnings.SignIn
	case c.EditPhone != nil:
		return c.EditPhone.SignIn
	case c.Enrol != nil:
		return c.Enrol.SignIn
	case c.EnrolTwoStep != nil:
		return c.EnrolTwoStep.SignIn
	case c.Lose != nil:
		return c.Lose.SignIn
	case c.MakeBackupCodes != nil:
		return c.MakeBackupCodes.SignIn
	case c.Protecting() != nil:
		return c.Protecting().SignIn
	case c.Remove != nil:
		return c.Remove.SignIn
	case c.ResetPassword != nil:
		return c.ResetPassword.SignIn
	case c.SetKeysOnly != nil:
		return c.SetKeysOnly.SignIn
	case c.Suspend != nil && c.Suspend.Lift && len(c.Suspend.listCredentials()) > 0:
		return c.Suspend.SignIn
	case c.TrustBrowser != nil:
		return c.TrustBrowser.SignIn
	}
	return ""
}

// levelStepUpOutlivesRemoval is the feature level from which a step-up stays valid after it has authorised the removal
// of its own factor: see findStepUpOfRemoval.
const levelStepUpOutlivesRemoval = 7

// findStepUpOfRemoval returns the recent sign-in with which the owner authorises a credential's removal, or nil. That
// sign-in stays valid even if its own factor is removed, so that the owner can go on to add a new one, or remove the
// rest. The result is nil for the report of a lost device, whose finder may have signed in.
func (s *State) findStepUpOfRemoval(policy Policy, cmd *Command) *SignIn {
	isRemoval := cmd.Remove != nil || cmd.EditPhone != nil && cmd.EditPhone.Remove
	if policy.Level < levelStepUpOutlivesRemoval || !isRemoval {
		return nil
	}

	stepUp := s.SignIn(cmd.FindStepUp())
	if stepUp == nil || stepUp.Purpose != ForChange ||
		!s.Fresh(stepUp.ID, policy.maxProofAge(), committedTime(s, cmd)) {
		return nil
	}
	return stepUp
}

// StepUpMessage returns what a session's key signs in order to use the session's sign-in as the recent second-factor
// proof (step-up) that authorises a change to the account.
func StepUpMessage(signInID string) []byte { return message.New("strongroom/step-up/v1", signInID) }

// isStepUpBorrowed reports whether a command cites, as its step-up, a verified sign-in that the sender isn't entitled
// to use for it. Each client of the tenant can read the ids of sign-ins, and could otherwise add a factor whenever the
// owner signs in at the portal, or at a VPN.
func (s *State) isStepUpBorrowed(policy Policy, cmd *Command) bool {
	switch stepUp := s.SignIn(cmd.FindStepUp()); {
	case policy.Level < levelSessions || stepUp == nil || stepUp.End != Verified:
		return false
	case cmd.Suspend != nil && !policy.enforcesStepUps(): // it needs no step-up then
		return false
	case stepUp.Session != nil:
		return !ed25519.Verify(stepUp.Session.Key, StepUpMessage(stepUp.ID), cmd.StepUpSignature)
	case policy.SignedStepUps && cmd.ResetPassword == nil:
		// that takes only a sign-in of its own purpose, which has no key
		return stepUp.Purpose == ForLegacy || !s.hasPasskeyApproval(policy, cmd, stepUp.ID)
	default:
		return stepUp.Purpose == ForLegacy
	}
}

func (x *SignIn) hasOpened(session *Session) bool {
	return x.End == Verified && x.Session != nil && bytes.Equal(x.Session.Key, session.Key)
}

// keepActingSession keeps a session valid if a change that it made itself has invalidated the other proofs of its
// credential. d.Next must be set.
func (d *Decision) keepActingSession(policy Policy, prev *State, cmd *Command) {
	spared := d.Next.SignIn(cmd.FindStepUp())
	if spared == nil {
		return
	}
	for i := range prev.Sessions.List {
		if session := &prev.Sessions.List[i]; spared.hasOpened(session) &&
			prev.IsSessionValid(policy, session, cmd.Time) {
			kept := &d.editSessions(prev).List[i]
			kept.Generation = d.Next.ProofGeneration(session.Credential)
			if change := cmd.ChangePassword; change != nil && change.PasswordMark != "" && d.Result.Outcome == Done {
				kept.PasswordMark = change.PasswordMark
			}
		}
	}
}
