package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/archive"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/durable"
)

// exportReport describes an export.
type exportReport struct {
	Out        string `json:"out"`
	From       int64  `json:"from"`
	To         int64  `json:"to"` // index after the last entry
	Entries    int64  `json:"entries"`
	Tree       string `json:"tree"` // the newest
	Size       int64  `json:"size"` // of its checkpoint
	Files      int64  `json:"files"`
	Downloaded int64  `json:"downloaded"` // files; the others were there from an earlier run
}

func newAuditExportCommand(o *connection) *cobra.Command {
	var job exportJob
	config := &job.Config
	c := &cobra.Command{
		Use:   "export --out FOLDER|FILE.tar",
		Short: "Export the log, or a part of it, to verify it offline",
		Long: `Exports all of the log, or the part between --from and --to. Each is an index, a day (UTC), or a time
such as 2026-03-31T12:00:00Z, and belongs to the part; a day with all its hours. It verifies what it downloads.

If the nodes have deleted old entries, an export without --from begins with the oldest that they have. With --db and
--policy, it reads the SQL archive instead of the cluster.

The log has pseudonyms instead of account names, except where a policy names an officer's account. With --names, an
auditor whom operators have admitted with --names-of gets the names in a second file.

If it is interrupted, run the same command again: it continues. --timeout is for each request.`,
		Example: `  strongroom audit export --out whole
  strongroom audit export --from 2026-01-01 --to 2026-03-31 --since 2025-q4.tar --out 2026-q1.tar`,
		RunE: func(c *cobra.Command, _ []string) error {
			if config.Workers < 1 {
				return usageError(c, errors.New("--workers must be at least 1"))
			}
			if job.database != "" && job.policy == "" || job.lastTree != "" && job.database == "" {
				return usageError(c, errors.New("--db needs --policy, and --last-tree needs --db"))
			}

			done, err := o.runExport(c, job)
			switch {
			case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.Canceled):
				return term.WithExit(term.ExitFailure, fmt.Errorf("%w\n  Run the same command again to continue", err))
			case err != nil:
				return withRefusedExit(err)
			}
			for _, caveat := range done.Caveats {
				o.Say("%s", caveat)
			}
			m := done.Manifest
			newest := m.Trees[len(m.Trees)-1]
			return o.Print(exportReport{
				config.Out, m.From, m.To, m.To - m.From, newest.Name, newest.Size, done.Files, done.Fetched,
			})
		},
	}
	f := c.Flags()
	f.StringVar(&config.Out, "out", "", "Folder or .tar file to create")
	f.StringVar(&config.Asked.From, "from", "", "First index, day or time (default: the beginning of the log)")
	f.StringVar(&config.Asked.To, "to", "", "Last index, day or time (default: the newest checkpoint)")
	f.StringVar(&job.since, "since", "",
		"Earlier export or checkpoint: the new export can prove that nothing in it was changed")
	f.StringVar(&job.policy, "policy", "",
		"File with the keys that have to sign (default: those that the cluster proposes)")
	f.StringVar(&job.names, "names", "", "New file for the names of the accounts, which are personal data")
	f.StringVar(&job.database, "db", "", "SQL archive to export from, as for audit archive (default: the cluster)")
	f.StringVar(&job.lastTree, "last-tree", "",
		"With --db: end with this tree, and include its entries that a restore has lost")
	f.IntVar(&config.Workers, "workers", 8, "Files to download at a time")
	_ = c.MarkFlagRequired("out")
	return o.addConnectionFlags(c)
}

// exportJob is an export, with the paths of its names file and of an earlier export; empty: it has none.
type exportJob struct {
	export.Config
	archiveFlags
	names, since string
	lastTree     string        // see archive.SourceOptions
	fromArchive  export.Source // nil: the export is from the cluster
}

// runExport opens what a job needs, and runs it. An export from the archive needs the cluster only for names.
func (o *connection) runExport(c *cobra.Command, job exportJob) (_ *export.Done, err error) {
	ctx := c.Context() // an export can take long; the client bounds each request
	job.Progress = export.Progress(o.Say)
	var policyText string
	if job.policy != "" {
		if job.Policy, policyText, err = export.ReadPolicyWithText(job.policy); err != nil {
			return nil, err
		}
	}

	source := clusterLog{say: o.Say}
	if job.database == "" || job.names != "" {
		if source.cluster, _, err = o.connect(); err != nil {
			return nil, err
		}
		defer source.cluster.Close()
	}
	if job.database == "" {
		return o.exportWithNames(ctx, source, job)
	}

	_, db, closeDatabase, err := job.openPolicyAndDatabase(c)
	if err != nil {
		return nil, err
	}
	defer closeDatabase()
	job.fromArchive, err = archive.NewExportSource(ctx, db, archive.SourceOptions{
		Policy: []byte(policyText), LastTree: job.lastTree, Progress: newArchiveProgressPrinter(o.Terminal),
	})
	if err != nil {
		return nil, withArchiveExit(err)
	}
	done, err := o.exportWithNames(ctx, source, job)
	return done, withArchiveExit(err)
}

// exportWithNames gets the names first, so that a missing grant shows at once. Their file gets its name last, so that the same command
// continues an interrupted export.
func (o *connection) exportWithNames(ctx context.Context, source clusterLog, job exportJob) (_ *export.Done, err error) {
	if _, err := job.Asked.Matcher(); err != nil {
		return nil, err
	}
	if job.since != "" {
		if _, err := os.Stat(job.since); err != nil { // before anything is logged
			return nil, fmt.Errorf("reading the earlier checkpoint %s: %w", job.since, err)
		}
	}
	var downloaded string
	if job.names != "" {
		if err := checkNamesPath(job.names, job.Out); err != nil {
			return nil, err
		}
		if downloaded, err = o.downloadNames(ctx, source.cluster, job.names); err != nil {
			return nil, err
		}
		defer os.Remove(downloaded)
	}
	var errRecord error
	log := job.fromArchive
	if log == nil {
		log, errRecord = source, source.recordExport(ctx, &job.Config)
	}
	if job.since != "" {
		if job.Since, err = job.readEarlierCheckpoint(ctx, log); err != nil {
			return nil, err
		}
	}
	done, err := export.Run(ctx, log, job.Config)
	if err == nil && errRecord != nil {
		o.Say("the export reaches only to the log's last entry and proves no change of nodes, "+
			"because the cluster didn't record the export: %v", errRecord)
	}
	if err == nil && job.names != "" {
		err = durable.Rename(downloaded, job.names)
	}
	return done, err
}

// readEarlierCheckpoint reads the checkpoint of an earlier export, whose nodes may have been replaced since.
func (job exportJob) readEarlierCheckpoint(ctx context.Context, source export.Source) (*audit.SignedHead, error) {
	p := job.Policy
	if p == nil {
		b, err := source.Policy(ctx)
		if err != nil {
			return nil, err
		}
		if p, err = audit.ParsePolicy(b); err != nil {
			return nil, fmt.Errorf("the policy that the cluster proposes: %w", err)
		}
	}
	h, err := export.ReadHead(job.since, p)
	if export.Refused(err) && job.Policy == nil && len(job.SignerChanges) > 0 {
		h, err = export.ReadHead(job.since, p.WithFormerSigners(job.SignerChanges))
	}
	if export.Refused(err) {
		return job.readCheckpointOfUnknownNodes(ctx, source)
	}
	return &h, err
}

// readCheckpointOfUnknownNodes accepts an earlier checkpoint without its signatures, if a restore or a deletion explains
// why its nodes are unknown. The export needs only its size, and the verifier checks the signatures.
func (job exportJob) readCheckpointOfUnknownNodes(ctx context.Context, source export.Source) (*audit.SignedHead, error) {
	h, err := export.ReadClaimedHead(job.since)
	if err != nil {
		return nil, fmt.Errorf("reading the earlier checkpoint %s: %w", job.since, err)
	}
	trees, err := source.Trees(ctx)
	if err != nil {
		return nil, err
	}

	isOfThisLog := len(trees) > 0 && path.Dir(h.Origin) == path.Dir(trees[0].Origin)
	isExplained := export.IsRestoredAfter(trees, h.Tree()) || export.LogBeginning(trees) > 0
	if job.Policy == nil && isOfThisLog && isExplained {
		return &h, nil
	}
	return nil, fmt.Errorf("reading the earlier checkpoint %s: %w: its signatures don't satisfy the policy. It is forged, "+
		"or from another cluster, or its nodes were replaced. If they were, give --policy a file with the keys of both the "+
		`old and the new nodes: see "After a disaster" in audit.md`, job.since, audit.ErrCheckpoint)
}

// clusterLog is the log of a cluster, as exports and archives read it.
type clusterLog struct {
	cluster *client.Client
	say     func(format string, args ...any)
}

// recordExport has the cluster log and sign an entry. Otherwise an old export of an idle log would look like one of a quiet period.
// An export goes on without it, because a cluster without a majority can't do it. The answer has the changes of signers.
func (l clusterLog) recordExport(ctx context.Context, config *export.Config) error {
	answer, err := l.cluster.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin, From: config.Asked.From, To: config.Asked.To})
	if err == nil && answer.Export != nil {
		config.SignerChanges = answer.Export.SignerChanges
	}
	return err
}

func (l clusterLog) Trees(ctx context.Context) ([]audit.TreeState, error) {
	log, err := l.cluster.GetLog(ctx)
	if err != nil {
		return nil, err
	}
	var trees []audit.TreeState
	for _, w := range log.Trees {
		trees = append(trees, audit.TreeState{
			Name: w.Name, Origin: w.Origin, First: w.First, Size: w.Size, Closed: w.Closed, Minimum: w.Minimum,
			Signed: w.Signed,
		})
	}
	return trees, nil
}

func (l clusterLog) Policy(ctx context.Context) ([]byte, error) {
	log, err := l.cluster.GetLog(ctx)
	if err != nil {
		return nil, err
	}
	return []byte(log.Policy), nil
}

func (l clusterLog) Read(ctx context.Context, tree, path string) ([]byte, error) {
	b, err := l.cluster.LogResource(ctx, tree, path)
	if p, is := errors.AsType[*client.Problem](err); is && p.Status == http.StatusNotFound {
		return nil, fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	if err == nil && path == "checkpoint" {
		return l.awaitCosignatures(ctx, tree, b)
	}
	return b, err
}
