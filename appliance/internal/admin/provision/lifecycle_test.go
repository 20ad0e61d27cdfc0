//go:build e2e

package provision_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// fob is an HOTP token of the account ann, and the front-end that asks for its codes.
type fob struct{ x *team }

const fobSeed = "33e1a7c409b85d62f07e3a91c54d28b6e0f7a133"

func giveOutFob(x *team) fob {
	x.approve(x.bob, "policy", "set", "acme", "allow_import=true", "--new-tenant")
	x.approve(x.bob, "client", "admit", "--role", "frontend", "--tenant", "acme", "--name", "web", "--out", "web")
	rig.Write(x.t, x.alice.home+"/fobs.csv", "account,secret,encoding,mode,counter\nann,"+fobSeed+",hex,hotp,0\n")
	x.alice.run("", "account", "import", "fobs.csv", "--create-accounts", "--credentials", "web").succeeds()
	return fob{x}
}

func (f fob) enter(counter int) *process {
	code := rig.Shell(f.x.t, "", fmt.Sprint("oathtool --hotp -c ", counter, " ", fobSeed))
	return f.x.alice.run(code, "account", "verify", "ann", "--credentials", "web")
}

func forEachHardware(t *testing.T, test func(*team)) {
	for _, h := range []hardware{tpmSafe, softwareSafe, tokens} {
		t.Run(string(h), func(t *testing.T) {
			t.Parallel()
			test(newTeam(t, h))
		})
	}
}

func TestClusterIsCreatedAndRestoredOverTheNetwork(t *testing.T) {
	t.Parallel()
	forEachHardware(t, func(x *team) {
		x.buyServers("n1", "n2", "n3")
		x.pairServers()
		code := x.finish(x.startCreation(), x.bob)
		x.carol.run("", "cluster", "connect", code[:30]+" \n", "\t"+strings.ToUpper(code[30:])).succeeds() // late, and badly pasted
		if status := x.awaitVoters(3); !regexp.MustCompile(`safe_kind +software`).MatchString(status) {
			x.t.Errorf("the status doesn't name the kind of safe:\n%s", status)
		}
		x.startCreation().fails("belongs to the cluster")
		ann := giveOutFob(x)
		ann.enter(0).succeeds()
		x.alice.run("", "backup", "make", "monday.backup").succeeds()
		ann.enter(1).succeeds()
		x.startRestore().fails("of this cluster still answers")

		x.buyServers("m1", "m2", "m3")
		x.pairServers()
		restore := x.startRestore()
		restore.find("1 of 2 operators have signed")
		checkHaveNoKeys(x)
		x.finish(restore, x.carol)
		x.awaitVoters(3)
		ann.enter(52).succeeds() // its owner has pressed the button 50 times
		ann.enter(1).fails("outcome is")
		checkLog(x)
	})
}

// checkLog checks that the log names the kind of safe and who has signed.
func checkLog(x *team) {
	entries := x.alice.run("", "log", "entries", "--operation", "label-safe", "--output", "json").succeeds()
	entries += x.alice.run("", "log", "entries", "--operation", "approve-act", "--output", "json").succeeds()
	for _, want := range []string{"module kind software", "act: create-cluster", "carol"} {
		if !strings.Contains(entries, want) {
			x.t.Errorf("the log lacks %q:\n%s", want, entries)
		}
	}
}

// repeatThroughCrashes runs a command again and again, as a person would. Each run dies at the next failpoint.
func repeatThroughCrashes(x *team, second *person, startCommand func() *process, failpoints ...string) {
	x.t.Helper()
	var connecting *process
	var firstCode string
	for range 40 {
		if x.alice.env = nil; len(failpoints) > 0 {
			x.alice.env = []string{"STRONGROOM_FAILPOINT=" + failpoints[0]}
		}
		command := startCommand()
		x.alice.env = nil
		if code := x.awaitCode(command); code != "" && connecting == nil {
			firstCode, connecting = code, second.run("", "cluster", "connect", "--yes", code)
		} else if code != "" && code != firstCode {
			x.t.Fatal("a repetition has changed the cluster's code")
		}
		switch command.exitCode() {
		case 0:
			if connecting.succeeds(); len(failpoints) > 0 {
				x.t.Errorf("the command never came to %v", failpoints)
			}
			return
		case -1:
			failpoints = failpoints[1:]
		default:
			if !strings.Contains(command.said(), "it doesn't answer") {
				x.t.Fatal("the command fails, and not because a node has crashed")
			}
			awaitRestarts(x)
		}
	}
	x.t.Fatal("the command never ends")
}

func awaitRestarts(x *team) {
	for _, s := range x.servers {
		rig.Eventually(x.t, func(context.Context) error {
			if p := s.current(); p.hasEnded() || !regexp.MustCompile(`waiting for their|serving`).MatchString(p.said()) {
				return fmt.Errorf("%s isn't back", s.id)
			}
			return nil
		})
	}
}

func TestEachStepIsRepeatedAfterACrash(t *testing.T) {
	t.Parallel()
	forEachHardware(t, func(x *team) {
		crashEverywhere := func(first string) {
			x.servers[0].crashes = []string{"pairing-ordered", "pairing-took-keys", first, "pairing-made-state", "pairing-identified"}
			x.servers[1].crashes = []string{"pairing-took-keys", "pairing-identified"}
			x.pairServers()
		}
		checkCrashes := func() {
			for _, s := range x.servers {
				s.checkHasCrashedEverywhere()
			}
		}
		x.buyServers("n1", "n2")
		crashEverywhere("pairing-founded")
		repeatThroughCrashes(x, x.bob, func() *process { return x.startCreation() },
			"provision-signed", "safe-made", "safe-wrapped", "provision-made-state", "provision-started")
		checkCrashes()

		n3 := newServer(x.t, x.hardware, "n3")
		n3.crashes, x.servers = []string{"join-took-keys", "pairing-identified"}, append(x.servers, n3)
		code := n3.pair()
		x.alice.run("", "node", "admit", code).fails("nothing is signed")
		if again := n3.pair(); again != code {
			x.t.Error("a repetition has changed the pairing code")
		}
		x.approve(x.bob, "node", "admit", code)
		if list := x.alice.run("", "proposal", "list").succeeds(); strings.Count(list, "admit-node") != 1 {
			x.t.Errorf("a repetition has opened another proposal:\n%s", list)
		}
		x.holdCeremony()
		x.awaitVoters(3)
		checkCrashes()

		x.alice.run("", "backup", "make", "monday.backup").succeeds()
		x.buyServers("m1", "m2")
		crashEverywhere("pairing-restored")
		repeatThroughCrashes(x, x.carol, x.startRestore, "provision-signed", "safe-wrapped", "provision-made-state", "provision-started")
		checkCrashes()
		x.awaitVoters(2)
	})
}

// The safe hasn't seen the last change of the operators, and the new server has the id of one that was removed.
func TestRestoreFollowsTheBackupsOperators(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tpmSafe)
	x.buyServers("n1")
	x.pairServers()
	x.createCluster()
	dora := newPerson(t, "dora")
	x.approve(x.bob, "operators", "change", "--remove", "carol", "--operator", dora.code)
	dora.run("", "cluster", "connect", strings.TrimSpace(x.alice.run("", "cluster", "code").succeeds())).succeeds()
	x.alice.run("", "backup", "make", "monday.backup").succeeds()

	x.buyServers("n1")
	x.pairServers()
	x.startRestore().fails("has had a node n1")
	x.servers[0].id = "m1"
	x.servers[0].writeConfig("")
	x.pairServers()
	restore := x.startRestore()
	x.carol.run("", "cluster", "connect", "--yes", x.awaitCode(restore)).fails("nothing to sign for the key")
	x.finish(restore, dora)
	x.awaitVoters(1)
}

// The nodes' TPMs have certificates of their makers, and the keys move from a safe in software to a TPM.
func TestSafeChangesItsKind(t *testing.T) {
	t.Parallel()
	x := newTeam(t, softwareSafe)
	x.buyServers("n1")
	maker, _, err := swtpm.Chips["Infineon"].Endorse(x.servers[0].tpm.Path)
	rig.Check(t, err)
	rig.Write(t, x.alice.home+"/.config/strongroom/alice/tpm-makers.pem", string(maker))
	x.pairServers()
	creation := x.startCreation()
	x.finish(creation, x.bob)
	if !strings.Contains(creation.said(), "tpm: made by CN=IFX") || !strings.Contains(x.awaitVoters(1), "certificate") {
		t.Error("the maker's certificate wasn't used")
	}

	x.alice.run("AAAAA-AAAAA\n", "ceremony", "--safe", "safe").fails("the state key doesn't open this safe")
	rig.Check(t, os.Rename(x.alice.home+"/safe", x.alice.home+"/on a stick, copied"))
	typed := strings.ToLower(strings.ReplaceAll(x.stateKey, "-", " ")) + "\n" + passphrase + "\n"
	x.alice.run(typed, "key", "copy", "--safe", "on a stick, copied", "--to", "safe", "--to-kind", "tpm", "--to-tpm", swtpm.New(t).Path).succeeds()
	x.hardware = tpmSafe
	x.approve(x.bob, "key", "rotate", "--safe", "safe")
	x.holdCeremony()

	code := newServer(t, x.hardware, "n2").pair()
	refused := x.alice.run("", "node", "admit", code)
	refused.fails("has changed its safe")
	x.approve(x.bob, "node", "admit", code, "--safe-key", regexp.MustCompile(`[0-9a-f]{64}`).FindString(refused.said()))
	x.holdCeremony()
	x.awaitVoters(2)
}

func TestCreationWithYesRefusesAFailedAttestation(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tpmSafe)
	x.buyServers("n1")
	_, _, err := swtpm.Chips["Infineon"].Endorse(x.servers[0].tpm.Path)
	rig.Check(t, err)
	rig.Write(t, x.alice.home+"/.config/strongroom/alice/tpm-makers.pem", "no maker is trusted\n")
	x.pairServers()

	creation := x.startCreation()
	if x.awaitCode(creation) != "" {
		t.Fatal("the order is signed")
	}
	creation.fails("nothing is signed, because .* NOT APPROVED")
}
