package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/keeper"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/machine"
)

// pruning is one run of `log prune`.
type pruning struct {
	*connection
	copyPath, policy string

	day      time.Time // zero if a position was given
	tree     wire.LogTree
	position int64
}

func newLogPruneCommand(o *connection) *cobra.Command {
	p := &pruning{connection: o}
	c := &cobra.Command{
		Use:   "prune DAY|TREE [POSITION]",
		Short: "Delete the entries before a day, or before a position of a tree, from all nodes",
		Long: `Entries can be deleted if they are older than the retention period, and there is a copy: an export that you give with
--copy, a keeper's, or a recorded SQL archive. Otherwise the command says why not, and proposes nothing.

DAY is in UTC, and its own entries stay. Nodes delete whole files of 256 entries, so up to 256 older ones stay too.
Proofs of the remaining entries still work. To have this done automatically, see strongroom log start-deleting.`,
		Example: `  strongroom log prune 2026-04-01 --copy whole.tar --policy log.policy
  strongroom log prune 2026 100000`,
		PreRunE: func(c *cobra.Command, args []string) error {
			if err := p.parseArgs(args); err != nil {
				return usageError(c, err)
			}
			return p.prepare(c.Context())
		},
		RunE: o.runRequest(p.propose),
	}
	c.Flags().StringVar(&p.copyPath, "copy", "", "Export, or folder of exports, to verify and record as the copy")
	c.Flags().StringVar(&p.policy, "policy", "", "File with the keys that must have signed the copy")
	return c
}

func (p *pruning) parseArgs(args []string) (err error) {
	if (p.copyPath == "") != (p.policy == "") {
		return errors.New("--copy and --policy need each other: give both, or neither")
	}

	if len(args) == 1 {
		if p.day, err = time.Parse(time.DateOnly, args[0]); err != nil || p.day.Unix() <= 0 {
			return errors.New("give a day such as 2026-04-01, or a tree and a position")
		}
		return nil
	}

	p.tree.Name = args[0]
	if p.position, err = strconv.ParseInt(args[1], 10, 64); err != nil || p.position < 1 {
		return errors.New("POSITION must be a whole number above 0")
	}
	return nil
}

// prepare finds the entries, has their deletion confirmed, and records their copy.
func (p *pruning) prepare(ctx context.Context) error {
	cluster, err := p.connectClient()
	if err != nil {
		return err
	}
	defer cluster.Close()
	log, err := cluster.GetLog(ctx)
	if err != nil {
		return err
	}

	if p.day.IsZero() {
		err = p.findTree(log.Trees)
	} else {
		err = p.findDay(ctx, cluster, log.Trees)
	}
	if err != nil {
		return err
	}

	warning := fmt.Sprintf("This removes the entries of tree %s before position %d from every node.", p.tree.Name, p.position)
	if err := p.Confirm(p.tree.Name, warning); err != nil || p.copyPath == "" {
		return err
	}
	return p.recordCopy(ctx, cluster)
}

func (p *pruning) findTree(trees []wire.LogTree) error {
	i := slices.IndexFunc(trees, func(t wire.LogTree) bool { return t.Name == p.tree.Name })
	if i < 0 {
		return fmt.Errorf("the log has no tree %q: `strongroom log get` lists them", p.tree.Name)
	}
	p.tree = trees[i]
	return nil
}

// findDay chooses the oldest tree that has a whole bundle from before the day. A proposal is about one tree.
// The last entry before the day stays, because an export needs it to prove where the day begins.
func (p *pruning) findDay(ctx context.Context, cluster *client.Client, trees []wire.LogTree) error {
	end, err := countEntriesBefore(ctx, cluster, p.day)
	if err != nil {
		return err
	}

	for _, t := range trees {
		position := floorToBundle(min(end-1-t.First, keeper.ProvableSize(t)))
		switch {
		case position <= t.Minimum:
		case p.position == 0:
			p.tree, p.position = t, position
		default:
			p.Say("tree %s has such entries too: run this command again when this proposal is done", t.Name)
		}
	}

	if p.position == 0 {
		return term.WithExit(term.ExitRefused, fmt.Errorf("nothing would be freed: nodes delete whole files of 256 entries, "+
			"and they have none that ends before %s", p.day.Format(time.DateOnly)))
	}
	return nil
}

func floorToBundle(position int64) int64 { return position &^ (tiles.BundleSize - 1) }

// countEntriesBefore returns the index after the last entry before a time, or 0 if the nodes have no such entry.
func countEntriesBefore(ctx context.Context, cluster *client.Client, before time.Time) (int64, error) {
	query := wire.LogQuery{To: before.Format(time.RFC3339), Limit: 1}
	for {
		page, err := cluster.GetLogEntries(ctx, query)
		if err != nil {
			return 0, err
		}

		if len(page.Entries) > 0 {
			last, err := audit.ParseEntry([]byte(page.Entries[0]))
			if err != nil {
				return 0, err
			}
			return last.Index + 1, nil
		}
		if query.Cursor = page.Cursor; query.Cursor == "" {
			return 0, nil
		}
	}
}

// recordCopy verifies that the exports have all entries to delete, and tells the cluster where they are.
func (p *pruning) recordCopy(ctx context.Context, cluster *client.Client) error {
	k := keeper.Keeper{Dir: p.copyPath, Policy: p.policy, Cluster: cluster, Log: clusterLog{cluster, p.Say}, Say: p.Say}
	holdings, err := k.Inspect(ctx)
	if err != nil {
		return err
	}
	for _, fault := range slices.Concat(holdings.Faults, holdings.Gaps) {
		p.Say("%v", fault)
	}

	held := machine.LogCopy{Size: p.tree.Minimum}
	for _, c := range holdings.Copies {
		if c.Tree == p.tree.Name {
			held = c
		}
	}
	if missing := p.tree.First + held.Size; held.Size < p.position {
		return term.WithExit(term.ExitRefused, fmt.Errorf("%s has no verified copy of entry %d, which would be deleted: "+
			"make a complete one with `strongroom audit export`", p.copyPath, missing))
	}

	host, errHost := os.Hostname()
	path, errPath := filepath.Abs(p.copyPath)
	if err := errors.Join(errHost, errPath); err != nil {
		return err
	}
	return cluster.RecordLogArchive(ctx, wire.LogArchive{
		Tree: p.tree.Name, Size: held.Size, Root: held.Root[:], Where: host + ":" + path,
	})
}

func (p *pruning) propose(q request) (any, error) {
	proposal, err := q.PruneLog(q.ctx, wire.LogPruning{Tree: p.tree.Name, Position: p.position})
	if problem, is := errors.AsType[*client.Problem](err); is && problem.Named("policy") {
		return nil, term.WithExit(term.ExitRefused, errors.New("nothing was proposed: "+problem.Detail))
	}
	if err != nil {
		return nil, err
	}

	// One node has turned the day into a position. All nodes vouch for the time in the text, which sorts like a day.
	_, last, _ := strings.Cut(proposal.Text, "\nlast entry: ")
	if !p.day.IsZero() && last >= p.day.Format(time.DateOnly) {
		return nil, fmt.Errorf("the proposal %s would delete later entries than you asked for: "+
			"don't sign it, and investigate the node that answers", proposal.ID)
	}
	p.expectedLines = []string{"tree: " + strconv.QuoteToASCII(p.tree.Name), fmt.Sprintf("below: %d", p.position)}

	if end := floorToBundle(p.position); end > p.tree.Minimum {
		p.Say("this frees %d entries on each node: %d to %d",
			end-p.tree.Minimum, p.tree.First+p.tree.Minimum, p.tree.First+end-1)
	} else {
		p.Say("this frees nothing: nodes delete whole files, and the next one ends at position %d",
			p.tree.Minimum+tiles.BundleSize)
	}
	return proposal, nil
}
