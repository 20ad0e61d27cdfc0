package helpdesk

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/cluster/audit"
)

// history is what the log says of a person lately. Each list has the newest first.
type history struct {
	SignIns []historyRow // the rows of the auditor's report
	Denials []historyRow // of the last days, except those that the owner has called a mistake
	// OtherRefusals aren't sign-ins, but explain calls too: a text that wasn't sent, or a link that no longer works.
	OtherRefusals []historyRow

	IsIncomplete, IsTruncated, AreRefusalsTruncated bool // as in wire.History

	WrongCodes     *wire.Warning // the newest one of the last days, or nil
	WarnedAt       time.Time     // of that warning or the last denial, whichever is later; zero: there is neither
	HasNewPassword bool          // since then
	NewPasswordAt  time.Time     // zero unless the directory shows it
	IsDismissed    bool          // the owner has dismissed the last warning
}

// historyRow is an admission or a refusal, in the words that staff read.
type historyRow struct {
	wire.PastSignIn
	Where, Proof, Outcome string
	CredentialName        string // empty: the log names none, or Proof says it all
	Detail                string // why a passkey was refused
}

// IsRefused reports whether the person was turned away.
func (r historyRow) IsRefused() bool { return r.Result == string(audit.SignInRefused) }

// isUntrustedBrowser reports whether a browser has sent a cookie that no longer counts. Nobody has typed anything wrong then.
func (r historyRow) isUntrustedBrowser() bool {
	return r.Operation == "verify-browser" && (r.Reason == wire.Wrong || r.Reason == wire.Expired)
}

// readHistory describes the history of a subject who has an account.
func (s subject) readHistory() history {
	var others []wire.PastSignIn
	for _, attempt := range s.Account.Attempts {
		if isOtherRefusal(attempt) {
			others = append(others, convertRefusal(attempt))
		}
	}

	logged := cmp.Or(s.Account.History, &wire.History{Incomplete: true})
	h := history{
		SignIns: s.describeRows(logged.SignIns), Denials: s.describeRows(listAlarmingDenials(logged.Denials)),
		OtherRefusals: s.describeRows(others), IsIncomplete: logged.Incomplete,
		IsTruncated: logged.Truncated, AreRefusalsTruncated: logged.RefusalsTruncated,
	}
	h.addWarnings(s)
	return h
}

// addWarnings finds the time of the subject's last warning, and whether a new password or a dismissal has followed.
func (h *history) addWarnings(s subject) {
	if h.WrongCodes = findWrongCodes(s.Account); h.WrongCodes != nil {
		h.WarnedAt = h.WrongCodes.At
	}
	if len(h.Denials) > 0 && h.Denials[0].At.After(h.WarnedAt) {
		h.WarnedAt = h.Denials[0].At
	}

	if !h.WarnedAt.IsZero() && s.Person != nil && s.Person.PasswordChangedAt().After(h.WarnedAt) {
		h.NewPasswordAt = s.Person.PasswordChangedAt()
	}
	h.HasNewPassword = !h.NewPasswordAt.IsZero() || len(s.Account.Warnings) > 0 && s.Account.Warnings[0].Cleared
	h.IsDismissed = len(s.Account.Warnings) > 0 && s.Account.Warnings[0].Dismissed
}

func listAlarmingDenials(denials []wire.PastSignIn) []wire.PastSignIn {
	return slices.DeleteFunc(slices.Clone(denials), func(x wire.PastSignIn) bool { return x.Reason == audit.ReasonMistake })
}

func canAdmitOrRefuse(operation string) bool {
	isProof := audit.DescribeOperation(operation).Kind == audit.KindSignIn
	return isProof || operation == "begin-sign-in" || operation == audit.OpIssueToken
}

// isOtherRefusal reports whether an attempt was refused, and isn't a sign-in.
func isOtherRefusal(a wire.Attempt) bool {
	if a.Outcome == "rules-changed" { // the connector has asked again
		return false
	}
	return !canAdmitOrRefuse(a.Operation) && strings.HasPrefix(audit.DescribeOutcome(a.Outcome), "Refused")
}

func convertRefusal(a wire.Attempt) wire.PastSignIn {
	x := wire.PastSignIn{
		At: a.At, Application: a.Service, Count: 1, Place: a.Place, Operation: a.Operation, Client: a.Client, Entry: a.Entry,
		Result: string(audit.SignInRefused), Reason: a.Outcome,
	}
	if a.Pass {
		x.Factor = "pass"
	}
	return x
}

// describeRows gives rows the words of the auditor's report, and credentials the names that their owner sees.
func (s subject) describeRows(list []wire.PastSignIn) (rows []historyRow) {
	credentials, details := s.listCredentials(), map[int64]string{}
	for _, attempt := range s.Account.Attempts {
		details[attempt.Entry] = attempt.Reason
	}

	for _, x := range list {
		inReport := audit.SignInRow{
			Entry: &audit.Entry{Operation: x.Operation}, Result: audit.SignInResult(x.Result), Attempts: x.Count,
			Reason: x.Reason, Rule: x.Rule, Factor: x.Factor, IsSingleSignOn: x.SingleSignOn,
		}
		x.Application = naming.TranslateService(x.Application, texts.English())
		row := historyRow{
			PastSignIn: x, Where: cmp.Or(x.Application, x.Client, "several or unknown applications"),
			Proof: inReport.DescribeProof(), Outcome: inReport.DescribeResult(),
			CredentialName: nameUsedCredential(credentials, x), Detail: details[x.Entry],
		}
		if row.isUntrustedBrowser() {
			row.Outcome = "Refused: the browser is no longer trusted"
		}
		rows = append(rows, row)
	}
	return rows
}

func nameUsedCredential(credentials []credentialRow, x wire.PastSignIn) string {
	isOnlyOfItsKind := x.Factor == "backup_code" || x.Factor == "pass" || x.Factor == "recovery_key"
	if x.Credential == "" || isOnlyOfItsKind {
		return ""
	}

	for _, k := range credentials {
		if k.ID == x.Credential {
			return k.Label
		}
	}
	return naming.ShortenID(x.Credential) + " (removed)"
}
