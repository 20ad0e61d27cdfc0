package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/term"
)

// Batch is the work of one command on many accounts: those of its arguments, or those of a file.
type Batch struct {
	*term.Terminal
	Cluster  *client.Client
	Timeout  time.Duration // for one row
	Rows     []Name
	FromFile bool
	DryRun   bool

	LacksHeader    bool // see List
	NamesAsWritten bool // see TableOptions
}

// CheckLines refuses a whole list without a header if one line may be no name, because its other lines may then be a
// program's output too. A name for which isKnown is true is in no doubt.
func (b *Batch) CheckLines(ctx context.Context, isKnown func(ctx context.Context, name string) (bool, error)) error {
	if !b.LacksHeader || b.NamesAsWritten {
		return nil
	}

	progress := time.NewTicker(2 * time.Second)
	defer progress.Stop()
	for i, row := range b.Rows {
		why := row.WhyNotCreated()
		if why == "" {
			continue
		}
		select {
		case <-progress.C:
			b.Say("looking names up: %d of %d", i, len(b.Rows))
		default:
		}

		request, cancel := context.WithTimeout(ctx, b.Timeout)
		isName, err := isKnown(request, row.Account)
		cancel()
		if err != nil {
			return err
		}
		if !isName {
			return term.WithExit(term.ExitUsage, fmt.Errorf("%s: %s\n"+
				"Nothing was changed. Give one account a line, or CSV with a header. "+
				"If each line is an account's name, give --names-as-written", row.Describe(), why))
		}
	}
	return nil
}

// HasAccount reports whether the tenant has an account with a name.
func (b *Batch) HasAccount(ctx context.Context, name string) (bool, error) {
	_, err := b.Cluster.GetAccount(ctx, name)
	if isRowError(err) {
		return false, nil
	}
	return err == nil, err
}

// batchConcurrency is how many requests of a batch are under way.
const batchConcurrency = 16

// ForEachRow calls fn for each row, and says how many were done. A row that is refused stops no other. Any other failure stops the
// rest.
func (b *Batch) ForEachRow(ctx context.Context, done string, fn func(ctx context.Context, i int) error) error {
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(batchConcurrency)
	failures := make([]error, len(b.Rows))
	var succeeded atomic.Int64
	progress := time.NewTicker(2 * time.Second)
	defer progress.Stop()
	for i := 0; i < len(b.Rows) && working.Err() == nil; i++ {
		select {
		case <-progress.C:
			b.Say("%d of %d", i, len(b.Rows))
		default:
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, b.Timeout) // a request that is under way gets its answer
			defer cancel()
			err := fn(ctx, i)
			if p, is := errors.AsType[*client.Problem](err); is && p.Named("not-found") {
				p.Title = "The tenant has no such account"
				if b.Rows[i].Credential != "" {
					p.Title += ", or the account no such credential"
				}
			}
			if err == nil {
				succeeded.Add(1)
			} else if isRowError(err) && len(b.Rows) > 1 {
				failures[i], err = err, nil
			} else if isRowError(err) && b.FromFile {
				err = fmt.Errorf("%s: %w", b.Rows[i].Describe(), err)
			}
			return err
		})
	}
	err, refused := errors.Join(group.Wait(), ctx.Err()), 0
	for i, failure := range failures {
		if failure != nil {
			refused++
			b.Say("%s: %v", b.Rows[i].Describe(), failure)
		}
	}
	if b.DryRun {
		done = "can be " + done + "; nothing was changed"
	}
	if err == nil || len(b.Rows) > 1 {
		b.Say("%d of %d %s", succeeded.Load(), len(b.Rows), done)
	}
	if err == nil && refused > 0 {
		return term.WithExit(term.ExitRefused, fmt.Errorf("%d were refused", refused))
	}
	return err
}

// Describe names a row in a message: its account, and its line if it is from a file.
func (row Name) Describe() string {
	if row.Line == 0 {
		return fmt.Sprintf("%+q", row.Account)
	}
	return fmt.Sprintf("line %d, %+q", row.Line, cutSecret(row.Account))
}

// cutSecret shortens a line to its first field if the rest may have a seed or a password's hash.
func cutSecret(line string) string {
	if i := strings.IndexAny(line, ": "); i >= 0 && (tabular.LooksSecret(line[i:]) || strings.Count(line[i:], "$") > 1) {
		return line[:i+1] + "..."
	}
	return line
}

// RowError is the command's own reason to refuse one row.
type RowError string

func (e RowError) Error() string { return string(e) }

// isRowError reports whether an error is about one account, and not about the cluster or the caller.
func isRowError(err error) bool {
	if _, is := errors.AsType[RowError](err); is {
		return true
	}
	p, is := errors.AsType[*client.Problem](err)
	return is && slices.ContainsFunc([]string{"not-found", "invalid", "had-factor", "name-differs-by-case"}, p.Named)
}
