package account

import "slices"

// A seed that was shown is no factor until one of its codes was right: perhaps nobody has scanned its QR code. So it can
// be removed at once, and it doesn't keep anything from being added.
//
// On an account without a factor, anybody with a front-end's key can add one. It must not outlast that time, or its first
// code would let them in next year. So it ends with the next credential that is added, and with the account's first factor.
//
// Whoever has seen the QR code can use it, so it also expires: with its invitation, or else after UnusedSeedLife.

// levelNewSeedEndsUnused is the feature level from which showing a new QR code removes the seeds of earlier, unused
// ones, even if the account has a factor. Otherwise, each abandoned seed could sign in, and would make guessing easier.
const levelNewSeedEndsUnused = 7

// removeUnusedSeeds removes and returns the seeds that were enrolled but never confirmed with a code. It removes none
// if the policy lets anybody add a credential without a proof, because removing them would then protect nothing. s is
// the new state.
func (s *State) removeUnusedSeeds(policy Policy) (ended []Credential) {
	if policy.OpenEnrolment {
		return nil
	}
	return s.removeSeeds(policy, func(k Credential) bool { return k.Unused })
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

func (c *Credential) hasExpired(at Time) bool { return c.Expires != 0 && at >= c.Expires }

// expireUnusedSeeds gives a new unused seed its expiry, and removes those that have expired. d.Next must be set.
func (d *Decision) expireUnusedSeeds(policy Policy, cmd *Command) {
	next := d.Next
	next.Credentials = next.withSeedExpiries(next.Time).Credentials
	if d.Entry != nil { // otherwise the removal would have no record. An expired seed matches no code meanwhile
		d.reportRemovedSeeds(cmd, next.removeSeeds(policy, func(k Credential) bool { return k.hasExpired(next.Time) }))
	}
}

// reportRemovedSeeds adds an entry and a notice for each seed that was removed unused. d.Next must be set.
func (d *Decision) reportRemovedSeeds(cmd *Command, ended []Credential) {
	if d.Entry == nil {
		return
	}
	for i := range ended {
		seed := &ended[i]
		d.addEntry((*Remove).operationName(nil), seed.ID, "")
		entry := d.Also[len(d.Also)-1]
		entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = seed.KeyVersion, 0, Done.String(), "never used"
		d.addNotices(cmd, credentialRemovedNotice(d.Next, seed))
	}
}

// hasSeedFactor reports whether the account has a device or an authenticator that counts as a factor. A seed that was
// shown but never confirmed with a code doesn't count.
func (s *State) hasSeedFactor() bool {
	return slices.ContainsFunc(s.Credentials, func(k Credential) bool { return !k.Unused })
}
