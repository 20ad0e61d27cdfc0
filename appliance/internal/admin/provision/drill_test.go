//go:build e2e

package provision_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// readStatus returns the parts of the status that a recovery depends on.
func (x *team) readStatus() (status struct {
	Recovery    wire.DisasterRecovery
	WrappingKey wire.WrappingKey `json:"wrapping_key"`
},
) {
	x.t.Helper()
	said := x.alice.run("", "cluster", "status", "--output", "json").showsStatus()
	rig.Check(x.t, json.NewDecoder(strings.NewReader(said[strings.Index(said, "{"):])).Decode(&status))
	return status
}

func (x *team) wantVerdict(verdict, reason string) {
	x.t.Helper()
	if got := x.readStatus().Recovery; got.Verdict != verdict || !regexp.MustCompile(reason).MatchString(got.Reason) {
		x.t.Fatalf("the recovery is %q, because %q; want %q, because %q", got.Verdict, got.Reason, verdict, reason)
	}
}

func TestDrillNamesWhatWouldStopARestore(t *testing.T) {
	t.Parallel()
	forEachHardware(t, func(x *team) {
		l := beginLife(x, 0)
		first, second := l.approved, l.makeSecondSafe()
		drill := func(s *keptSafe, file string) *process { return l.runWith(s, "backup", "verify", file) }
		x.wantVerdict("no", "no backup is known")
		monday := l.makeBackup().file
		x.wantVerdict("not proved", "no drill")

		const listFiles = "find . -type f ! -path '*/state/*' ! -path './tokens/*' | sort | xargs sha256sum"
		before := rig.Shell(x.t, x.alice.home, listFiles)
		wantMatch(x.t, drill(second, monday).succeeds(), `(?s)tried 1 of 1 seeds.*2 must approve, alice .*, bob .*, carol `)
		if after := rig.Shell(x.t, x.alice.home, listFiles); after != before {
			x.t.Errorf("the drill has changed files:\n%s\n%s", before, after)
		}
		x.wantVerdict("proved", "")
		wantMatch(x.t, x.alice.run("", "log", "entries", "--operation", "drill-recovery", "--output", "json").succeeds(),
			"result: passed.*signature: ")

		forgetful := *first
		forgetful.answers = strings.Replace(first.answers, passphrase, "not-the-passphrase", 1)
		drill(&forgetful, monday).fails("isn't the passphrase|refused the PIN")
		x.wantVerdict("no", "isn't the passphrase|refused the PIN")
		rig.Shell(x.t, x.alice.home, "head -c -10 "+monday+" >cut.backup")
		drill(first, "cut.backup").fails("cut off or damaged")
		x.wantVerdict("no", "cut off or damaged")
		drill(first, monday).succeeds()
		x.wantVerdict("proved", "")

		// A safe that doesn't even open ends the proof, and the other one's drill doesn't hide that.
		rig.Shell(x.t, x.alice.home, "cp safe-1/safe.toml kept.toml; sed -i 's|^path.*|path = \"/none\"|' safe-1/safe.toml")
		drill(second, monday).fails("the drill has failed")
		x.wantVerdict("no", "the last drill has failed")
		wantMatch(x.t, drill(first, monday).succeeds(), "(?s)recovery: proved.*safe-1.* has failed its last drill")
		rig.Shell(x.t, x.alice.home, "cp kept.toml safe-1/safe.toml")
		drill(second, monday).succeeds()
		drill(first, "mistyped.backup").fails("nothing was tried")
		x.wantVerdict("proved", "")

		x.approve(x.bob, "key", "rotate", "--safe", "safe")
		x.holdCeremony()
		drill(first, monday).succeeds()
		x.wantVerdict("not proved", "the keys have changed")
		wantMatch(x.t, x.awaitVoters(1), `(?s)second safe "\S*safe-1" .* lacks the present keys`)
		if isWarned := strings.Contains(x.awaitVoters(1), "PIN is in clear"); isWarned != (x.hardware == tokens) {
			x.t.Errorf("the status warns of the PIN: %t", isWarned)
		}
		drill(second, l.makeBackup().file).fails("this safe is too old: the backup needs version 2")
	})
}

func TestTwoOperatorsRestoreWithoutTheSafesFile(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tpmSafe)
	l := beginLife(x, 0)
	x.approve(x.bob, "operators", "change", "--remove", "carol")
	wantMatch(t, x.alice.run("", "proposal", "list", "--output", "json").succeeds(), "warning: .*one lost key ends all")
	wantMatch(t, x.awaitVoters(1), "recovery: both operators must approve, so one lost key ends all")

	// Version 2 is approved and replaced, and never made.
	x.approve(x.bob, "key", "rotate", "--safe", "safe")
	x.approve(x.bob, "key", "rotate", "--safe", "safe")
	x.holdCeremony()
	x.alice.run("", "backup", "make", "monday.backup").succeeds()
	rig.Check(t, os.Remove(x.alice.home+"/safe/operators.json"))

	x.buyServers("m1")
	x.pairServers()
	restore := x.startRestore()
	x.carol.run("", "cluster", "connect", "--yes", x.awaitCode(restore)).fails("nothing to sign for the key")
	x.finish(restore, x.bob)
	if strings.Contains(restore.said(), "don't follow from any that this safe has signed") {
		t.Error("the backup lacks the safe's signature")
	}
	x.awaitVoters(1)
	l.checkFobs(1)

	rig.Check(t, os.Remove(x.alice.home+"/safe/operators.json"))
	l.runWith(l.approved, "ceremony", "--yes").succeeds()
	if epoch := l.readSafeFile(l.approved)["epoch"]; epoch != 2.0 {
		t.Errorf("the file that a ceremony has written again has the epoch %v", epoch)
	}

	// The restored cluster has the same authority, and still the former addresses are kept.
	rig.Shell(t, x.bob.home, "grep nodes .config/strongroom/client.toml.former")
}

func TestTerminalLeadsFromTheCreationToAProof(t *testing.T) {
	t.Parallel()
	x := newTeam(t, softwareSafe)
	x.buyServers("n1")
	x.pairServers()

	answers := map[string]string{
		"Kind of safe": "software", "New passphrase": passphrase, "The same again": passphrase, "Do you sign": "yes",
		"Passphrase of the safe": passphrase, "Make a second safe": "yes", "New folder": "~/second",
		"Make a backup": "yes", "New file": "monday.backup", "State key, as": "a slip of the pen",
	}
	startInTerminal := func(args ...string) *rig.Terminal {
		c := exec.Command(rig.Binary(t), args...)
		c.Dir, c.Env = x.alice.home, bareEnv(x.alice.home)
		return rig.StartInTerminal(t, c, func(prompt string) (string, bool) {
			for beginning, answer := range answers {
				if strings.HasPrefix(prompt, beginning) && regexp.MustCompile(`[:?] $`).MatchString(prompt) {
					if beginning == "State key, as" { // the next time, the rig types the right one
						delete(answers, beginning)
					}
					return answer, true
				}
			}
			return "", false
		})
	}

	command := []string{"cluster", "create", "--safe", "safe", "--trust-domain", "bank.example", x.bob.code, x.carol.code}
	creation := startInTerminal(slices.Concat(command, x.codes)...)
	x.bob.run("", "cluster", "connect", "--yes", creation.AwaitCode("srcluster1")).succeeds()
	rig.Check(t, creation.Wait())
	wantMatch(t, creation.Shown(), "(?s)That is permanent.*that is not the state key")

	answers["State key of the safe"] = rig.StateKey.FindString(creation.Shown())
	rig.Check(t, startInTerminal("ceremony", "--safe", "safe").Wait())
	x.wantVerdict("proved", "")
	if safes := x.readStatus().Recovery.Safes; len(safes) != 2 || !safes[0].Current || !safes[1].Current {
		t.Errorf("the status has the safes %+v", safes)
	}
}

// A long run also shows the time and the memory that a large backup takes.
func TestDrillSaysHowManySeedsItHasTried(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tokens), 0)
	files, rows := long.Times(1, 20), long.Times(30, 5000)
	for file := range files {
		name, list := fmt.Sprint(file, ".csv"), []byte("account,secret,encoding\n")
		for row := range rows {
			list = fmt.Appendf(list, "person-%d-%d,%x,hex\n", file, row, rand.Text()[:20])
		}
		rig.Write(t, l.alice.home+"/"+name, string(list))
		l.alice.run("", "account", "import", name, "--create-accounts", "--credentials", "web").succeeds()
	}
	backup, seeds := l.makeBackup(), files*rows+1

	began := time.Now()
	drill := l.runWith(l.approved, "backup", "verify", backup.file)
	wantMatch(t, drill.succeeds(), fmt.Sprintf(`It has tried [1-9]\d+ of %d seeds`, seeds))
	t.Logf("%v, %d MiB:\n%s", time.Since(began), drill.cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10, drill.said())
}

// wantCurrentSafes checks which safes the status calls current.
func (x *team) wantCurrentSafes(want ...string) {
	x.t.Helper()
	var got []string
	for _, s := range x.readStatus().Recovery.Safes {
		if s.Current {
			got = append(got, path.Base(s.Name))
		}
	}

	if slices.Sort(got); !slices.Equal(got, want) {
		x.t.Fatalf("the safes %q are current, want %q", got, want)
	}
}

func TestStatusKnowsWhichSafeHasFailed(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, softwareSafe), 0)
	first, second, monday := l.approved, l.makeSecondSafe(), l.makeBackup().file
	moved := &keptSafe{folder: "moved", answers: second.answers}

	for _, damage := range []string{
		"truncate -s 9 state/*", "truncate -s 9 operators.json", "rm safe.toml",
		"truncate -s 9 operators.json safe.id",
	} {
		rig.Shell(t, l.alice.home, "rm -rf moved; cp -a safe-1 moved; cd moved; "+damage)
		l.runWith(moved, "backup", "verify", monday).fails("the drill has failed")
		if strings.Contains(damage, "safe.id") {
			l.wantCurrentSafes()
			l.runWith(first, "backup", "verify", monday).succeeds()
		}
		l.wantCurrentSafes("safe")

		l.runWith(second, "backup", "verify", monday).succeeds()
		l.wantCurrentSafes("safe", "safe-1")
	}

	// A copy repairs the approval key.
	for _, damage := range []string{"rm approval", "truncate -s 99 approval"} {
		rig.Shell(t, l.alice.home+"/safe-1", "umask 077; "+damage)
		answers := strings.TrimSuffix(first.answers, passphrase+"\n") + second.answers
		l.alice.run(answers, "key", "copy", "--safe", "safe", "--to", "safe-1").succeeds()
		l.runWith(second, "backup", "verify", monday).succeeds()
	}
	l.wantCurrentSafes("safe", "safe-1")

	// The file that a ceremony has written again serves the second safe too, also with a backup of former operators.
	l.changeOperator()
	rig.Shell(t, l.alice.home, "rm safe/operators.json")
	l.runWith(first, "ceremony", "--yes").succeeds()
	rig.Shell(t, l.alice.home, "cp safe/operators.json safe-1")
	l.runWith(second, "backup", "verify", monday).succeeds()
}

func TestStatusNamesASafeThatHasMissedARestore(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tpmSafe), 0)
	first, second, monday := l.approved, l.makeSecondSafe(), l.makeBackup().file
	rig.Shell(t, l.alice.home, "cp safe/operators.json before.json")

	l.buyServers("m1")
	l.pairServers()
	l.finish(l.runWith(second, "cluster", "restore", "--backup", monday, "--yes", l.codes[0]), l.bob)
	wantMatch(t, l.awaitVoters(1), "second safe .* hasn't reported since the last restore")
	l.wantCurrentSafes()

	wantMatch(t, l.runWith(first, "ceremony").succeeds(), "restored without this safe, and is in epoch 2")
	l.wantCurrentSafes("safe")
	l.runWith(first, "key", "copy", "--to", second.folder).succeeds()
	l.wantCurrentSafes("safe", "safe-1")

	rig.Shell(t, l.alice.home, "cp before.json safe-1/operators.json")
	wantMatch(t, l.runWith(second, "backup", "verify", monday).succeeds(), "had an outdated operators.json")
	l.wantCurrentSafes("safe")

	// The team ignores the warning, and restores with it while the cluster is out of its sight.
	running, next := l.servers[0], newServer(t, l.hardware, "m2")
	restore := l.runWith(second, "cluster", "restore", "--backup", monday, "--stop-running-nodes", "--yes", next.pair())
	l.finish(restore, l.bob)
	l.awaitVoters(1)
	status := l.alice.run("", "cluster", "status", "--nodes", next.api+","+running.api)
	status.exitCode()
	wantMatch(t, status.said(), "critical: nodes of different epochs or restores")
}

func TestSafeDestroysAVersionWhoseSignersItHasForgotten(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tpmSafe), 0)
	l.approve(l.bob, "key", "rotate", "--safe", "safe")
	l.holdCeremony()
	l.approve(l.bob, "key", "retire", "1")
	l.changeOperator()
	rig.Shell(t, l.alice.home, "rm safe/operators.json")

	wantMatch(t, l.runWith(l.approved, "ceremony", "--yes").succeeds(), "add --lose-backups")
	wantMatch(t, l.runWith(l.approved, "ceremony", "--lose-backups").succeeds(), "run `strongroom key rotate`")
	l.approve(l.partner(), "key", "rotate", "--safe", "safe")
	l.holdCeremony()
	wantMatch(t, l.runWith(l.approved, "ceremony", "--lose-backups").succeeds(), "destroying version 1")
}
