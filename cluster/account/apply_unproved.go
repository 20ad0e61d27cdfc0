package account

import "slices"

// Anybody who has the password can add something to an account without a factor. None of it may outlast the first
// factor, or it would be a way around that factor.

// endUnprovedAccess ends what was begun before the account got its first factor. An invitation from an enroller ends
// too, in endUsedInvitation. What officers have approved stays. d.Next must be set.
func (d *Decision) endUnprovedAccess(policy Policy, prev *State, cmd *Command) {
	next := d.Next
	d.reportRemovedSeeds(cmd, next.removeUnusedSeeds(policy))

	// Under OpenEnrolment, anybody could add the same again. An account that had a factor has needed proofs all along.
	wasOpen := !prev.isClosedToEnrolment(policy, cmd.Time)
	if policy.Level >= levelFirstFactorEndsUnproved && !policy.OpenEnrolment && wasOpen {
		next.removePendingPhones()
		d.endAppPasswords(policy, cmd)
		d.cancelPasskeyRegistrations(cmd)
	}

	// The owner got no warning of these.
	d.cancelRemoval(cmd, "by the first factor")
	if next.Access.Recovery.Running(next.Time) {
		d.cancelRecovery(policy, cmd, d.Result.Credential, "by the first factor")
	}
}

// cancelPasskeyRegistrations cancels the open sign-ins with whose challenge a passkey could be created. Other open
// sign-ins stay, because only a factor finishes them. d.Next must be set.
func (d *Decision) cancelPasskeyRegistrations(cmd *Command) {
	next := d.Next
	for i := range next.SignIns {
		if signIn := &next.SignIns[i]; signIn.Open(next.Time) && signIn.canRegisterPasskey(next.Time) {
			d.addNotices(cmd, signInNotice(NoticeCancelled, next.endSignIn(i, Cancelled, "")))
		}
	}
}

// A seed that was shown is no factor until one of its codes was right: perhaps nobody has scanned its QR code. So it can
// be removed at once, and it doesn't keep anything from being added.
//
// On an account without a factor, anybody with a front-end's key can add one. It must not outlast that time, or its first
// code would let them in next year. So it ends with the next credential that is added, and with the account's first factor.
//
// Whoever has seen the QR code can use it, so it also expires: with its invitation, after ShownSeedLife if a
// step-up has authorised it, or else after UnusedSeedLife.

// expireUnusedSeeds gives a new unused seed its expiry, and removes those that have expired. d.Next must be set.
func (d *Decision) expireUnusedSeeds(policy Policy, cmd *Command) {
	next := d.Next
	next.Credentials = next.withSeedExpiries(next.Time).Credentials
	if d.Entry != nil { // otherwise the removal would have no record. An expired seed matches no code meanwhile
		d.reportRemovedSeeds(cmd, next.removeSeeds(policy, func(k Credential) bool { return k.hasExpired(next.Time) }))
	}
}

// withSeedExpiries returns a state in which each unused seed has an expiry time. An invitation's seed expires with the
// invitation. Others get UnusedSeedLife from now, even if they are from before feature level 5: the owner may have
// scanned one long ago, and not have needed it yet.
func (s *State) withSeedExpiries(at Time) *State {
	lacksExpiry := func(k Credential) bool { return k.Unused && k.Expires == 0 }
	if s == nil || !slices.ContainsFunc(s.Credentials, lacksExpiry) {
		return s
	}

	next := *s
	next.cloneCredentials()
	for i := range next.Credentials {
		switch credential := &next.Credentials[i]; {
		case !lacksExpiry(*credential):
		case credential.ID == next.Invitation.Credential:
			credential.Expires = next.Invitation.Expires
		default:
			credential.Expires = max(at, next.Time) + UnusedSeedLife
		}
	}
	return &next
}
