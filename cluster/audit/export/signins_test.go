package export

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestSignInReportListsWhatWasNoPasskey(t *testing.T) {
	r := &SignInReport{Tenant: "acme"}
	says := func(want string, entries ...string) {
		t.Helper()
		for i, e := range entries {
			f := append(strings.Fields(e), "")
			r.countEntry(&audit.Entry{Index: int64(i), Tenant: f[0], Operation: f[1], Outcome: f[2], Key: f[3], Account: "9f86", Actor: "vpn\x1b"})
		}
		var text strings.Builder
		if r.writeText(&text); !strings.Contains(text.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &text)
		}
	}
	says("none in this range", "umbra verify-passkey accepted")
	says("1, all with passkeys", "acme verify-passkey accepted", "acme verify-passkey bad-signature", "acme verify wrong",
		"umbra verify accepted", "acme verify-phone accepted", "acme resynchronise accepted", "acme grant-password-reset done")
	says("1 with passkeys, 2 otherwise", "acme verify-app-password accepted", "acme verify-something-new accepted")
	says("1\t1970-01-01T00:00:00.000Z\t9f86\tverify-something-new\t\"vpn\\x1b\"\n")
	says("1 with passkeys, 4 otherwise", "acme redeem-recovery done", "acme redeem-recovery wrong", "acme grant-password-reset done laptop")
}
