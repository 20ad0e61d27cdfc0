package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/keeper"
	"strongroom.internal/appliance/internal/auditreport"
	"strongroom.internal/appliance/internal/node/safe"
)

func newAuditKeeperKeyCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "keeper-key FILE",
		Short: "Create the key with which a keeper signs for its copy of the log",
		Long: `Creates the private key, unless FILE contains one, and prints the public key. Operators approve that with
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

	// These are the cluster's verdict: see wire.LogKeeper.
	Copy         string `json:"copy,omitzero"`
	UnbrokenFrom string `json:"unbroken_from,omitzero"`
}

func newAuditKeepCommand(o *connection) *cobra.Command {
	var f keepFlags
	c := &cobra.Command{
		Use:   "keep --dir FOLDER --policy FILE --key FILE",
		Short: "Keep a copy of the log, and sign for it, so that nodes can delete old entries",
		Long: `Verifies all files in the folder, exports what is missing, and signs for the copy. The signature counts for
24 hours. Run it daily, on a machine that is not a node: the package's strongroom-keeper.timer does that.

The command fails, and cluster status warns, if the copy has lost entries, contains a damaged file, or is also used
by another keeper. See "Repair a copy" in retention.md.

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

	status, err := cluster.GetCluster(ctx)
	if err != nil {
		return err
	}
	if safe.IsOnAnyNode(ctx, status.Nodes) {
		return errors.New("this machine is a node, so a copy here would be lost with it: keep the copy on another machine")
	}

	k := &keeper.Keeper{
		Dir: f.dir, Policy: f.policy, Key: key, Cluster: cluster, Log: clusterLog{cluster, o.Say},
		Began: readClock(ctx), Say: o.Say, VerifyNames: auditreport.VerifyNames,
	}
	if f.withNames {
		k.WriteNames = func(ctx context.Context, file io.Writer) error { return o.writeNames(ctx, cluster, file) }
	}

	holdings, err := f.verifyCopy(c, k)
	if err != nil {
		k.ReportFailure(ctx, status, err)
		return err
	}
	return o.signForCopy(ctx, k, status, holdings)
}

// verifyCopy updates and verifies the folder, or verifies the SQL archive.
func (f *keepFlags) verifyCopy(c *cobra.Command, k *keeper.Keeper) (*keeper.Holdings, error) {
	if f.dir != "" {
		holdings, err := k.Update(c.Context())
		return holdings, withRefusedExit(err)
	}

	policy, db, done, err := f.openPolicyAndDatabase(c)
	if err != nil {
		return nil, err
	}
	defer done()

	holdings, err := k.InspectArchive(c.Context(), db, policy)
	return holdings, withArchiveExit(err)
}

// signForCopy reports on the copy, and signs for the entries that are still on the nodes. It signs even if older ones
// are lost. Otherwise the nodes' disks would fill.
func (o *connection) signForCopy(ctx context.Context, k *keeper.Keeper, status *wire.Cluster, h *keeper.Holdings) error {
	var kept keptCopy
	for _, fault := range slices.Concat(h.Faults, h.Gaps) {
		o.Say("%v", fault)
	}
	if kept.From, kept.To = h.Range(); kept.From > 0 {
		o.Say("this copy begins at entry %d", kept.From)
	}

	verdict, err := k.Report(ctx, status, h) // first, so that a shared copy never counts twice
	if err != nil {
		return err
	}
	if kept.Signed, err = k.Sign(ctx, h.Copies); err != nil {
		return err
	}

	kept.Copy, kept.UnbrokenFrom = verdict.Keeper.Copy, verdict.Keeper.UnbrokenFrom
	if err := o.Print(kept); err != nil || verdict.Problem == "" {
		return err
	}
	return errors.New("signed for the entries that are still on the nodes, but " + verdict.Problem)
}
