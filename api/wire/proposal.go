package wire

import "time"

// Proposal is a privileged operation for operators to approve. Nothing happens before enough of them have signed its text.
type Proposal struct {
	ID string `json:"id" example:"k3x7vq2m9d4tb8ws"`
	// The text that operators sign: `ssh-keygen -Y sign -n strongroom-act-v1`.
	Text string `json:"text"`
	// The text that they sign to reject it, with the namespace strongroom-reject-v1.
	RejectionText string `json:"rejection_text"`
	// The operator or officer who made it, and may withdraw it. Or helpdesk/ and the name of a help desk's key.
	ProposedBy string    `json:"proposed_by,omitzero" example:"alice"`
	OpenedAt   time.Time `json:"opened_at,omitzero"`
	ExpiresAt  time.Time `json:"expires_at,omitzero"`
	State      string    `json:"state" enum:"open,done,rejected,withdrawn,expired,failed"`
	// The account of the user at the help desk, as the help desk claims. It isn't signed.
	RequestedBy string `json:"requested_by,omitzero" example:"hal"`
	// The operation, if officers approve it and it has no link. The accounts have the names under which they are
	// stored.
	Resets *Resets `json:"resets,omitzero"`
	// The call that has led to it, if its proposer has named one. The text has it too.
	SupportCase SupportCase `json:"support_case,omitzero"`
	// Why it failed.
	Outcome string `json:"outcome,omitzero" example:"conflict"`
	// For a change of the operators: those who stay and haven't signed, while too few of them have.
	Awaits []string `json:"awaits,omitzero"`
	// How many operators must approve it.
	Needed     int      `json:"needed"`
	ApprovedBy []string `json:"approved_by,omitzero"`
	RejectedBy []string `json:"rejected_by,omitzero"`
	// The signatures of those in approved_by, in that order, for ssh-keygen -Y verify. A list of proposals omits them.
	Signatures []string `json:"signatures,omitzero"`
	// The TPM of the joining node has signed which image the node has booted. `strongroom proposal show` verifies that.
	BootProof []byte `json:"boot_proof,omitzero"`
	// After a part of a list of links was sent: its accounts that are missing the id. They are gone, or have another id
	// than the link replaces, or another account has theirs.
	Unlinked []string `json:"unlinked,omitzero"`
	// For a new proposal: the ids of its proposer's open ones that the node has dropped to make room for it.
	Displaced []string `json:"displaced,omitzero"`
	// The secret of a new webhook. It is shown once, to the operator who proposes it.
	Secret Secret `json:"secret,omitzero"`
}

// Proposals are those that are open, and those that closed in the last 30 days.
type Proposals struct {
	Proposals []Proposal `json:"proposals"`
}

// Ballot is an operator's signed answer to a proposal.
type Ballot struct {
	Approve bool `json:"approve"`
	// As ssh-keygen writes it. An officer's can be that of a passkey: see "Verify officer approvals" in audit-tools.md.
	Signature string `json:"signature" maxLength:"4096"`
}

// Roster is the operators, and how many of them must approve a proposal.
type Roster struct {
	Operators []Operator `json:"operators" minItems:"1" maxItems:"9"`
	Approvals int        `json:"approvals" minimum:"1" maximum:"8"`
}

// Operator is an administrator who can sign proposals.
type Operator struct {
	Name string `json:"name" minLength:"1" maxLength:"64" example:"alice"`
	// An SSH public key: Ed25519 or P-256, also of a FIDO key.
	Key string `json:"key" maxLength:"1024" example:"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIC..."`
}

// OperatorKeyUse says when an operator last signed a session or a vote with their present key.
type OperatorKeyUse struct {
	Name string `json:"name" example:"alice"`
	// The cluster records one use for each day in UTC. Absent if it knows of none.
	LastUsedAt time.Time `json:"last_used_at,omitzero"`
	// When the key was added, or when the cluster began to record the uses of an older key.
	RecordedSince time.Time `json:"recorded_since,omitzero"`
	// Whether the record goes back to when the key was added, and has no use.
	NeverUsed bool `json:"never_used,omitzero"`
}
