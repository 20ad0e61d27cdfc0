package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

// logSearch is the command `log entries`.
type logSearch struct {
	*connection
	query wire.LogQuery
	kind  string // which the nodes don't search by
	limit int    // 0: none
}

// logPageSize is how many entries are asked for at once: the most that a node gives.
const logPageSize = 1000

func newLogEntriesCommand(o *connection) *cobra.Command {
	s := &logSearch{connection: o}
	c := &cobra.Command{
		Use:   "entries",
		Short: "List or search entries",
		Long: `Lists the entries that match all the values you give. With --output json, it prints them as they are in
the log: the exact text that was hashed, one JSON object per line.

A search proves nothing: strongroom log proof does. An erased account is found by its name only for keep_names_days.`,
		Example: `  strongroom log entries --tenant acme --account alice --kind sign-in --from 2026-07-01 --to 2026-09-30
  strongroom log entries --from 100 --order oldest --limit 20 --output json | jq .outcome`,
		RunE: func(c *cobra.Command, _ []string) error {
			if s.limit < 0 || s.query.Account != "" && s.query.Tenant == "" {
				return usageError(c, errors.New("--account needs --tenant, and --limit can't be negative"))
			}
			if err := audit.CheckKind(s.kind); err != nil {
				return usageError(c, fmt.Errorf("--kind %w", err))
			}
			convertDaysToTimes(&s.query)
			cluster, ctx, end, err := o.connectWithTimeout(c.Context())
			if err != nil {
				return err
			}
			defer end()

			if s.query.Export != "" {
				return s.printExportRecord(ctx, cluster)
			}
			return s.printPages(ctx, cluster)
		},
	}
	addFieldFlags(c, &s.query, "from", "to", "limit", "cursor")
	f := c.Flags()
	f.StringVar(&s.query.From, "from", "", "First index, day (UTC) or time (RFC 3339)")
	f.StringVar(&s.query.To, "to", "", "Last day (UTC), with all its hours; or the first index or time to leave out")
	f.StringVar(&s.kind, "kind", "", "Kind of operation, such as sign-in, reset, seed, policy or read")
	f.IntVar(&s.limit, "limit", 100, "Maximum number of entries; 0 lists all")
	return c
}

// printExportRecord prints the answer to --export, which has no entries and takes no limit.
func (s *logSearch) printExportRecord(ctx context.Context, cluster *client.Client) error {
	page, err := cluster.GetLogEntries(ctx, s.query)
	if err != nil {
		return err
	}
	if s.query.Export == wire.ExportNames {
		s.Say("this is the first page of names; `strongroom audit export --names FILE` gets all")
	}
	return s.Print(page.Export)
}

// printPages looks for one entry more than the limit, to know whether the list is cut.
func (s *logSearch) printPages(ctx context.Context, cluster *client.Client) error {
	q := s.query
	for found := 0; ; {
		q.Limit = logPageSize
		if s.limit > 0 && s.kind == "" {
			q.Limit = min(logPageSize-1, s.limit-found) + 1
		}
		page, err := cluster.GetLogEntries(ctx, q)
		if err != nil {
			return err
		}
		if q.Cursor == "" {
			s.sayScope(page)
		}
		entries := slices.DeleteFunc(page.Entries, s.isOfOtherKind)
		isCut := s.limit > 0 && found+len(entries) > s.limit
		if isCut {
			entries = entries[:s.limit-found]
		}
		if err := printEntries(s.Terminal, entries); err != nil {
			return err
		}
		found += len(entries)
		switch q.Cursor = page.Cursor; {
		case isCut:
			s.Say("%d shown, and there are more: --limit 0 lists all", found)
			return nil
		case q.Cursor == "":
			s.Say("%d found", found)
			return nil
		}
	}
}

func (s *logSearch) isOfOtherKind(entry string) bool {
	if s.kind == "" {
		return false
	}
	e, err := audit.ParseEntry([]byte(entry))
	return err == nil && string(audit.DescribeOperation(e.Operation).Kind) != s.kind
}

func (s *logSearch) sayScope(first *wire.LogEntries) {
	if first.Account != "" {
		s.Say("account %s is %s in the log", s.query.Account, first.Account)
	}
	for _, hint := range listSearchHints(s.query, first) {
		s.Say("%s", hint)
	}
}

// listSearchHints names what a search leaves out, although somebody may expect it.
func listSearchHints(q wire.LogQuery, page *wire.LogEntries) (hints []string) {
	if begins := page.Begins; begins != nil {
		hint := fmt.Sprintf("the log begins at entry %d", begins.Index)
		if !begins.Time.IsZero() {
			hint += " of " + begins.Time.UTC().Format(time.DateTime) + " UTC"
		}
		hints = append(hints, hint+"; older entries were deleted, so look for them in the kept exports or the archive")
	}
	if len(page.ErasedAccounts) > 0 {
		hints = append(hints, "erased accounts had this name; search for each by its pseudonym: "+strings.Join(page.ErasedAccounts, ", "))
	}
	if audit.DescribeOperation(q.Operation).Kind == audit.KindSignIn {
		hints = append(hints, q.Operation+" is one of several operations that sign people in; `log entries --kind sign-in` finds all")
	}
	if q.Tenant != "" && q.Account+q.Pseudonym+q.Operation+q.Key == "" {
		hints = append(hints, "these are entries of the tenant's accounts; changes of the tenant itself, such as its policy, have it as their subject")
	}
	return hints
}

// convertDaysToTimes makes a day mean all its hours in UTC, as in an export. The API's end is exclusive.
func convertDaysToTimes(q *wire.LogQuery) {
	if day, err := time.Parse(time.DateOnly, q.From); err == nil {
		q.From = day.Format(time.RFC3339)
	}
	if day, err := time.Parse(time.DateOnly, q.To); err == nil {
		q.To = day.Add(24*time.Hour - time.Nanosecond).Format(time.RFC3339Nano)
	}
}
