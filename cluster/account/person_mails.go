package account

// InvitationMails counts the invitations that were mailed to a person. A sender reserves a mail's sequence number
// before it sends the mail. So several senders can work at once, and none has to store what it has sent.
type InvitationMails struct {
	Count    uint8 `cbor:"1,keyasint,omitempty"`
	FailedAt Time  `cbor:"2,keyasint,omitempty"` // when the last claim was given back; 0: it wasn't
}

// checkMail checks whether the sender may reserve the invitation mail with the number q.Mail. It returns Done if it
// may, or if no mail is to be sent. Otherwise it returns Exists if that number isn't the next one, as when another
// sender was first; Suspended if the account is suspended; or RefusedByPolicy if the account isn't linked to a person
// or the feature level is too low.
func (q *Invite) checkMail(policy Policy, prev *State) Outcome {
	switch {
	case q.Mail == 0:
		return Done
	case policy.Level < levelPeople || prev.Person.ID == "":
		return RefusedByPolicy
	case prev.Suspended != 0:
		return Suspended
	case q.Mail-1 != prev.Person.Mails.Count:
		return Exists
	}
	return Done
}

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

func (q *ReturnMail) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if invitation := &prev.Invitation; prev.Person.Mails.Count != q.Mail || invitation.Reset ||
		invitation.Expires != q.Expires {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	}
	next.Person.Mails = InvitationMails{Count: q.Mail - 1, FailedAt: next.Time}
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}
