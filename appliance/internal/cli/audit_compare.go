package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect/siem"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

func newAuditCompareCommand(o *connection) *cobra.Command {
	var config export.Config
	var policy string
	c := &cobra.Command{
		Use:   "compare FILE --policy FILE",
		Short: "Find the events that a SIEM has lost or changed",
		Long: `Compares the events in a file, one per line, with the signed log. It prints the events that are missing or were
changed, so that you can give them to the SIEM again. Exit code 4: there are some, or the file has events that the log doesn't.

It compares from the first event in the file to the last one. To find events that were lost before or after those, give --from
and --to. It downloads this part of the log to a temporary folder.`,
		Example: "  strongroom audit compare events.log --policy strongroom.policy --from 2026-03-01 --to 2026-03-31 >lost.json",
		RunE: func(c *cobra.Command, args []string) (err error) {
			if config.Policy, err = export.ReadPolicy(policy); err != nil {
				return err
			}
			f, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			received, err := siem.Read(textfile.Stream(f))
			if err != nil {
				return fmt.Errorf("reading %s: %w", args[0], err)
			}
			if received.Events == 0 && (config.Asked.From == "" || config.Asked.To == "") {
				return fmt.Errorf("%s has no events; each line must end with the JSON that `strongroom connect siem` has sent", args[0])
			}
			if received.Skipped > 0 {
				o.Say("lines without an event: %d", received.Skipped)
			}
			return withRefusedExit(o.compareEventsWithLog(c.Context(), received, config))
		},
	}
	addPolicyFlag(c, &policy)
	c.Flags().StringVar(&config.Asked.From, "from", "", "First index, day or time (default: the first event in the file)")
	c.Flags().StringVar(&config.Asked.To, "to", "", "Last index, day or time (default: the last event in the file)")
	return o.addConnectionFlags(c)
}

func (o *connection) compareEventsWithLog(ctx context.Context, received *siem.Received, config export.Config) error {
	whole := config.Asked.To == ""
	config.Asked.From = cmp.Or(config.Asked.From, strconv.FormatInt(received.First, 10))
	config.Asked.To = cmp.Or(config.Asked.To, strconv.FormatInt(received.Last, 10))
	var missing, changed []int64
	var first, last int64 // times of the entries
	compare := func(origin string, entry *audit.Entry) error {
		first, last = cmp.Or(first, entry.Time), entry.Time
		e := siem.NewEvent(origin, entry)
		switch found, same := received.Take(e); {
		case same:
			return nil
		case found:
			changed = append(changed, e.Index)
		default:
			missing = append(missing, e.Index)
		}
		line := string(e.JSON())
		if term.IsTerminal(o.Out) {
			line = term.Escape(line)
		}
		_, err := fmt.Fprintln(o.Out, line)
		return err
	}
	m, err := o.forEachVerifiedEntry(ctx, config, compare)
	if deleted, is := errors.AsType[*export.DeletedError](err); is {
		// The user has to leave them out. Otherwise, one node could exempt events by calling them deleted.
		return fmt.Errorf("the nodes have deleted the entries before %d, so older events can't be compared. "+
			"For the others, add --from %[1]d", deleted.Before)
	}
	if err != nil {
		return err
	}
	newest := m.Trees[len(m.Trees)-1]
	o.Say("compared %d entries from index %d on; the signed log has %d later ones", m.To-m.From, m.From, newest.First+newest.Size-m.To)
	if m.To == newest.First+newest.Size && last != 0 {
		o.Say("the signed log ends at %s. If you expect later entries, ask another node: this one may hide them",
			time.UnixMilli(last).UTC().Format(time.RFC3339))
	}

	isInPeriod, err := config.Asked.Matcher()
	if err != nil {
		return err
	}
	// Times never run backwards in the log. So an event is forged if its index is outside of the range, and its time is
	// inside. That includes the times of the period before its first entry and after its last.
	if n := received.Excuse(func(index, at int64) bool {
		isOutside := index < m.From && (at <= first || first == 0) || index >= m.To && at >= last && !whole
		return isOutside && !isInPeriod(&audit.Entry{Index: index, Time: at})
	}); n > 0 {
		o.Say("events outside of this range, which were NOT compared: %d", n)
	}
	if unmarked := indexListError("denied sign-ins without the field denial", received.Unmarked); unmarked != nil {
		o.Say("%v. Unless a connector of release 1.8 or earlier has sent them, they were CHANGED", unmarked)
	}
	if lines := received.Malformed; len(lines) > 0 {
		err = fmt.Errorf("malformed events: %d (the first is in line %d)", len(lines), lines[0])
	}
	err = errors.Join(err, indexListError("missing", missing), indexListError("changed", changed),
		indexListError("not in the signed log", received.Rest()))
	if err != nil {
		return term.WithExit(term.ExitRefused, err)
	}

	verdict := "no event is missing or changed"
	if len(received.Unmarked) > 0 {
		verdict = "no event is missing, and no other event is changed"
	}
	o.Say("%s; the fields kind and description were not compared", verdict)
	return nil
}

// forEachVerifiedEntry downloads a part of the log, verifies it, and calls fn for each entry.
func (o *connection) forEachVerifiedEntry(
	ctx context.Context, config export.Config, fn func(string, *audit.Entry) error,
) (*export.Manifest, error) {
	cluster, _, err := o.connect()
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	dir, err := os.MkdirTemp("", "strongroom-compare-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	config.Out, config.Progress = filepath.Join(dir, "log"), export.Progress(o.Say)
	done, err := export.Run(ctx, clusterLog{cluster, o.Say}, config)
	if err != nil {
		return nil, err
	}
	report, err := export.Verify(ctx, export.OpenFS(os.DirFS(config.Out)), export.Options{Policy: config.Policy, Each: fn})
	if err != nil {
		return nil, err
	}
	report.Close()
	return done.Manifest, nil
}

// indexListError names sorted indexes, such as "missing: 4 (index 7, 20 to 22)". It is nil if there are none.
func indexListError(what string, indexes []int64) error {
	const most = 20
	var parts []string
	for rest := indexes; len(rest) > 0; {
		if len(parts) == most {
			parts = append(parts, "and more")
			break
		}
		n := 1
		for n < len(rest) && rest[n] == rest[n-1]+1 {
			n++
		}
		part := fmt.Sprint(rest[0])
		if n > 1 {
			part += fmt.Sprint(" to ", rest[n-1])
		}
		parts, rest = append(parts, part), rest[n:]
	}
	if parts == nil {
		return nil
	}
	return fmt.Errorf("%s: %d (index %s)", what, len(indexes), strings.Join(parts, ", "))
}
