package auditreport

import (
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestKeysAreCountedOnlyWhenTheyAreUsed(t *testing.T) {
	ann, ben := pseudonymOf(1), pseudonymOf(2)
	page := makePageOfWrongTokens(t, specimenOf(
		audit.Entry{Account: ann, Operation: "import-seed", Key: "refused", Outcome: "refused-by-policy", MACs: 1},
		audit.Entry{Account: ann, Operation: "import-seed", Key: "k1"},
		audit.Entry{Account: ann, Operation: "verify", Key: "k1", Outcome: "accepted", MACs: 3},
		audit.Entry{Account: ann, Operation: "verify", Key: "k1", Outcome: "wrong", MACs: 3},
		audit.Entry{Account: ann, Operation: "verify", Key: "k1", Outcome: "locked"},
		audit.Entry{Account: ann, Operation: "remove-credential", Key: "k1"},
		audit.Entry{Account: ann, Operation: audit.OpIssueToken, Key: "id-token/a"},
		audit.Entry{Account: ben, Operation: audit.OpIssueToken, Key: "id-token/a"},
		audit.Entry{Account: ben, Operation: audit.OpIssueToken},
		audit.Entry{Account: ben, Operation: audit.OpIssueToken, Outcome: "spent"},
		audit.Entry{Operation: "make-backup", Key: "wrapping", KeyVersion: 1},
		audit.Entry{Operation: "rotate-key", Key: "wrapping", KeyVersion: 2},
	).export(t, t.TempDir()))

	expectRows(t, page.Rows("keys", "Key", "What it is", "Accepted sign-ins", "Refused sign-ins", "Other uses"),
		[]string{"k1", "Imported seed", "1", "1", "1"},
		[]string{"id-token/a", tokenKeyMeaning, "0", "0", "2"},
		[]string{"id-token/(not recorded)", tokenKeyMeaning, "0", "0", "1"},
		[]string{"wrapping", systemKeys["wrapping"], "0", "0", "1"},
	)
}

func TestKeysCountASignInForItsFactor(t *testing.T) {
	accepted := func(operation, key, detail string) audit.Entry {
		return audit.Entry{Account: pseudonymOf(1), Operation: operation, Outcome: "accepted", Key: key, Detail: detail}
	}
	page := makePageOfWrongTokens(t, specimenOf(
		accepted("verify-sign-in", "code", "factor push, credential d1"),
		accepted("verify-sign-in", "code", "factor sms, credential p1"),
		accepted("verify-browser", "pepper", "credential b1"),
		accepted("verify-app-password", "pepper", "credential a1"),
		audit.Entry{
			Account: pseudonymOf(1), Operation: audit.OpIssueToken, Key: "id-token/a", Detail: "sign-on further, credential d1",
		},
	).export(t, t.TempDir()))

	expectRows(t, page.Rows("keys", "Key", "What it is", "Accepted sign-ins", "Other uses"),
		[]string{"code", systemKeys["code"], "0", "2"},
		[]string{"pepper", systemKeys["pepper"], "0", "2"},
		[]string{"d1", "Trusted device", "1", "0"},
		[]string{"p1", "Phone", "1", "0"},
		[]string{"b1", "Trusted browser", "1", "0"},
		[]string{"a1", "App password", "1", "0"},
		[]string{"id-token/a", tokenKeyMeaning, "0", "1"},
	)
}
