package machine

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// Proposal is a privileged operation, called an act, with its M-of-N approval by operators or officers. They sign Text,
// which each node derives itself from the act and from the state that the act changes.
type Proposal struct {
	ID      string       `cbor:"1,keyasint"`
	Opened  account.Time `cbor:"2,keyasint"`
	Until   account.Time `cbor:"3,keyasint"`
	Act     Command      `cbor:"4,keyasint"` // its kind; the rest is empty
	Text    string       `cbor:"5,keyasint"`
	Roster  uint32       `cbor:"6,keyasint,omitempty"` // Roster.Number
	Needed  int          `cbor:"7,keyasint"`           // how many must approve
	Yes     []string     `cbor:"8,keyasint,omitempty"` // operators
	No      []string     `cbor:"9,keyasint,omitempty"`
	Ended   account.Time `cbor:"10,keyasint,omitempty"`
	Outcome string       `cbor:"11,keyasint,omitempty"` // of the act, or Rejected
	By      string       `cbor:"12,keyasint"`           // the operator, officer or help desk that opened it

	Signatures map[string][]byte `cbor:"13,keyasint,omitempty"` // of the operators in Yes
	Node       string            `cbor:"14,keyasint,omitempty"` // Propose.Node

	AwaitedLinks *[sha256.Size]byte `cbor:"15,keyasint,omitempty"` // once a ContinueLinks was done: see NextLinks

	// Passkeys has the fingerprint of each passkey that has ever approved it, with the generation of its proofs at that time.
	Passkeys    map[string]string `cbor:"16,keyasint,omitempty"`
	RequestedBy string            `cbor:"17,keyasint,omitempty"` // Propose.RequestedBy

	// Shortened is by how much clock corrections have moved its expiry before Until, which is signed and can't change.
	Shortened account.Time `cbor:"18,keyasint,omitempty"`

	SupportCase *SupportCase `cbor:"19,keyasint,omitempty"` // Propose.SupportCase
}

// Outcomes of proposals whose act isn't carried out.
const (
	Rejected  = "rejected"  // too few operators are left to approve it
	Withdrawn = "withdrawn" // by the operator who opened it
)

// Bounds of proposals.
const (
	MaxProposalLife = 7 * dayLength
	maxProposals    = 16             // of one operator at one node; more push out their oldest ones
	keepProposals   = 30 * dayLength // after their end
	maxActText      = 16 << 10
)

// SSH signature namespaces for approving and for rejecting a proposal. A rejection has another one, so that nobody can
// turn a no into a yes.
const (
	ActNamespace    = "strongroom-act-v1"
	RejectNamespace = "strongroom-reject-v1"
)

// operatorAct is a privileged operation: a kind of Command that needs approval by operators. Once the cluster has a
// list of operators, it takes effect only through an approved Proposal.
type operatorAct interface {
	kind
	// textLines describes the change, for the text that operators sign. A line that replaces something names the old value too.
	textLines(state State) ([]string, error)
	// changedRecord names the record that the act changes. Once it is done, all other open proposals about this record end:
	// their signatures would be good again if the act were undone.
	changedRecord() string
}

func (a *AdmitClient) changedRecord() string   { return clientPrefix + a.Identity }
func (q *SuspendClient) changedRecord() string { return clientPrefix + q.Identity }
func (q *SuspendTenant) changedRecord() string { return tenantPrefix + q.Tenant }
func (p *SetPolicy) changedRecord() string     { return policyPrefix + p.Tenant }
func (w *SetWebhook) changedRecord() string    { return webhookKey(w.Tenant, w.Destination) }
func (a *ApproveNode) changedRecord() string   { return memberPrefix + a.Member.ID }
func (r *Retire) changedRecord() string        { return memberPrefix + r.ID }
func (q *SetRoster) changedRecord() string     { return rosterRecord }
func (w *SetWitnesses) changedRecord() string  { return witnessesRecord }
func (r *SetRetention) changedRecord() string  { return retentionRecord }
func (p *Prune) changedRecord() string         { return prunedPrefix + p.Tree }
func (q *RotateKey) changedRecord() string     { return orderPrefix + versionOrderName(q.Version) }
func (q *RetireKey) changedRecord() string     { return orderPrefix + retireOrderName(q.Version) }

// restrictingAct is a privileged operation that can be exempt from M-of-N approval. One operator's approval is enough
// if onlyRestricts reports that it only takes permissions away, and destroys nothing.
type restrictingAct interface {
	operatorAct
	onlyRestricts(state State) (bool, error)
}

// Proposals returns all stored proposals: the open ones, and those that have ended recently.
func (s State) Proposals() (all []Proposal, err error) {
	err = scanRecords(s, proposalPrefix, func(_ string, p Proposal) { all = append(all, p) })
	return all, err
}

// Proposal returns the proposal with this id.
func (s State) Proposal(id string) (proposal Proposal, found bool, err error) {
	return readRecord[Proposal](s, proposalPrefix+id)
}

// RejectionText is what an operator signs to reject the proposal.
func (p *Proposal) RejectionText() string {
	return fmt.Sprintf("strongroom reject v1\nid: %s\nact: SHA-256 %x\n", p.ID, sha256.Sum256([]byte(p.Text)))
}

// textToSign is what operators read and sign to approve.
func (p *Proposal) textToSign(state State, act operatorAct) (string, error) {
	info, _, err := state.Cluster()
	if err != nil {
		return "", err
	}
	lines, err := act.textLines(state)
	if err != nil {
		return "", err
	}
	b := fmt.Appendf(nil, "strongroom act v1\ncluster: %s\nid: %s\nuntil: %s\nroster: %d\n",
		info.ID, p.ID, rfc3339(p.Until), p.Roster)
	b = append(b, p.SupportCase.Text()...)
	for _, line := range lines {
		b = append(append(b, line...), '\n')
	}
	return string(b), nil
}

// fitsIntoProposal says whether the text of an act is short enough.
func fitsIntoProposal(state State, act operatorAct) (bool, error) {
	const head = 256 // the lines that each proposal has
	lines, err := act.textLines(state)
	return measureActText(strings.Join(lines, "\n")) <= maxActText-head, err
}

// measureActText returns the size of a proposal's text that counts against maxActText. Lines about access rules don't
// count: the size of a command limits them, and half a list of rules would be unsafe.
func measureActText(text string) (size int) {
	for line := range strings.Lines(text) {
		isOfRules := strings.HasPrefix(line, "rules.") || strings.HasPrefix(line, "groups.")
		if !isOfRules && !strings.HasPrefix(line, "rule_exemptions: ") {
			size += len(line)
		}
	}
	return size
}

// Propose opens a proposal. It gives no power: only signatures do.
type Propose struct {
	ID    string       `cbor:"1,keyasint"`
	Until account.Time `cbor:"2,keyasint"`
	Act   Command      `cbor:"3,keyasint"` // its kind; the rest is empty
	By    string       `cbor:"4,keyasint"` // the operator or officer who opens it, or HelpdeskPrefix and a name
	// Node is the node that vouches for By, since nobody has signed yet. It is empty in commands of earlier releases.
	Node string `cbor:"5,keyasint,omitempty"`
	// RequestedBy is the account of the person at a help desk, as the desk claims.
	RequestedBy string `cbor:"6,keyasint,omitempty"`
	// SupportCase is nil if the proposer names none. It needs levelSupportCases.
	SupportCase *SupportCase `cbor:"7,keyasint,omitempty"`
}

// check validates the command, and that the proposal can be decoded once it is stored. The stored form has fields that
// a command may omit, so it can be nested more deeply.
func (q *Propose) check(node string) error {
	if err := Decode(Encode(Proposal{Act: q.Act}), &Proposal{}); err != nil {
		return fmt.Errorf("the proposed operation couldn't be read back if it were stored: %w", err)
	}
	if len(q.RequestedBy) > account.MaxAccount {
		return errors.New("the name of the person at the help desk is too long")
	}
	if q.Node == "" {
		return nil
	}
	return checkIsSender(q.Node, node)
}

// proposalIDPattern matches the ids that nodes draw. Other texts could hide something from the people who read them.
var proposalIDPattern = regexp.MustCompile("^[a-z2-7]{16}$")

func (q *Propose) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "propose-act", subject: q.ID}, outcome: account.RefusedByPolicy,
	}
	state := State{tx}
	act, isAct := q.Act.kind().(operatorAct)
	roster, found, err := state.Deciders(&q.Act)
	if err != nil {
		return result, err
	}
	isHelpdesk, err := q.isAllowedForHelpdesk(state)
	if err != nil || !found || !isAct || !proposalIDPattern.MatchString(q.ID) ||
		q.Until <= now || q.Until > now+MaxProposalLife ||
		roster.Operator(q.By) == nil && !isHelpdesk || q.Act.check() != nil {
		result.subject = ""
		return result, err
	}

	// The text describes only one act, so a second one would be approved unseen.
	if sure, err := state.AtLeast(levelOneActPerProposal); err != nil || sure && len(q.Act.kinds()) > 1 {
		return result, err
	}
	if early, err := q.Act.ApproveNode.hasLabelsTooEarly(state); err != nil || early {
		return result, err
	}
	if early, err := q.Act.hasOfficersTooEarly(state); err != nil || early {
		return result, err
	}
	if isUnproved, err := q.Act.Prune.lacksProof(state); err != nil || isUnproved {
		return result, err
	}
	if isAllowed, err := q.isSupportCaseAllowed(state); err != nil || !isAllowed {
		return result, err
	}
	all, err := state.Proposals()
	if err != nil {
		return result, err
	}

	proposal := Proposal{
		ID: q.ID, By: q.By, Node: q.Node, Opened: now, Until: q.Until, Act: q.Act, RequestedBy: q.RequestedBy,
		SupportCase: q.SupportCase,
	}
	proposal.Roster, proposal.Needed = roster.Number, roster.Approvals
	if restricting, ok := act.(restrictingAct); ok {
		alone, err := restricting.onlyRestricts(state)
		if err != nil {
			return result, err
		}
		if alone {
			proposal.Needed = 1
		}
	}
	if proposal.Text, err = proposal.textToSign(state, act); err != nil || measureActText(proposal.Text) > maxActText {
		return result, err
	}
	// The text can have what others may not read, such as the path of a URL. The log is public.
	what, _, _ := strings.Cut(proposal.Text[strings.Index(proposal.Text, "\nact: ")+1:], "\n")
	result.detail = fmt.Sprintf("%s, text sha256 %x", what, sha256.Sum256([]byte(proposal.Text)))
	about, err := q.Act.ResetAccounts.logAccounts(state)
	if err != nil {
		return result, err
	}
	result.detail = joinDetails(result.detail, about, proposal.SupportCase.logDetail())

	// Signatures stay in Raft's log. Under an id that was used, somebody could send them again.
	spent, err := tx.Get([]byte(spentPrefix + proposal.ID))
	if err != nil {
		return result, err
	}
	if spent != nil || slices.ContainsFunc(all, func(o Proposal) bool { return o.ID == proposal.ID }) {
		result.outcome = account.Exists
		return result, nil
	}

	gone := proposalsToEvict(all, &proposal, now)
	result.outcome = account.Done
	result.write = func() {
		for _, other := range gone {
			tx.Delete([]byte(proposalPrefix + other.ID))
			if len(other.Yes)+len(other.No)+len(other.Passkeys) > 0 { // who says no may have said yes before
				tx.Set([]byte(spentPrefix+other.ID), Encode(true))
			}
		}
		tx.Set([]byte(proposalPrefix+proposal.ID), Encode(proposal))
	}
	return result, nil
}

// proposalsToEvict returns the stored proposals to delete when next is opened: those that ended long ago, and those
// that exceed the quota of next's proposer at next's node. Within that quota the oldest go first, and open ones that
// have approvals go last. Because quotas are per proposer and node, nobody can evict another person's proposals, and no
// node can evict those that were opened at another node.
func proposalsToEvict(all []Proposal, next *Proposal, now account.Time) (gone []Proposal) {
	slices.SortFunc(all, func(a, b Proposal) int {
		return cmp.Or(b.worthKeeping(now)-a.worthKeeping(now), cmp.Compare(b.Opened, a.Opened))
	})
	own := 1
	for _, proposal := range all {
		same := proposal.competesWith(next)
		if same {
			own++
		}
		if !proposal.Open(now) && max(proposal.Ended, proposal.Expiry()) < now-keepProposals ||
			same && own > next.places() {
			gone = append(gone, proposal)
		}
	}
	return gone
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Open says whether operators can still decide.
func (p *Proposal) Open(now account.Time) bool { return p.Outcome == "" && now < p.Expiry() }

// Expiry returns the time at which the proposal expires.
func (p *Proposal) Expiry() account.Time { return p.Until - p.Shortened }
