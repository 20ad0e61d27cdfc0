package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/bulk"
	"strongroom.internal/appliance/internal/term"
)

// batch is a command about many accounts: those of its arguments, or those of a file.
type batch struct {
	*connection
	file   string
	dryRun bool

	cluster *client.Client
	rows    []bulk.Name
}

// batchConcurrency is how many requests of a batch are under way.
const batchConcurrency = 16

// newBatchCommand adds the flags to a command, and has it run work with the rows and a client. rowsOf reads the arguments.
func (o *connection) newBatchCommand(
	c *cobra.Command, rowsOf func([]string) []bulk.Name, work func(context.Context, *batch) error,
) *cobra.Command {
	b := &batch{connection: o}
	c.Flags().StringVar(&b.file, "file", "", "File with one account a line, or a table with the columns account and credential")
	c.Flags().BoolVar(&b.dryRun, "dry-run", false, "Look at each account, say what would be done, and change nothing")
	_ = c.MarkFlagFilename("file")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if (b.file == "") == (len(args) == 0) {
			return usageError(c, errors.New("name accounts, or give --file"))
		}
		var notes []string
		if b.rows = rowsOf(args); b.file != "" {
			if b.rows, notes, err = bulk.ReadNames(b.file); err != nil {
				return term.WithExit(term.ExitUsage, err)
			}
		}
		if i := slices.IndexFunc(b.rows, func(r bulk.Name) bool { return r.Credential != "" }); i >= 0 && !acceptsCredentialColumn(c) {
			return usageError(c, fmt.Errorf("%s names a credential, and this command is for whole accounts: remove that column", describeRow(b.rows[i])))
		}
		for _, note := range notes {
			o.Say("%s", note)
		}
		if o.idempotencyKey != "" && len(b.rows) > 1 {
			return usageError(c, errors.New("--idempotency-key is for one account; you can safely run this command again without it"))
		}
		if b.cluster, _, err = o.connect(); err != nil {
			return err
		}
		defer b.cluster.Close()
		ctx := client.WithTenant(client.WithStepUp(c.Context(), o.stepUp), o.tenantHeader)
		if o.idempotencyKey != "" {
			ctx = client.WithIdempotencyKey(ctx, o.idempotencyKey)
		}
		return work(ctx, b)
	}
	return c
}

func acceptsCredentialColumn(c *cobra.Command) bool {
	return c.Name() == "reset" || c.Parent().Name() == "credential"
}

func rowsFromAccountArgs(args []string) (rows []bulk.Name) {
	for _, name := range args {
		rows = append(rows, bulk.Name{Account: name})
	}
	return rows
}

// forEachRow calls fn for each row, and says how many were done. A row that is refused stops no other. Any other failure stops the
// rest.
func (b *batch) forEachRow(ctx context.Context, done string, fn func(ctx context.Context, i int) error) error {
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(batchConcurrency)
	failures := make([]error, len(b.rows))
	var succeeded atomic.Int64
	progress := time.NewTicker(2 * time.Second)
	defer progress.Stop()
	for i := 0; i < len(b.rows) && working.Err() == nil; i++ {
		select {
		case <-progress.C:
			b.Say("%d of %d", i, len(b.rows))
		default:
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, b.timeout) // a request that is under way gets its answer
			defer cancel()
			err := fn(ctx, i)
			if p, is := errors.AsType[*client.Problem](err); is && p.Named("not-found") {
				p.Title = "The tenant has no such account"
				if b.rows[i].Credential != "" {
					p.Title += ", or the account no such credential"
				}
			}
			if err == nil {
				succeeded.Add(1)
			} else if isRowError(err) && len(b.rows) > 1 {
				failures[i], err = err, nil
			}
			return err
		})
	}
	err, refused := errors.Join(group.Wait(), ctx.Err()), 0
	for i, failure := range failures {
		if failure != nil {
			refused++
			b.Say("%s: %v", describeRow(b.rows[i]), failure)
		}
	}
	if b.dryRun {
		done = "can be " + done + "; nothing was changed"
	}
	if err == nil || len(b.rows) > 1 {
		b.Say("%d of %d %s", succeeded.Load(), len(b.rows), done)
	}
	if err == nil && refused > 0 {
		return term.WithExit(term.ExitRefused, fmt.Errorf("%d were refused", refused))
	}
	return err
}

func describeRow(row bulk.Name) string {
	if row.Line == 0 {
		return fmt.Sprintf("%+q", row.Account)
	}
	return fmt.Sprintf("line %d, %+q", row.Line, row.Account)
}

// rowError is the command's own reason to refuse one row.
type rowError string

func (e rowError) Error() string { return string(e) }

// isRowError reports whether an error is about one account, and not about the cluster or the caller.
func isRowError(err error) bool {
	if _, is := errors.AsType[rowError](err); is {
		return true
	}
	p, is := errors.AsType[*client.Problem](err)
	return is && (p.Named("not-found") || p.Named("invalid") || p.Named("had-factor"))
}
