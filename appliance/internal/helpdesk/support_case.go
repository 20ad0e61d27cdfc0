package helpdesk

import (
	"cmp"
	"net/url"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

// CallerChecks returns the choices for how the caller was verified, or nil if the form doesn't ask for a support case.
func (f *actForm) CallerChecks() []audit.CallerCheck {
	if !f.Proposes {
		return nil
	}
	return audit.CallerChecks
}

func readSupportCase(sent url.Values) wire.SupportCase {
	return wire.SupportCase{
		TicketNumber:     strings.ToUpper(strings.TrimSpace(sent.Get("ticket-number"))),
		CallerVerifiedBy: sent.Get("caller-verified-by"),
	}
}

// checkSupportCase returns a refusal unless officers can sign the form's support case.
func (f *actForm) checkSupportCase() error {
	c := f.SupportCase
	switch {
	case c.CallerVerifiedBy != "" && audit.DescribeCallerCheck(c.CallerVerifiedBy) == "":
		return badRequest("Choose from the list how you verified the caller.")
	case c.TicketNumber == "":
		return nil
	}

	if err := audit.CheckTicketNumber(c.TicketNumber); err != nil {
		return badRequest("The ticket number " + err.Error() + ". Correct it, or leave it empty.")
	}
	return nil
}

// ShowsSupportCase is true also for a request without one, if it could have one. Officers should see that it is absent.
func (p *proposalPage) ShowsSupportCase() bool {
	couldHaveOne := p.Resets != nil && p.policy.Officers != nil
	return couldHaveOne || p.SupportCase != (wire.SupportCase{})
}

// DescribeCallerCheck says how the caller was verified, or is empty if the request doesn't say.
func (p *proposalPage) DescribeCallerCheck() string {
	name := p.SupportCase.CallerVerifiedBy
	return cmp.Or(audit.DescribeCallerCheck(name), name)
}
