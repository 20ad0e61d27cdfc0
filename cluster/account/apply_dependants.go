package account

import "slices"

// A trusted browser, an unused seed and an unconfirmed phone are no factors: each rests on the proof that added it. So
// it ends when the factor that gave this proof is suspended or removed. Otherwise, a thief would keep a way in after
// the stolen phone was shut out.

// updateDependants revokes the trusted browsers and unfinished enrolments whose authorising factor a command has
// invalidated, and records the factor behind a new one. Apply calls it after every command, so that no kind of command
// can forget it. d.Next must be set.
func (d *Decision) updateDependants(policy Policy, prev *State, cmd *Command) {
	next := d.Next
	if len(next.Browsers.List) > 0 || len(next.Dependants) > 0 {
		closed := next.listFactorsClosedSince(policy, prev)
		d.endDependentBrowsers(policy, cmd, closed)
		d.endDependentEnrolments(policy, prev, cmd, closed)
	}
	d.logDroppedPhones(prev, cmd)

	next.Dependants = copyWithout(next.Dependants, func(x Dependant) bool { return !next.canBeDependant(x.Credential) })
	d.recordDependant(policy, prev, cmd)
}

// passwordAlone is the Factor of a Dependant that a front-end has added without a step-up.
const passwordAlone = "password"

// recordDependant records what authorised the trusted browser or unfinished enrolment that the command has added. A
// seed that a step-up has authorised gets only ShownSeedLife. d.Next must be set.
func (d *Decision) recordDependant(policy Policy, prev *State, cmd *Command) {
	next, id, factor := d.Next, d.Result.Credential, prev.findAuthorisingFactor(policy, cmd)
	if factor == "" || !next.canBeDependant(id) {
		return
	}

	if !prev.hasCredential(id) || d.hasAddedAgain(cmd, id) {
		others := copyWithout(next.Dependants, func(x Dependant) bool { return x.Credential == id })
		next.Dependants = append(others, Dependant{Credential: id, Factor: factor})
	}

	i := next.credentialIndex(id)
	isNewSeedOfStepUp := i >= 0 && !prev.hasCredential(id) && factor != passwordAlone
	if policy.Level >= LevelSafeDefaults && isNewSeedOfStepUp {
		next.cloneCredentials()
		next.Credentials[i].Expires = next.Time + ShownSeedLife
	}
}

// findAuthorisingFactor returns the factor on whose proof the command adds a credential, or "". If a front-end adds one
// without a step-up, that is passwordAlone. Otherwise, whoever had the old password could finish an enrolment after
// the owner has changed it. Only a front-end's command can create its account, so a QR code that an administrator has
// handed out rests on nothing.
func (s *State) findAuthorisingFactor(policy Policy, cmd *Command) string {
	switch stepUp := s.SignIn(cmd.FindStepUp()); {
	case cmd.addsWithoutOwnersProof():
		return ""
	case stepUp != nil && stepUp.End == Verified:
		return stepUp.Prover()
	case policy.Level >= LevelPermits && cmd.CreatesAccount(policy):
		return passwordAlone
	}
	return ""
}

// listFactorsClosedSince lists the factors that were suspended, removed or replaced since the former state.
func (s *State) listFactorsClosedSince(policy Policy, prev *State) []string {
	closed := append(s.credentialsClosedSince(prev), s.listRemovedSince(prev)...)

	hasNewCodes := s.EndedProofs.countOf(BackupCodesID) != prev.EndedProofs.countOf(BackupCodesID)
	if policy.Level >= levelNewCodesEndDependants && hasNewCodes && prev.hasCredential(BackupCodesID) {
		closed = append(closed, BackupCodesID)
	}

	return slices.DeleteFunc(closed, func(id string) bool {
		return prev.canBeDependant(id) || prev.AppPassword(id) != nil || id == PassID
	})
}

// endDependentBrowsers revokes the trusted browsers that were authorised by the factors in closed, which were just
// suspended or removed. It also revokes the browsers whose authorising factor isn't recorded. If a device was reported
// lost, it revokes all browsers, because nobody knows which ones were on the device. In other cases it keeps a browser
// that is suspended, so that a reset by officers can still name it. d.Next must be set.
func (d *Decision) endDependentBrowsers(policy Policy, cmd *Command, closed []string) {
	if len(closed) == 0 {
		return
	}

	next, isLoss := d.Next, cmd.Lose != nil && !cmd.Lose.Erased
	d.endTrustInBrowsers(policy, func(browser *Browser) bool {
		factor := next.findFactorOf(browser.ID)
		return isLoss || next.SuspendedAt(browser.ID) == 0 && (factor == "" || slices.Contains(closed, factor))
	})
}

// endDependentEnrolments removes unused seeds and unconfirmed phones if the sign-in that authorised them no longer
// counts: its factor was suspended or removed, or all sign-ins were invalidated, as by a new password. It keeps the
// seeds and phones that are suspended. It also keeps those whose authorising factor was used to approve that same
// factor's removal, because the owner is then replacing the factor. d.Next must be set.
func (d *Decision) endDependentEnrolments(policy Policy, prev *State, cmd *Command, closed []string) {
	next, replaced := d.Next, ""
	if stepUp := prev.findStepUpOfRemoval(policy, cmd); stepUp != nil {
		replaced = stepUp.Prover()
	}

	isEnded := func(id string) bool {
		factor := next.findFactorOf(id)
		if factor == "" || factor == replaced || next.SuspendedAt(id) != 0 {
			return false
		}
		return slices.Contains(closed, factor) || next.EndedProofs.All != prev.EndedProofs.All
	}

	d.reportRemovedSeeds(cmd, next.removeSeeds(policy, func(k Credential) bool { return k.Unused && isEnded(k.ID) }))
	next.Phones = copyWithout(next.Phones, func(x Phone) bool { return x.Verified == 0 && isEnded(x.ID) })
}

// logDroppedPhones adds an entry for each unconfirmed phone that a command has removed without naming it in its own
// entry. d.Next must be set.
func (d *Decision) logDroppedPhones(prev *State, cmd *Command) {
	if d.Entry == nil || cmd.Reset != nil {
		return
	}

	for _, phone := range prev.Phones {
		if phone.Verified == 0 && d.Next.Phone(phone.ID) == nil && d.Entry.Subject != phone.ID {
			d.addEntry((&EditPhone{Remove: true}).operationName(), "", phone.ID)
			entry := d.Also[len(d.Also)-1]
			entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = 0, 0, Done.String(), "never confirmed"
		}
	}
}
