package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/keeper"
	"strongroom.internal/appliance/internal/auditreport"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/audit/archive"
	"strongroom.internal/cluster/machine"
)

func newAuditKeeperKeyCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "keeper-key FILE",
		Short: "Create the key with which a keeper signs for its copy of the log",
		Long: `Creates the private key, unless FILE has one, and prints the public key. Operators approve that with
strongroom log start-deleting. Unlike a client's key, it is never renewed.`,
		Example: "  strongroom audit keeper-key keeper.key",
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := keeper.ReadOrCreateKey(args[0])
			if err == nil {
				_, err = fmt.Fprintf(o.Out, "%x\n", key.Public())
			}
			return err
		},
	}
}

// keepFlags are the flags of `audit keep`.
type keepFlags struct {
	archiveFlags
	dir, key  string
	withNames bool
}

// keptCopy is what `audit keep` has verified.
type keptCopy struct {
	From   int64    `json:"from"`
	To     int64    `json:"to"`           // index after the last entry
	Signed []string `json:"signed_trees"` // the names of the trees

	copies []machine.LogCopy
	faults []error
}

func newAuditKeepCommand(o *connection) *cobra.Command {
	var f keepFlags
	c := &cobra.Command{
		Use:   "keep --dir FOLDER --policy FILE --key FILE",
		Short: "Keep a copy of the log, and sign for it, so that nodes can delete old entries",
		Long: `Verifies all exports in the folder, exports what they lack, and signs for the copy. The signature counts for
24 hours. Run it daily, on a machine that is not a node: the package's strongroom-keeper.timer does that.

With --db instead of --dir, it checks all rows of an SQL archive, and signs for those. retention.md has the procedure.`,
		Example: "  strongroom audit keep --dir log-copy --policy log.policy --key keeper.key --names",
		RunE: func(c *cobra.Command, _ []string) error {
			if (f.dir == "") == (f.database == "") {
				return usageError(c, errors.New("give either --dir or --db"))
			}
			if f.withNames && f.dir == "" {
				return usageError(c, errors.New("--names needs --dir, because an SQL archive has no names"))
			}
			return o.keepCopy(c, &f)
		},
	}

	addPolicyFlag(c, &f.policy)
	c.Flags().StringVar(&f.dir, "dir", "", "Existing folder for the exports")
	c.Flags().StringVar(&f.database, "db", "", "SQL archive to sign for, as in strongroom audit archive")
	c.Flags().StringVar(&f.key, "key", "", "File from strongroom audit keeper-key")
	c.Flags().BoolVar(&f.withNames, "names", false, "Keep the names of the accounts too, which are personal data")
	_ = c.MarkFlagRequired("key")
	return o.addConnectionFlags(c)
}

func (o *connection) keepCopy(c *cobra.Command, f *keepFlags) error {
	ctx := c.Context() // a run can take long; the client bounds each request
	key, err := keeper.ReadKey(f.key)
	if err != nil {
		return err
	}
	cluster, err := o.connectClient()
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := checkCopyIsOffNodes(ctx, cluster); err != nil {
		return err
	}

	k := &keeper.Keeper{
		Dir: f.dir, Policy: f.policy, Cluster: cluster, Log: clusterLog{cluster, o.Say},
		Began: readClock(ctx), Say: o.Say,
	}
	if f.withNames {
		k.WriteNames = func(ctx context.Context, file io.Writer) error { return o.writeNames(ctx, cluster, file) }
		k.VerifyNames = auditreport.VerifyNames
	}
	var kept *keptCopy
	if f.dir != "" {
		kept, err = updateFolderCopy(ctx, k)
	} else {
		kept, err = checkArchiveCopy(c, &f.archiveFlags, cluster)
	}
	if err != nil {
		return err
	}

	for _, fault := range kept.faults {
		o.Say("%v", fault)
	}
	if kept.From > 0 {
		o.Say("this copy begins at entry %d: reports about earlier times need another keeper's files", kept.From)
	}
	if kept.Signed, err = k.Sign(ctx, key, kept.copies); err != nil {
		return err
	}
	if err := o.Print(kept); err != nil || len(kept.faults) == 0 {
		return err
	}
	return errors.New("the keeper has signed for the entries that are still on the nodes, " +
		"but its folder has the faults above. Move damaged exports away, and fill gaps with another keeper's files")
}

func checkCopyIsOffNodes(ctx context.Context, cluster *client.Client) error {
	status, err := cluster.GetCluster(ctx)
	if err == nil && safe.IsOnAnyNode(ctx, status.Nodes) {
		return errors.New("this machine is a node, so a copy here would be lost with it: keep the copy on another machine")
	}
	return err
}

func updateFolderCopy(ctx context.Context, k *keeper.Keeper) (*keptCopy, error) {
	holdings, err := k.Update(ctx)
	if err != nil {
		return nil, withRefusedExit(err)
	}

	kept := &keptCopy{copies: holdings.Copies, faults: holdings.Faults}
	kept.From, kept.To = holdings.Range()
	return kept, nil
}

func checkArchiveCopy(c *cobra.Command, f *archiveFlags, cluster *client.Client) (*keptCopy, error) {
	policy, db, done, err := f.openPolicyAndDatabase(c)
	if err != nil {
		return nil, err
	}
	defer done()
	trees, err := archive.Check(c.Context(), db, policy)
	if err != nil {
		return nil, withArchiveExit(err)
	}

	log, err := cluster.GetLog(c.Context())
	if err != nil {
		return nil, err
	}

	kept := &keptCopy{From: trees[0].First + trees[0].Start}
	for _, t := range trees {
		for _, live := range log.Trees {
			if isCutByRestore := live.Origin == t.Origin && live.Closed && live.Size < t.Size; !isCutByRestore {
				continue
			}
			if t.Extent, err = archive.ArchivedUpTo(c.Context(), db, t.Origin, live.Size); err != nil {
				return nil, err
			}
		}

		kept.To = t.First + t.Size
		kept.copies = append(kept.copies, machine.LogCopy{Tree: t.Tree, From: t.Start, Size: t.Size, Root: t.Root})
	}
	return kept, nil
}
