package account

// A node can claim that a code was right, but not that a passkey has signed. So a keys-only account believes nothing else. Its other
// credentials stay stored and are barred, none can be added, and a change needs a signature for that very change: see hasPasskeyApproval.
// Its phones are still told of what happens.

// SetKeysOnly turns keys-only mode, in which the account accepts nothing but passkeys, on or off. Both need the
// signature of a passkey, whatever policy says.
type SetKeysOnly struct {
	On     bool   `cbor:"1,keyasint,omitempty"`
	SignIn string `cbor:"2,keyasint,omitempty"`
}

func (q *SetKeysOnly) operationName() string {
	if q.On {
		return "turn-on-keys-only"
	}
	return "turn-off-keys-only"
}

func (q *SetKeysOnly) validate(v *validation) { v.checkText("sign-in", q.SignIn, 0, MaxID) }

func (q *SetKeysOnly) fingerprint() (kind uint8, about uint64) {
	return requestSetKeysOnly, digest(q.operationName())
}

func (q *SetKeysOnly) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	switch {
	case q.On == prev.Passkeys.Only:
		return saveAndRemember(next, cmd, verdict{outcome: Exists})
	case q.On && prev.UsablePasskeys(policy) < MinKeysOnly:
		return saveAndRemember(next, cmd, verdict{outcome: FewPasskeys})
	case prev.Enrolment.Mode == TwoStep:
		return saveAndRemember(next, cmd, verdict{outcome: TwoStepOn})
	case !prev.hasPasskeyApproval(policy, cmd, q.SignIn):
		return saveAndRemember(next, cmd, verdict{outcome: StepUp})
	}

	if next.Passkeys.Only = q.On; q.On { // what a node may have prepared ends
		next.revokeGrant(GrantReset)
		next.removeInvitedSeed(policy)
		next.removePendingPhones()
		next.Invitation = Invitation{}
	}

	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	decision.cancelRecoveryAndRemoval(policy, cmd, prev.SignIn(q.SignIn).By)
	if q.On {
		decision.endPendingWaysIn(policy, cmd, prev, q.SignIn, "by keys only")
	}
	return decision
}

// notifyOfKeysOnlyChange tells the owner if keys-only mode, which accepts nothing but passkeys, was turned on or off. A
// reset or a recovery ends it too. d.Next must be set.
func (d *Decision) notifyOfKeysOnlyChange(policy Policy, cmd *Command, prev *State) {
	switch isOn := d.Next.Passkeys.Only; {
	case prev == nil || prev.Passkeys.Only == isOn:
	case isOn:
		d.notifyDevicesAndPhones(cmd, d.Next, Notice{Kind: NoticeKeysOnlyOn}, d.Next.Time+TellFor)
	default:
		d.notifyDevicesAndPhones(cmd, d.stateToWarn(policy, prev), Notice{Kind: NoticeKeysOnlyOff}, d.Next.Time+TellFor)
	}
}

// UsablePasskeys counts the passkeys that policy takes and that aren't suspended.
func (s *State) UsablePasskeys(policy Policy) int {
	return len(copyWithout(s.Passkeys.List, func(k Passkey) bool {
		return !policy.Takes(&k) || s.SuspendedAt(k.ID) != 0
	}))
}

// addsNonPasskey reports whether the command adds a credential other than a passkey, or turns on a protection scheme
// that needs one.
func (c *Command) addsNonPasskey() bool {
	return c.Enrol != nil || c.AddPhone != nil || c.CreateAppPassword != nil || c.MakeBackupCodes != nil || c.TrustBrowser != nil ||
		c.Protect != nil || c.EnrolTwoStep != nil
}
