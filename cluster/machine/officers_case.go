package machine

import (
	"fmt"

	"strongroom.internal/cluster/audit"
)

// levelSupportCases is the feature level from which a proposal to officers can have a SupportCase.
const levelSupportCases = 9

// levelTicketForms is the feature level from which a ticket number needn't be plain: see audit.IsPlainTicketNumber.
const levelTicketForms = 10

// SupportCase says which call has led to a proposal to officers, as its proposer claims. Officers sign it, and the log
// records it. Each field is optional, and neither is free text.
type SupportCase struct {
	TicketNumber     string `cbor:"1,keyasint,omitempty"` // see audit.CheckTicketNumber
	CallerVerifiedBy string `cbor:"2,keyasint,omitempty"` // the name of one of audit.CallerChecks
}

// isSupportCaseAllowed reports whether a proposal has no support case, or a valid one that it may have.
func (q *Propose) isSupportCaseAllowed(state State) (bool, error) {
	c := q.SupportCase
	if c == nil {
		return true, nil
	}

	hasBadNumber := c.TicketNumber != "" && audit.CheckTicketNumber(c.TicketNumber) != nil
	hasBadCheck := c.CallerVerifiedBy != "" && audit.DescribeCallerCheck(c.CallerVerifiedBy) == ""
	if hasBadNumber || hasBadCheck || q.Act.OfficersTenant() == "" {
		return false, nil
	}
	return state.AtLeast(c.NeededLevel())
}

// NeededLevel returns the feature level from which a proposal can have this support case.
func (c *SupportCase) NeededLevel() uint32 {
	if c.TicketNumber != "" && !audit.IsPlainTicketNumber(c.TicketNumber) {
		return levelTicketForms
	}
	return levelSupportCases
}

// Text returns the lines that a support case adds to a proposal's text, between the roster and the act. They are
// signed, so never change them. c may be nil.
func (c *SupportCase) Text() (text string) {
	if c == nil {
		return ""
	}

	if c.TicketNumber != "" {
		text += "ticket number: " + c.TicketNumber + "\n"
	}
	if name := c.CallerVerifiedBy; name != "" {
		text += fmt.Sprintf("caller verified by: %s (%s)\n", name, audit.DescribeCallerCheck(name))
	}
	return text
}

// logDetail returns the parts that a support case adds to the details of log entries. c may be nil.
func (c *SupportCase) logDetail() string {
	if c == nil {
		return ""
	}

	var parts []string
	if c.TicketNumber != "" {
		parts = append(parts, audit.DetailTicketNumber+c.TicketNumber)
	}
	if c.CallerVerifiedBy != "" {
		parts = append(parts, audit.DetailCallerCheck+c.CallerVerifiedBy)
	}
	return joinDetails(parts...)
}
