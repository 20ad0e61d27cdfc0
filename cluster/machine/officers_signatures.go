package machine

import (
	"bytes"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/sshpasskey"
)

// SignatureCheck is the result of verifying the signature on an operator's or officer's vote.
type SignatureCheck struct {
	Refusal string // why it doesn't count, for people; empty: it counts

	key        string // the fingerprint, if the signer's entry can have several keys
	generation string // of a passkey: see account.State.ProofGeneration
}

const wrongSSHSignature = "it isn't over the text of the proposal as it is, with the right namespace"

// CheckSignature checks an operator's or officer's approval or rejection of a proposal. Operators have no Account, so no passkey
// signs for them.
func (s State) CheckSignature(proposal *Proposal, signer *Operator, vote *Decide) (SignatureCheck, error) {
	want := sshpasskey.Expected{Namespace: ActNamespace, Text: proposal.Text}
	if !vote.Approve {
		want = sshpasskey.Expected{Namespace: RejectNamespace, Text: proposal.RejectionText()}
	}
	if signature, err := sshpasskey.Parse(vote.Signature); err == nil && signer.Account != "" {
		return s.checkPasskeySignature(proposal, signer, signature, want)
	}
	for _, key := range signer.SSHSigners() {
		switch {
		case key.Signed(want.Namespace, want.Text, vote.Signature) != nil:
		case signer.Account == "":
			return SignatureCheck{}, nil
		default:
			return SignatureCheck{key: key.Fingerprint()}, nil
		}
	}
	return SignatureCheck{Refusal: wrongSSHSignature}, nil
}

// checkPasskeySignature verifies a vote that was signed with a passkey, and that the passkey is still usable in the
// officer's account. It ignores the signature counter, because a signature is valid for only one proposal.
func (s State) checkPasskeySignature(
	proposal *Proposal, officer *Operator, signature *sshpasskey.Signature, want sshpasskey.Expected,
) (check SignatureCheck, err error) {
	tenant := proposal.Act.OfficersTenant()
	policy, err := s.SharedPolicy(tenant)
	if err != nil {
		return check, err
	}
	if isKnown, err := s.AtLeast(levelHelpDesk); err != nil || !isKnown || !officer.HasKey(signature.Key.Marshal()) {
		return SignatureCheck{Refusal: "the policy doesn't list this passkey for the officer"}, err
	}

	own, err := s.Account(tenant, officer.Account)
	if err != nil {
		return check, err
	}
	want.Origins = policy.OfficerOrigins
	check.key = Operator{Key: signature.Key.Marshal()}.Fingerprint()
	passkey := FindPasskey(own, signature.Key)
	if passkey != nil {
		check.generation = own.ProofGeneration(passkey.ID)
	}

	earlier, hasApproved := proposal.Passkeys[check.key]
	switch wrong := signature.Verify(want); {
	case wrong != nil:
		check.Refusal = wrong.Error()
	case passkey == nil:
		check.Refusal = "the officer's account no longer has this passkey"
	case check.generation == "":
		check.Refusal = "the passkey or the officer's account is suspended"
	case !policy.Takes(passkey) || policy.PasskeyDeviceBound && signature.IsSynced():
		check.Refusal = "the tenant's policy doesn't accept this passkey"
	case hasApproved && earlier != check.generation && want.Namespace == ActNamespace: // or the old signature could be sent again
		check.Refusal = "the passkey's approval of this proposal was ended, such as by a suspension: use another key, or propose it again"
	}
	return check, nil
}

// FindPasskey returns the account's passkey that has this public key and relying party, or nil if there is none. The
// account may be nil.
func FindPasskey(own *account.State, key sshpasskey.Key) *account.Passkey {
	if own == nil {
		return nil
	}
	for i := range own.Passkeys.List {
		if passkey := &own.Passkeys.List[i]; passkey.RPID == key.RPID && bytes.Equal(passkey.PublicKey, key.Point) {
			return passkey
		}
	}
	return nil
}

// logDetail returns the text for a vote's log entry that says which key signed, and why it was refused, if it was.
func (c SignatureCheck) logDetail() string {
	switch {
	case c.key == "":
		return ""
	case c.Refusal != "":
		return ", with the passkey " + c.key + ": " + c.Refusal
	case c.generation != "":
		return ", with the passkey " + c.key
	}
	return ", with the key " + c.key
}

// StandingApprovals returns the names of the signers whose approval of an open proposal still counts. An approval by
// passkey lapses when that passkey's earlier uses are invalidated, for example by a suspension, because a thief may
// have signed it. An approval also lapses if one of the accounts to reset turns out to be the signer's own.
func (s State) StandingApprovals(proposal *Proposal, deciders *Roster) (names []string, err error) {
	approved := proposal.Yes
	if proposal.Act.ResetAccounts != nil {
		approvers, err := s.Approvers(&proposal.Act)
		if err != nil {
			return nil, err
		}
		approved = slices.DeleteFunc(slices.Clone(approved), func(name string) bool { return approvers.Operator(name) == nil })
	}
	if len(proposal.Passkeys) == 0 {
		return approved, nil
	}

	for _, name := range approved {
		officer := deciders.Operator(name)
		if officer == nil {
			continue
		}
		check, err := s.CheckSignature(proposal, officer, &Decide{Approve: true, Signature: proposal.Signatures[name]})
		if err != nil {
			return nil, err
		}
		if check.Refusal == "" {
			names = append(names, name)
		}
	}
	return names, nil
}

// recordVote puts a vote in the place of the signer's earlier one, and drops the approvals that no longer count.
func (p *Proposal) recordVote(vote *Decide, check SignatureCheck, standing []string) {
	isSigner := func(name string) bool { return name == vote.Operator }
	for _, name := range p.Yes {
		if isSigner(name) || !slices.Contains(standing, name) {
			delete(p.Signatures, name)
		}
	}
	p.Yes, p.No = slices.DeleteFunc(slices.Clone(standing), isSigner), slices.DeleteFunc(slices.Clone(p.No), isSigner)
	if !vote.Approve {
		p.No = append(p.No, vote.Operator)
		return
	}
	p.Yes = append(p.Yes, vote.Operator)
	if p.Signatures == nil {
		p.Signatures = map[string][]byte{}
	}
	p.Signatures[vote.Operator] = vote.Signature
	if check.generation != "" {
		if p.Passkeys == nil {
			p.Passkeys = map[string]string{}
		}
		p.Passkeys[check.key] = check.generation
	}
}

// CanApprove reports whether o may approve an act: officers can't approve a ResetAccounts that names their own account.
// LinkAccounts is exempt, because a list of all people includes every officer. It compares only the account in the
// officer's entry; State.Approvers has the whole rule.
func (o Operator) CanApprove(act *Command) bool {
	reset := act.ResetAccounts
	return reset == nil ||
		!slices.ContainsFunc(reset.Accounts, func(a AccountReset) bool { return o.IsOwnerOf(a.Name) })
}

// CountApprovers counts who could approve an act, apart from those who have rejected it.
func (r *Roster) CountApprovers(act *Command, rejecters []string) (count int) {
	for _, operator := range r.Operators {
		if operator.CanApprove(act) && !slices.Contains(rejecters, operator.Name) {
			count++
		}
	}
	return count
}
