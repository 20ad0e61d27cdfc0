package account

import (
	"cmp"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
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
	case c.ImportPhones != nil:
		return c.ImportPhones.SignIn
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
	case c.TurnOff != nil:
		return c.TurnOff.SignIn
	}
	return ""
}

// findSignInToFinish returns the id of the sign-in that the command has a proof for; empty if it names none.
func (c *Command) findSignInToFinish() string {
	switch {
	case c.Enter != nil:
		return c.Enter.SignIn
	case c.VerifyPasskey != nil:
		return c.VerifyPasskey.SignIn
	case c.VerifyBackupCode != nil:
		return c.VerifyBackupCode.SignIn
	}
	return ""
}

// findConfirmedCredential returns the id of the new authenticator or phone whose first code the command has, or "".
func (c *Command) findConfirmedCredential() string {
	switch {
	case c.Verify != nil && c.Verify.Confirms:
		return c.Verify.Device
	case c.VerifyPhone != nil:
		return c.VerifyPhone.Phone
	}
	return ""
}

// findSignInOfProof returns the id of the sign-in that is verified if the command's proof is right, or "". The sign-in
// of a confirmation has the id of its credential: see recordConfirmation.
func (c *Command) findSignInOfProof() string {
	return cmp.Or(c.findSignInToFinish(), c.findConfirmedCredential())
}

// needsValidPermit reports whether a permit that has ended refuses the command. It doesn't refuse what shuts an
// intruder out, or what has a proof of its own.
func (c *Command) needsValidPermit() bool {
	switch {
	case c.Suspend != nil:
		return c.Suspend.Lift
	case c.ChangePassword != nil:
		return c.ChangePassword.Security && !c.ChangePassword.FollowsReset
	}
	return c.addsWayIn() || c.Delete != nil || c.TurnOff != nil
}

// resumesAccount reports whether somebody asks to lift the suspension of the whole account. The directory's routine
// reports don't count.
func (c *Command) resumesAccount() bool {
	if c.Resume != nil {
		return len(c.Resume.Credentials) == 0
	}
	return c.Suspend != nil && c.Suspend.Lift && !c.Suspend.Directory && len(c.Suspend.listCredentials()) == 0
}

// addsWayIn reports whether the command adds a factor or an app password on the front-end's word.
func (c *Command) addsWayIn() bool {
	return c.addsFactorWithoutInvitation() || c.CreateAppPassword != nil
}

// findRequestedSession returns the session that the command opens if its proof is right, or nil.
func (c *Command) findRequestedSession(prev *State) *NewSession {
	switch {
	case c.CheckBrowser != nil:
		return c.CheckBrowser.Session
	case c.CheckDevice != nil:
		return c.CheckDevice.Session
	case c.Waive != nil:
		return c.Waive.Session
	}
	if signIn := prev.SignIn(c.findSignInToFinish()); signIn != nil {
		return signIn.Session
	}
	return nil
}

// findKeptRecovery returns the id of the recovery that the user of a trusted browser or device calls their own, or "".
func (c *Command) findKeptRecovery() string {
	switch {
	case c.CheckBrowser != nil:
		return c.CheckBrowser.KeptRecovery
	case c.CheckDevice != nil:
		return c.CheckDevice.KeptRecovery
	}
	return ""
}

// NeedsSessions reports whether Apply reads State.Sessions for this command.
func (c *Command) NeedsSessions(state *State) bool {
	return c.IssueToken != nil || c.EndSession != nil || c.Delete != nil || len(c.StepUpSignature) > 0 ||
		c.findRequestedSession(state) != nil
}

// changeToSign returns the action and subject that a passkey signs to allow the command, and the sign-in that the command names
// as its proof. All are empty for a command that no passkey signs for.
func (c *Command) changeToSign(state *State) (action, subject, signInID string) {
	switch {
	case c.AddPasskey != nil:
		return actionAddPasskey, sha256Hex(c.AddPasskey.Attestation), c.AddPasskey.SignIn
	case c.Remove != nil:
		return actionRemove, c.Remove.Credential, c.Remove.SignIn
	case c.Lose != nil:
		return actionRemove, c.Lose.Device, c.Lose.SignIn
	case c.EditPhone != nil && c.EditPhone.Remove:
		return actionRemove, c.EditPhone.Phone, c.EditPhone.SignIn
	case c.Delete != nil:
		return actionDelete, "", c.Delete.SignIn
	case c.DismissWarnings != nil:
		return actionDismiss, "", c.DismissWarnings.SignIn
	case c.SetKeysOnly != nil && !c.SetKeysOnly.On:
		return actionKeysOnlyOff, "", c.SetKeysOnly.SignIn
	case c.SetKeysOnly != nil: // the owner signs the list, so a node can't hide a key that it has added before
		var ids []string
		for i := range state.Passkeys.List {
			ids = append(ids, state.Passkeys.List[i].ID)
		}
		slices.Sort(ids)
		return actionKeysOnlyOn, strings.Join(ids, " "), c.SetKeysOnly.SignIn
	}
	return "", "", ""
}

// findRemovedCredential returns the id of the credential that the command asks to remove, or "" for any other command,
// such as the report of a loss.
func (c *Command) findRemovedCredential() string {
	switch {
	case c.Remove != nil:
		return c.Remove.Credential
	case c.EditPhone != nil && c.EditPhone.Remove:
		return c.EditPhone.Phone
	}
	return ""
}

// addsFactorWithoutInvitation reports whether the command begins a new factor, or turns protection on. The enrolment
// that is a part of another command, such as a recovery, isn't Guarded and doesn't count.
func (c *Command) addsFactorWithoutInvitation() bool {
	switch {
	case c.Enrol != nil:
		return c.Enrol.Guarded && c.Enrol.Invitation == ""
	case c.AddPasskey != nil:
		return c.AddPasskey.Invitation == ""
	case c.Enter != nil:
		return c.Enter.Register
	}
	return c.AddPhone != nil || c.ImportPhones != nil || c.EnrolTwoStep != nil || c.Protecting() != nil
}

// addsWithoutOwnersProof reports whether the command adds a credential without a proof of the owner: by an invitation,
// an import, a temporary pass or a completed recovery.
func (c *Command) addsWithoutOwnersProof() bool {
	return c.Enrol != nil && (c.Enrol.Invitation != "" || c.Enrol.Door == ImportedDoor) ||
		c.AddPasskey != nil && c.AddPasskey.Invitation != "" ||
		c.IssuePass != nil || c.RedeemGrant != nil
}

// addsNonPasskey reports whether the command adds a credential other than a passkey, or turns on a protection scheme
// that needs one.
func (c *Command) addsNonPasskey() bool {
	return c.Enrol != nil || c.AddPhone != nil || c.CreateAppPassword != nil || c.MakeBackupCodes != nil || c.TrustBrowser != nil ||
		c.Protect != nil || c.EnrolTwoStep != nil || c.ImportPhones != nil
}

// CreatesAccount reports whether the command creates its account first, if there is none.
func (c *Command) CreatesAccount(policy Policy) bool {
	if c.Enrol != nil && c.Enrol.CreateAccount {
		return policy.Level >= levelEnrolCreatesAccount
	}
	return c.CreateAccount && policy.Level >= LevelPermits
}

// Protecting returns the part of the command that turns two-factor protection on, alone or with a phone's code; nil:
// there is none.
func (c *Command) Protecting() *Protect {
	if c.VerifyPhone != nil {
		return c.VerifyPhone.Protect
	}
	return c.Protect
}

// ClaimedPerson returns the directory id of the person to whom a SetPerson or Create command links the account, or ""
// if the command has none.
func (c *Command) ClaimedPerson() string {
	switch {
	case c.SetPerson != nil:
		return c.SetPerson.ID
	case c.Create != nil && c.Create.Person != nil:
		return c.Create.Person.ID
	}
	return ""
}

// hasComparedCode reports whether an HSM or TPM has compared a code for the command, even in an earlier evaluation that
// had to be repeated. Comparing stops at a right code, so the number of MACs in the log entry reveals whether the guess
// was right. Such a guess therefore counts towards the lockout, even if it can't give access.
func (c *Command) hasComparedCode() bool {
	if c.Enter != nil && c.Enter.Combined {
		return c.macCount() > 1 // the first one is Repeat
	}
	return (c.Verify != nil || c.Enter != nil) && c.macCount() > 0
}

func (c *Command) isDenial() bool { return c.Decide != nil && !c.Decide.Allow }

func (c *Command) canAdmitOrRefuse() bool {
	return c.Begin != nil || c.IssueToken != nil || c.isDenial() || c.ReportRefusal != nil ||
		audit.DescribeOperation(c.operationName()).Kind == audit.KindSignIn
}
