package helpdesk

import (
	"cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

// outcomes says what staff read for the outcomes of the log. Others have the words of package audit, and no advice.
var outcomes = map[string]struct{ name, advice string }{
	"accepted": {name: "Accepted"},
	"wrong": {"Wrong", "It may be a typo, another entry of the app, or a wrong clock. Have them set the phone's clock to automatic. " +
		"An app password that was removed looks the same."},
	"spent":             {"Used before", "Often a VPN client has saved a code. Have them remove it, and wait for the next code."},
	"expired":           {"Too late", "The code was right, but too old. Have them try again with a new one."},
	"ended":             {"Too late", "The sign-in was over. Have them begin again."},
	"locked":            {"Not compared: locked", "The account was locked then. Have them try again."},
	"suspended":         {"Right, but not allowed", "What they used was suspended, or the account takes only passkeys."},
	"not-yet":           {"Too early", "The pass or the recovery was still waiting."},
	"too-soon":          {"Too soon after the last code", "Have them wait a minute before they ask for another text message."},
	"too-many":          {"Too many", "No more codes could be sent. Have them use another second factor, or wait an hour."},
	"bad-signature":     {"Passkey or device refused", "Often it is another key, or a site that the policy lacks. Have them try their other key."},
	"refused-by-policy": {"Refused by the policy", "The policy may demand a passkey, or one with a PIN, or one that isn't synced."},
	"refused-by-rule":   {"Refused by an access rule", "See what the access rules say for this application."},
	"token-reused":      {"May be a copy", "A passkey's counter fell, or a browser's token came twice. Suspend that credential."},
	"out-of-scope":      {"Wrong service or network", "The app password is for another service or network. Have them make one for this service."},
	"step-up-needed":    {"Needs a second factor", "They tried a change. A temporary pass or an old sign-in isn't enough for that."},
	"not-invited":       {"Link no longer works", "They opened an invitation that was used, replaced or too old."},
	"invitation-waits":  {"Link doesn't work yet", "They opened the invitation during its wait."},
}

// attemptRow is an attempt as the person's page shows it.
type attemptRow struct {
	wire.Attempt
	What, Where, Result, Advice string
	IsAccepted                  bool
}

func describeAttempts(attempts []wire.Attempt) (rows []attemptRow) {
	for _, a := range attempts {
		outcome := outcomes[a.Outcome]
		row := attemptRow{
			Attempt: a, What: audit.DescribeOperation(a.Operation).Words, Where: cmp.Or(a.Service, a.Client),
			Result: cmp.Or(outcome.name, audit.DescribeOutcome(a.Outcome)), Advice: outcome.advice, IsAccepted: a.Outcome == wire.Accepted || a.Outcome == wire.Waived,
		}
		if a.Operation == audit.OpIssueToken {
			row.What, row.Advice = "Their session", "Have them open the application again."
			if a.Outcome == wire.Done {
				row.Result, row.Advice, row.IsAccepted = "Signed in", "", true
			}
		}
		if a.Pass {
			row.What = "Temporary pass"
		}
		rows = append(rows, row)
	}
	return rows
}
