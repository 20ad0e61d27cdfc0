package account

import (
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/hsm/message"
)

// ChangePassword reports that the account's password was changed. That revokes the app passwords, and invalidates
// earlier sign-ins and second-factor proofs, because they were obtained with the old password.
type ChangePassword struct {
	// Security says that somebody else may have had the password. Then all browsers and devices lose their trust,
	// except the device at hand. From feature level 4 on, authenticators and backup codes are suspended.
	Security bool   `cbor:"1,keyasint,omitempty"`
	Device   string `cbor:"2,keyasint,omitempty"` // the device or authenticator at hand, if it is one of the account's
	SignIn   string `cbor:"3,keyasint,omitempty"` // the verified sign-in at hand, which stays valid for other changes
	// PasswordMark replaces that of the sessions which SignIn has opened. Otherwise, their front-end would end them.
	PasswordMark string `cbor:"4,keyasint,omitempty"`
	// FollowsReset says that the same request has redeemed the grant for a new password, which takes the place of a
	// step-up. It needs levelEnforcedStepUps.
	FollowsReset bool `cbor:"5,keyasint,omitempty"`
}

func (q *ChangePassword) operationName() string {
	if q.Security {
		return "change-password-for-security"
	}
	return "change-password"
}

func (q *ChangePassword) validate(v *validation) {
	v.checkText("device", q.Device, 0, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkText("password mark", q.PasswordMark, 0, MaxPasswordMark)
}

func (q *ChangePassword) fingerprint() (kind uint8, about uint64) {
	if q.PasswordMark != "" {
		return requestChangePassword, digest(q.operationName(), q.Device, q.SignIn, q.PasswordMark)
	}
	return requestChangePassword, digest(q.operationName(), q.Device, q.SignIn)
}

// decide revokes what depended on the old password. It can remove all devices. A protected account always has a
// verified phone left for the next sign-in. Any other account may have no factor left: see startWaitIfNoFactor.
func (q *ChangePassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if device := prev.Find(q.Device); q.Device != "" && (device == nil || device.Kind != Device) &&
		(policy.Level < levelPasswordChangeSuspends ||
			device == nil && q.Device != BackupCodesID && prev.Passkey(q.Device) == nil) {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}

	detail := []string{"app-passwords"}
	detail = append(detail, prev.AppPasswords.listIDs()...)
	notices := next.cancelSignIns(prev)
	if q.Security {
		detail = append(append(detail, "browsers"), next.removeBrowsers(everyBrowser)...)
		detail = append(detail, "devices")
		for i := range prev.Credentials {
			if credential := &prev.Credentials[i]; credential.Kind == Device && credential.ID != q.Device {
				next.removeCredential(policy, next.credentialIndex(credential.ID))
				detail = append(detail, credential.ID)
				notices = append(notices, credentialRemovedNotice(prev, credential))
			}
		}

		if suspended := q.suspendOtherCredentials(policy, next); len(suspended) > 0 {
			detail = append(append(detail, "suspended"), suspended...)
			for _, id := range suspended {
				notices = append(notices, next.suspensionNotice(NoticeSuspended, id))
			}
		}

		next.removeVerifiedSignIns(q.SignIn)
		if cmd.Strict {
			next.removePendingPhones()
		}
	}

	waitStarted := next.startWaitIfNoFactor(policy, prev, cmd, q.SignIn)
	decision := saveAndRemember(next, cmd, verdict{outcome: Done, subject: q.Device})
	if decision.Entry != nil {
		decision.Entry.Detail = strings.Join(detail, " ")
	}

	notices = append(notices, Notice{
		Kind: NoticePasswordChanged, Credential: q.Device, Devices: prev.devicesToNotify(&SignIn{}),
	})
	decision.addNotices(cmd, notices...)

	event := next.settlePasswordChange(policy, next.Time, eventPortalPasswordChange)
	if q.Security {
		event = eventPasswordChangeAtRisk
	}
	decision.revokeAccess(policy, cmd, prev, event, q.SignIn)
	if waitStarted {
		decision.notifyOfRemovalWait(cmd, prev)
	}
	return decision
}

// suspendOtherCredentials suspends the authenticators, passkeys, backup codes and the temporary pass, and returns their
// ids: whoever had the old password may have added them. It spares the credential that the command names, and the one
// that verified the command's sign-in. It suspends credentials instead of removing them because a hardware token,
// unlike a device, can't be enrolled again. next is the new state.
func (q *ChangePassword) suspendOtherCredentials(policy Policy, next *State) (suspended []string) {
	ids, prover := []string{BackupCodesID, PassID}, ""
	for i := range next.Credentials {
		ids = append(ids, next.Credentials[i].ID)
	}

	for i := range next.Passkeys.List {
		if !next.Passkeys.Only { // then no password has added one
			ids = append(ids, next.Passkeys.List[i].ID)
		}
	}
	if signIn := next.SignIn(q.SignIn); signIn != nil && signIn.End == Verified {
		prover = signIn.By
	}

	for _, id := range ids {
		spared := id == q.Device || id == prover || hasSameSeed(next.Find(id), next.Find(q.Device)) ||
			hasSameSeed(next.Find(id), next.Find(prover))
		if policy.Level >= levelPasswordChangeSuspends && !spared && next.hasCredential(id) &&
			next.SuspendedAt(id) == 0 {
			next.Suspensions = append(slices.Clip(next.Suspensions), Suspension{id, next.Time})
			suspended = append(suspended, id)
		}
	}
	return suspended
}

// cancelSignIns cancels the open sign-ins, which began with the old password. The notices go to the devices of the
// former state. s is the new state.
func (s *State) cancelSignIns(prev *State) (notices []Notice) {
	for i := range s.SignIns {
		if s.SignIns[i].Open(s.Time) {
			notice := signInNotice(NoticeCancelled, s.endSignIn(i, Cancelled, ""))
			notice.Devices = prev.devicesToNotify(&s.SignIns[i])
			notices = append(notices, notice)
		}
	}
	return notices
}

// removeVerifiedSignIns removes the verified sign-ins, except one if it is named. So somebody who signed in with the old
// password has no proof of a second factor left. s is the new state.
func (s *State) removeVerifiedSignIns(but string) {
	s.SignIns = slices.DeleteFunc(slices.Clone(s.SignIns), func(x SignIn) bool { return x.End == Verified && x.ID != but })
	if len(s.SignIns) == 0 {
		s.SignIns = nil
	}
}

// ResetPassword asks for a single-use grant to set a new password, in a sign-in that was begun for this purpose. It
// needs one of two proofs: a signature of the trusted device on which the person signs in or, if the policy allows it,
// a code that has verified the sign-in.
type ResetPassword struct {
	SignIn string `cbor:"1,keyasint"`
	Device string `cbor:"2,keyasint,omitempty"` // empty: it was verified by a code
	// Present says that the owner unlocked the device for this. It is signed.
	Present   bool   `cbor:"3,keyasint,omitempty"`
	Time      Time   `cbor:"4,keyasint,omitempty"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"5,keyasint,omitempty"`
	Random    []byte `cbor:"6,keyasint"` // 16 random bytes for the grant
}

func (*ResetPassword) operationName() string { return "grant-password-reset" }

func (q *ResetPassword) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("device", q.Device, 0, MaxID)
	v.check(len(q.Random) == GrantSize, "grant", "must have 16 bytes")
	if q.Device == "" {
		v.check(!q.Present && q.Time == 0 && len(q.Signature) == 0, "signature", "must be given together with a device")
		return
	}
	v.checkSignature(q.Time, q.Signature)
}

func (q *ResetPassword) signatureDigest() uint64 {
	if q.Device == "" {
		return 0
	}
	return digestSignature(q.Time, q.Signature, strconv.FormatBool(q.Present))
}

func (q *ResetPassword) fingerprint() (kind uint8, about uint64) {
	return requestResetPassword, digest(q.SignIn, q.Device)
}

func (*ResetPassword) decidesAnyName() {}

func (q *ResetPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotFound, subject: q.SignIn}
	i := prev.signInIndex(q.SignIn)
	if i < 0 || prev.SignIns[i].Purpose != ForPasswordReset {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	signIn := &prev.SignIns[i]
	by := signIn.By
	if q.Device == "" {
		switch {
		case !policy.Reset.ByCode:
			result.outcome = RefusedByPolicy
		case signIn.End == Verified && (signIn.Granted || signIn.By == signIn.Own):
			result.outcome = Ended
		case !prev.Fresh(q.SignIn, GrantLife, next.Time) &&
			!prev.hasFreshPasskeyProof(q.SignIn, GrantLife, next.Time) || prev.Phantom:
			result.outcome = StepUp // it isn't verified yet, or that was too long ago
		default:
			result.outcome = Done
		}
	} else {
		device := prev.Find(q.Device)
		if device == nil || device.Kind != Device {
			return saveAndRemember(next, cmd, result)
		}

		result.key, by = device, device.ID
		switch {
		case !device.hasSigned(ResetMessage(cmd.Tenant, cmd.Account, signIn, q), q.Signature):
			result.outcome = BadSignature
		case prev.isBarredUnder(policy, device.ID):
			result.outcome = Suspended
		case signIn.Own != device.ID || !policy.ShowsCodes(device):
			// only the device on which the person signs in may ask
			result.outcome = NotEligible
		case policy.Reset.LocalPresence && !q.Present, prev.refusesWebReset(policy, device, q.Present, next.Time):
			result.outcome = RefusedByPolicy
		case !signIn.Open(next.Time):
			result.outcome = Ended // each sign-in leads to one grant
		default:
			result.outcome = Done
		}
	}

	if result.outcome != Done {
		return saveAndRemember(next, cmd, result)
	}
	if q.Device != "" {
		next.endSignIn(i, Verified, by)
	}
	next.cloneSignIn(i).Granted = true
	result.credential = next.issueGrant(GrantReset, by, q.Random)

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeGrant, PepperKey, q.SignIn)
	if q.Device != "" {
		notice := signInNotice(NoticeVerified, &next.SignIns[i])
		notice.Credential, notice.Devices = by, prev.devicesToNotify(signIn)
		decision.addNotices(cmd, notice)
		decision.cancelRecoveryAndRemoval(policy, cmd, by)
	}
	return decision
}

const resetDomain = "strongroom/password-reset/v1"

// ResetMessage is what a device signs to ask for a password reset: the domain string, tenant, account, sign-in, nonce,
// device, "present" or "absent", and the time in Unix milliseconds as eight bytes, encoded like a DecisionMessage.
func ResetMessage(tenant, account string, signIn *SignIn, reset *ResetPassword) []byte {
	presence := "absent"
	if reset.Present {
		presence = "present"
	}
	return message.New(resetDomain, tenant, account, signIn.ID, string(signIn.Nonce), reset.Device, presence,
		message.Uint64(uint64(reset.Time)))
}
