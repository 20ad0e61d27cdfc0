package account

import (
	"slices"
	"strings"
)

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
		case prev.isBarredByAccountOrPolicy(policy, device.ID):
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

// WebResetFrom returns the time from which a web app may request a password reset, or 0 if it may not. Whoever has such
// an app and can unlock it has both factors. The wait gives the owner time to notice an app that somebody else has
// added.
func (s *State) WebResetFrom(policy Policy, credential *Credential) Time {
	if !credential.IsWebApp() || !credential.Locked || !policy.AllowWebReset || policy.IsOfficer ||
		policy.PasskeyRequired || !policy.ShowsCodes(credential) || s.isBarredByAccount(credential.ID) {
		return 0
	}
	return credential.Added +
		Time(orDefaultCapped(policy.WebResetDays, DefaultWebResetDays, MaxRecoveryDays))*24*60*60*1000
}

// refusesWebReset reports whether the device is a web app that may not request a password reset now. That is so if
// the policy forbids it, if the app's waiting period isn't over, or if the owner didn't unlock the app for this request
// (isPresent is false).
func (s *State) refusesWebReset(policy Policy, device *Credential, isPresent bool, now Time) bool {
	if policy.Level < levelWebApps || !device.IsWebApp() {
		return false
	}
	from := s.WebResetFrom(policy, device)
	return from == 0 || now < from || !isPresent
}
