package machine

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// Decide is an operator's or officer's signed vote on a proposal. The approval that completes the quorum also carries
// out the act.
type Decide struct {
	ID        string `cbor:"1,keyasint"`
	Operator  string `cbor:"2,keyasint"`
	Approve   bool   `cbor:"3,keyasint,omitempty"`
	Signature []byte `cbor:"4,keyasint"`
	// Withdraw ends the operator's own proposal. It is a rejection, with the same signature.
	Withdraw bool `cbor:"5,keyasint,omitempty"`
}

func (q *Decide) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "reject-act", subject: q.ID, detail: "by " + q.Operator}}
	if q.Approve {
		result.operation = "approve-act"
	}
	state := State{tx}
	proposal, found, err := state.Proposal(q.ID)
	if err != nil {
		return result, err
	}
	roster, _, err := state.Deciders(&proposal.Act)
	if err != nil {
		return result, err
	}
	approvers, err := state.Approvers(&proposal.Act)
	if err != nil {
		return result, err
	}

	operator := roster.Operator(q.Operator)
	switch {
	case !found:
		result.outcome = account.NotFound
	case !proposal.Open(now) || proposal.Roster != roster.Number:
		result.outcome = account.Ended
	case operator == nil:
		result.outcome = account.NotEligible
	case q.Withdraw && (q.Approve || proposal.By != q.Operator):
		result.outcome = account.NotEligible
	case q.Approve && slices.Contains(proposal.No, q.Operator):
		// somebody could send an approval again that was taken back
		result.outcome = account.Ended
	case q.Approve && approvers.Operator(q.Operator) == nil:
		result.outcome = account.NotEligible
	default:
		result.outcome = account.Done
	}
	if result.outcome != account.Done {
		return result, nil
	}

	check, err := state.CheckSignature(&proposal, operator, q)
	if result.detail += check.logDetail(); err != nil || check.Refusal != "" {
		result.outcome = account.BadSignature
		return result, err
	}

	standing, err := state.StandingApprovals(&proposal, &roster)
	if err != nil {
		return result, err
	}
	proposal.recordVote(q, check, standing)
	missingProofs, _, err := state.MissingKeyProofs(&proposal)
	if err != nil {
		return result, err
	}

	var done decision
	var over []Proposal // since the act is done
	switch {
	case len(proposal.Yes) >= proposal.Needed && missingProofs == 0:
		if done, err = proposal.executeAct(tx, now); err != nil {
			return result, err
		}
		if done.outcome == account.Done {
			if over, err = proposal.conflictingProposals(state, now); err != nil {
				return result, err
			}
		}
		proposal.Outcome, proposal.Ended, result.outcome = done.outcome.String(), now, done.outcome
		result.detail += fmt.Sprintf("; approved by %q", proposal.Yes)
		result.moreEntries, result.accounts = append([]entryDraft{done.entryDraft}, done.moreEntries...), done.accounts
	case q.Withdraw:
		proposal.Outcome, proposal.Ended = Withdrawn, now
	case approvers.CountApprovers(&proposal.Act, proposal.No) < proposal.Needed:
		proposal.Outcome, proposal.Ended = Rejected, now
	}

	uptime, hasTimestamps, err := readRecord[Uptime](state, uptimeRecord)
	if err != nil {
		return result, err
	}
	writeKeyUse, err := planVoteAsKeyUse(tx, &proposal, *operator, now)
	if err != nil {
		return result, err
	}
	result.write = func() {
		writeKeyUse()
		if hasTimestamps && proposal.isDoneByOperators(&roster) {
			tx.Set([]byte(uptimeRecord), Encode(uptime.addApproval(now)))
		}
		if done.write != nil {
			done.write()
			if act, ok := proposal.Act.kind().(orderedAct); ok {
				order := proposal
				order.Shortened = 0 // a safe of an earlier release can't decode it
				tx.Set([]byte(orderPrefix+act.orderName(proposal.Roster)), Encode(order))
			}
		}
		for _, other := range over {
			other.Outcome, other.Ended = account.Conflict.String(), now
			tx.Set([]byte(proposalPrefix+other.ID), Encode(other))
		}
		tx.Set([]byte(proposalPrefix+proposal.ID), Encode(proposal))
	}
	return result, nil
}

// conflictingProposals returns the other open proposals that end once this one is done: those about the same record,
// and after a StopDeleting all that give up log entries.
func (p *Proposal) conflictingProposals(state State, now account.Time) ([]Proposal, error) {
	all, errProposals := state.Proposals()
	stopsAll, errLevel := state.AtLeast(levelStopCoversPrunes)
	isHold := stopsAll && p.Act.StopDeleting != nil
	changed := p.changedRecords()

	return slices.DeleteFunc(all, func(other Proposal) bool {
		if other.ID == p.ID || !other.Open(now) {
			return true
		}
		isHeld := isHold && (other.Act.Prune != nil || other.Act.KeepCopiesFrom != nil)
		isChanged := func(record string) bool { return slices.Contains(changed, record) }
		return !isHeld && !slices.ContainsFunc(other.changedRecords(), isChanged)
	}), errors.Join(errProposals, errLevel)
}

// changedRecords names the records that the act changes.
func (p *Proposal) changedRecords() []string {
	records := []string{p.Act.kind().(operatorAct).changedRecord()}
	if many, ok := p.Act.kind().(*ExtendClients); ok {
		for _, term := range many.Clients {
			records = append(records, clientPrefix+term.Identity)
		}
	}
	if setup, ok := p.Act.kind().(*SetUpTenant); ok {
		for _, part := range setup.parts() {
			records = append(records, part.changedRecord())
		}
	}
	return records
}

// executeAct decides an approved act. The outcome is Conflict if its text would now differ from the signed one, because
// operators must have seen the values that it replaces.
func (p *Proposal) executeAct(tx Tx, now account.Time) (decision, error) {
	act := p.Act.kind().(operatorAct)
	text, err := p.textToSign(State{tx}, act)
	if err != nil {
		return decision{}, err
	}
	result, err := act.decide(tx, now)
	if text != p.Text {
		result.outcome, result.write, result.accounts = account.Conflict, nil, nil
	}
	if err == nil {
		err = p.addAuthority(State{tx}, &result)
	}
	return result, err
}
