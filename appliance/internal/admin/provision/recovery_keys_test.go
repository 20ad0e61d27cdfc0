//go:build e2e

package provision_test

import (
	"encoding/hex"
	"regexp"
	"testing"

	"strongroom.internal/appliance/internal/node/recoverykey"
	"strongroom.internal/tests/rig"
)

// lockedDisk is the recovery key that a node on the image has made at some time.
type lockedDisk struct{ code, key string }

// makeRecoveryKey does what the image's supervisor does, for the recipient that the log names last.
func (x *team) makeRecoveryKey() lockedDisk {
	entries := x.alice.run("", "log", "entries", "--operation", "set-recovery-recipient", "--output", "json",
		"--order", "oldest").succeeds()
	return makeRecoveryKeyFor(x.t, entries)
}

// makeRecoveryKeyFor is makeRecoveryKey for the text of some entries, oldest first.
func makeRecoveryKeyFor(t testing.TB, entries string) lockedDisk {
	found := regexp.MustCompile(`key (\w{64}), version`).FindAllStringSubmatch(entries, -1)
	if found == nil {
		t.Fatalf("the log names no recipient:\n%s", entries)
	}
	recipient, err := hex.DecodeString(found[len(found)-1][1])
	rig.Check(t, err)

	key, code, err := recoverykey.New("n1", recipient)
	rig.Check(t, err)
	return lockedDisk{code: code.String(), key: string(key.Grouped().Reveal())}
}

func (l *life) askForRecoveryKey(s *keptSafe, disk lockedDisk) *process {
	return l.runWith(s, "node", "recovery-key", "n1", disk.code)
}

func (l *life) wantRecoveryKeys(s *keptSafe, disks ...lockedDisk) {
	l.t.Helper()
	for _, disk := range disks {
		wantMatch(l.t, l.askForRecoveryKey(s, disk).succeeds(), disk.key)
	}
}

func TestOnlyACurrentSafeWithItsSecretsGivesRecoveryKeys(t *testing.T) {
	t.Parallel()
	l := beginLife(newTeam(t, tpmSafe), 1)
	statement := rig.Shell(t, l.alice.home, "cat "+l.approved.folder+"/operators.json")
	wantMatch(t, statement, `"Recipients":\s*\[\s*"`) // otherwise, the status calls a new safe outdated

	first, second, stale := l.approved, l.makeSecondSafe(), l.makeSecondSafe()
	early := *l.firstDisk
	l.wantRecoveryKeys(second, early)
	l.askForRecoveryKey(&keptSafe{folder: first.folder, answers: "not the passphrase\n"}, early).fails("isn't the passphrase")

	// The second safe becomes the approved one, and destroys the first version.
	l.rotate(second)
	l.holdCeremonyWith(second)
	l.approve(l.bob, "key", "retire", "1")
	backup := l.makeBackup()
	l.runWith(second, "backup", "verify", backup.file).succeeds()
	wantMatch(t, l.runWith(second, "ceremony").succeeds(), "destroying version 1")
	late := l.makeRecoveryKey()
	l.wantRecoveryKeys(second, early, late)

	rig.Shell(t, l.alice.home, "cp "+second.folder+"/recovery.json "+stale.folder)
	l.askForRecoveryKey(stale, late).fails("missed a rotation")
	l.runWith(second, "key", "copy", "--to", first.folder).succeeds()

	// A restore replaces a lost file.
	rig.Shell(t, l.alice.home, "rm "+second.folder+"/recovery.json "+first.folder+"/operators.json")
	l.buyServers("m1")
	l.wantRecoveryKeys(first, early, late)
	l.pairServers()
	l.finish(l.runWith(second, "cluster", "restore", "--backup", backup.file, "--yes", l.codes[0]), l.bob)
	l.wantRecoveryKeys(second, l.makeRecoveryKey())

	// A thief's own approval key doesn't replace the passphrase.
	rig.Shell(t, l.alice.home+"/"+first.folder, "rm approval*; ssh-keygen -q -t ecdsa -N 'of the thief' -f approval")
	l.askForRecoveryKey(&keptSafe{folder: first.folder, answers: "of the thief\n"}, late).fails("approval key")
}
