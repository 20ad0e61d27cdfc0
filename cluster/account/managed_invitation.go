package account

import (
	"crypto/sha256"

	"strongroom.internal/hsm/message"
)

// Invitation lets whoever has its token add one credential. It signs nobody in. The zero value is none.
type Invitation struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"` // of the token
	From    Time              `cbor:"2,keyasint"`
	Expires Time              `cbor:"3,keyasint"`
	// Reset says that officers have signed for it. Any other invitation only works while a first factor needs no proof.
	Reset bool `cbor:"4,keyasint,omitempty"`
	// Credential is the id of the seed that was shown for this invitation. Until that seed's first right code, the
	// token can be used again to replace it, because people close the window.
	Credential string `cbor:"5,keyasint,omitempty"`
	// Additional is true if officers approved the invitation without removing any credential: see InviteToAdd.
	Additional bool `cbor:"6,keyasint,omitempty"`

	// Approved is when officers signed for it, from LevelErrorDates on.
	Approved Time `cbor:"7,keyasint,omitempty"`
	// Shifted is by how much clock corrections have moved From back. The owner's veto link was derived before that.
	Shifted Time `cbor:"8,keyasint,omitempty"`
}

// Bounds of invitations.
const (
	InvitationLife    Time = 7 * 24 * 60 * 60 * 1000 // of a reset's, and the default of others
	MaxInvitationLife Time = 30 * 24 * 60 * 60 * 1000
	maxInvitation          = 64 // bytes of a token
)

// newResetInvitation returns an invitation that officers approve now, and that works after the policy's wait.
func newResetInvitation(policy Policy, hash [sha256.Size]byte, now, from Time) Invitation {
	invitation := Invitation{Hash: hash, From: from, Expires: from + InvitationLife, Reset: true}
	if policy.Level >= LevelErrorDates {
		invitation.Approved = now
	}
	return invitation
}

func (i *Invitation) validate(v *validation) {
	v.check(min(i.Approved, i.Shifted) >= 0 && max(i.Approved, i.Shifted) <= MaxTime, "invitation", "its dates are out of bounds")
	v.check(i.From >= 0 && i.Expires >= i.From && i.Expires <= MaxTime+MaxRecovery, "invitation", "its times are out of bounds")
	v.checkText("invitation", i.Credential, 0, MaxID)
}

// Open reports whether the invitation works now, or will after its wait.
func (i *Invitation) Open(at Time) bool { return at < i.Expires }

// Invite creates an invitation to enrol, for an account that has never had a factor. It replaces an earlier invitation.
type Invite struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"`
	Expires Time              `cbor:"2,keyasint"`
	// Mail is the sequence number of the invitation mail that the sender reserves: see InvitationMails. 0: none.
	Mail uint8 `cbor:"3,keyasint,omitempty"`
}

func (*Invite) operationName() string { return "invite" }

func (q *Invite) validate(v *validation) {
	v.check(q.Expires > v.commandTime && q.Expires <= v.commandTime+MaxInvitationLife, "invitation", "must expire within 30 days")
}

func (q *Invite) fingerprint() (kind uint8, about uint64) { return requestInvite, uint64(q.Mail) }

func (q *Invite) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	switch {
	case policy.Level < levelInvitations:
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy})
	case !prev.Invitable(policy, cmd.Time):
		return saveAndRemember(next, cmd, verdict{outcome: HadFactor})
	}

	if outcome := q.checkMail(policy, prev); outcome != Done {
		return saveAndRemember(next, cmd, verdict{outcome: outcome})
	}
	if q.Mail != 0 {
		next.Person.Mails = InvitationMails{Count: q.Mail}
	}
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{Hash: q.Hash, From: min(next.Time, q.Expires), Expires: q.Expires}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// Invited checks the token of an invitation. It returns Done if the token works now, and otherwise the reason.
func (s *State) Invited(policy Policy, token string, at Time) Outcome {
	if s == nil {
		return NotInvited
	}
	switch invitation, at := &s.Invitation, max(at, s.Time); {
	case !invitation.Open(at) || sha256.Sum256([]byte(token)) != invitation.Hash,
		!invitation.Reset && !s.Invitable(policy, at):
		return NotInvited
	case s.Suspended != 0:
		return Suspended
	case at < invitation.From:
		return InvitationWaits
	}
	return Done
}

// enrolByInvitation decides an enrolment with the token of an invitation. Each node compares the token itself, so no node can
// only claim to have seen it.
func (q *Enrol) enrolByInvitation(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	refused := verdict{key: &q.Credential, macs: q.MACs}
	if refused.outcome = prev.Invited(policy, q.Invitation, cmd.Time); refused.outcome != Done {
		if refused.outcome == InvitationWaits {
			refused.retryAt = prev.Invitation.From
		}
		return saveAndRemember(next, cmd, refused)
	}

	next.removeInvitedSeed(policy)
	plain := *q
	plain.Invitation, plain.Guarded = "", false
	decision := plain.decide(policy, next, cmd)
	switch decision.Result.Outcome {
	case Stale:
	case Done:
		decision.Next.Invitation.Credential = q.Credential.ID
		decision.Entry.Detail = "by an invitation"
	default: // the seed that was shown before stays
		refused.outcome = decision.Result.Outcome
		return saveAndRemember(nextState(prev, cmd), cmd, refused)
	}
	return decision
}

// removeInvitedSeed removes the seed that was enrolled with the invitation and not yet confirmed with a code, if there
// is one. s is the new state.
func (s *State) removeInvitedSeed(policy Policy) {
	if i := s.credentialIndex(s.Invitation.Credential); i >= 0 {
		s.removeCredential(policy, i)
	}
	s.Invitation.Credential = ""
}

// endUsedInvitation clears the invitation once its credential has become a factor. An invitation from an enroller is
// also cleared once the account has any factor. s is the new state.
func (s *State) endUsedInvitation() {
	invitation := &s.Invitation
	if invitation.Expires == 0 {
		return
	}
	if credential := s.Find(invitation.Credential); credential != nil && !credential.Unused ||
		!invitation.Reset && s.hasFactor() {
		*invitation = Invitation{}
	}
}

// resetVetoLink is the link with which the owner stops a reset's invitation; nil if there is none.
func (s *State) resetVetoLink(at Time) []byte {
	if invitation := &s.Invitation; !invitation.Reset || !invitation.Open(at) {
		return nil
	}
	sum := sha256.Sum256(message.New("strongroom/reset/v1", string(s.Salt), string(s.Invitation.Hash[:]),
		message.Uint64(uint64(s.Invitation.From+s.Invitation.Shifted))))
	return sum[:LinkSize]
}

// cancelReset ends the invitation of a reset. The credentials that the reset has ended don't come back.
func (s *State) cancelReset(policy Policy, cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	decision := saveAndRemember(next, cmd, result)
	kind := NoticeResetCancelled
	decision.Entry.Detail = "of a reset"
	if s.Invitation.Additional {
		kind, decision.Entry.Detail = NoticeInvitationCancelled, "of an invitation"
	}
	decision.addNotices(cmd, Notice{Kind: kind, Devices: next.devicesToNotify(&SignIn{})})
	return decision
}
