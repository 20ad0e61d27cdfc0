package account

import (
	"math"
	"slices"

	"strongroom.internal/cluster/audit"
)

// containmentTable says what each event ends. A test compares it with "What each event revokes" in account-rules.md.
var containmentTable = [...]containment{
	eventSuspension: {
		sessions:     endsFrom(levelProofsEndForGood),
		browsers:     isPaused,
		appPasswords: isPaused,
		recovery:     endsFrom(LevelContainment),
		unusedSeeds:  endsFrom(levelProofsEndForGood),
	},
	eventDisabledUser: {
		sessions:     endsFrom(levelProofsEndForGood),
		browsers:     isPaused,
		appPasswords: isPaused,
		recovery:     endsFrom(LevelContainment),
		unusedSeeds:  endsFrom(levelProofsEndForGood),
	},
	eventDirectoryPasswordChange: {
		sessions:     endsAtNextUse,
		browsers:     isKept,
		appPasswords: isKept,
		recovery:     isKept,
		unusedSeeds:  isKept,
	},
	eventPortalPasswordChange: {
		sessions:     endsFrom(levelNewPasswordEndsProofs),
		browsers:     isKept,
		appPasswords: endsFrom(0),
		recovery:     isKept,
		unusedSeeds:  isKept,
	},
	eventPasswordChangeAtRisk: {
		sessions:     endsFrom(levelProofsEndForGood),
		browsers:     endsFrom(LevelContainment),
		appPasswords: endsFrom(0),
		recovery:     endsFrom(LevelContainment),
		unusedSeeds:  endsFrom(LevelContainment),
	},
	eventLostPhone: {
		sessions:     endsFrom(levelTheftReports),
		browsers:     endsFrom(levelBrowsersEndWithSessions),
		appPasswords: endsFrom(LevelContainment),
		recovery:     endsFrom(LevelContainment),
		unusedSeeds:  endsFrom(levelTheftReports),
	},
	eventSignOutEverywhere: {
		sessions:     endsFrom(levelProofsEndForGood),
		browsers:     endsFrom(levelBrowsersEndWithSessions),
		appPasswords: isKept,
		recovery:     isKept,
		unusedSeeds:  endsFrom(levelSeedsEndWithSessions),
	},
}

// securityEvent is something that takes access away from whoever may have got into an account.
type securityEvent uint8

const (
	eventSuspension securityEvent = iota + 1
	eventDisabledUser
	eventDirectoryPasswordChange
	eventPortalPasswordChange // or by any other front-end
	eventPasswordChangeAtRisk // wherever it is made: see State.AtRiskSince
	eventLostPhone
	eventSignOutEverywhere
)

// effect is what an event does to one kind of access: the feature level from which it ends that access permanently, or
// one of the three constants that end nothing here.
type effect uint32

const (
	isKept effect = math.MaxUint32 - iota
	// isPaused access is rejected while the account is suspended, or the directory rejects its user.
	isPaused
	// endsAtNextUse is for sessions that their front-end ends, by Session.PasswordMark. The cluster learns of a change
	// in the directory too late to tell them from those that began with the new password.
	endsAtNextUse
)

func endsFrom(level uint32) effect { return effect(level) }

func (e effect) endsUnder(policy Policy) bool { return e < endsAtNextUse && policy.Level >= uint32(e) }

// containment is a row of containmentTable.
type containment struct {
	sessions     effect // with step-ups, authorisation codes, access tokens and the sessions of applications
	browsers     effect
	appPasswords effect
	recovery     effect
	// unusedSeeds are all authenticators that await their first code. Those that a step-up has added end with the
	// sessions in any case: see endDependentEnrolments.
	unusedSeeds effect
}

// revokeAccess ends what containmentTable lists for an event. spared is the sign-in with which the owner acts, if any:
// its sessions go on. d.Next must be set.
func (d *Decision) revokeAccess(policy Policy, cmd *Command, prev *State, event securityEvent, spared string) {
	row, next := &containmentTable[event], d.Next

	if row.sessions.endsUnder(policy) {
		d.endSessions(policy, cmd, prev, spared)
	}
	if row.unusedSeeds.endsUnder(policy) {
		d.endUnusedSeeds(policy, cmd)
	}
	if row.browsers.endsUnder(policy) {
		keepsSuspended := event == eventLostPhone && policy.Level < LevelContainment
		d.endTrustInBrowsers(policy, func(b *Browser) bool { return !keepsSuspended || next.SuspendedAt(b.ID) == 0 })
	}
	if row.appPasswords.endsUnder(policy) {
		d.endAppPasswords(policy, cmd)
	}
	if row.recovery.endsUnder(policy) && next.Access.Recovery.Running(next.Time) {
		nextStart := next.Access.Next
		d.cancelRecovery(policy, cmd, "", "by "+cmd.operationName())
		next.Access.Next = nextStart // it may have been the owner's, so the pause after a veto doesn't apply
	}

	if policy.Level >= LevelContainment {
		next.noteRisk(event)
	}
}

// endSessions ends all proofs but that of the sign-in spared.
func (d *Decision) endSessions(policy Policy, cmd *Command, prev *State, spared string) {
	if cmd.Lose != nil { // the owner may be signing in with another factor
		d.Next.endFinishedProofs(spared)
		return
	}

	d.endAllProofs(policy, cmd, prev, spared)
	if cmd.ReportDirectory != nil { // an auditor can't tell that from the command's own entry
		d.logRevocation(audit.OpEndSession, audit.AllSessions, nil)
	}
}

// endUnusedSeeds removes the seeds that nobody has used yet. It keeps that of an invitation, and those in a theft
// report, which the reset is going to name.
func (d *Decision) endUnusedSeeds(policy Policy, cmd *Command) {
	next := d.Next
	if !next.hasFactor() {
		return
	}

	d.reportRemovedSeeds(cmd, next.removeSeeds(policy, func(credential Credential) bool {
		isReported := cmd.Suspend != nil && slices.Contains(cmd.Suspend.Credentials, credential.ID)
		return credential.Unused && credential.ID != next.Invitation.Credential && !isReported
	}))
}
