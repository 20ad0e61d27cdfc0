//go:build e2e

package provision_test

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestStaleSafeIsRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	x := newTeam(t, softwareSafe)
	x.buyServers("n1")
	x.pairServers()
	x.createCluster()
	ann := giveOutFob(x)
	rig.Shell(t, x.alice.home, "cp -a safe stale")
	x.alice.run("", "backup", "make", "monday.backup").succeeds()

	x.approve(x.bob, "key", "rotate", "--safe", "safe")
	x.alice.env = []string{"STRONGROOM_FAILPOINT=safe-resealed"}
	x.alice.run(x.safeAnswers(), "ceremony", "--safe", "safe").exitCode()
	x.alice.env = nil
	wantMatch(t, x.awaitVoters(1), "a rotation is half done.*strongroom ceremony")
	x.holdCeremony()
	if status := x.awaitVoters(1); strings.Contains(status, "half done") {
		t.Errorf("after the ceremony:\n%s", status)
	}
	x.approve(x.bob, "key", "retire", "1")

	const refusal = "lacks version 2 of the wrapping key.*key copy"
	x.alice.run(x.safeAnswers(), "key", "rotate", "--safe", "stale", "--yes").fails(refusal)
	x.approve(x.bob, "key", "rotate", "--safe", "safe") // both folders have the same identity
	x.alice.run(x.safeAnswers(), "ceremony", "--safe", "stale").fails(refusal)

	// The stale safe has kept version 1, so it still opens the backup of its time.
	rig.Check(t, os.RemoveAll(x.alice.home+"/safe"))
	rig.Check(t, os.Rename(x.alice.home+"/stale", x.alice.home+"/safe"))
	x.buyServers("m1")
	x.pairServers()
	x.finish(x.startRestore(), x.bob)
	x.awaitVoters(1)
	ann.enter(52).succeeds()
}

func TestCeremonyMakesNoKeyWithAWrongOfficersSecret(t *testing.T) {
	t.Parallel()
	forEachHardware(t, func(x *team) {
		x.buyServers("n1")
		x.pairServers()
		x.createCluster()
		x.approve(x.bob, "key", "rotate", "--safe", "safe")

		mistyped := strings.Replace(x.safeAnswers(), passphrase, "not-the-passphrase", 1)
		x.alice.run(mistyped, "ceremony", "--safe", "safe").fails("isn't the passphrase|refused the PIN")
		wantMatch(x.t, x.alice.run(x.safeAnswers(), "ceremony", "--safe", "safe").succeeds(), "making version 2")
	})
}

func TestWaitingNodeSurvivesARefusedHandshake(t *testing.T) {
	t.Parallel()
	s := newServer(t, tpmSafe, "n1")
	s.pair()

	connection, err := net.Dial("tcp", s.api)
	rig.Check(t, err)
	defer connection.Close()
	_, err = io.WriteString(connection, "this is not TLS\n")
	rig.Check(t, err)
	_, _ = io.ReadAll(connection) // until the node hangs up

	s.halt()
	if said := s.current().said(); strings.Contains(said, "panic") {
		t.Errorf("the node says:\n%s", said)
	}
}

func TestSecondSafeWithARetiredKeyIsARiskUntilItsCeremony(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tpmSafe), 0)
	second := l.makeSecondSafe()
	l.approve(l.bob, "key", "rotate", "--safe", "safe")
	l.holdCeremony()
	l.approve(l.bob, "key", "retire", "1")
	l.runWith(l.approved, "backup", "verify", l.makeBackup().file).succeeds()
	l.holdCeremony()

	l.runWith(l.approved, "key", "copy", "--to", second.folder).succeeds()
	wantMatch(t, l.awaitVoters(1), "second safe .* still has a retired version")

	l.runWith(second, "ceremony").succeeds()
	if status := l.awaitVoters(1); strings.Contains(status, "second safe") {
		t.Errorf("after its ceremony:\n%s", status)
	}
}

func TestSecondSafeGetsTheNewPassphrase(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tpmSafe), 0)
	second, backup := l.makeSecondSafe(), l.makeBackup().file

	const next = "green-heron-compass-12"
	rig.Shell(t, l.alice.home, "ssh-keygen -q -p -a 1 -f safe/approval -P "+passphrase+" -N "+next)
	l.alice.run(next+"\n", "key", "copy", "--safe", "safe", "--to", second.folder).succeeds()

	l.runWith(second, "backup", "verify", backup).fails("isn't the passphrase")
	second.answers = next + "\n"
	l.runWith(second, "backup", "verify", backup).succeeds()
}
