//go:build e2e

package manual

import (
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
)

// meetStandards follows the page about standards on the cluster of the first steps, and checks what its commands change.
func meetStandards(t *testing.T, run func(...string) string) {
	t.Helper()
	says := func(command, want string) {
		t.Helper()
		if said := run("exec 2>&1\n", command+" --client-config web-1.toml || true"); !strings.Contains(said, want) {
			t.Errorf("%s doesn't say %q:\n%s", command, want, said)
		}
	}
	run(codeblock.Text(t, "block:aal2-policy"))
	says("strongroom recovery start erik", "policy")
	says("strongroom account invite fred --expires-at 10m --output json", "expires_at")
	says("echo 000000 | strongroom account verify erik", "wrong")
	run(codeblock.Text(t, "block:aal2-require-passkey"))
	says("echo 000000 | strongroom account verify erik", "requires a passkey")
}
