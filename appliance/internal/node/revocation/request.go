package revocation

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/node"
)

// Request names the export that a restore takes revocations from. The zero value names none.
type Request struct {
	Exports []string // files, or folders such as a keeper's
	Policy  string   // a file with the log's keys; empty: those of the restored state's nodes
	Strikes []Range  // of entries that are ignored
}

// Range is the log entries from First to Last.
type Range struct{ First, Last int64 }

// ParseRange reads "120" or "120-135".
func ParseRange(text string) (Range, error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}

	var r Range
	var errFirst, errLast error
	r.First, errFirst = strconv.ParseInt(first, 10, 64)
	r.Last, errLast = strconv.ParseInt(last, 10, 64)
	if errors.Join(errFirst, errLast) != nil || r.Last < r.First {
		return r, errors.New("give the number of an entry in the list, such as 120, or a range, such as 120-135")
	}
	return r, nil
}

func (r Range) String() string {
	if r.First == r.Last {
		return strconv.FormatInt(r.First, 10)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// IsEmpty reports whether no export is named.
func (q Request) IsEmpty() bool { return len(q.Exports) == 0 }

// BuildList verifies the export, and returns what it has revoked after a baseline.
func (q Request) BuildList(ctx context.Context, baseline *Baseline, say func(string, ...any)) (*List, error) {
	policy, err := q.readPolicy(baseline)
	if err != nil {
		return nil, err
	}

	say("looking for revocations in the export")
	replay, next := newReplay(baseline, q.Strikes), baseline.Head.First+baseline.Head.Size
	report, err := q.verify(ctx, say, export.Continuation{
		Head: audit.SignedHead{
			Origin: audit.Origin(baseline.TrustDomain, baseline.Head.Tree), Size: baseline.Head.Size, Root: baseline.Head.Root,
		},
		Next: next, Policy: policy, Each: replay.addEntry, Progress: export.Progress(say),
	})
	if err != nil {
		return nil, fmt.Errorf("the export can't be verified as the continuation of what you restore, so nothing was done: %w", err)
	}
	defer report.Close()

	newest := slices.MaxFunc(report.Trees, func(a, b export.TreeReport) int { return export.CompareTreeNames(a.Name, b.Name) })
	if end := newest.First + newest.Size; end < next {
		return nil, fmt.Errorf("the export's log has %d entries, and what you restore has %d. So the export is older, or of "+
			"another history, and nothing was done. Give a newer one, or leave --export out", end, next)
	}

	list, err := replay.finish()
	if err != nil {
		return nil, err
	}
	list.Unresolved = append(list.Unresolved, describeBlindSpots(report)...)
	list.Checkpoint, err = formatCheckpoint(newest)
	return list, err
}

func (q Request) readPolicy(baseline *Baseline) (string, error) {
	if q.Policy != "" {
		text, err := textfile.ReadPublic(q.Policy, textfile.Small)
		return string(text), err
	}

	signers, err := node.ListLogSigners(baseline.members)
	if err != nil {
		return "", err
	}
	text, err := audit.FormatPolicy(baseline.TrustDomain, baseline.Head.Tree, signers, nil)
	return string(text), err
}

func (q Request) verify(ctx context.Context, say func(string, ...any), c export.Continuation) (_ *export.Report, err error) {
	series, err := export.OpenSeries(ctx, q.Exports, say)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, series.Close()) }()

	return series.VerifyContinuation(ctx, c)
}

// describeBlindSpots says which changes the export can't show.
func describeBlindSpots(report *export.Report) (sentences []string) {
	if report.Entries == 0 {
		return []string{"anything at all, because the export has no entry after the backup. Look for a newer one"}
	}

	for _, gap := range report.Gaps {
		sentences = append(sentences, fmt.Sprintf("what the export lacks: %+q", gap.Text))
	}
	return append(shortenLines(sentences), "changes after "+report.LastTime+", where the export ends")
}

func formatCheckpoint(newest export.TreeReport) (string, error) {
	root, err := hex.DecodeString(newest.Root)
	if err != nil {
		return "", err
	}
	return audit.CheckpointText(newest.Origin, newest.Size, [audit.HashSize]byte(root)), nil
}
