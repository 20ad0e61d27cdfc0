//go:build e2e

package provision_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/rig"
)

const (
	leakyProfile = "STRONGROOM_PROFILE=appends-any-key"
	signedLeak   = `module: ".*LEAKS KEYS TO WHOEVER HAS ITS PIN: second-key"`
)

// useShim has a configuration use the layer over SoftHSM, whose profile is chosen by the environment.
func useShim(t *testing.T, shim, configFile string) {
	text, err := os.ReadFile(configFile)
	rig.Check(t, err)
	rig.Write(t, configFile, strings.Replace(string(text), softhsm.Library, shim, 1))
}

func (s *server) makeLeaky(shim string) {
	useShim(s.t, shim, s.home+"/node.toml")
	s.env = []string{leakyProfile}
}

func checkOnlyRFC5649Works(t *testing.T, home string) {
	t.Helper()
	key := rig.WrappingKey{TokenDir: home + "/tokens", PIN: userPIN, Version: 1}
	if got := key.ListWorkingMechanisms(t); !slices.Equal(got, []string{rig.RFC5649}) {
		t.Errorf("the wrapping key in %s works with %q", home, got)
	}
}

func wantMatch(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("%q is missing in:\n%s", pattern, text)
	}
}

func TestLeakyModuleCreatesNoClusterAndIsNamedInJoinsAndRestores(t *testing.T) {
	t.Parallel()
	shim, err := softhsm.BuildShim(t.Context(), t.TempDir())
	rig.Check(t, err)
	x := newTeam(t, tokens)
	x.buyServers("n1")
	n1 := x.servers[0]

	n1.makeLeaky(shim)
	n1.run("", "module", "check").fails("Switch CKM_CONCATENATE_BASE_AND_KEY off")
	wantMatch(t, n1.run("", "config", "check").succeeds(), "second-key")
	x.pairServers()
	x.startCreation().fails("no cluster was created.* node n1 .*second-key")

	n1.env = nil // the team has switched the mechanism off
	x.pairServers()
	x.finish(x.startCreation(), x.bob)
	if status := x.awaitVoters(1); strings.Contains(status, "may be able to copy seeds") {
		t.Errorf("a sound module has a warning:\n%s", status)
	}
	checkOnlyRFC5649Works(t, n1.home)
	checkOnlyRFC5649Works(t, x.alice.home)
	ann := giveOutFob(x)

	n2 := newServer(t, tokens, "n2")
	n2.makeLeaky(shim)
	x.servers = append(x.servers, n2)
	proposed := x.alice.run("", "node", "admit", n2.pair(), "--yes").succeeds()
	proposal := regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(proposed)[1]
	wantMatch(t, x.bob.run("", "proposal", "approve", "--yes", proposal).succeeds(), signedLeak)
	x.holdCeremony()
	wantMatch(t, x.awaitVoters(2), "n2.*Switch CKM_CONCATENATE_BASE_AND_KEY off.*No rotation closes")
	checkOnlyRFC5649Works(t, n2.home)
	ann.enter(0).succeeds()
	x.alice.run("", "backup", "make", "monday.backup").succeeds()

	n2.halt()
	n1.halt()
	n1.env = []string{leakyProfile} // the last node's module had no leak when it joined
	n1.run("", "restore").fails(signedLeak)

	x.buyServers("m1")
	x.servers[0].makeLeaky(shim)
	x.pairServers()
	restore := x.startRestore()
	x.finish(restore, x.carol)
	wantMatch(t, restore.said(), signedLeak)
	x.awaitVoters(1)
	checkOnlyRFC5649Works(t, x.servers[0].home)
	ann.enter(52).succeeds()
}

func TestLeakySafeOrNodeIsRefusedByEachWayToCreate(t *testing.T) {
	t.Parallel()
	shim, err := softhsm.BuildShim(t.Context(), t.TempDir())
	rig.Check(t, err)
	x := newTeam(t, tokens)
	x.buyServers("n1")
	n1 := x.servers[0]

	safe := x.alice.home + "/safe/safe.toml"
	rig.Check(t, os.Mkdir(x.alice.home+"/safe", 0o700))
	rig.Write(t, x.alice.home+"/safe/pin", userPIN)
	rig.Write(t, safe, "[module]\npath = '"+shim+"'\ntoken_label = 'token'\npin_file = 'pin'\n"+
		"softhsm2_conf = '"+x.alice.home+"/softhsm2.conf'\n")
	startInit := func() *process {
		return n1.run(passphrase+"\n", "init", "--safe", safe, "--trust-domain", "bank.example", "--operator", x.alice.code)
	}

	n1.env = []string{"STRONGROOM_PROFILE=unclear"}
	check := n1.run(passphrase+"\n", "module", "check", "--safe", safe)
	if code := check.exitCode(); code != exit.NotChecked {
		t.Errorf("the check has ended with %d", code)
	}
	wantMatch(t, check.said(), `(?s)the safe has mechanisms that could not be checked.*0x80001234.*runs_a_cluster +unknown`)

	n1.env, x.alice.env = []string{leakyProfile}, []string{leakyProfile}
	startInit().fails("no cluster was created.* the safe .*second-key")
	x.pairServers()
	x.startCreation().fails("no cluster was created.* the safe .*second-key")

	x.buyServers("n1")
	n1 = x.servers[0]
	n1.makeLeaky(shim)
	startInit().fails("no cluster was created.* node n1 .*second-key")
}
