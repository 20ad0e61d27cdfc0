package engine

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"

	"strongroom.internal/cluster/durable"
)

// logFixture is a Raft log that begins with ten entries, each of one append.
type logFixture struct {
	logStore
	t                    *testing.T
	cfg                  *Config
	segment, meta, probe string // paths
}

func newLogFixture(t *testing.T) *logFixture {
	cfg, l := newLog(t)
	f := &logFixture{
		logStore: l, t: t, cfg: cfg,
		segment: filepath.Join(cfg.DataDir, logDir, "00000000000000000001-0000000000000000.wal"),
		meta:    filepath.Join(cfg.DataDir, logDir, metadb.FileName),
		probe:   filepath.Join(cfg.DataDir, probeFile),
	}
	for i := range uint64(10) {
		f.appendEntry(i+1, 100)
	}
	return f
}

func (f *logFixture) check(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

func (f *logFixture) appendEntry(index uint64, size int) {
	f.t.Helper()
	f.check(f.StoreLog(&raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{'a' + byte(index)}, size)}))
}

func (f *logFixture) read(path string) []byte {
	content, err := os.ReadFile(path)
	f.check(err)
	return content
}

func (f *logFixture) write(path string, content []byte) { f.check(os.WriteFile(path, content, 0o600)) }

// damageEntry changes the first segment, from within an entry's data.
func (f *logFixture) damageEntry(index byte, damage func(content []byte, at int) []byte) {
	content := f.read(f.segment)
	f.write(f.segment, damage(content, bytes.Index(content, bytes.Repeat([]byte{'a' + index}, 100))+50))
}

// expectWorking checks where the log ends, and that it takes an entry and keeps it.
func (f *logFixture) expectWorking(applied, wantLast uint64) {
	f.t.Helper()
	for want := wantLast; want < wantLast+2; want++ {
		var err error
		f.logStore, err = openRaftLogAfter(f.cfg, applied)
		f.check(err)
		if last, _ := f.LastIndex(); max(last, applied) != want {
			f.t.Fatalf("the log ends at %d, want %d", last, want)
		}
		for i := applied + 1; i <= want; i++ {
			f.check(f.GetLog(i, new(raft.Log)))
		}
		f.appendEntry(want+1, 10)
		f.check(f.Close())
	}
}

// expectDamaged opens the log twice, because systemd starts a node again.
func (f *logFixture) expectDamaged(applied uint64, path string) {
	f.t.Helper()
	before := f.read(f.segment)
	for range 2 {
		f.check(probeDisk(f.cfg))
		_, err := openRaftLogAfter(f.cfg, applied)
		if damage, is := errors.AsType[*durable.DamagedError](err); !is || damage.Path != path {
			f.t.Fatalf("got %v, want that %s is damaged", err, path)
		}
	}
	if !bytes.Equal(before, f.read(f.segment)) {
		f.t.Error("the entries were changed")
	}
}

// closeWithState makes the fixture the disk of a stopped node, and returns the folder of its states.
func (f *logFixture) closeWithState(applied uint64) (root string) {
	root = filepath.Join(f.cfg.DataDir, stateDir)
	id := nodeIdentity{Format: 1, Phase: phaseMember}
	f.check(f.Close(), os.Mkdir(root, 0o700), id.write(f.cfg.DataDir))

	state, err := openFSM(f.cfg, root, func(err error) { f.t.Error(err) })
	f.check(err)
	f.check(snapshotStore{state}.flushWithFloor(position{applied, 1}), state.close(false))
	return root
}

func flipBit(content []byte, at int) []byte { content[at] ^= 1; return content }

// The same bytes are a torn write if the append hadn't returned, and damage if it had.
func TestRaftLogTellsTornAppendsFromDamage(t *testing.T) {
	for name, damage := range map[string]func([]byte, int) []byte{
		"truncated": func(content []byte, at int) []byte { return content[:at] },
		"zeroed":    func(content []byte, at int) []byte { clear(content[at:]); return content },
		"changed":   flipBit,
	} {
		t.Run(name, func(t *testing.T) {
			f := newLogFixture(t)
			during := f.read(f.probe)
			f.appendEntry(11, 5000)
			after := f.read(f.probe)
			f.check(f.Close())
			f.damageEntry(11, damage)

			f.write(f.probe, after)
			f.expectDamaged(0, f.segment)
			f.expectDamaged(11, f.segment) // without an orderly close, there may have been more entries
			f.write(f.probe, during)
			f.expectWorking(0, 10)
		})
	}
}

func TestRaftLogFindsAHoleWithoutItsProgress(t *testing.T) {
	f := newLogFixture(t)
	f.check(f.Close(), os.Remove(f.probe))
	f.damageEntry(5, flipBit)
	f.expectDamaged(0, f.segment)
}

func TestRaftLogDropsDamagedEntriesThatTheStateHas(t *testing.T) {
	for name, size := range map[string]int{"last segment": 100, "sealed segment": walSegment} {
		t.Run(name, func(t *testing.T) {
			f := newLogFixture(t)
			f.appendEntry(11, size)
			f.appendEntry(12, 100)
			f.check(f.Close())
			f.damageEntry(5, flipBit)

			f.expectDamaged(10, f.segment)
			f.expectWorking(12, 12)
		})
	}
}

func TestRaftLogSurvivesAPowerCutWhileASegmentFills(t *testing.T) {
	for name, wantLast := range map[string]uint64{"torn": 10, "complete": 11} {
		t.Run(name, func(t *testing.T) {
			f := newLogFixture(t)
			meta, probe := f.read(f.meta), f.read(f.probe)
			f.appendEntry(11, walSegment)
			f.check(f.Close())
			full, dir := f.read(f.segment), filepath.Dir(f.segment)

			f.check(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
			f.write(f.segment, full)
			f.write(f.meta, meta)
			f.write(f.probe, probe)
			if name == "torn" {
				f.damageEntry(11, flipBit)
			}
			f.expectWorking(0, wantLast)
		})
	}
}

// bbolt returns to its previous transaction if the newest of its two meta pages is damaged.
func TestRaftLogTellsTornVotesFromDamage(t *testing.T) {
	for name, lastWrite := range map[string]func(logStore) error{
		"term": func(l logStore) error { return l.SetUint64([]byte(keyTerm), 3) },
		"vote": func(l logStore) error { return l.Set([]byte(keyVoteCandidate), []byte("n2")) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newLogFixture(t)
			f.check(f.SetUint64([]byte(keyVoteTerm), 1), f.Set([]byte(keyVoteCandidate), []byte("n1")),
				f.SetUint64([]byte(keyTerm), 2), f.SetUint64([]byte(keyVoteTerm), 2))
			before, during := f.read(f.meta), f.read(f.probe)
			f.check(lastWrite(f), f.Close())

			meta, firstChange := f.read(f.meta), 0
			for meta[firstChange] == before[firstChange] {
				firstChange++
			}
			f.write(f.meta, flipBit(meta, firstChange))

			f.expectDamaged(0, f.meta)
			f.write(f.probe, during)
			f.expectWorking(0, 10)
		})
	}
}

func TestRaftLogTakesItsOwnTruncationForNoDamage(t *testing.T) {
	f := newLogFixture(t)
	f.check(f.DeleteRange(8, 10), f.Close())
	f.expectWorking(0, 7)
}

func TestRaftLogRemovesAnUnlistedFileOnlyIfItIsBlank(t *testing.T) {
	f := newLogFixture(t)
	f.check(f.Close())
	unlisted := filepath.Join(filepath.Dir(f.segment), "00000000000000000011-0000000000000001.wal")

	f.write(unlisted, f.read(f.segment))
	f.expectDamaged(0, f.meta)
	f.write(unlisted, make([]byte, 4096))
	f.expectWorking(0, 10)
}

func TestRaftLogIgnoresDamageBeyondTheEndOfASealedFile(t *testing.T) {
	f := newLogFixture(t)
	f.appendEntry(11, walSegment)
	f.check(f.DeleteRange(10, 11), f.Close())
	f.damageEntry(11, flipBit)
	f.expectWorking(0, 9)
}

func TestLastNodeGoesOnDespiteDamagedEntriesThatTheStateHas(t *testing.T) {
	f := newLogFixture(t)
	f.closeWithState(10)
	f.damageEntry(5, flipBit)

	disk, err := LastDisk(*f.cfg)
	f.check(err)
	f.check(disk.Close(), GoOnAlone(*f.cfg), GoOnAlone(*f.cfg))
}

// Opening the state for writing would delete the tables that a damaged file no longer names.
func TestStateKeepsItsTablesIfTheirListIsDamaged(t *testing.T) {
	for name, damage := range map[string]func(f *logFixture, manifest, current string) (blamed string){
		"manifest": func(f *logFixture, manifest, _ string) string {
			f.check(os.Truncate(manifest, int64(len(f.read(manifest))-1)))
			return manifest
		},
		"wrong CURRENT": func(f *logFixture, _, current string) string {
			f.write(current, []byte("000003\n"))
			return current
		},
		"no CURRENT": func(f *logFixture, _, current string) string { f.check(os.Remove(current)); return current },
	} {
		t.Run(name, func(t *testing.T) {
			f := newLogFixture(t)
			f.check(f.DeleteRange(1, 5))
			if name == "no CURRENT" { // as after a snapshot from another node
				f.check(f.DeleteRange(6, 10))
			}
			root := f.closeWithState(5)
			_, manifest, err := inspectState(f.cfg)
			f.check(err)

			blamed := damage(f, manifest, filepath.Join(root, currentFile))
			_, errLastDisk := LastDisk(*f.cfg)
			for _, err := range []error{checkStateAndLog(f.cfg), errLastDisk, GoOnAlone(*f.cfg)} {
				if damage, is := errors.AsType[*durable.DamagedError](err); !is || damage.Path != blamed {
					t.Errorf("got %v, want that %s is damaged", err, blamed)
				}
			}
			if tables, _ := filepath.Glob(root + "/*/*.sst"); len(tables) == 0 {
				t.Error("the tables are gone")
			}
		})
	}
}
