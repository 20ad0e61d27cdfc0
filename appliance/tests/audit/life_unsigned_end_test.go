//go:build e2e

package audit

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// Nodes sign the end of a closed tree first. A second restore can come before they do, and then nobody ever signs it.
func TestTreeWithAnUnsignedEndIsKeptDeletedAndAudited(t *testing.T) {
	t.Parallel()
	rig.RunAt(t, lifeBegins, func() {
		l := startLife(t, 0)
		l.startArchive()
		l.fillBundle()
		l.wait(2 * site.Day) // the audit looks at the day before a restore
		l.restoreTwiceBeforeSigning()

		tree := l.listTrees()[0]
		if tree.Signed < bundleSize || tree.Signed == tree.Size {
			t.Fatalf("%d of the first tree's %d entries are signed", tree.Signed, tree.Size)
		}
		l.checkProofsOfUnsignedEnd(tree)

		l.runAs(archiver, append([]string{"audit", "archive"}, l.archiveFlags()...)...).requireSuccess()
		l.runAs("alice", append([]string{"audit", "archive", "--record", "database"}, l.archiveFlags()...)...).requireSuccess()
		l.deleteOldEntries() // none is old yet
		l.runAs("west", append([]string{"audit", "keep", "--key", l.path("west.key")}, l.archiveFlags()...)...).requireSuccess()

		l.wait((keepDays + 1) * site.Day)
		l.audit() // first waits until the full bundle is deleted
	})
}

// restoreTwiceBeforeSigning kills the node while it has an unsigned entry, and restores its disk twice before it starts.
func (l *life) restoreTwiceBeforeSigning() {
	l.chassis().SetEnv("STRONGROOM_FAILPOINT=@" + rig.FailpointFile(l.chassis()))
	rig.Check(l.T, l.chassis().Kill())
	l.rack.Heal(l.T)

	l.useCode()
	l.awaitCheckpoint()
	disk := lifeBackup{slot: l.slot, staff: l.staff, deedCount: len(l.deeds)}
	l.killAtNextCheckpoint()
	l.wait(time.Hour)

	for range 2 {
		rig.Check(l.T, l.rack.Restore(l.T.Context(), l.chassis()))
	}
	l.allNodeKeys, l.allNodeIDs = "", "" // the node is the same, and a policy names it only once
	l.resumeAfterRestore(disk)
	l.awaitCheckpoint()
}

func (l *life) killAtNextCheckpoint() {
	operator := l.openOperator()
	failpoint := rig.FailpointFile(l.chassis())
	rig.Write(l.T, failpoint, "log-intent")

	// The beginning of an export adds an entry, and asks for a checkpoint. The node dies before it answers.
	ctx, cancel := context.WithCancel(l.T.Context())
	var exporting sync.WaitGroup
	exporting.Go(func() { _, _ = operator.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin}) })
	defer exporting.Wait()
	defer cancel()

	rig.Eventually(l.T, func(context.Context) error {
		if l.isNodeOn() {
			return errors.New("the node still runs")
		}
		return nil
	})
	rig.Check(l.T, os.Remove(failpoint))
}

func (l *life) checkProofsOfUnsignedEnd(tree wire.LogTree) {
	operator := l.openOperator()
	defer operator.Close()

	_, err := operator.GetLogProof(l.T.Context(), wire.LogProofQuery{Entry: new(tree.Signed - 1)})
	rig.Check(l.T, err)

	_, err = operator.GetLogProof(l.T.Context(), wire.LogProofQuery{Entry: &tree.Signed})
	problem, isProblem := errors.AsType[*client.Problem](err)
	if !isProblem || problem.Status != http.StatusNotFound || !strings.Contains(problem.Detail, "an export") {
		l.T.Errorf("the proof of an entry that nobody will sign is answered with %v", err)
	}
}
