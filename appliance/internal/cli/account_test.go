package cli

import (
	"bytes"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// verifyCode runs account verify against a node that gives this answer.
func verifyCode(t *testing.T, answer wire.Answer, flags ...string) (stdout, stderr string, code int) {
	t.Helper()
	answers := map[string]any{"/v1/accounts/ann/verifications": map[string]any{
		"outcome": answer.Outcome, "renamed": answer.Renamed, "permit": answer.Permit.Reveal(),
	}}
	node := &logServer{credentials: t.TempDir(), Server: serveAnswers(t, answers)}
	node.writeCredentials(t)

	var out, errs bytes.Buffer
	args := []string{"account", "verify", "ann", "--nodes", node.Listener.Addr().String(), "--credentials", node.credentials}
	code = run(t.Context(), append(args, flags...), strings.NewReader("123456\n"), &out, &errs)
	return out.String(), errs.String(), code
}

func TestAccountVerifyFailsForARenamedAccount(t *testing.T) {
	for isRenamed, want := range map[bool]int{false: term.ExitOK, true: term.ExitRefused} {
		_, stderr, code := verifyCode(t, wire.Answer{Outcome: wire.Accepted, Renamed: isRenamed})
		if code != want || strings.Contains(stderr, "was renamed") != isRenamed {
			t.Errorf("renamed is %t: exit code %d, want %d: %s", isRenamed, code, want, stderr)
		}
	}
}

func TestAccountVerifyPrintsThePermitOnlyOnRequest(t *testing.T) {
	const permit = "permit.abc"
	answer := wire.Answer{Outcome: wire.Accepted, Permit: wire.NewSecret(permit)}

	for _, format := range []string{"text", "json"} {
		stdout, stderr, _ := verifyCode(t, answer, "--output", format)
		if strings.Contains(stdout+stderr, permit) || !strings.Contains(stdout, wire.Accepted) {
			t.Errorf("as %s, stdout is %q, and stderr %q", format, stdout, stderr)
		}
	}
	if stdout, _, _ := verifyCode(t, answer, "--print-permit"); stdout != permit+"\n" {
		t.Errorf("with --print-permit, stdout is %q", stdout)
	}
}
