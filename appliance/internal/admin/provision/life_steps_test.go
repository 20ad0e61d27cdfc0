//go:build e2e

package provision_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// The steps of TestClusterSurvivesItsLife.

func (l *life) runWith(s *keptSafe, args ...string) *process {
	return l.alice.run(s.answers, append(args, "--safe", s.folder)...)
}

func (l *life) partner() *person { return l.partners[len(l.partners)-1] }

// bestSafe is the approved one, or any other if that is lost.
func (l *life) bestSafe() *keptSafe {
	if slices.Contains(l.safes, l.approved) {
		return l.approved
	}
	return pick(l, l.safes)
}

func (l *life) newName(prefix string) string {
	l.names++
	return fmt.Sprint(prefix, l.names)
}

func seedOfFob(number int) string { return fmt.Sprintf("%s%04d", fobSeed[4:], number) }

func (l *life) addFob() {
	file := fmt.Sprint("fob-", l.fobs, ".csv")
	rig.Write(l.t, l.alice.home+"/"+file,
		fmt.Sprintf("account,secret,encoding,mode,counter\nowner%d,%s,hex,hotp,0\n", l.fobs, seedOfFob(l.fobs)))
	l.alice.run("", "account", "import", file, "--create-accounts", "--credentials", "web").succeeds()
	l.fobs++
}

// checkFobs is for a restored cluster, which has moved each counter on by 50.
func (l *life) checkFobs(count int) {
	for i := range count {
		code := rig.Shell(l.t, "", "oathtool --hotp -c 51 "+seedOfFob(i))
		l.alice.run(code, "account", "verify", fmt.Sprint("owner", i), "--credentials", "web").succeeds()
	}
}

func (l *life) makeSecondSafe() *keptSafe {
	from := l.bestSafe()
	to := &keptSafe{folder: l.newName("safe-"), answers: passphrase + "\n", versions: slices.Clone(from.versions)}
	args := []string{"key", "copy", "--to", to.folder}

	switch l.hardware {
	case softwareSafe:
		args = append(args, "--to-kind", "software")
	case tpmSafe:
		args = append(args, "--to-kind", "tpm", "--to-tpm", swtpm.New(l.t).Path)
	case tokens:
		start(l.t, l.alice.home, "", nil, "softhsm2-util", "--init-token", "--free", "--label", to.folder,
			"--pin", userPIN, "--so-pin", passphrase).succeeds()
		dir := l.alice.home + "/" + to.folder
		rig.Check(l.t, os.Mkdir(dir, 0o700))
		rig.Write(l.t, dir+"/pin", userPIN+"\n")
		rig.Write(l.t, dir+"/safe.toml", fmt.Sprintf("[module]\npath = %q\ntoken_label = %q\npin_file = \"pin\"\nsofthsm2_conf = %q\n",
			"/usr/lib/softhsm/libsofthsm2.so", to.folder, l.alice.home+"/softhsm2.conf"))
	}

	if key := findStateKey(l.runWith(from, args...).succeeds()); key != "" {
		to.answers = key + "\n" + to.answers
	}
	l.safes = append(l.safes, to)
	return to
}

// copySafe also copies in the wrong direction.
func (l *life) copySafe() {
	from, to := pick(l, l.safes), pick(l, l.safes)
	if from == to {
		l.makeSecondSafe()
		return
	}

	answers := strings.TrimSuffix(from.answers, passphrase+"\n") + to.answers
	copying := l.alice.run(answers, "key", "copy", "--safe", from.folder, "--to", to.folder)
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(from.versions, to.versions))))
	if !l.fits(len(both)) {
		copying.fails("no room")
		return
	}
	copying.succeeds()
	to.versions = both
}

// fits reports whether a safe has room for so many versions of the wrapping key.
func (l *life) fits(versions int) bool { return l.hardware == tokens || versions <= 3 }

func (l *life) loseSafe() {
	if len(l.safes) > 1 {
		i := l.random.IntN(len(l.safes))
		rig.Check(l.t, os.RemoveAll(l.alice.home+"/"+l.safes[i].folder))
		l.safes = slices.Delete(l.safes, i, i+1)
	}
}

// approveUnlessRefused has the partner sign what a command has proposed.
func (l *life) approveUnlessRefused(proposing *process) bool {
	if proposing.exitCode() != 0 {
		return false
	}

	id := regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(proposing.said())[1]
	l.partner().run("", "proposal", "approve", "--yes", id).succeeds()
	return true
}

// rotate sometimes kills the ceremony, and doesn't repeat it.
func (l *life) rotate(s *keptSafe) {
	isCurrent := s.hasAll(l.readStatus().WrappingKey.InUse)
	if !l.approveUnlessRefused(l.runWith(s, "key", "rotate", "--yes")) {
		if isCurrent && l.fits(len(s.versions)+1) {
			l.t.Fatal("a current safe is refused")
		}
		return
	}
	l.approved = s

	if l.random.IntN(3) == 0 {
		l.alice.env = []string{"STRONGROOM_FAILPOINT=" + pick(l, []string{"safe-made", "safe-wrapped", "safe-resealed"})}
		l.t.Log("kill the ceremony:", l.alice.env)
	}
	l.holdCeremonyWith(s)
	l.alice.env = nil
}

// holdCeremonyWith demands success only of the approved safe, unless a version that it keeps takes the room.
func (l *life) holdCeremonyWith(s *keptSafe) {
	mustWork := s == l.approved && s.hasAll(l.readStatus().WrappingKey.InUse)
	ceremony := l.runWith(s, "ceremony")
	if ceremony.exitCode() > 0 && mustWork && !regexp.MustCompile(`(?s)safe keeps.*older ones`).MatchString(ceremony.said()) {
		l.t.Fatal("the ceremony of the approved safe fails")
	}

	if l.firstDisk != nil && strings.Contains(ceremony.said(), "destroying version") {
		l.wantRecoveryKeys(s, *l.firstDisk)
	}

	pattern := regexp.MustCompile(`(making|destroying) version (\d+) of the wrapping key`)
	for _, found := range pattern.FindAllStringSubmatch(ceremony.said(), -1) {
		version, _ := strconv.Atoi(found[2])
		s.versions = slices.DeleteFunc(s.versions, func(v uint32) bool { return v == uint32(version) })
		if found[1] == "making" && !strings.Contains(ceremony.said(), found[0]+": ") {
			s.versions = append(s.versions, uint32(version))
		}
	}
}

// retire sometimes forgets the backup and its drill, without which the safe destroys no key.
func (l *life) retire() {
	for _, version := range l.readStatus().WrappingKey.Old {
		l.approveUnlessRefused(l.alice.run("", "key", "retire", fmt.Sprint(version), "--yes"))
	}
	if l.random.IntN(2) == 0 {
		l.makeBackup()
		l.drill()
	}
	l.holdCeremonyWith(l.bestSafe())
}

// changeOperator gives bob's place to somebody else, and holds no ceremony.
func (l *life) changeOperator() {
	next := newPerson(l.t, "bob")
	l.connect(l.carol) // those who stay must sign
	l.approve(l.carol, "operators", "change", "--operator", next.code)
	l.wantUnusedKeys(l.readStatus().Recovery, "bob")

	l.connect(next)
	l.wantUnusedKeys(l.readStatus().Recovery)
	l.partners = append(l.partners, next)
}

func (l *life) replaceNode() {
	if !slices.Contains(l.safes, l.approved) {
		return
	}
	l.holdCeremonyWith(l.approved) // it finishes a rotation
	if l.readStatus().WrappingKey.Next != 0 {
		return
	}

	old, next := l.servers[0], newServer(l.t, l.hardware, l.newName("n"))
	code := next.pair()
	if admit := l.alice.run("", "node", "admit", code, "--yes"); !l.approveUnlessRefused(admit) {
		admit.fails("has changed its safe")
		l.approve(l.partner(), "node", "admit", code, "--safe-key", regexp.MustCompile(`[0-9a-f]{64}`).FindString(admit.said()))
	}
	l.holdCeremonyWith(l.approved)
	l.awaitVoters(2)

	for _, p := range []*person{l.alice, l.partner()} {
		rig.Shell(l.t, p.home, fmt.Sprintf("sed -i s/%s/%s/ .config/strongroom/client.toml", old.api, next.api))
	}
	l.approve(l.partner(), "node", "remove", old.id)
	rig.Eventually(l.t, func(context.Context) error {
		if status := l.awaitVoters(1); strings.Contains(status, old.api) || !regexp.MustCompile(next.id+` +leader`).MatchString(status) {
			return errors.New(status)
		}
		return nil
	})
	l.servers = slices.Insert(l.servers, 0, next) // the removed ones run until the fire
}

func (l *life) makeBackup() *keptBackup {
	b := &keptBackup{file: fmt.Sprint(len(l.backups), ".backup"), roster: len(l.partners) - 1, fobs: l.fobs}
	b.versions = l.readStatus().WrappingKey.InUse
	l.alice.run("", "backup", "make", b.file).succeeds()
	l.backups = append(l.backups, b)
	return b
}

func (l *life) damageBackup() {
	b := pick(l, l.backups)
	content, err := os.ReadFile(l.alice.home + "/" + b.file)
	rig.Check(l.t, err)

	if at := len(content)/2 + l.random.IntN(len(content)/2); l.random.IntN(2) == 0 {
		content = content[:at]
	} else {
		content[at]++
	}
	rig.Write(l.t, l.alice.home+"/"+b.file, string(content))
	b.isDamaged = true
}

func (l *life) drill() {
	kit := restoreKit{pick(l, l.safes), l.backups[len(l.backups)-1]}
	hasPassed := l.runWith(kit.safe, "backup", "verify", kit.backup.file).exitCode() == 0
	if hasPassed != l.mustWork(kit) {
		l.t.Fatalf("the drill of %+v with %+v: passed is %t", kit.backup, kit.safe, hasPassed)
	}

	if hasPassed {
		l.passed = append(l.passed, kit)
	}
}
