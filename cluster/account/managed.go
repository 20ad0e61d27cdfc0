package account

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ManagedPolicy is the part of a tenant's policy for accounts that an employer owns. It needs feature level 4.
type ManagedPolicy struct {
	// Managed lets officers reset and unlock accounts, and makes a deletion final.
	Managed bool `cbor:"50,keyasint,omitempty" json:"managed,omitempty"`
	// Officers lists the people who approve resets. Each entry has a name and keys, such as "ann ssh-ed25519 AAAA…",
	// and is parsed by package machine. Without any, the operators are the officers.
	Officers []string `cbor:"51,keyasint,omitempty" json:"officers,omitempty"`
	// OfficerApprovals is how many officers must sign; 0: DefaultOfficerApprovals.
	OfficerApprovals uint8 `cbor:"52,keyasint,omitempty" json:"officer_approvals,omitempty"`
	// ResetWaitMinutes is how long the invitation of a reset waits for a veto.
	ResetWaitMinutes uint16 `cbor:"53,keyasint,omitempty" json:"reset_wait_minutes,omitempty"`
	// OfficerOrigins are the web origins of the pages on which officers sign with passkeys. They need LevelHelpDesk.
	OfficerOrigins []string `cbor:"55,keyasint,omitempty" json:"officer_origins,omitempty"`
}

// Bounds of a ManagedPolicy.
const (
	DefaultOfficerApprovals = 2
	MaxOfficers             = 32 // the text that operators sign has the old list and the new one
	maxResetWaitMinutes     = 7 * 24 * 60
)

// Approvals returns how many officers (the people who approve resets and unlocks) must sign a proposal.
func (p ManagedPolicy) Approvals() int {
	return orDefaultCapped(p.OfficerApprovals, DefaultOfficerApprovals, MaxOfficers)
}

// resetWait is the delay before an invitation or a temporary pass from officers works. The owner can veto it meanwhile.
func (p ManagedPolicy) resetWait() Time { return Time(p.ResetWaitMinutes) * 60 * 1000 }

// validateOfficerOrigins checks that the web origins on which officers approve resets are well-formed, and differ from
// the origins for sign-ins. Otherwise a public portal could show an officer what looks like a sign-in, and have their
// passkey sign the approval of a proposal.
func (p Policy) validateOfficerOrigins() error {
	if len(p.OfficerOrigins) > MaxOrigins || len(p.OfficerOrigins) > 0 && p.PasskeyRPID == "" {
		return fmt.Errorf("officer_origins: must have at most %d origins, and requires passkey_rp_id to be set",
			MaxOrigins)
	}
	for i, origin := range p.OfficerOrigins {
		if !isValidOrigin(origin) || strings.HasPrefix(origin, androidOrigin) {
			return fmt.Errorf("officer_origins[%d]: must be as browsers write it, such as https://desk.%s: in lower case, without a path, "+
				"a final slash or the default port", i, p.PasskeyRPID)
		}
		if slices.Contains(p.PasskeyOrigins, origin) {
			return fmt.Errorf("officer_origins[%d]: is in passkey_origins too: give the help desk an origin of its own, and list it only here", i)
		}
	}
	return nil
}

func (p ManagedPolicy) validate() error {
	switch n := len(p.Officers); {
	case n > MaxOfficers:
		return fmt.Errorf("officers: must have at most %d entries", MaxOfficers)
	case n > 0 && n < p.Approvals():
		return fmt.Errorf("officers: %d must sign, and the list has %d: add some, or lower officer_approvals", p.Approvals(), n)
	case p.ResetWaitMinutes > maxResetWaitMinutes:
		return errors.New("reset_wait_minutes: must be at most 7 days")
	}
	return nil
}

// Management holds the state that only an employer-owned (managed) account has, such as when it became managed and when
// a former employee's account is erased.
type Management struct {
	// From is when the account becomes managed; 0: it is older than the policy, and its owner wasn't told yet.
	From Time `cbor:"1,keyasint,omitempty"`
	// HadFactor says that the account had a factor while the tenant was managed. If it has none now, only officers open it.
	HadFactor bool `cbor:"2,keyasint,omitempty"`
	// Erase is when a leaver's account is erased; 0: it wasn't deleted.
	Erase Time `cbor:"3,keyasint,omitempty"`
	// AwaitsOwner says that since the last reset, nobody has redeemed an invitation or proved a factor.
	AwaitsOwner bool `cbor:"4,keyasint,omitempty"`
	// Theft is when credentials were reported stolen; 0: none were since the last reset, or all suspensions were lifted.
	Theft Time `cbor:"5,keyasint,omitempty"`
	// WasReset says that officers have reset the account before its first factor. It is never waived again.
	WasReset bool `cbor:"110,keyasint,omitempty"`
	// LastWaived is when its owner last signed in without a second factor.
	LastWaived Time `cbor:"111,keyasint,omitempty"`
}

func (m *Management) validate(v *validation) {
	v.check(m.From >= 0 && m.From <= MaxTime+MaxRecovery && m.Erase >= 0 && m.Erase <= MaxTime+MaxRecovery,
		"management", "its times are out of bounds")
}

// ManagedAt reports whether the rules of managed tenants, whose accounts an employer owns, apply to the account at this
// time.
func (s *State) ManagedAt(policy Policy, at Time) bool {
	return policy.Managed && s.Management.From != 0 && max(at, s.Time) >= s.Management.From
}

// needsOfficerReset reports whether an employer-owned account has lost all its factors, so that only a reset that
// officers approve may give it a new one. Without this rule, anyone with a front-end's key could enrol a new first
// factor.
func (s *State) needsOfficerReset(policy Policy, at Time) bool {
	return s.ManagedAt(policy, at) && s.Management.HadFactor && !s.hasFactor()
}

// Invitable reports whether a client with the role enroller may invite the owner to enrol, without the approval of
// officers. The account must have no factor, and must be allowed to add its first one without a proof.
func (s *State) Invitable(policy Policy, at Time) bool {
	return !s.hasFactor() && !s.lacksProofToAdd(policy, &Command{Time: at, Strict: true}, "")
}

// updateManagement brings Management and the invitation up to date after any command. s is the new state; prev is nil
// for a new record.
func (s *State) updateManagement(policy Policy, prev *State) {
	if s.Phantom {
		return
	}
	if policy.Managed && (prev == nil || prev.Phantom) {
		s.Management.From = s.Time
	}
	if policy.Managed && (s.hasFactor() || prev != nil && prev.hasFactor()) {
		s.Management.HadFactor = true
	}
	if s.Suspended == 0 { // an enroller has taken the deletion back
		s.Management.Erase = 0
	}
	s.endUsedInvitation()
}

// Manage makes an account employer-owned (managed) if it was created before its tenant became managed. If the account
// has a factor, its owner is notified, and the change takes effect after the same waiting period as a removal.
// Otherwise one change of the policy would let the tenant's officers reset every account at once.
type Manage struct{}

func (*Manage) operationName() string { return "manage-account" }

func (*Manage) validate(*validation) {}

func (*Manage) fingerprint() (kind uint8, about uint64) { return requestManage, 0 }

func (*Manage) decide(policy Policy, prev *State, cmd *Command) Decision {
	if !policy.Managed || prev.Management.From != 0 {
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	}
	next := nextState(prev, cmd)
	next.Management.From = next.Time
	if prev.hasFactor() || next.Time < prev.Removable {
		next.Management.From += policy.removalWait()
	}
	decision := saveState(next, cmd, verdict{outcome: Done})
	if next.Management.From > next.Time {
		decision.notifyDevicesAndPhones(cmd, next,
			Notice{Kind: NoticeManaged, Ready: next.Management.From}, next.Management.From)
	}
	return decision
}

// notifyDevicesAndPhones sends the notice to the front-end, for the devices of state, and as a text message to
// the phones of state. A text message that can't be sent by the time until is dropped.
func (d *Decision) notifyDevicesAndPhones(cmd *Command, state *State, notice Notice, until Time) {
	notice.Devices = state.devicesToNotify(&SignIn{})
	d.addNotices(cmd, notice)
	d.notifyPhones(cmd, state, Notice{About: notice.Kind, Link: notice.Link, Ready: notice.Ready, Expires: until})
}

// isLeaverDeletion reports whether a deletion is treated as that of an employee who has left: the account is managed,
// and its owner hasn't agreed.
func (s *State) isLeaverDeletion(policy Policy, cmd *Command, signInID string) bool {
	at := committedTime(s, cmd)
	if s.Management.Erase != 0 {
		return at < s.Management.Erase
	}
	return s.ManagedAt(policy, at) &&
		(s.mustWaitToRemove(policy, cmd, signInID) ||
			s.needsOfficerReset(policy, at) && !policy.OpenEnrolment && !s.isRemovalWaitOver(at))
}

// scheduleLeaverErasure suspends the account of an employee who has left, and schedules its erasure. The account is
// erased only after a waiting period, so that somebody with a stolen front-end key can't delete it and create it again
// at once. The owner can't veto the erasure.
func (s *State) scheduleLeaverErasure(policy Policy, cmd *Command) Decision {
	next := nextState(s, cmd)
	if s.Management.Erase != 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotYet, retryAt: s.Management.Erase})
	}
	next.Management.Erase, next.Suspended = next.Time+policy.removalWait(), cmp.Or(next.Suspended, next.Time)
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	cancelled := next.cancelSignIns(s)
	next.removeVerifiedSignIns("")
	decision := saveAndRemember(next, cmd, verdict{outcome: NotYet, retryAt: next.Management.Erase})
	decision.addNotices(cmd, cancelled...)
	decision.endPendingWaysIn(policy, cmd, s, "", "by a deletion")
	decision.notifyDevicesAndPhones(cmd, next, Notice{Kind: NoticeLeft, Ready: next.Management.Erase},
		next.Management.Erase)
	return decision
}
