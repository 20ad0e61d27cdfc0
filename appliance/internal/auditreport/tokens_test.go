package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

func TestTokenWithoutASessionShowsInReportAndVerify(t *testing.T) {
	ann := pseudonymOf(1)
	token := audit.Entry{
		Account: ann, Operation: audit.OpIssueToken, Subject: "s1", Detail: "token t1, audience wiki, method otp, proof 0",
	}
	s := specimenOf(
		audit.Entry{Account: ann, Operation: "verify-sign-in", Outcome: "accepted"},
		audit.Entry{Account: ann, Operation: audit.OpOpenSession, Subject: "s1", Detail: "kind sso, method otp, seconds 60"},
		token,
		audit.Entry{Account: ann, Operation: "suspend-account"},
		token,
	)
	s.names = [][]audit.Name{{{Pseudonym: ann, Tenant: "acme", Account: "ann", Created: 1}}}
	c := s.export(t, t.TempDir())

	var said, verified strings.Builder
	c.Say = func(format string, args ...any) { fmt.Fprintf(&said, format, args...) }
	page := makePageOfWrongTokens(t, c)
	if err := (export.VerifyCommand{Path: c.Export, Policy: c.Policy}).Run(t.Context(), &verified, nil); !export.Refused(err) {
		t.Errorf("verify ends with %v", err)
	}

	const why = "entry 3 had ended its session"
	expectRows(t, page.Rows("wrong-tokens", "Entry", "Person", "Application", "What is wrong"),
		[]string{"4", "ann", "wiki", why})
	for text, want := range map[string]string{
		page.Text("answers"): "ID tokens without a valid session: 1", said.String(): why, verified.String(): why,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in %s", want, text)
		}
	}
}
