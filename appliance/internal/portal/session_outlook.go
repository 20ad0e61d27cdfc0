package portal

import (
	"cmp"
	"context"
	"net/http"

	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/letters"
)

// readOutlook finds what an enrolment changes for an account's owner. Show it to nobody else: it names the gateways, and
// says whether a password alone opens them.
func (p *accessRules) readOutlook(ctx context.Context, account string) access.Outlook {
	if account == "" { // the browser has no enrolment
		return access.Outlook{}
	}

	outlook := p.gate.ReadOutlook(ctx, p.gateways, account)
	p.setShownNames(outlook.Waits)
	return outlook
}

// setShownNames replaces the ids of OpenID clients by the names that users know.
func (p *accessRules) setShownNames(waits []access.Wait) {
	for i, wait := range waits {
		waits[i].Application = cmp.Or(p.findApplication(wait.Application).ShownName, wait.Application)
	}
}

// readOutlookAfterEnrolment is readOutlook, and also checks whether the user needs a new password.
// They may not know yet, because an invitation works without one.
func (p *accessRules) readOutlookAfterEnrolment(ctx context.Context, account string) access.Outlook {
	outlook := p.readOutlook(ctx, account)
	outlook.NeedsNewPassword = account != "" && p.gate.NeedsNewPassword(ctx, account)
	outlook.CanChangePassword = p.offersNewPassword
	return outlook
}

// describeAfterEnrolment returns the paragraphs for the last page of an enrolment.
func (p *accessRules) describeAfterEnrolment(r *http.Request, account string) []string {
	return letters.DescribeAfterEnrolment(p.languageOf(r), p.readOutlookAfterEnrolment(r.Context(), account))
}
