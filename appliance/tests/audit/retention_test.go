package audit

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/tests/rig"
)

// keptQuarter is a company whose log has keepers. The keeper NAME has the key NAME.key and the folder NAME-copy.
type keptQuarter struct{ *quarter }

const retentionDays = 90

func startKeptQuarter(t *testing.T) keptQuarter {
	q := keptQuarter{startQuarter(t)}
	q.advanceTo(0)
	q.approveKeepers("a", "b")
	rig.Write(t, q.path("log.policy"), q.run("a", 0, "audit", "policy"))
	return q
}

func (q keptQuarter) approveKeepers(names ...string) {
	request := wire.NewLogDeletion{KeepDays: retentionDays}
	for _, name := range names {
		if isNew := os.Mkdir(q.path(name+"-copy"), 0o700) == nil; isNew {
			q.admit(wire.ClientRequest{Role: "auditor", Name: name, NamesOf: []string{site.Tenant}})
		}
		key := q.run("", 0, "audit", "keeper-key", q.path(name+".key"))
		request.Keepers = append(request.Keepers, wire.LogKeeper{Name: name, Key: strings.TrimSpace(key)})
	}

	p, err := q.openSession("alice").StartLogDeletion(q.t.Context(), request)
	rig.Check(q.t, err)
	q.approve(p, "alice", "bob")
}

func (q keptQuarter) keep(name string, wantCode int) string {
	q.t.Helper()
	q.awaitUnlockedFolder(name)
	return q.run(name, wantCode, "audit", "keep", "--names",
		"--dir", q.path(name+"-copy"), "--key", q.path(name+".key"), "--policy", q.path("log.policy"))
}

// awaitUnlockedFolder waits for the lock of a keeper's previous run. Keepers run in the tests' process, so a child that
// a parallel test has forked holds that lock until its exec.
func (q keptQuarter) awaitUnlockedFolder(keeper string) {
	q.t.Helper()
	lock, err := os.Open(q.path(keeper + "-copy/.lock"))
	if os.IsNotExist(err) {
		return
	}
	rig.Check(q.t, err)
	defer lock.Close()

	rig.Eventually(q.t, func(context.Context) error { return unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) })
	rig.Check(q.t, unix.Flock(int(lock.Fd()), unix.LOCK_UN)) // unlike Close, it also unlocks the children's copies
}

func (q keptQuarter) listFiles(pattern string) []string {
	paths, err := filepath.Glob(q.path(pattern))
	rig.Check(q.t, err)
	return paths
}

func (q keptQuarter) fillBundles(count int) { q.addEntries(count * tiles.BundleSize) }

// addEntries logs entries that each have another value for the search index.
func (q keptQuarter) addEntries(count int) {
	var group errgroup.Group
	group.SetLimit(64)
	for i := range count {
		group.Go(func() error {
			remark := machine.Command{Actor: fmt.Sprint(q.clock.Now().Unix(), i), Remark: &machine.Remark{Text: "work"}}
			_, err := q.node.CommitCluster(q.t.Context(), remark)
			return err
		})
	}
	rig.Check(q.t, group.Wait())
}

func (q keptQuarter) countDeleted() (sum int64) {
	trees, err := q.node.LogTrees(q.t.Context())
	rig.Check(q.t, err)
	for _, tree := range trees {
		sum += tree.Minimum
	}
	return sum
}

// awaitTroubles waits until the status has exactly these warnings about retention.
func (q keptQuarter) awaitTroubles(want ...string) {
	q.t.Helper()
	operator := q.openSession("alice")
	rig.Eventually(q.t, func(ctx context.Context) error {
		status, err := operator.GetCluster(ctx)
		if err != nil {
			return err
		}

		var got []string
		for _, trouble := range status.Troubles {
			if strings.HasPrefix(trouble.Cause, "keeper-") || trouble.Cause == "deletion-stalled" {
				got = append(got, strings.TrimSpace(trouble.Cause+" "+trouble.Subject))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the status warns of %q, want %q", got, want)
		}
		return nil
	})
}

// logSpace is the bytes of the log on a node's disk.
type logSpace struct{ entries, hashes, index int64 }

func (q keptQuarter) measureDisk() (space logSpace) {
	_ = filepath.WalkDir(filepath.Dir(q.dir), func(path string, file fs.DirEntry, _ error) error { // files can vanish meanwhile
		switch info, err := file.Info(); {
		case err != nil || file.IsDir() || !strings.Contains(path, "/key-usage-log"):
		case strings.Contains(path, "/tile/entries/"):
			space.entries += info.Size()
		case strings.Contains(path, "/tile/"):
			space.hashes += info.Size()
		case strings.HasSuffix(path, ".sst"):
			space.index += info.Size()
		}
		return nil
	})
	return space
}

func TestRetentionKeepsTheDiskFlatAndTheReportWhole(t *testing.T) {
	t.Parallel()
	const stepDays, bundlesPerStep = 40, 8 // so the retention covers three steps
	q := startKeptQuarter(t)
	q.policy.KeepNamesDays = 0
	q.storePolicy("alice", "bob")
	q.hire("lena", "lena")

	for day := 1; day < 365; day += stepDays {
		q.advanceTo(day)
		q.fillBundles(bundlesPerStep)
		q.run("a", 0, "client", "renew")
		q.keep("a", 0)
		q.keep("b", 0)
		q.awaitTroubles()
		if day == 1 {
			_, err := q.web.DeleteAccount(client.WithoutOwner(t.Context()), "lena")
			rig.Check(t, err)
		}

		// The ends of the deleted part and of last year's tree each stay as a part of a bundle.
		const kept = (3*bundlesPerStep + 3) * tiles.BundleSize
		rig.Eventually(t, func(context.Context) error {
			space := q.measureDisk()
			if space.entries > 300*kept || space.hashes > 33*kept || space.index > 25*kept {
				return fmt.Errorf("day %d: the log takes %+v bytes, too much for %d entries", day, space, kept)
			}
			t.Logf("day %3d: %+v bytes, %d entries deleted", day, space, q.countDeleted())
			return nil
		})
	}

	q.expectText(q.run("a", 1, "log", "entries", "--tenant", site.Tenant, "--account", "lena"), "no account of this name")
	if files := q.listFiles("a-copy/*.names"); len(files) != 2 {
		t.Errorf("the keeper has %q, want the leaver's last names file and the newest", files)
	}
	q.run("", 0, "audit", "report", q.path("a-copy"), "--names", q.path("a-copy"), "--policy", q.path("log.policy"),
		"--from", q.date(0), "--to", q.date(89), "--out", q.path("q1.html"))
	page, err := os.ReadFile(q.path("q1.html"))
	rig.Check(t, err)
	q.expectText(string(page), "Genuine and complete")
	q.expectText(string(page), ">lena")
}

func TestAllKeptDaysCanBeExportedIfTheyBeginWithABundle(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	trees, err := q.node.LogTrees(t.Context())
	rig.Check(t, err)
	q.addEntries(2*tiles.BundleSize - int(trees[len(trees)-1].Size))

	q.advanceTo(100)
	q.keep("a", 0)
	q.keep("b", 0)
	q.awaitEntry(index.Query{Operation: "prune-log", Outcome: "done"})
	q.awaitTroubles()

	q.run("a", 0, "audit", "export", "--from", q.date(100-retentionDays+1), "--out", q.path("kept.tar"))
}

func TestKeepersMendTheirCopiesAndCanBeReplaced(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	q.awaitTroubles("keeper-behind a", "keeper-behind b")
	for range 3 {
		q.fillBundles(1)
		q.keep("a", 0)
	}

	// One export is damaged, and the keeper fetches its entries again.
	exports := q.listFiles("a-copy/*.tar")
	rig.Check(t, os.Truncate(exports[1], 20_000))
	q.advanceTo(100)
	q.expectText(q.keep("a", 1), exports[1]+" doesn't count as a copy")
	rig.Check(t, os.Remove(exports[1]))
	q.keep("a", 0)
	q.awaitTroubles("deletion-stalled", "keeper-behind b")

	// One operator stops the deletion before the second keeper signs.
	p, err := q.openSession("carol").StopLogDeletion(t.Context())
	rig.Check(t, err)
	q.approve(p, "carol")
	q.keep("b", 0)
	q.awaitTroubles("deletion-stalled")

	q.approveKeepers("a", "c")
	q.expectText(q.keep("b", 1), "operators haven't approved this keeper's key")
	q.clock.Advance(time.Minute)
	if deleted := q.countDeleted(); deleted != 0 {
		t.Fatalf("%d entries were deleted without two approved keepers", deleted)
	}
	q.keep("c", 0)
	q.awaitEntry(index.Query{Operation: "prune-log", Outcome: "done"})
	q.awaitTroubles()

	// What is lost after the deletion can only come from another keeper.
	rig.Check(t, os.Remove(q.listFiles("a-copy/*.tar")[2]))
	q.expectText(q.keep("a", 1), "lacks the entries")
	rig.Shell(t, q.dir, "cp c-copy/*.tar a-copy/")
	q.keep("a", 0)

	q.approveKeepers("a", "d")
	q.expectText(q.keep("d", 1), "this copy begins at entry")
	q.awaitTroubles("keeper-copy d")
	rig.Shell(t, q.dir, "cp a-copy/* d-copy/")
	q.keep("d", 0)
	q.awaitTroubles()
}

func TestKeeperRefusesTheFolderOfAnotherCluster(t *testing.T) {
	t.Parallel()
	q, other := startKeptQuarter(t), startKeptQuarter(t)
	other.keep("a", 0)

	rig.Shell(t, q.dir, "cp "+other.path("a-copy")+"/* a-copy/")
	q.expectText(q.keep("a", 1), "doesn't continue")
	rig.Shell(t, q.dir, "cp "+other.path("log.policy")+" .")
	q.expectText(q.keep("b", 4), "the cluster's log doesn't verify")
	q.awaitTroubles("keeper-behind a", "keeper-behind b", "keeper-copy a", "keeper-copy b")
}

func TestHelpDeskSeesTheAttemptsThatADeletionHasLeft(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	config, err := q.admit(wire.ClientRequest{Role: "helpdesk", Tenant: site.Tenant, Name: "desk"}).TLS()
	rig.Check(t, err)
	desk := q.connect(config)
	awaitAttempts := func(wantServices ...string) {
		rig.Eventually(t, func(ctx context.Context) error {
			a, err := desk.GetAccount(ctx, "lena")
			isAt := func(attempt wire.Attempt, service string) bool { return attempt.Service == service }
			if err == nil && !slices.EqualFunc(a.Attempts, wantServices, isAt) {
				err = fmt.Errorf("the attempts are %+v, want those at %q", a.Attempts, wantServices)
			}
			if err == nil && (a.History.Incomplete || len(a.History.SignIns) != len(wantServices)) {
				err = fmt.Errorf("the history is %+v, want the sign-ins at %q", a.History, wantServices)
			}
			return err
		})
	}

	lena := q.hire("lena", "lena")
	q.fillBundles(1)
	q.advanceTo(100)
	q.signIn(lena, quarterSignIn{service: "VPN"})
	awaitAttempts("VPN", "Portal")

	q.keep("a", 0)
	q.keep("b", 0)
	awaitAttempts("VPN")
}
