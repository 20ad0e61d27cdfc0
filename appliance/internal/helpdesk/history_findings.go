package helpdesk

import (
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/cluster/audit"
)

// diagnoseDenials reports the newest “That Wasn't Me”, or else the newest “Don't Allow”.
func diagnoseDenials(h history) []finding {
	if len(h.Denials) == 0 {
		return nil
	}

	denial, answer, ask := h.Denials[0], "Don't Allow", "Ask whether that sign-in was theirs. If not, have them"
	if i := slices.IndexFunc(h.Denials, func(r historyRow) bool { return r.Reason == audit.ReasonNotMe }); i >= 0 {
		denial, answer, ask = h.Denials[i], "That Wasn't Me", "Have them"
	}

	where := denial.Where
	if denial.Place != "" {
		where += " from " + denial.Place
	}
	text := fmt.Sprintf("On %s, they answered “%s” to a sign-in at %s.", formatTime(denial.At), answer, where)

	var count int64
	for _, row := range h.Denials {
		count += row.Count
	}
	if count > 1 {
		text += fmt.Sprintf(" They have denied %d sign-ins in the last seven days.", count)
	}

	// The device's name comes last, because its owner chooses it.
	advice := h.adviseOnWarning(ask+" change their password now.") +
		" The answer came from the device “" + denial.CredentialName + "”."
	return []finding{{Text: text, Advice: advice}}
}

func diagnoseGaps(h history) []finding {
	if !h.IsIncomplete {
		return nil
	}
	return []finding{{
		Text:   "Sign-ins and denials may be missing from this page.",
		Advice: "Load it again. If this stays, tell the operators: a node can't search its log.",
	}}
}

// findLastAttempt returns the newest row, be it a sign-in or another refusal.
func (h history) findLastAttempt() (last historyRow, isFound bool) {
	for _, rows := range [][]historyRow{h.SignIns, h.OtherRefusals} {
		if len(rows) > 0 && (!isFound || rows[0].Entry > last.Entry) {
			last, isFound = rows[0], true
		}
	}
	return last, isFound
}

// endsWithDenial reports whether the last attempt is one that diagnoseDenials covers.
func (h history) endsWithDenial() bool {
	last, _ := h.findLastAttempt()
	return len(h.Denials) > 0 && h.Denials[0].Entry == last.Entry
}

// diagnoseLastAttempt is for somebody whom nothing keeps out. Many failures never reach the cluster, so the last attempt that
// it knows may not be the one that the person calls about.
func diagnoseLastAttempt(s situation, h history) finding {
	unseen := "This page doesn't show a try without a code, with a wrong or expired password, or with another name."
	if s.Account.Waiver == nil {
		unseen += " A VPN with one field needs the password and then the code. " +
			"A pass or a backup code fails there without a comma before it."
	}

	last, isFound := h.findLastAttempt()
	if !isFound {
		return finding{Text: "No attempt of theirs is recorded lately.", Advice: unseen}
	}

	text := fmt.Sprintf("Their last recorded attempt, at %s on %s, ", last.Where, formatTime(last.At))
	if !last.IsRefused() {
		return finding{Text: text + "was accepted.", Advice: unseen}
	}

	advice := "They may have tried again since. " + unseen
	if cure := adviseOnRefusal(s, last); cure != "" {
		advice = cure + " " + advice
	}
	return finding{Text: text + "has failed. " + last.Outcome + ".", Advice: advice}
}

// adviseOnRefusal returns "" if there is nothing to add to the row.
func adviseOnRefusal(s situation, r historyRow) string {
	hasClock := func(k wire.Credential) bool {
		return credential.IsActive(k) && mayBeOnPhone(k) && (k.Kind == wire.KindAuthenticator || k.Kind == wire.KindDevice)
	}

	switch {
	case r.isUntrustedBrowser():
		return "That keeps nobody out: they are asked for a second factor instead."
	case r.Rule != "":
		return adviceByReason["refused-by-rule"]
	case r.Operation == audit.OpIssueToken:
		return "Their session didn't count there. Have them open the application again."
	case r.Factor == "pass" && r.Reason == wire.Expired:
		return "Their temporary pass has ended."
	case r.Factor == "app_password" && (r.Reason == wire.Wrong || r.Reason == wire.Expired):
		return "The app password is mistyped, has expired, or was removed. Have them make a new one."
	case r.Reason != wire.Wrong:
		return adviceByReason[r.Reason]
	case r.Factor == audit.FactorPasskey, r.Factor == "device":
		return "It may have been removed from their account. Have them use another second factor."
	case r.Factor == "backup_code":
		return "It may be a typo, a code that was used before, or one of an older set."
	case r.Factor == "code" && s.hasFactor(hasClock):
		return "It may be a typo, another entry of the app, or a wrong clock. Have them set the phone's clock to automatic."
	}
	return "It may be a typo, or an old code."
}

var adviceByReason = map[string]string{
	"spent":             "Often a VPN client has saved a code. Have them remove it, and wait for the next code.",
	"repeated":          "Often a VPN client has saved a code. Have them remove it.",
	"expired":           "The code was right, but too old. Have them try again with a new one.",
	"ended":             "The sign-in was over. Have them begin again.",
	"locked":            "The account was locked then. Have them try again.",
	"suspended":         "The account or what they used was suspended then, or the account takes only passkeys.",
	"not-yet":           "The pass or the recovery was still waiting.",
	"too-soon":          "Have them wait a minute before they ask for another text message.",
	"too-many":          "They reached a limit, as on text messages. Have them use another factor, or wait an hour.",
	"bad-signature":     "Often it is another key, or a site that the policy lacks. Have them try their other key.",
	"refused-by-policy": "The policy may demand a passkey, or one with a PIN, or one that isn't synced.",
	"refused-by-rule":   "See what the access rules say for this application.",
	"not-in-group":      "If they should have access, add them to one of the application's groups in the directory.",
	"broken-group":      "Tell the operators: the connector's log names the group.",
	"no-factor":         "They had none then. Have them try again.",
	"no-method":         "Have them add a second factor that this application takes. A VPN takes no passkey.",
	"token-reused":      "A passkey's counter fell, or a browser's token came twice. Suspend that credential.",
	"out-of-scope":      "The app password is for another service or network. Have them make one for this service.",
	"step-up-needed":    "They tried a change. A temporary pass or an old sign-in isn't enough for that.",
	"not-invited":       "They opened an invitation that was used, replaced or too old.",
	"invitation-waits":  "They opened the invitation during its wait.",
}
