package audit

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The entries are those of a portal at feature level 6, with shorter ids. A user enters a code for one application,
// opens a second one, comes back with a trusted browser, and is refused by a rule.
func TestEntriesOfFeatureLevel6GiveRows(t *testing.T) {
	const begin, chat = "purpose browser, country Norway, ", ", service Chat"
	entries := []*Entry{
		{Operation: "begin-sign-in", Subject: "s1", Outcome: "done", Detail: begin + "service Chat"},
		{Operation: "verify-sign-in", Subject: "s1", Key: "app", Outcome: "accepted", Detail: "method otp, challenge c2ac"},
		{Operation: "open-session", Outcome: "done", Detail: "kind sso, method otp, credential app, seconds 36000"},
		{Operation: "trust-browser", Subject: "browser", Key: "pepper", Outcome: "done", Detail: "step-up s1"},
		{Operation: "sign-browser-token", Subject: "browser", Key: "device-trust", Outcome: "done"},
		{Operation: "issue-token", Outcome: "done", Detail: "token T1, audience chat, method otp, proof 1" + chat},
		{Operation: "issue-token", Outcome: "done", Detail: "token T2, audience tickets, method otp, proof 1, service Payroll"},
		{Operation: "verify-browser", Subject: "browser", Key: "pepper", Outcome: "accepted"},
		{Operation: "sign-browser-token", Subject: "browser", Key: "device-trust", Outcome: "accepted"},
		{Operation: "open-session", Outcome: "done", Detail: "kind sso, method browser, credential browser, seconds 36000"},
		{Operation: "issue-token", Outcome: "done", Detail: "token T3, audience chat, method browser, proof 7" + chat},
		{Operation: "begin-sign-in", Subject: "s2", Outcome: "refused-by-rule", Detail: begin + "rule closed" + chat},
	}
	for i, e := range entries {
		e.Index, e.Account = int64(i), "ann"
	}

	var got []string
	for _, r := range ListSignInRows(entries) {
		got = append(got, fmt.Sprintf("%s|%s|%s|%s|%s|%s|%s|%t",
			r.Result, r.Reason, r.Rule, r.Factor, r.Application, r.Country, r.Credential, r.IsSingleSignOn))
	}
	want := []string{
		"admitted|||code|Chat|Norway|app|false",
		"admitted|||code|Payroll||app|true",
		"admitted|||browser|||browser|false",
		"refused|refused-by-rule|closed||Chat|Norway||false",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("rows (-want +got):\n%s", diff)
	}
}
