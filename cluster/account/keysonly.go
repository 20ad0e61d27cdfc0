package account

// A node can claim that a code was right, but not that a passkey has signed. So a keys-only account believes nothing else. Its other
// credentials stay stored and are barred, none can be added, and a change needs a signature for that very change: see covers.
// Its phones are still told of what happens.

// SetKeysOnly turns keys only on or off. Both need the signature of a passkey, whatever policy says.
type SetKeysOnly struct {
	On     bool   `cbor:"1,keyasint,omitempty"`
	SignIn string `cbor:"2,keyasint,omitempty"`
}

func (q *SetKeysOnly) operation() string {
	if q.On {
		return "turn-on-keys-only"
	}
	return "turn-off-keys-only"
}

func (q *SetKeysOnly) validate(v *validation) { v.text("sign-in", q.SignIn, 0, MaxID) }

func (q *SetKeysOnly) fingerprint() (kind uint8, about uint64) {
	return requestSetKeysOnly, digest(q.operation())
}

func (q *SetKeysOnly) decide(p Policy, s *State, c *Command) Decision {
	n := next(s, c)
	switch {
	case q.On == s.Passkeys.Only:
		return changed(n, c, act{outcome: Exists})
	case q.On && s.UsablePasskeys(p) < MinKeysOnly:
		return changed(n, c, act{outcome: FewPasskeys})
	case s.Enrolment.Mode == TwoStep:
		return changed(n, c, act{outcome: TwoStepOn})
	case !s.covers(p, c, q.SignIn):
		return changed(n, c, act{outcome: StepUp})
	}
	if n.Passkeys.Only = q.On; q.On { // what a node may have prepared ends
		n.revoke(GrantReset)
		n.dropInvited(p)
		n.dropPending()
		n.Invitation = Invitation{}
	}
	d := changed(n, c, act{outcome: Done})
	d.ownerSeen(p, c, s.SignIn(q.SignIn).By)
	if q.On {
		d.endPendingWaysIn(p, c, s, q.SignIn, "by keys only")
	}
	return d
}

// tellOfKeysOnly tells the owner if keys only has begun or ended. A reset or a recovery ends it too. d has a new state.
func (d *Decision) tellOfKeysOnly(p Policy, c *Command, former *State) {
	switch on := d.Next.Passkeys.Only; {
	case former == nil || former.Passkeys.Only == on:
	case on:
		d.tellAll(c, d.Next, Notice{Kind: NoticeKeysOnlyOn}, d.Next.Time+TellFor)
	default:
		d.tellAll(c, d.stateToWarn(p, former), Notice{Kind: NoticeKeysOnlyOff}, d.Next.Time+TellFor)
	}
}

// UsablePasskeys counts the passkeys that policy takes and that aren't suspended.
func (s *State) UsablePasskeys(p Policy) int {
	return len(removed(s.Passkeys.List, func(k Passkey) bool { return !p.Takes(&k) || s.SuspendedAt(k.ID) != 0 }))
}

// addsOther reports that the command adds a credential that is no passkey, or a scheme that needs one.
func (c *Command) addsOther() bool {
	return c.Enrol != nil || c.AddPhone != nil || c.CreateAppPassword != nil || c.MakeBackupCodes != nil || c.TrustBrowser != nil ||
		c.Protect != nil || c.EnrolTwoStep != nil
}
