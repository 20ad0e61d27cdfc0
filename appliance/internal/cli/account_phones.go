package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
)

func newConvertPhonesCommand(o *connection) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use:   "convert-phones",
		Short: "Let users who were imported with two-step verification sign in at the connectors",
		Long: `For each account of the tenant whose two-step verification was imported, the phones become ordinary ones. Its recovery
key is removed. It needs the key of a front-end or an enroller, and allow_two_step_import in the policy.

Don't run it if a front-end of your own uses two-step verification.`,
		Example: "  strongroom account convert-phones --dry-run",
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, err := o.connectClient()
			if err != nil {
				return err
			}
			defer cluster.Close()

			batch := &bulk.Batch{Terminal: o.Terminal, Cluster: cluster, Timeout: o.timeout, DryRun: dryRun}
			if batch.Rows, err = o.listImportedTwoStep(c.Context(), cluster); err != nil {
				return err
			}
			return batch.ForEachRow(c.Context(), "converted", func(ctx context.Context, i int) error {
				if dryRun {
					o.Say("%s", batch.Rows[i].Describe())
					return nil
				}
				_, err := cluster.ImportPhones(ctx, batch.Rows[i].Account, wire.PhoneImport{})
				return err
			})
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "List the accounts, without changing anything")
	return c
}

// listImportedTwoStep returns the accounts whose two-step verification was imported.
func (o *connection) listImportedTwoStep(ctx context.Context, cluster *client.Client) (names []bulk.Name, _ error) {
	seen := 0
	err := o.forEachAccountPage(ctx, wire.AccountQuery{Limit: 2000}, func(page []wire.AccountRow, isFirst bool) error {
		if !isFirst {
			o.Say("accounts read: %d", seen)
		}
		seen += len(page)

		for _, row := range page {
			if !slices.Contains(row.Factors, wire.KindPhone) {
				continue
			}

			request, cancel := context.WithTimeout(ctx, o.timeout)
			found, err := cluster.GetAccount(request, row.Account)
			cancel()
			if err != nil && wire.ProblemName(err) != "not-found" {
				return err
			}
			if err == nil && found.Protection.Imported {
				names = append(names, bulk.Name{Account: row.Account})
			}
		}
		return nil
	})
	return names, err
}
