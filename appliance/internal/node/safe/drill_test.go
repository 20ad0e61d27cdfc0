package safe

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
)

// encodeLaterBackup returns a backup that needs an earlier one.
func encodeLaterBackup(t *testing.T, cluster string) []byte {
	var file bytes.Buffer
	about := backup.About{Cluster: cluster, Entry: 20, From: 256, To: 512}
	about.State, about.Root = make([]byte, 32), make([]byte, 32)

	w, err := backup.Create(&file, about, func([]byte) ([]byte, error) { return make([]byte, 32), nil })
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestDrillTellsLostBackupsFromWrongArguments(t *testing.T) {
	const scheduled = "strongroom-20260101T000000Z-n1.backup"
	ours, theirs := encodeLaterBackup(t, "ours"), encodeLaterBackup(t, "theirs")
	key, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		file, argument string
		content        []byte
		isInconclusive bool
	}{
		"a folder without the earlier file": {scheduled, ".", ours, false},
		"a folder with only a damaged file": {scheduled, ".", nil, false},
		"the earlier file isn't named":      {scheduled, scheduled, ours, true},
		"another cluster's folder":          {scheduled, ".", theirs, true},
		"a folder without backups":          {"notes.txt", ".", nil, true},
	} {
		dir := t.TempDir()
		s := Safe{Path: filepath.Join(dir, "safe.toml")}
		if err := errors.Join(
			os.WriteFile(s.Path, nil, 0o600),
			os.WriteFile(s.publicKeyPath(), key, 0o600),
			os.WriteFile(filepath.Join(dir, RosterFile), []byte(`{"cluster_id":"ours"}`), 0o600),
			os.WriteFile(filepath.Join(dir, c.file), c.content, 0o600),
		); err != nil {
			t.Fatal(err)
		}

		var d Drill
		err := s.RunDrill(t.Context(), &d, nil, []string{filepath.Join(dir, c.argument)})
		if err == nil || d.IsInconclusive != c.isInconclusive || d.isSafesFault {
			t.Errorf("%s: inconclusive %t, the safe's fault %t: %v", name, d.IsInconclusive, d.isSafesFault, err)
		}
	}
}

func TestDrillFailsOnOneDamagedSeed(t *testing.T) {
	s := Safe{Terminal: &term.Terminal{Err: io.Discard}, pool: nodetest.New(t).Pool.(*hsm.Pool)}
	damaged := sampledSeed{
		place:  hsm.Binding{Tenant: "acme", Account: "ann", Credential: "fob"},
		sealed: hsm.SealedSeed{KeyVersion: 1, Hash: hsm.SHA256, Blob: make([]byte, 40), Tag: make([]byte, 32)},
	}
	sample := &seedSample{seeds: map[uint32][]sampledSeed{1: {damaged}}, counts: map[uint32]int64{1: 1}}

	if _, tried, err := s.trySeeds(t.Context(), sample, []uint32{1}); tried != 1 || !errors.Is(err, errDamagedSeeds) {
		t.Errorf("after %d seeds: %v", tried, err)
	}
}

func TestRehearsalSignatureCoversFilesKeysAndOperators(t *testing.T) {
	var r Rehearsal
	before := r.textToSign([]byte{1}, []uint32{1, 2})
	if !strings.HasPrefix(before, "strongroom rehearsal v1\nfiles: 01\nversions in the safe: [1 2]\ncontents: ") {
		t.Errorf("got %q", before)
	}

	if r.Contents.Roster.Approvals++; r.textToSign([]byte{1}, []uint32{1, 2}) == before {
		t.Error("the signature doesn't cover the operators")
	}
}
