package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
)

// newBatchCommand adds the flags to a command, and has it run work with the rows and a client. rowsOf reads the arguments.
func (o *connection) newBatchCommand(
	c *cobra.Command, rowsOf func([]string) []bulk.Name, work func(context.Context, *bulk.Batch) error,
) *cobra.Command {
	b := &bulk.Batch{Terminal: o.Terminal}
	var file string
	var table bulk.TableOptions
	addTableFlags(c, &table)
	c.Flags().StringVar(&file, "file", "",
		"File with one account per line, or a table (CSV, .xlsx or LDIF) with the columns account and credential")
	c.Flags().BoolVar(&b.DryRun, "dry-run", false, "Show what would be done to each account, without changing it")
	_ = c.MarkFlagFilename("file")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		findsOwnRows := isForExposed(c) && file == "" && len(args) == 0
		if (file == "") == (len(args) == 0) && !findsOwnRows {
			return usageError(c, errors.New("name accounts, or give --file"))
		}
		b.FromFile, b.Timeout = file != "", o.timeout
		list := &bulk.List{Names: rowsOf(args)}
		if file != "" {
			if list, err = bulk.ReadList(o.Terminal, file, table); err != nil {
				return term.WithExit(term.ExitUsage, err)
			}
		}
		if !closesAccess(c) {
			list.RemoveDisabled()
		}
		b.Rows, b.LacksHeader, b.NamesAsWritten = list.Names, list.LacksHeader, table.NamesAsWritten
		if i := slices.IndexFunc(b.Rows, func(r bulk.Name) bool { return r.Credential != "" }); i >= 0 && !acceptsCredentialColumn(c) {
			return usageError(c, fmt.Errorf("%s names a credential, and this command is for whole accounts: remove that column", b.Rows[i].Describe()))
		}
		for _, note := range list.Notes {
			o.Say("%s", note)
		}
		for _, line := range list.WithoutAccount {
			o.Say("line %d is left out: its column with the account is empty", line)
		}
		if len(b.Rows) == 0 && !findsOwnRows {
			return term.WithExit(term.ExitRefused,
				fmt.Errorf("%s marks all its people as disabled; if that is outdated, give --ignore-column", file))
		}
		if b.DryRun && b.FromFile {
			o.Say("%s", list.DescribeSample())
		}
		if o.idempotencyKey != "" && len(b.Rows) > 1 {
			return usageError(c, errors.New("--idempotency-key is for one account; you can safely run this command again without it"))
		}
		if b.Cluster, _, err = o.connect(); err != nil {
			return err
		}
		defer b.Cluster.Close()
		ctx := client.WithTenant(client.WithStepUp(c.Context(), o.stepUp), o.tenantHeader)
		if o.idempotencyKey != "" {
			ctx = client.WithIdempotencyKey(ctx, o.idempotencyKey)
		}
		if o.byLogin {
			if err := o.replaceLoginsInRows(ctx, b.Cluster, b.Rows); err != nil {
				return err
			}
		}
		if checksLinesFirst(c) {
			if err := b.CheckLines(ctx, b.HasAccount); err != nil {
				return err
			}
		}
		if err := work(ctx, b); err != nil || len(list.WithoutAccount) == 0 {
			return err
		}
		return term.WithExit(term.ExitRefused, fmt.Errorf("lines without an account were left out: %d", len(list.WithoutAccount)))
	}
	return c
}

// closesAccess reports whether a command takes something away, and so is also for people whom a list marks as disabled.
func closesAccess(c *cobra.Command) bool { return c.Name() == "suspend" || c.Name() == "delete" }

// checksLinesFirst reports whether a doubtful line stops a command before its work. No stray line may delay a
// suspension. Commands that invite check later, because they also ask the portal's directory.
func checksLinesFirst(c *cobra.Command) bool {
	return c.Name() != "suspend" && c.Flags().Lookup("portal-config") == nil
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
