package account

import (
	"bytes"
	"slices"

	"strongroom.internal/cluster/internal/webauthn"
)

func (q *AddPasskey) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: q.checkPermission(policy, prev, cmd), subject: q.ID}
	if result.outcome != Done {
		return saveAndRemember(next, cmd, result)
	}

	passkey, err := q.Passkey(policy, prev)
	same := prev.findPasskey(func(old Passkey) bool {
		return bytes.Equal(old.Handle, passkey.Handle) || bytes.Equal(old.PublicKey, passkey.PublicKey)
	})
	switch at := prev.signInIndex(q.Challenge); {
	case at < 0 || !prev.SignIns[at].canRegisterPasskey(next.Time):
		result.outcome = Ended
	case err != nil:
		result.outcome, result.detail = BadSignature, err.Error()
	case same != nil:
		result.outcome, result.credential, result.subject = Exists, same.ID, same.ID
	case prev.hasCredential(passkey.ID) || prev.lostDeviceIndex(passkey.ID) >= 0 || prev.isCitedAsProof(passkey.ID):
		result.outcome = Conflict
	case len(prev.Passkeys.List) >= min(MaxPasskeys, policy.maxCredentials()):
		result.outcome = TooMany
	default:
		return q.storePasskey(policy, prev, cmd, passkey, at)
	}
	return saveAndRemember(next, cmd, result)
}

// Passkey parses and verifies the browser's registration response, and returns the new passkey. The error tells a
// person why it is refused.
func (q *AddPasskey) Passkey(policy Policy, state *State) (Passkey, error) {
	signIn := state.SignIn(q.Challenge)
	if signIn == nil || signIn.Challenge == nil {
		return Passkey{}, webauthn.ErrChallenge
	}

	made, err := webauthn.Register(policy.expectedClientData(signIn), q.ClientData, q.Attestation)
	if err == nil {
		err = policy.checkAuthenticatorFlags(made.Flags)
	}
	passkey := Passkey{
		ID: q.ID, Name: q.Name, Handle: made.ID, RPID: policy.PasskeyRPID,
		Algorithm: int(made.Key.Algorithm), PublicKey: made.Key.Public,
		Synced: made.BackupEligible, Counter: made.Counter, Transports: q.Transports,
	}
	passkey.recordVerification(policy, made.Flags)
	if made.AAGUID != [16]byte{} {
		passkey.AAGUID = made.AAGUID[:]
	}
	return passkey, err
}

// isCitedAsProof reports whether a stored sign-in or grant was verified by the credential with this id. A new passkey
// must not get such an id, which a node chooses: otherwise, what a removed passkey has signed would count again.
func (s *State) isCitedAsProof(id string) bool {
	return slices.ContainsFunc(s.SignIns, func(x SignIn) bool { return x.By == id }) ||
		slices.ContainsFunc(s.Access.Grants, func(g Grant) bool { return g.By == id })
}

// checkPermission returns Done if the sender may add a passkey, and otherwise what is missing.
func (q *AddPasskey) checkPermission(policy Policy, prev *State, cmd *Command) Outcome {
	switch {
	case !policy.HasPasskeys():
		return RefusedByPolicy
	case q.Invitation != "":
		return prev.Invited(policy, q.Invitation, cmd.Time)
	case prev.lacksProofToAdd(policy, cmd, q.SignIn):
		return StepUp
	}
	return Done
}

// storePasskey adds a passkey that was created with the challenge of the sign-in at index i. That challenge can't be
// used to create another passkey.
func (q *AddPasskey) storePasskey(policy Policy, prev *State, cmd *Command, passkey Passkey, i int) Decision {
	next := nextState(prev, cmd)
	passkey.Added, passkey.WaitsUntil = next.Time, q.findEndOfWait(policy, prev, next.Time)
	next.Passkeys.List = append(slices.Clip(prev.Passkeys.List), passkey)
	next.cloneChallenge(i).Registered = true
	var notices []Notice
	if prev.SignIns[i].Open(next.Time) {
		cancelled := signInNotice(NoticeCancelled, next.endSignIn(i, Cancelled, ""))
		cancelled.Devices = prev.devicesToNotify(&prev.SignIns[i])
		notices = append(notices, cancelled)
	}

	result := verdict{outcome: Done, credential: passkey.ID, subject: passkey.ID, detail: "for " + passkey.RPID}
	if q.Invitation != "" {
		next.removeInvitedSeed(policy)
		next.Invitation, result.detail = Invitation{}, result.detail+", by an invitation"
	}
	if !prev.hasFactor() {
		next.resetFailures() // there was nothing that could be guessed before
	}
	added := prev.passkeyNotice(NoticeDeviceAdded, &passkey)
	if passkey.IsWaiting(next.Time) {
		added.Ready, added.Link, result.detail =
			passkey.WaitsUntil, prev.passkeyVetoLink(&passkey), result.detail+", with a wait"
	}

	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, append(notices, added)...)
	return decision
}

// recordVerification notes whether an authentic response of the passkey has verified its user.
func (k *Passkey) recordVerification(policy Policy, flags webauthn.Flags) {
	switch {
	case policy.Level < levelLastVerification:
	case flags.UserVerified:
		k.LastVerification = userVerified
	default:
		k.LastVerification = userNotVerified
	}
}

// A passkey is worth no more than the proof that has added it. Otherwise, one phished code would open all that demands a passkey. So
// a passkey that a code has added signs in at once, but counts as a code until its owner has had time for a veto.

// findEndOfWait returns when the new passkey's waiting period ends, or 0 if it has none. If another passkey authorised
// it, the two periods end together.
func (q *AddPasskey) findEndOfWait(policy Policy, prev *State, now Time) Time {
	switch signIn := prev.SignIn(q.SignIn); {
	case policy.Level < levelPasskeysWait, q.Invitation != "", prev.Invitable(policy, now):
		return 0
	case prev.hasFreshPasskeyProof(q.SignIn, policy.maxProofAge(), now):
		return prev.Passkey(signIn.By).WaitsUntil
	case prev.Fresh(q.SignIn, policy.maxProofAge(), now) && signIn.Invited:
		return 0
	}
	return now + passkeyWait
}

// A node can claim that a code was right, but not that a passkey has signed. So a keys-only account believes nothing else. Its other
// credentials stay stored and are barred, none can be added, and a change needs a signature for that very change: see hasPasskeyApproval.
// Its phones are still told of what happens.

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
