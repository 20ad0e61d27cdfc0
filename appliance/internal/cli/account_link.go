package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/linking"
	"strongroom.internal/appliance/internal/base/term"
)

func newAccountLinkCommand(o *connection) *cobra.Command {
	var file string
	var dryRun bool
	linker := &linking.Linker{Terminal: o.Terminal}
	c := &cobra.Command{
		Use:   "link",
		Short: "Propose to link accounts to users in the directory",
		Long: `Reads the list of strongroom connect directory list: a table with the columns account and person. Rows with a note are
skipped. It needs --tenant, and the SSH key of an officer, or of an operator if the tenant isn't managed.
The word retire in the column person links an account to nobody, so that the next directory sync suspends it.

Each signer runs the same command with the same file. The first one opens the proposal, and the last one sends the list.
The proposal shows the first 50 accounts, and a digest of the others.`,
		Example: "  strongroom account link --file people.csv --tenant acme",
		RunE: func(c *cobra.Command, _ []string) error {
			if o.tenantHeader == "" {
				return usageError(c, errors.New("name the tenant with --tenant"))
			}
			list, err := linking.ReadList(file)
			if err != nil {
				return term.WithExit(term.ExitUsage, err)
			}
			o.Say("%s links %d accounts, and replaces the id of %d of them. %d rows have a note, and are left out",
				file, len(list.Links), list.Replacing, list.Noted)
			switch {
			case len(list.Links) == 0:
				return nil
			case dryRun:
				_, err = fmt.Fprint(o.Out, list.Text(o.tenantHeader))
				return err
			}
			return o.linkAsOfficer(c.Context(), linker, list)
		},
	}
	c.Flags().StringVar(&file, "file", "", "Table with the columns account and person, and optionally replaces and note")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "Print what the proposal would say, without contacting any server")
	c.Flags().BoolVar(&linker.Again, "again", false, "Open a new proposal, even if this list already has one")
	_ = errors.Join(c.MarkFlagFilename("file"), c.MarkFlagRequired("file"))
	return c
}

func (o *connection) linkAsOfficer(ctx context.Context, linker *linking.Linker, list *linking.List) (err error) {
	if linker.Cluster, _, err = o.connect(); err != nil {
		return err
	}
	defer linker.Cluster.Close()
	if o.operator == nil {
		return term.WithExit(term.ExitUsage, errors.New(
			"officers sign this: give --credentials a folder with an officer's SSH key"))
	}
	linker.Tenant = o.tenantHeader
	linker.Sign = func(ctx context.Context, p *wire.Proposal) (*wire.Proposal, error) {
		p, err := o.confirmAndSignProposal(request{Client: linker.Cluster, ctx: ctx}, p)
		if err != nil {
			return nil, err
		}
		return p, errorIfRefused(p)
	}
	return linker.Link(ctx, list)
}
