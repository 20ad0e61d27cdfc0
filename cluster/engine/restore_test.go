package engine_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"

	"filippo.io/torchwood"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
)

type plain struct{ io.Writer }

func (plain) Close() error { return nil }

// copyOf is a backup that isn't encrypted.
type copyOf struct {
	backup.About
	bytes.Buffer
}

func (c *testCluster) backup(t *testing.T, i int, from int64) *copyOf {
	t.Helper()
	b := &copyOf{}
	err := c.engine(i).Backup(t.Context(), from, func(a backup.About) (io.WriteCloser, error) {
		b.About = a
		return plain{&b.Buffer}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func filesOf(copies ...*copyOf) (all []engine.BackupFile) {
	for _, b := range copies {
		all = append(all, engine.BackupFile{About: b.About, Reader: bytes.NewReader(b.Bytes()), IsAuthenticated: true})
	}
	return all
}

// idle is the configuration of a node that doesn't run.
func (c *testCluster) idle(n *testNode) engine.Config {
	cfg := c.config(n)
	cfg.Listener.Close()
	cfg.Listener, cfg.Advertise = nil, n.address
	return cfg
}

// goOn makes a node the only member, has it say so, and starts it.
func (c *testCluster) goOn(t *testing.T, i int, want int64) {
	t.Helper()
	n, _ := c.node(i)
	for range 2 { // it may have been interrupted
		if err := engine.GoOnAlone(c.idle(n)); err != nil {
			t.Fatal(err)
		}
	}
	c.start(i)
	for other := range c.nodes { // as an epoch begins
		is := int64(2) // retired
		if other == i {
			is = 1
		}
		if err := decide(t, c.engine(i), Set(id(2_000_000+other), fmt.Sprintf("n%d", other), is)); err != nil {
			t.Fatal(err)
		}
	}
	if got := count(t, c.engine(i)); got != want {
		t.Errorf("the node knows of %d commands, not %d", got, want)
	}
}

func TestAClusterComesBackFromBackups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 3, 64)
		writeMany(t, c.engine(c.leader()), 1, 300)
		if err := decide(t, c.engine(c.leader()), Begin(id(3_000_000), "2027")); err != nil {
			t.Fatal(err)
		}
		writeMany(t, c.engine(c.leader()), 301, 900)
		whole := c.backup(t, (c.leader()+1)%3, 0)
		writeMany(t, c.engine(c.leader()), 901, 1500)
		rest := c.backup(t, c.leader(), whole.To)
		if again := c.backup(t, c.leader(), 0); rest.From != whole.To || rest.To <= whole.To || again.Len()-rest.Len() < 800*100 {
			t.Errorf("a backup from entry %d on has %d bytes, and a whole one %d", rest.From, rest.Len(), again.Len())
		}
		heads, err := c.engine(c.leader()).Log().Heads()
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			c.crash(i)
		}

		understated := filesOf(rest)
		understated[0].Hashed = map[string]int64{"0": 256}
		forged := filesOf(whole)
		forged[0].Reader = bytes.NewReader(bytes.Replace(whole.Bytes(), []byte("s/r/x"), []byte("s/r/y"), 1))
		for name, wrong := range map[string][]engine.BackupFile{
			"a forged state":     forged,
			"a hidden loss":      understated,
			"a part of the log":  filesOf(whole, whole),
			"a backup cut short": {{About: whole.About, Reader: bytes.NewReader(whole.Bytes()[:whole.Len()/2])}},
			"another state":      {{About: rest.About, Reader: bytes.NewReader(whole.Bytes())}},
			"a changed state": {{
				About:  whole.About,
				Reader: bytes.NewReader(bytes.Replace(whole.Bytes(), []byte("s/r/x"), []byte("s/r/y"), 1)),
			}},
			"a changed entry": {{
				About:  whole.About,
				Reader: bytes.NewReader(bytes.ReplaceAll(whole.Bytes(), []byte(`"index":17,`), []byte(`"index":71,`))),
			}},
		} {
			cfg := c.idle(c.newNode())
			if d, err := engine.Restore(cfg, wrong, nil); err == nil {
				t.Errorf("%s: it was taken", name)
				d.Close()
			} else {
				t.Logf("%s: %v", name, err)
			}
			for i := range wrong {
				wrong[i].Reader.(*bytes.Reader).Seek(0, io.SeekStart)
			}
			if engine.Verify(cfg, wrong, nil, func(engine.Reader, []string) error { return nil }) == nil {
				t.Errorf("%s: it was verified", name)
			}
		}
		unwanted := func(key []byte) bool { return string(key) == "r/x" }
		err = engine.Verify(c.idle(c.newNode()), filesOf(whole, rest), unwanted, func(r engine.Reader, signers []string) error {
			if v, err := ReadRegister(r, "x"); v != 0 || err != nil {
				t.Errorf("a record that isn't wanted is %d, %v", v, err)
			}
			if !slices.Equal(signers, rest.Signers) || len(signers) < 2 {
				t.Errorf("signed by %v, and the first lines say %v", signers, rest.Signers)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}

		c.mu.Lock()
		c.nodes = c.nodes[:3] // the tries
		c.mu.Unlock()
		n := c.newNode()
		d, err := engine.Restore(c.idle(n), filesOf(whole, rest), func(engine.Reader) (map[string][]byte, error) {
			return map[string][]byte{"r/note": {0, 0, 0, 0, 0, 0, 0, 7}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if entry, head := d.End(); entry != rest.Entry || head != heads[1] {
			t.Errorf("the disk ends with %d and %+v, and the cluster did with %d and %+v", entry, head, rest.Entry, heads[1])
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		c.goOn(t, 3, 1500)
		if v := reads(t, c.engine(3), "note"); v != 7 {
			t.Errorf("a record that replaces one is %d", v)
		}
		c.admit(t, 4)
		added := c.add()
		writeMany(t, c.engine(added), 1501, 1600)
		all := awaitFiles(t, c.nodes[added], c.engine(added))
		checkWhole(t, c.engine(added), all)
		if len(all) != 2 || all[0] != heads[0] {
			t.Errorf("the log has the trees %+v", all)
		}
	})
}

func TestNewestBackupRestoresAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 1, 64)
		writeMany(t, c.engine(0), 1, 300)
		inFirstTree := c.backup(t, 0, 0)
		if err := decide(t, c.engine(0), Begin(id(3_000_000), "2027")); err != nil {
			t.Fatal(err)
		}
		betweenTrees := c.backup(t, 0, 0)
		writeMany(t, c.engine(0), 301, 900)
		inLastBundle := c.backup(t, 0, 0)

		for earlier, want := range map[*copyOf]map[string]int64{
			inFirstTree: {"0": 256}, betweenTrees: {"0": 256}, inLastBundle: {"0": 256, "2027": 512},
		} {
			newest := c.backup(t, 0, earlier.To)
			if !maps.Equal(newest.Hashed, want) || !bytes.Equal(newest.FromRoot, earlier.ToRoot) {
				t.Errorf("%+v follows %+v", newest.About, earlier.About)
			}
			accept := func(engine.Reader, []string) error { return nil }
			if engine.Verify(c.idle(c.newNode()), filesOf(newest), nil, accept) == nil {
				t.Errorf("a backup from entry %d on passes for complete", newest.From)
			}

			disk, err := engine.Restore(c.idle(c.newNode()), filesOf(newest), nil)
			if err != nil {
				t.Fatal(err)
			}
			var commands int64
			err = disk.View(func(r engine.Reader) (err error) { commands, err = ReadRegister(r, "x"); return err })
			if err = errors.Join(err, disk.Close()); err != nil || commands != 900 {
				t.Errorf("the disk has %d commands of 900: %v", commands, err)
			}
		}
	})
}

// The node that makes a backup leaves the signed state as it is, and changes the files of the log. Another node must notice that.
func TestABackupWithOtherFilesOfTheLogIsNotGood(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 1, 64)
		writeMany(t, c.engine(0), 1, 300)
		whole := c.backup(t, 0, 0)
		in := tar.NewReader(whole)
		_, errNext := in.Next()
		state, errState := io.ReadAll(in)
		entries, err := c.engine(0).Log().Entries(0, 256)
		if err := errors.Join(errNext, errState, err); err != nil {
			t.Fatal(err)
		}
		var tree audit.Tree
		var bundle []byte
		for _, e := range entries {
			tree.Append(e)
			bundle, _ = torchwood.AppendTileEntry(bundle, e)
		}
		root, one := tree.Root(), 2+len(entries[0])
		type file struct {
			name    string
			content []byte
		}
		for name, files := range map[string][]file{
			"":                       {{"log/0/0", bundle}},
			"no entries, as pruned":  {{"pruned/0/0", root[:]}},
			"a tree of another year": {{"log/0/0", bundle}, {"log/2027/0", bundle}},
			"parts of a bundle":      {{"log/0/0", bundle[:one]}, {"log/0/1", bundle[one:]}},
			"an empty file":          {{"pruned/0/0", nil}, {"log/0/0", bundle}},
		} {
			made := &copyOf{About: whole.About}
			out := tar.NewWriter(made)
			for _, f := range append(files, file{"state", state}) {
				out.WriteHeader(&tar.Header{Name: f.name, Size: int64(len(f.content))})
				out.Write(f.content)
			}
			out.Close()
			err := engine.Verify(c.idle(c.newNode()), filesOf(made), nil, func(engine.Reader, []string) error { return nil })
			if (err == nil) != (name == "") {
				t.Errorf("%q: %v", name, err)
			}
		}
	})
}

// Nobody signs when a backup was made. A node could make the same one each day, and the others would say that it is good.
func TestAnOldStateIsNoNewBackup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startReal(t)
		c.signStates(t)
		b := c.backup(t, c.leader(), 0)
		for _, days := range []int{0, 30} {
			b.Made = b.Made.AddDate(0, 0, days)
			err := engine.Verify(c.idle(c.newNode()), filesOf(b), nil, func(engine.Reader, []string) error { return nil })
			if (err == nil) != (days == 0) {
				t.Errorf("dated %d days later: %v", days, err)
			}
		}
	})
}

func reads(t *testing.T, e *engine.Raft, register string) (v int64) {
	t.Helper()
	if err := e.View(func(r engine.Reader) (err error) { v, err = ReadRegister(r, register); return }); err != nil {
		t.Fatal(err)
	}
	return v
}

// The last node has more in its log than in its state. All of it counts.
func TestTheLastNodeGoesOn(t *testing.T) {
	t.Parallel()
	c := startSigning(t, 3, 64)
	writeMany(t, c.engine(c.leader()), 1, 500)
	last := (c.leader() + 1) % 3
	catchUp(t, c.engine(last))
	for i := range 3 {
		c.crash(i)
	}
	n, _ := c.node(last)
	for range 2 {
		d, err := engine.LastDisk(c.idle(n))
		if err != nil {
			t.Fatal(err)
		}
		var v int64
		if err := d.View(func(r engine.Reader) (err error) { v, err = ReadRegister(r, "x"); return }); err != nil || v != 500 {
			t.Errorf("its disk has %d commands of 500, %v", v, err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
	c.goOn(t, last, 500)
	c.admit(t, 3)
	added := c.add()
	if v := count(t, c.engine(added)); v != 500 {
		t.Errorf("a new node knows of %d commands", v)
	}
}
