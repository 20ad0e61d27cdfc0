//go:build e2e

package provision_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// TestClusterSurvivesItsLife has a careless team do random things, and then destroys all nodes. The model keeps its own
// list of what each safe has and each backup needs. It demands:
//
//   - No command takes the last way to restore away.
//   - After the verdict "proved", the present operators restore, unless something was lost since.
//   - Each other restore works, or is refused before a node has a key.
//   - An operator who has left has no power, also after editing the safe's file.
//   - The status warns of exactly the keys that were never used, also after the restore. Carol connects only to
//     replace an operator.
//
// TestClusterSurvivesItsLifeInProduction draws the events that need three nodes or a calendar.
func TestClusterSurvivesItsLife(t *testing.T) {
	for seed := range long.Times(3, 100) {
		h := []hardware{softwareSafe, tokens, tpmSafe}[seed%3]
		t.Run(fmt.Sprint(seed, "-", h), func(t *testing.T) {
			t.Parallel()
			l := beginLife(newTeam(t, h), seed)
			l.makeSecondSafe()
			l.makeBackup()

			for range stepsOfALife {
				l.takeRandomStep()
			}
			if l.random.IntN(2) == 0 {
				l.makeBackup()
				l.drill()
			}
			l.burnAndRestore()
		})
	}
}

const stepsOfALife = 10

// life is a team with one node, and the model of what it owns.
type life struct {
	*team
	random *rand.Rand

	safes    []*keptSafe // without those that are lost
	approved *keptSafe   // may be lost
	backups  []*keptBackup
	// partners has the operator who signs beside alice, for each number of the roster. Each has replaced the one before.
	partners []*person
	fobs     int
	names    int // counts the safes and nodes that were added

	firstDisk *lockedDisk // of a node that has been off since the creation; nil with tokens

	passed []restoreKit // in drills
}

type keptSafe struct {
	folder   string
	answers  string // that open it
	versions []uint32
}

type keptBackup struct {
	file         string
	versions     []uint32
	roster, fobs int
	isDamaged    bool
}

// restoreKit is what a team brings to a drill or a restore.
type restoreKit struct {
	safe   *keptSafe
	backup *keptBackup
}

func beginLife(x *team, seed int) *life {
	x.buyServers("n0")
	x.pairServers()
	x.createCluster()
	x.approve(x.bob, "policy", "set", "acme", "allow_import=true", "--new-tenant")
	x.approve(x.bob, "client", "admit", "--role", "frontend", "--tenant", "acme", "--name", "web", "--out", "web")

	first := &keptSafe{folder: "safe", answers: x.safeAnswers(), versions: []uint32{1}}
	l := &life{
		team: x, random: rand.New(rand.NewPCG(uint64(seed), 1)),
		safes: []*keptSafe{first}, approved: first, partners: []*person{x.bob},
	}
	if x.hardware != tokens {
		l.firstDisk = new(x.makeRecoveryKey())
	}
	l.addFob()
	return l
}

func pick[T any](l *life, all []T) T { return all[l.random.IntN(len(all))] }

func (l *life) takeRandomStep() {
	type step struct {
		name       string
		do         func()
		isAccident bool
	}
	switchSafes := step{name: "switch safes", do: func() { l.rotate(pick(l, l.safes)) }}
	retire := step{name: "retire", do: l.retire}
	changeOperator := step{name: "change an operator", do: l.changeOperator}

	s := pick(l, []step{
		switchSafes, switchSafes, switchSafes, retire, retire, changeOperator, changeOperator,
		{name: "rotate", do: func() { l.rotate(l.bestSafe()) }},
		{name: "copy a safe", do: l.copySafe},
		{name: "hold a ceremony", do: func() { l.holdCeremonyWith(pick(l, l.safes)) }},
		{name: "replace the node", do: l.replaceNode},
		{name: "make a backup", do: func() { l.addFob(); l.makeBackup() }},
		{name: "drill", do: l.drill},
		{name: "lose a safe", do: l.loseSafe, isAccident: true},
		{name: "damage a backup", do: l.damageBackup, isAccident: true},
	})
	l.t.Log(s.name)

	couldRestore, couldGoOn := l.canRestore(), l.hasSafeForNextBackup()
	s.do()

	isBackupLost := slices.ContainsFunc(l.backups, func(b *keptBackup) bool { return b.isDamaged })
	switch {
	case s.isAccident:
	case couldRestore && !isBackupLost && !l.canRestore():
		l.t.Fatalf("after %q, no safe opens any backup", s.name)
	case couldGoOn && !l.hasSafeForNextBackup():
		l.t.Fatalf("after %q, no safe would open a new backup", s.name)
	}
}

func (s *keptSafe) hasAll(versions []uint32) bool {
	return !slices.ContainsFunc(versions, func(v uint32) bool { return !slices.Contains(s.versions, v) })
}

func (l *life) isIntact(k restoreKit) bool {
	return slices.Contains(l.safes, k.safe) && !k.backup.isDamaged
}

func (l *life) mustWork(k restoreKit) bool { return l.isIntact(k) && k.safe.hasAll(k.backup.versions) }

func (l *life) canRestore() bool {
	return slices.ContainsFunc(l.safes, func(s *keptSafe) bool {
		return slices.ContainsFunc(l.backups, func(b *keptBackup) bool { return l.mustWork(restoreKit{s, b}) })
	})
}

func (l *life) hasSafeForNextBackup() bool {
	inUse := l.readStatus().WrappingKey.InUse
	return slices.ContainsFunc(l.safes, func(s *keptSafe) bool { return s.hasAll(inUse) })
}

func (l *life) burnAndRestore() {
	kit := restoreKit{pick(l, l.safes), pick(l, l.backups)}
	isProved := l.readStatus().Recovery.Verdict == wire.VerdictProved
	if isProved && len(l.passed) == 0 {
		l.t.Fatal("the recovery is proved without a drill")
	}
	if isProved = isProved && l.isIntact(l.passed[len(l.passed)-1]); isProved {
		kit = l.passed[len(l.passed)-1]
	}

	roster := max(kit.backup.roster, int(l.readSafeFile(kit.safe)["number"].(float64)))
	if isProved {
		roster = len(l.partners) - 1
	}
	l.t.Logf("restore %s with %s; proved: %t; must work: %t", kit.backup.file, kit.safe.folder, isProved, l.mustWork(kit))

	l.buyServers("m1")
	l.pairServers()
	if roster > 0 {
		l.checkLeaverCantRestoreAlone(kit, l.partners[roster-1])
	}

	restore := l.runWith(kit.safe, "cluster", "restore", "--backup", kit.backup.file, "--yes", l.codes[0])
	code := strings.TrimSpace(restore.find(`srcluster1-\w+\n`))
	if code == "" {
		if isProved || l.mustWork(kit) {
			l.t.Fatal("the restore is refused")
		}
		l.checkNodeIsUntouched()
		return
	}

	if roster > 0 {
		l.partners[roster-1].run("", "cluster", "connect", "--yes", code).fails("nothing to sign for the key")
	}
	l.finish(restore, l.partners[roster])
	l.awaitVoters(1)
	l.checkFobs(kit.backup.fobs)

	var unused []string
	if kit.backup.roster == 0 {
		unused = []string{"carol"}
	}
	l.wantUnusedKeys(l.readStatus().Recovery, unused...)
}

func (l *life) checkNodeIsUntouched() {
	if said := l.servers[0].current().said(); strings.Contains(said, "importing the") || strings.Contains(said, "waiting until") {
		l.t.Fatalf("the node has got an order or keys:\n%s", said)
	}
}

func (l *life) readSafeFile(s *keptSafe) (file map[string]any) {
	raw, err := os.ReadFile(l.alice.home + "/" + s.folder + "/operators.json")
	rig.Check(l.t, err)
	rig.Check(l.t, json.Unmarshal(raw, &file))
	return file
}

// checkLeaverCantRestoreAlone gives a former operator the safe, its secrets and a text editor.
func (l *life) checkLeaverCantRestoreAlone(kit restoreKit, leaver *person) {
	write := func(file map[string]any) {
		raw, err := json.Marshal(file)
		rig.Check(l.t, err)
		rig.Write(l.t, l.alice.home+"/"+kit.safe.folder+"/operators.json", string(raw))
	}
	defer write(l.readSafeFile(kit.safe))

	credentials := strings.TrimSpace(rig.Shell(l.t, "", "ls -d "+leaver.home+"/.config/strongroom/*/"))
	key := strings.TrimSpace(rig.Shell(l.t, credentials, "cat operator.pub"))
	edited := l.readSafeFile(kit.safe)
	edited["number"], edited["approvals"], edited["operators"] = 99, 1, []wire.Operator{{Name: "leaver", Key: key}}
	if l.random.IntN(2) == 0 { // as an earlier release has written it
		delete(edited, "safes")
		delete(edited, "changes")
	}
	write(edited)

	alone := l.runWith(kit.safe, "cluster", "restore", "--backup", kit.backup.file, "--credentials", credentials, "--yes", l.codes[0])
	if alone.exitCode() == 0 {
		l.t.Fatal("an operator who has left has restored alone")
	}
	if l.mustWork(kit) {
		alone.fails("was changed")
	}
	l.checkNodeIsUntouched()
}
