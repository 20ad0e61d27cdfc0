package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/archive"
	"strongroom.internal/cluster/audit/export"
)

// archiveFlags are the flags of `audit archive` and `audit archive check`.
type archiveFlags struct{ database, policy string }

func (f *archiveFlags) openPolicyAndDatabase(c *cobra.Command) (*audit.Policy, *pgx.Conn, func(), error) {
	b, err := textfile.ReadPublic(f.policy, textfile.Small)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("reading the policy: %w", err)
	}
	policy, err := audit.ParsePolicy(b)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("%s: %w", f.policy, err)
	}
	db, err := archive.Connect(c.Context(), f.database)
	if errors.Is(err, archive.ErrPassword) || errors.Is(err, archive.ErrPlain) {
		return nil, nil, nil, usageError(c, fmt.Errorf("--db: %w", err))
	}
	if err != nil {
		return nil, nil, nil, err
	}
	// The context may have ended when the database is to be told good-bye.
	return policy, db, func() { _ = db.Close(context.WithoutCancel(c.Context())) }, nil
}

func newAuditArchiveCommand(o *connection) *cobra.Command {
	var f archiveFlags
	var record string
	var warnAfter time.Duration
	c := &cobra.Command{
		Use:   "archive --db DATABASE --policy FILE",
		Short: "Store the entries of the log as rows in PostgreSQL or CockroachDB",
		Long: `Stores the entries that the database doesn't have yet, each once. It verifies them first: the newest
checkpoint has to satisfy the policy, and every entry has to be in the tree that was signed. If it is interrupted, run
it again. It creates the tables if they don't exist. A new archive begins with the oldest entry that the nodes have.

With an auditor's key, each run reports to the cluster, which warns if no other run follows in time. The package's
strongroom-archive.timer runs the command each hour, and renews the key.

--db is a URL or a list of KEY=VALUE. Missing parts come from PGHOST, PGSERVICE, PGSSLMODE and so on. A password
belongs in ~/.pgpass or PGPASSFILE. archive.md says more, and links to examples of queries.`,
		Example: "  strongroom audit archive --db 'postgres://archiver@db.example/audit?sslmode=verify-full' " +
			"--policy strongroom.policy",
		RunE: func(c *cobra.Command, _ []string) error {
			if warnAfter < 0 || warnAfter > 366*24*time.Hour || warnAfter%time.Hour != 0 {
				return usageError(c, fmt.Errorf("--warn-after: %v is not a whole number of hours from 0 to 8784h", warnAfter))
			}
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			policy, db, done, err := f.openPolicyAndDatabase(c)
			if err != nil {
				return err
			}
			defer done()
			result, err := archive.Archive(c.Context(), db, clusterLog{cluster, o.Say}, policy,
				archive.Options{Progress: newArchiveProgressPrinter(o.Terminal)})
			if err != nil {
				return withArchiveExit(err)
			}
			for _, origin := range result.Unlisted {
				o.Say("the log no longer has %q: the cluster was restored from a backup without it", origin)
			}
			o.Say("%d new entries are stored", result.Inserted)
			if err := reportArchiveRun(c.Context(), cluster, result, int(warnAfter.Hours())); err != nil { // the archive is complete all the same
				o.Say("the cluster has not recorded this run: %v", err)
			}
			if record != "" {
				if err := recordArchivedExtents(c.Context(), cluster, db, result, record); err != nil {
					return err
				}
			}
			answer := archiveReport{Inserted: &result.Inserted, Unlisted: result.Unlisted}
			for _, x := range result.Trees {
				answer.addTree(x, nil)
				if x.Start > 0 {
					o.Say("the archive begins at entry %d: the nodes had deleted the older ones", x.First+x.Start)
				}
			}
			if answer.Lost, err = o.sayLostEntries(c.Context(), db); err != nil { // the new entries are stored all the same
				o.Say("it isn't known whether the archive has entries that a restore has lost: %v", err)
			}
			return o.Print(answer)
		},
	}
	flags := c.PersistentFlags()
	flags.StringVar(&f.database, "db", "",
		"The database: a URL such as postgres://USER@HOST/DATABASE?sslmode=verify-full")
	flags.StringVar(&f.policy, "policy", "", "File with the keys that have to sign the log (C2SP tlog-policy)")
	c.Flags().StringVar(&record, "record", "",
		"Record in the log where the archive is, so that entries can be pruned; needs the certificate of an operator")
	c.Flags().Var(newDurationFlag(&warnAfter, 72*time.Hour), "warn-after",
		"Have the cluster warn if this client doesn't archive again within this time: whole hours, up to 8784h; 0 for never")
	_ = c.MarkPersistentFlagRequired("db")
	_ = c.MarkPersistentFlagRequired("policy")
	_ = c.MarkPersistentFlagFilename("policy")
	c.AddCommand(newAuditArchiveCheckCommand(o, &f))
	return o.addConnectionFlags(c)
}

// reportArchiveRun tells the cluster that the archive has all that is signed, and when to expect the next run.
func reportArchiveRun(ctx context.Context, cluster *client.Client, result *archive.Result, hours int) error {
	for _, x := range slices.Backward(result.Trees) {
		if x.Size > 0 {
			return cluster.RecordLogArchive(ctx, wire.LogArchive{Tree: x.Tree, Size: x.Size, Root: x.Root[:], WarnAfterHours: &hours})
		}
	}
	return nil
}

// recordArchivedExtents tells the cluster which entries the archive has, so that they can be pruned. It computes that from the rows.
func recordArchivedExtents(
	ctx context.Context, cluster *client.Client, db *pgx.Conn, result *archive.Result, where string,
) error {
	extents, err := archive.Archived(ctx, db)
	if err != nil {
		return withArchiveExit(err)
	}
	trees, err := clusterLog{cluster: cluster}.Trees(ctx)
	if err != nil {
		return err
	}
	for _, x := range extents {
		// A restore can bring back entries from before a late archive's beginning.
		if slices.ContainsFunc(trees, func(t audit.TreeState) bool { return t.Name == x.Tree && t.Minimum < x.Start }) {
			continue
		}
		// The cluster records only what it has signed. After a restore, the archive can have more.
		if k := slices.IndexFunc(trees, func(t audit.TreeState) bool { return t.Name == x.Tree && t.Signed < x.Size }); k >= 0 {
			if x, err = archive.ArchivedUpTo(ctx, db, x.Origin, trees[k].Signed); err != nil {
				return withArchiveExit(err)
			}
		}
		if x.Size == 0 || slices.Contains(result.Unlisted, x.Origin) {
			continue
		}
		a := wire.LogArchive{Tree: x.Tree, Size: x.Size, Root: x.Root[:], Where: where}
		if err := cluster.RecordLogArchive(ctx, a); err != nil {
			return fmt.Errorf("recording that tree %s is archived up to %d: %w", x.Tree, x.Size, err)
		}
	}
	return nil
}

func newAuditArchiveCheckCommand(o *connection, f *archiveFlags) *cobra.Command {
	var period export.Asked
	var maxAgeFlag string
	c := &cobra.Command{
		Use:   "check",
		Short: "Check the rows of an archive against the signed log",
		Long: `Computes the root of each tree from the archived bytes, and compares it with the archived checkpoints,
these with the policy, and every other column with the bytes. The message names the first wrong row. It needs no
cluster, and only read access.

Exit code 3: the archive is genuine, but isn't complete for the period, as after a restore or a deletion. Without --to,
its last entry must be from the last 26 hours. Exit code 4: a row is wrong.`,
		Example: "  strongroom audit archive check --db 'postgres://auditor@db.example/audit' --policy " +
			"strongroom.policy",
		RunE: func(c *cobra.Command, _ []string) error {
			maxAge, err := export.ParseMaxAge(maxAgeFlag, period)
			if err != nil {
				return usageError(c, err)
			}
			policy, db, done, err := f.openPolicyAndDatabase(c)
			if err != nil {
				return err
			}
			defer done()
			found, err := archive.Inspect(c.Context(), db, policy)
			if err != nil {
				return withArchiveExit(err)
			}
			var answer archiveReport
			for _, r := range found.Trees {
				if r.Unsigned > 0 {
					o.Say("tree %s: %d of %d checkpoints don't satisfy the policy; a later one covers their rows",
						r.Tree, r.Unsigned, r.Checkpoints)
				}
				answer.addTree(r.Extent, &r.Signed)
			}

			verdict, err := found.Coverage.Judge(period, maxAge)
			if err != nil {
				return err
			}
			if answer.Complete = &verdict.Complete; o.Format == "json" {
				answer.Gaps = verdict.Gaps
			}
			if answer.Lost, err = o.sayLostEntries(c.Context(), db); err != nil {
				return withArchiveExit(err)
			}
			answer.ReachesTo = found.Coverage.LastEntry().Time
			return cmp.Or(o.Print(answer), withVerdictExit(verdict.Check()))
		},
	}
	c.Flags().StringVar(&period.From, "from", "", "First index, day or time of the period (default: the beginning of the log)")
	c.Flags().StringVar(&period.To, "to", "", "Last index, day or time of the period (default: the archive's last entry)")
	c.Flags().StringVar(&maxAgeFlag, "max-age", "", export.MaxAgeHelp)
	return c
}

// sayLostEntries tells of the rows that restores have lost. It returns them only if the output is JSON.
func (o *connection) sayLostEntries(ctx context.Context, db *pgx.Conn) ([]archive.Lost, error) {
	all, err := archive.ListLost(ctx, db)
	for _, lost := range all {
		o.Say("the archive holds %d entries that a restore has lost, from %s to %s. "+
			"To export them, run `strongroom audit export` with --db and --last-tree %s --from %d",
			lost.Entries, lost.First, lost.Last, lost.Tree, lost.First.Index)
	}
	if o.Format != "json" {
		return nil, err
	}
	return all, err
}

// withArchiveExit gives the error of an invalid archive or log the exit code for refusals. Missing evidence keeps the usual one.
func withArchiveExit(err error) error {
	if errors.Is(err, archive.ErrOlder) {
		return term.WithExit(term.ExitRefused, fmt.Errorf("%w\n  The log went back: the nodes have signed entries that this node no longer "+
			"shows. Ask each other node, with --nodes. If only this one says so, it is behind. If all do, somebody has put back old "+
			"disks: keep the archive as evidence, and tell the operators", err))
	}
	var fault *archive.Fault
	var fork *archive.Fork
	if errors.As(err, &fault) || errors.As(err, &fork) || errors.Is(err, archive.ErrSource) ||
		errors.Is(err, audit.ErrCheckpoint) {
		return term.WithExit(term.ExitRefused, err)
	}
	return err
}

// archiveReport is what both commands print.
type archiveReport struct {
	Trees    []archivedTree `json:"trees"`
	Inserted *int64         `json:"inserted,omitzero"`
	Unlisted []string       `json:"unlisted,omitempty"`
	Lost     []archive.Lost `json:"lost,omitempty"`

	// Only the check has these.
	Complete  *bool        `json:"complete,omitzero"`
	Gaps      []export.Gap `json:"gaps,omitzero"`
	ReachesTo time.Time    `json:"reaches_to,omitzero"`
}

type archivedTree struct {
	Name   string `json:"name"`
	Origin string `json:"origin"`
	First  int64  `json:"first"`
	Size   int64  `json:"size"`
	Root   []byte `json:"root"`
	Signed *int64 `json:"signed,omitzero"`
	Start  int64  `json:"start,omitzero"` // position of its first row
}

func (a *archiveReport) addTree(x archive.Extent, signed *int64) {
	a.Trees = append(a.Trees, archivedTree{x.Tree, x.Origin, x.First, x.Size, x.Root[:], signed, x.Start})
}

// newArchiveProgressPrinter returns a callback that prints the progress every five seconds.
func newArchiveProgressPrinter(t *term.Terminal) func(archive.Progress) {
	const pause = 5 * time.Second
	last := time.Now()
	return func(p archive.Progress) {
		if now := time.Now(); now.Sub(last) >= pause {
			last = now
			t.Say("tree %s: %d of %d entries", p.Tree, p.Position, p.Size)
		}
	}
}
