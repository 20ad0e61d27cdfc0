//go:build e2e

package audit

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

// retention is what a life knows of the copies of its log, and of deletions.
type retention struct {
	keeperFlags []string // name the keepers' keys
	database    string   // of the SQL archive; empty if there is none

	allNodeKeys, allNodeIDs string // for the archiver's policy

	isDeleting      bool // operators have approved it since the last restore
	fullBundles     []fullBundle
	deletableBefore time.Time // the node must still have all later entries
}

// fullBundle says how far a tree had full bundles of entries in a slot, with another entry after them.
// The node deletes only those.
type fullBundle struct {
	slot time.Time
	tree string
	end  int64
}

const (
	keepDays   = 90
	bundleSize = 256
)

var keepers = []string{"east", "west"}

func (l *life) admitKeepers() {
	for _, name := range keepers {
		l.admit("auditor/" + name)
		rig.Check(l.T, os.Mkdir(l.copyFolder(name), 0o700))
		public := l.run("audit", "keeper-key", l.path(name+".key")).requireSuccess().stdout
		l.keeperFlags = append(l.keeperFlags, "--keeper", name+"="+strings.TrimSpace(public))
	}
}

func (l *life) startArchive() {
	server := &postgres.Server{}
	l.T.Cleanup(func() { rig.Check(l.T, server.Stop()) })
	l.database = server.Database(l.T)
}

func (l *life) archiveFlags() []string {
	return []string{"--db", l.database, "--policy", l.path("archive.policy")}
}

func (l *life) copyFolder(keeper string) string { return l.path(keeper + ".exports") }

// updateCopies runs the archiver and both keepers. Then it waits for the deletion that their signatures allow.
func (l *life) updateCopies() {
	if l.database != "" {
		l.awaitCheckpoint()
		l.runAs(archiver, append([]string{"audit", "archive"}, l.archiveFlags()...)...).requireSuccess()
	}
	for _, name := range keepers {
		result := l.runAs(name, "audit", "keep", "--dir", l.copyFolder(name), "--key", l.path(name+".key"),
			"--policy", l.policyFile(), "--names")
		if l.isDeleting || !strings.Contains(result.stderr, "haven't approved this keeper's key") { // it copies all the same
			result.requireSuccess()
		}
	}

	if l.isDeleting {
		l.deletableBefore = l.slot.Add(slotLength - keepDays*site.Day)
		rig.Eventually(l.T, func(context.Context) error { return l.findOverdueBundle() })
	}
}

// deleteOldEntries needs an approval at first, and after each restore.
func (l *life) deleteOldEntries() {
	if !l.isDeleting {
		command := append([]string{"log", "start-deleting", fmt.Sprint(keepDays)}, l.keeperFlags...)
		rig.Check(l.T, l.rack.ApproveCommand(l.T, command...))
		l.isDeleting = true
	}
	l.updateCopies()
}

func (l *life) listTrees() []wire.LogTree {
	operator := l.openOperator()
	defer operator.Close()
	log, err := operator.GetLog(l.T.Context())
	rig.Check(l.T, err)
	return log.Trees
}

// awaitCheckpoint waits until all entries are signed. The archiver takes only those that are.
func (l *life) awaitCheckpoint() {
	rig.Eventually(l.T, func(context.Context) error {
		for _, tree := range l.listTrees() {
			if !tree.Closed && tree.Signed < tree.Size {
				return fmt.Errorf("%d of %d entries are signed", tree.Signed, tree.Size)
			}
		}
		return nil
	})
}

// noteFullBundles is called at the end of each slot.
func (l *life) noteFullBundles() {
	trees := l.listTrees()
	newest := trees[len(trees)-1]
	l.fullBundles = append(l.fullBundles, fullBundle{l.slot, newest.Name, (newest.Size - 1) / bundleSize * bundleSize})
}

func (l *life) findOverdueBundle() error {
	for _, tree := range l.listTrees() {
		for _, b := range l.fullBundles {
			isOld := l.slot.Sub(b.slot) > keepDays*site.Day
			if isOld && b.tree == tree.Name && tree.Minimum < b.end && b.end < tree.Size {
				return fmt.Errorf("the tree %s begins at %d, and had %d entries on %s",
					tree.Name, tree.Minimum, b.end, formatSlot(b.slot))
			}
		}
	}
	return nil
}

// fillBundle has a mail program sign in so often that a bundle gets full.
func (l *life) fillBundle() {
	w := l.pickWorker()
	l.ensureAppPassword(w, &w.mailPassword, "Mail")
	row := admission("app_password", w.mailPassword.id)
	row.Person, row.Application, row.Country = w.login, "mail", "not recorded"

	ctx := client.WithService(l.T.Context(), row.Application)
	proof := wire.Verification{AppPassword: wire.NewSecret(w.mailPassword.secret)}
	for range bundleSize {
		answer, err := l.Frontend.Verify(ctx, w.login, proof)
		if err != nil || answer.Outcome != wire.Accepted {
			l.T.Fatalf("an app password is answered with %+v, %v", answer, err)
		}
		l.note(row)
	}
}
