package account

import "crypto/sha256"

// Manage makes an account employer-owned (managed) if it was created before its tenant became managed. If the account
// has a factor, its owner is notified, and the change takes effect after the same waiting period as a removal.
// Otherwise one change of the policy would let the tenant's officers reset every account at once.
type Manage struct{}

func (*Manage) operationName() string { return "manage-account" }

func (*Manage) validate(*validation) {}

func (*Manage) fingerprint() (kind uint8, about uint64) { return requestManage, 0 }

// Invite creates an invitation to enrol, for an account that has never had a factor. It replaces an earlier invitation.
type Invite struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"`
	Expires Time              `cbor:"2,keyasint"`
	// Mail is the sequence number of the invitation mail that the sender reserves: see InvitationMails. 0: none.
	Mail uint8 `cbor:"3,keyasint,omitempty"`
	// KeepsEarlier makes the token the SecondToken of an enroller's invitation that outlasts it, if there is one.
	KeepsEarlier bool `cbor:"4,keyasint,omitempty"`
}

func (*Invite) operationName() string { return "invite" }

func (q *Invite) validate(v *validation) {
	v.check(q.Expires > v.commandTime && q.Expires <= v.commandTime+MaxInvitationLife, "invitation", "must expire within 30 days")
	v.check(!q.KeepsEarlier || q.Mail == 0, "mail", "must replace the earlier invitation")
}

func (q *Invite) fingerprint() (kind uint8, about uint64) { return requestInvite, uint64(q.Mail) }

// ReturnMail releases a sender's reservation of an invitation mail that wasn't sent. It cancels the invitation, because
// nobody has its token.
type ReturnMail struct {
	Mail uint8 `cbor:"1,keyasint"`
	// Expires is when the mail's invitation expires. It distinguishes this sender's reservation from another's.
	Expires Time `cbor:"2,keyasint"`
}

func (*ReturnMail) operationName() string { return "return-invitation-mail" }

func (q *ReturnMail) validate(v *validation) {
	v.check(q.Mail > 0 && q.Expires > 0 && q.Expires <= MaxTime, "mail", "needs a number and a time")
}

func (q *ReturnMail) fingerprint() (kind uint8, about uint64) {
	return requestReturnMail, uint64(q.Mail)
}

// Reset is the officers' command to reset an account, as after a lost phone: it removes credentials, unlocks the
// account, and creates an invitation for the owner. It has no encoding, so no node can propose it. The state machine
// makes it from a proposal that officers have signed.
type Reset struct {
	// Credentials lists the ids of the credentials to remove. If it is empty, all credentials of all kinds are removed.
	Credentials []string
	// Invitation is the SHA-256 of the invitation's token.
	Invitation [sha256.Size]byte
	// Unlock is true if the account is only to be unlocked, and not reset.
	Unlock bool
}

func (q *Reset) operationName() string {
	if q.Unlock {
		return "unlock-account"
	}
	return "reset-account"
}

func (*Reset) validate(*validation) {}

func (*Reset) fingerprint() (kind uint8, about uint64) { return requestReset, 0 }

// IssuePass gives an account a temporary pass, replacing any earlier one. Like Reset, it has no encoding, so no node
// can propose it.
type IssuePass struct {
	Codes [][sha256.Size]byte // as in Pass.Left
	Hours uint16              // for how long it works after the wait
}

func (*IssuePass) operationName() string { return "issue-pass" }

func (q *IssuePass) validate(v *validation) {
	v.check(len(q.Codes) > 0 && len(q.Codes) <= MaxPassCodes, "pass", "must have 1 to 10 codes")
	v.check(q.Hours > 0 && q.Hours <= MaxPassHours, "pass", "must last 1 to 168 hours")
}

func (*IssuePass) fingerprint() (kind uint8, about uint64) { return requestIssuePass, 0 }

// InviteToAdd is the officers' command to create an invitation that adds a credential, and keeps the existing ones.
// Like the invitation of a reset, it works only after a waiting period in which the owner can veto it. It replaces an
// earlier invitation.
type InviteToAdd struct {
	Invitation [sha256.Size]byte // the SHA-256 of its token
}

func (*InviteToAdd) operationName() string { return "invite-to-add" }

func (*InviteToAdd) validate(*validation) {}

func (*InviteToAdd) fingerprint() (kind uint8, about uint64) { return requestInviteToAdd, 0 }

// Resume is the officers' command to lift the suspension of an account or of some credentials. It needs no step-up, so
// it helps an owner whose only factor is suspended. From LevelPermits on, the operators approve it for a tenant that
// isn't managed. It doesn't lift a suspension for having left the directory (see DirectorySuspension).
type Resume struct {
	Credentials []string // empty: the account
}

func (q *Resume) operationName() string { return q.lift().operationName() }

func (q *Resume) validate(v *validation) { q.lift().validate(v) }

func (*Resume) fingerprint() (kind uint8, about uint64) { return requestResume, 0 }

func (q *Resume) lift() *Suspend { return &Suspend{Credentials: q.Credentials, Lift: true} }

// RemoveFactors removes named factors without their owner's step-up, such as a key fob that was returned. Officers
// approve it, or the operators if the tenant isn't managed. Unlike Reset, it opens no way in: it creates no invitation,
// and taking the last factor starts the waiting period of a removal. It needs LevelPermits, and has no encoding.
type RemoveFactors struct {
	Credentials []string
}

func (*RemoveFactors) operationName() string { return new(Remove).operationName() }

func (q *RemoveFactors) validate(v *validation) {
	v.check(len(q.Credentials) > 0, "credentials", "must name at least one")
	for _, id := range q.Credentials {
		v.checkText("credential", id, 1, MaxID)
	}
}

func (*RemoveFactors) fingerprint() (kind uint8, about uint64) { return requestRemoveFactors, 0 }
