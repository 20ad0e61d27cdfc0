//go:build e2e

package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestDamagedFileIsHarmlessOrNamed damages each kind of file that a data directory has. The node is the only one, so no
// other can hide a loss, and its newest answer is only in Raft's log.
func TestDamagedFileIsHarmlessOrNamed(t *testing.T) {
	t.Parallel()
	n := newCrashedNode(t)
	for _, name := range n.listOneFileOfEachKind(t) {
		intact, err := os.ReadFile(filepath.Join(n.intactDir, name))
		rig.Check(t, err)
		garbage := make([]byte, max(len(intact), 16))
		_, _ = rand.NewChaCha8([32]byte{}).Read(garbage)

		for how, content := range map[string][]byte{
			"emptied":     nil,
			"truncated":   intact[:len(bytes.TrimRight(intact, "\x00"))/2], // some files are allocated in advance
			"overwritten": garbage,
		} {
			if bytes.Equal(content, intact) {
				continue
			}
			t.Run(name+" "+how, func(t *testing.T) {
				path := n.damage(t, name, content)
				if complaint := n.start(t); complaint == "" {
					n.checkWorks(t)
				} else if name == "identity.json" || name == "cluster/node.json" {
					t.Fatalf("the node should write the file again by itself: %s", complaint)
				} else {
					checkComplaint(t, complaint, path)
					n.checkDataIsKept(t, name)
				}
			})
		}
	}

	for name, repair := range n.listRepairs(t) {
		t.Run(name+" repaired", func(t *testing.T) {
			rig.Check(t, repair(n.damage(t, name, nil)))
			if complaint := n.start(t); complaint != "" {
				t.Fatal(complaint)
			}
			n.checkWorks(t)
		})
	}

	t.Run("fork.json emptied", func(t *testing.T) { // only a node that has found two histories has this file
		path := n.damage(t, "fork.json", nil)
		rig.Check(t, n.PowerOn(rig.Deadline(t, rig.Patience)))
		rig.Eventually(t, func(ctx context.Context) error {
			if err := n.Ready(ctx); !strings.Contains(fmt.Sprint(err), "not ready: log") {
				return fmt.Errorf("the node has forgotten the fork: %v", err)
			}
			return nil
		})
		logs, err := n.Logs()
		rig.Check(t, err)
		if !strings.Contains(logs, path) {
			t.Errorf("the log doesn't name %s:\n%s", path, logs)
		}
	})

	t.Run("chain.pem reissued", func(t *testing.T) {
		n.damage(t, "chain.pem", nil)
		rig.Check(t, n.rack.Restore(rig.Deadline(t, rig.Patience), n.Chassis))
		n.rack.Heal(t)
		n.checkHistory(t)
	})
}

// crashedNode is a cluster of one that was killed, with a copy of its data directory.
type crashedNode struct {
	*firmwaresim.Chassis
	rack      *rig.Rack
	intactDir string
	history   *rig.History
	user      rig.Person // enrolled just before the crash
	seed      string
}

func newCrashedNode(t *testing.T) *crashedNode {
	r := rig.OpenCopy(t)
	n, x := &crashedNode{Chassis: r.Chassis[0], rack: r, intactDir: t.TempDir()}, r.Tenant(t)
	rig.ReplaceInSettings(t, r.Dir(), "[cluster]\n", "[cluster]\nheartbeat = \"100ms\"\n")
	rig.Check(t, engine.ConfirmClock(onDisk(n.Chassis), time.Now()))
	for r.Head(t) < 260 { // a bundle of the audit log
		x.Person().Import()
	}

	rig.Eventually(t, func(context.Context) error { // a restart flushes the state and the search index
		rig.Check(t, n.PowerOff())
		r.Heal(t)
		if tables, _ := filepath.Glob(onDisk(n.Chassis, "key-usage-log-index/*/*.sst")); len(tables) == 0 {
			return errors.New("the bundle isn't indexed yet")
		}
		return nil
	})

	n.user = x.Person()
	n.seed = n.user.Import()
	n.history = r.Since(t, 0, 0)
	r.Signed(t, 0, r.Head(t))

	rig.Check(t, n.Kill())
	rig.Check(t, os.CopyFS(n.intactDir, os.DirFS(n.DataDir())))
	return n
}

// listOneFileOfEachKind returns the last of all paths that differ only in their numbers.
func (n *crashedNode) listOneFileOfEachKind(t *testing.T) []string {
	kinds, numbers := map[string]string{}, regexp.MustCompile(`\d+`)
	rig.Check(t, fs.WalkDir(os.DirFS(n.intactDir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			kinds[numbers.ReplaceAllString(name, "")] = name
		}
		return err
	}))
	return slices.Sorted(maps.Values(kinds))
}

// listRepairs has the manual's fixes that need no other node.
func (n *crashedNode) listRepairs(t *testing.T) map[string]func(path string) error {
	authority, err := os.ReadFile(n.rack.Rack.Operator().AuthorityFile())
	rig.Check(t, err)
	marks, err := fs.Glob(os.DirFS(n.intactDir), "cluster/key-usage-log/*/mark")
	rig.Check(t, err)

	return map[string]func(string) error{
		"identity.json":          os.Remove,
		"cluster/node.json":      os.Remove,
		"authority.pem":          func(path string) error { return os.WriteFile(path, authority, 0o600) },
		"signed-checkpoint.json": os.Remove,
		"fence.cbor":             os.Remove,
		"fork.json":              os.Remove,
		marks[0]:                 os.Remove,
	}
}

// damage puts the intact data directory back, and replaces one file.
func (n *crashedNode) damage(t *testing.T, name string, content []byte) (path string) {
	path = filepath.Join(n.DataDir(), name)
	rig.Check(t, errors.Join(n.Kill(), os.RemoveAll(n.DataDir()), os.Mkdir(n.DataDir(), 0o700),
		os.CopyFS(n.DataDir(), os.DirFS(n.intactDir)), os.WriteFile(path, content, 0o600), os.Truncate(n.LogFile(), 0)))
	return path
}

// start returns the output of a node that ends, or what the status says about damage. It is empty if all seems well.
func (n *crashedNode) start(t *testing.T) (complaint string) {
	_ = n.PowerOn(rig.Deadline(t, rig.Patience)) // the node may end at once
	rig.Eventually(t, func(ctx context.Context) (err error) {
		if n.PID() == 0 {
			complaint, err = n.Logs()
			return err
		}
		notReady := n.Ready(ctx)
		if notReady != nil && !strings.Contains(notReady.Error(), "not ready: log") {
			return notReady
		}

		if notReady == nil {
			seen, err := n.rack.Cluster(ctx, n.Chassis)
			if err != nil || !strings.Contains(fmt.Sprint(seen.Troubles), "file-damaged") {
				return err
			}
		}
		status := rig.Binary(t) + " cluster status --client-config " + n.rack.ClientConfig(t, n.rack.Rack.Operator(), "")
		complaint = rig.Shell(t, "", "("+status+" 2>&1 || true) | grep critical:")
		return nil
	})
	return complaint
}

func checkComplaint(t *testing.T, complaint, path string) {
	message := regexp.MustCompile(`.*` + regexp.QuoteMeta(path) + `.*(See "A file is damaged"|delete the file).*`)
	if !message.MatchString(complaint) || strings.Contains(complaint, "goroutine ") || strings.Count(complaint, "\n") > 20 {
		t.Fatalf("want a few lines with the file and its fix, got:\n%s", complaint)
	}
	t.Log(message.FindString(complaint))
}

// checkDataIsKept expects that a node which can't start has deleted no table, log segment or tile.
func (n *crashedNode) checkDataIsKept(t *testing.T, damaged string) {
	if n.PID() != 0 {
		return
	}
	for _, pattern := range []string{"state/*/*.sst", "log/*.wal", "key-usage-log/*/tile/*/*"} {
		before, _ := filepath.Glob(filepath.Join(n.intactDir, "cluster", pattern))
		after, _ := filepath.Glob(onDisk(n.Chassis, pattern))
		if len(before) == 0 || len(after) < len(before) {
			t.Errorf("after damage to %s, %d of %d files %s are left", damaged, len(after), len(before), pattern)
		}
	}
}

// checkWorks expects that the node has forgotten nothing, accepts a code, and signs its entry.
func (n *crashedNode) checkWorks(t *testing.T) {
	n.checkHistory(t)
	answer := n.user.Enter(0, rig.TOTP(t, n.seed, time.Now()))
	if answer.Outcome != wire.Accepted {
		t.Fatalf("a right code is %s", answer.Outcome)
	}
	_, err := n.user.At(0).GetReceipt(rig.Deadline(t, rig.Patience), n.user.Account, fmt.Sprint(answer.Entry))
	rig.Check(t, err)
}

func (n *crashedNode) checkHistory(t *testing.T) {
	if diff := cmp.Diff(n.history.Raw, n.rack.Between(t, 0, 0, int64(len(n.history.Raw))).Raw); diff != "" {
		t.Fatalf("the audit log has changed:\n%s", diff)
	}
}
