//go:build e2e && interop

package faults

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestInteropUpgradeExemptsTheClientsThatSkippedARule(t *testing.T) {
	m := openEarlierRack(t, buildLastRelease)
	earlier := filepath.Join(m.programs, oldProgram)
	x := m.r.Tenant(t, func(p *wire.Policy) { p.Rules = []wire.Rule{{Name: "nobody", Deny: true}} })
	user, code := hotp(x)
	key, err := m.r.IssueClient(rig.Deadline(t, rig.Patience), "verifier", x.Name, "bastion")
	rig.Check(t, err)
	pamConfig, operator := m.r.ClientConfig(t, key, ""), m.r.ClientConfig(t, m.r.Rack.Operator(), "")

	turn := 0
	expectIn := func(when string, atPAM bool) {
		t.Helper()
		command := fmt.Sprintf("%q connect pam --client-config %q --account %q <<<%s || true", earlier, pamConfig, user.Account, code(turn))
		if said := rig.Shell(t, "", command); strings.Contains(said, "accepted") != atPAM {
			t.Errorf("%s, PAM says %s", when, said)
		}
		expectAccepted(t, when, user.Verify(0, wire.Verification{Code: secret(code(turn + 1))}))
		turn += 2
	}
	setPolicy := func(program, settings string) {
		t.Helper()
		said := rig.Shell(t, "", fmt.Sprintf("%q policy set %s %s --client-config %q --yes --output json", program, x.Name, settings, operator))
		var proposal wire.Proposal
		err := wire.Unmarshal([]byte(said[strings.Index(said, "{\n"):]), &proposal)
		rig.Check(t, m.r.Approved(rig.Deadline(t, rig.Patience))(&proposal, err))
	}
	expectIn("before the upgrade", true)

	m.upgradeNodes(t)
	expectIn("after the upgrade", true)

	status := rig.Shell(t, "", fmt.Sprintf("%q cluster status --client-config %q 2>&1 || true", rig.Binary(t), operator))
	if !strings.Contains(status, x.Name+": bastion, web. PAM, privacyIDEA and LemonLDAP::NG skip nobody") {
		t.Errorf("the status doesn't name the exempt clients:\n%s", status)
	}

	setPolicy(earlier, "browser_days=3")
	expectIn("after a policy of the last release", true)

	setPolicy(rig.Binary(t), "rule_exemptions=web")
	expectIn("without the exemption of PAM", false)
}

// upgradeNodes takes the cluster to the new level, as the manual says.
func (m *manual) upgradeNodes(t *testing.T) {
	t.Helper()
	for _, c := range m.r.Chassis {
		m.follow(t, "block:upgrade-node", c)
		rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
	}
	m.awaitNewLevel(t)
}
