package auditreport

import (
	"cmp"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

// supportCase is what the proposer of a change has told its officers about the call. Each field can be empty.
type supportCase struct{ ticketNumber, callerCheck string }

// supportCasePattern matches the end of a detail from which the authority was cut off.
var supportCasePattern = text.NewPattern(`(?:(?:^|, )` + audit.DetailTicketNumber + `([#A-Z0-9._/-]+))?` +
	`(?:(?:^|, )` + audit.DetailCallerCheck + `([a-z-]+))?$`)

// cutSupportCase takes the support case off the end of a detail from which the authority was cut off.
func cutSupportCase(detail string) (rest string, _ supportCase) {
	found := supportCasePattern.FindStringSubmatch(detail) // it matches an empty end too
	return detail[:len(detail)-len(found[0])], supportCase{ticketNumber: found[1], callerCheck: found[2]}
}

// readSupportCase returns the support case of an entry that opens a proposal.
func readSupportCase(e *audit.Entry) supportCase {
	return supportCase{
		ticketNumber: e.FindDetail(audit.DetailTicketNumber),
		callerCheck:  e.FindDetail(audit.DetailCallerCheck),
	}
}

// describeSupportCase returns clauses that continue a sentence about the approvers, or "".
func (c supportCase) describeSupportCase() (text string) {
	if c.ticketNumber != "" {
		text += "; ticket number " + c.ticketNumber
	}
	if c.callerCheck != "" {
		text += "; caller's identity: " + c.describeCallerCheck()
	}
	return text
}

func (c supportCase) describeCallerCheck() string {
	return cmp.Or(audit.DescribeCallerCheck(c.callerCheck), c.callerCheck)
}
