//go:build e2e

package provision_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// wantUnusedKeys fails the test unless a status warns of exactly these operators' keys.
func (x *team) wantUnusedKeys(status wire.DisasterRecovery, want ...string) {
	x.t.Helper()
	var got []string
	for _, risk := range status.Risks {
		if risk.Cause == "operator-key-unused" {
			got = append(got, risk.Subject)
		}
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		x.t.Errorf("the status warns of the keys of %q, want %q", got, want)
	}
}

func (x *team) connect(p *person) {
	p.run("", "cluster", "connect", strings.TrimSpace(x.alice.run("", "cluster", "code").succeeds())).succeeds()
}

func TestUnusedKeyWarnsUntilItsOwnerRunsAnyCommand(t *testing.T) {
	t.Parallel()
	rig.RunAt(t, "2027-09-01T03:00:00Z", func() {
		x := newTeam(t, tokens)
		x.buyServers("n1")
		x.pairServers()
		x.createCluster()
		x.wantUnusedKeys(x.readStatus().Recovery, "carol")
		wantMatch(t, x.alice.run("", "operators", "list").succeeds(), `(?s)bob [^\n]* 2027-09-01.*carol [^\n]* never`)

		x.connect(x.carol)
		x.wantUnusedKeys(x.readStatus().Recovery)

		rig.AdvanceClock(t, 366*oneDay)
		x.servers[0].run("", "clock", "--yes").succeeds()
		x.awaitVoters(1)
		x.bob.run("", "proposal", "list").succeeds()
		x.wantUnusedKeys(x.readStatus().Recovery, "carol")

		if said := x.carol.run("", "cluster", "status").showsStatus(); strings.Contains(said, "the key of operator") {
			t.Errorf("carol's own status warns of her key:\n%s", said)
		}
	})
}

func TestForgottenPassphraseCantCostTheQuorumOfOperators(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	x.pairServers()
	x.createCluster()
	x.connect(x.carol)
	change := func(args ...string) *process {
		return x.alice.run("", append([]string{"operators", "change", "--yes"}, args...)...)
	}
	findCode := regexp.MustCompile(`sroperator1-\w+`).FindString

	// Bob has lost his private key.
	wantMatch(t, x.bob.run("", "operators", "key", "bob").succeeds(), "bob has an existing key")
	rig.Shell(t, x.bob.home, "rm .config/strongroom/bob/operator")
	x.bob.run("", "operators", "key", "bob").fails("lost, add --new")
	change("--remove", "carol", "--operator", x.bob.code).fails("has the key .* already, so nothing was proposed")
	change("--approvals", "2").fails("like that already, so nothing was proposed")

	// The leaver's signature would leave one working key of two.
	id := regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(change("--remove", "carol").succeeds())[1]
	wantMatch(t, x.carol.run("", "proposal", "approve", "--yes", id).succeeds(), "(?s)2 of 3 .*who stay .*: bob\n.*state +open")

	said := x.bob.run("", "operators", "key", "bob", "--new", "--no-passphrase").succeeds()
	wantMatch(t, said, "bob has a new key")
	change("--remove", "carol", "--operator", findCode(said)).fails("must keep at least 2 of the present keys")
	x.approve(x.carol, "operators", "change", "--operator", findCode(said))
	x.approve(x.bob, "operators", "change", "--remove", "carol")
	wantMatch(t, x.awaitVoters(1), `operators +alice, bob\n`)
}
