package helpdesk

import (
	"context"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// Mails quote names, so that none can pass for more of our text.

// composeProposalMail has no recipient yet. It has the signed text, because a passkey can't show what it signs.
func (d *Desk) composeProposalMail(row proposalRow) mail.Message {
	return mail.Message{
		Subject: fmt.Sprintf("%s: please decide: %s, %q", d.Portal.Company, row.What, row.Whose),
		Body: fmt.Sprintf(`%q asks the officers for this: %s, %q.
Make sure who is calling before you approve. The request ends on %s.

%s

You would sign this text. Compare it with the one on that page:

%s

With an SSH key: strongroom proposal approve %s
`, row.Asker, row.What, row.Whose, formatTime(row.ExpiresAt), d.URL+row.Path, strings.TrimSpace(row.Text), row.ID),
	}
}

// composeHandoverMail needs a handover with an address. A link has the portal's mail, in the person's language.
func (d *Desk) composeHandoverMail(ctx context.Context, x *issued) (m mail.Message) {
	if x.act == actPass {
		m = d.composePassMail(x)
	} else {
		var expires time.Time // the mail of a reset has none
		if x.act == actInvite {
			expires = x.ExpiresAt
		}
		to := letters.Addressee{Login: x.owner.Login(), Name: x.owner.Person.DisplayName, Language: x.owner.Person.Language}
		gate := access.Gate{Cluster: d.Keys.Verifier, Directory: d.Directory}
		to.Outlook = gate.ReadOutlook(ctx, d.Portal.Gateways, x.account)
		m = d.Portal.InvitationMail(d.deriveLink(x.handover), to, expires)
	}
	m.To, m.Key, m.Bulk = x.address, "owner "+x.proposal, false
	return m
}

func (d *Desk) composePassMail(x *issued) mail.Message {
	return mail.Message{
		Subject: d.Portal.Company + ": your temporary pass",
		Body: fmt.Sprintf(`Hello,

%s is writing to you about your account %q.

Sign in with your password, and type one of these codes in the place of your phone's. Each works once, from %s until %s.
If the VPN has one field for both, type your password, a comma, and the code.

%s

They are for you alone: don't pass them on.

Need help? Ask %s.
`, d.Portal.Company, x.owner.Login(), formatTime(x.ReadyAt), formatTime(x.ExpiresAt), strings.Join(d.derivePass(x.handover), "\n"), d.Portal.Help),
	}
}
