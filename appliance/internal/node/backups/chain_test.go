package backups

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// TestBackupsAreOrdered also has backups between which the log got no full file. Then only the state tells which one is newer,
// or only the time, or nothing.
func TestBackupsAreOrdered(t *testing.T) {
	dir := t.TempDir()
	for name, a := range map[string]backup.About{
		"monday":    {Entry: 10, To: 256},
		"tuesday":   {Entry: 20, From: 256, To: 256},
		"wednesday": {Entry: 30, From: 256, To: 512, ToRoot: []byte{1}},
		"alone":     {Entry: 40, From: 512, To: 768, FromRoot: []byte{1}, Hashed: map[string]int64{"2027": 512}},
		"rival":     {Entry: 40, From: 512, To: 768, FromRoot: []byte{2}},
		"thursday":  {Entry: 40, From: 512, To: 512},
		"friday":    {Entry: 50, From: 512, To: 512},
		"saturday":  {Entry: 50, From: 512, To: 512, Made: time.Unix(1, 0)},
		"twin":      {Entry: 50, From: 512, To: 512, Made: time.Unix(1, 0)},
		"restored":  {Entry: 60, From: 512, To: 768, Epoch: 2},
	} {
		a.Cluster, a.State, a.Root = "one", make([]byte, 32), make([]byte, 32)
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		w, err := backup.Create(f, a, func([]byte) ([]byte, error) { return make([]byte, 32), nil })
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, "content"); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ files, refused string }{
		{"monday", ""},
		{"monday tuesday", ""},
		{"monday tuesday wednesday thursday friday saturday", ""},
		{"monday wednesday", ""},
		{"alone", ""},
		{"monday wednesday alone", ""},
		{"monday wednesday rival", "rolled back"},
		{"tuesday", "Name the earlier backup too"},
		{"monday thursday", "Name the earlier backup too"},
		{"monday wednesday restored", "was restored after the earlier backup"},
	} {
		var files []string
		for _, name := range strings.Fields(c.files) {
			files = append(files, filepath.Join(dir, name))
		}
		backwards := slices.Clone(files)
		slices.Reverse(backwards)
		for _, named := range [][]string{files, backwards} {
			got, err := readChain(t.Context(), newFolder(""), named)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("%s: %v; want %s", named, err, c.refused)
				}
				continue
			}
			if err != nil || !slices.Equal(got.Paths, files) {
				t.Errorf("%s: the order is %v, %v", named, got, err)
			}
		}
	}

	afterGap, err := readChain(t.Context(), newFolder(dir), []string{"monday", "alone"})
	want := []machine.MissingEntries{{Tree: "2027", Count: 512}}
	if err != nil || len(afterGap.Paths) != 1 || !slices.Equal(afterGap.ListMissingEntries(), want) {
		t.Errorf("a chain with a gap is %+v, %v", afterGap, err)
	}

	var named []string
	for _, name := range []string{"monday", "wednesday", "saturday", "twin"} {
		named = append(named, filepath.Join(dir, name))
	}
	if got, err := readChain(t.Context(), newFolder(""), named); err != nil || !slices.Equal(got.Paths, named) {
		t.Errorf("two backups of one state and one second are in the order %v, %v; want that of their paths", got, err)
	}
}

// oneMember is a state with one member.
type oneMember machine.Member

func (oneMember) Get([]byte) ([]byte, error) { return nil, nil }

func (m oneMember) Scan(prefix, _ []byte, fn func(key, value []byte) bool) error {
	fn(append(prefix, m.ID...), machine.Encode(machine.Member(m)))
	return nil
}

// TestABackupNeedsTheSignatureOfTheNodeThatVerifiesIt: root on the node that makes a backup can put false keys of the others there.
func TestABackupNeedsTheSignatureOfTheNodeThatVerifiesIt(t *testing.T) {
	approval, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	chip, err := tpm.Open(t.Context(), tpm.Config{Path: swtpm.New(t).Path, Approval: &approval.PublicKey})
	if err != nil {
		t.Fatal(err)
	}
	pool := hsmtest.Start(t, hsmtest.Rig{}, chip, hsm.PoolConfig{}).Pool
	key, err := pool.CreateNodeKey(t.Context(), hsm.KeyLog)
	if err != nil {
		t.Fatal(err)
	}
	own, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		name          string
		key           []byte
		signers, tree string
		refusal       string
	}{
		{"signed here", own, "n2 n3", "2026", ""},
		{"signed here, before a restore", own, "n2 n3", "2026-e2", ""},
		{"signed by others", own, "n1 n3", "2026", "n1, n3. If they say the same, the backup is forged"},
		{"signed by its maker alone", own, "n1", "2026", "expected if the others were still joining"},
		{"signed with a false key", []byte("false"), "n1 n2 n3", "2026", "if it is older, don't trust the backup"},
		{"signed by nodes that are lost", []byte("lost"), "n1 n2 n3", "2026-e2", "before the cluster was restored"},
		{"not signed by the last node", own, "n1 n3", "2026-e2", "before the cluster was restored"},
	} {
		state, about := machine.State{Reader: oneMember{ID: "n2", LogKey: x.key}}, backup.About{Signers: strings.Fields(x.signers)}
		err := CheckSignedHere(t.Context(), pool, state, about, x.tree)
		if (err == nil) != (x.refusal == "") || err != nil && !strings.Contains(err.Error(), x.refusal) {
			t.Errorf("%s: %v", x.name, err)
		}
		if err != nil && x.tree != "2026" && (strings.Contains(err.Error(), "n1") || strings.Contains(err.Error(), "forged")) {
			t.Errorf("%s: it names lost nodes, or calls the backup false: %v", x.name, err)
		}
	}
}
