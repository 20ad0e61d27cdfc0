package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/invitation"
)

func newAccountSuspensionCommands(o *connection) []*cobra.Command {
	var lifted wire.AccountSuspension
	resume := o.newResumeCommand(&cobra.Command{
		Use:     "resume [ACCOUNT...]",
		Short:   "Resume a suspended account",
		Long:    "An enroller does it at once, which also cancels the pending deletion of a managed account.\n" + staffHelp,
		Example: "  strongroom account resume alice",
	}, rowsFromAccountArgs, suspendOrResumeRows(&lifted, false))
	resume.Flags().BoolVar(&lifted.Directory, "directory", false, "Lift the suspension that strongroom connect "+
		"directory applied, instead of a manual suspension")
	resume.MarkFlagsMutuallyExclusive("directory", "propose")
	return []*cobra.Command{
		o.newBatchCommand(&cobra.Command{
			Use:   "suspend [ACCOUNT...]",
			Short: "Suspend an account at once",
			Long:  "An enroller, the help desk or one operator can do it. The account's devices and phones are notified.",
			Example: `  strongroom account suspend alice
  strongroom account suspend --file leavers.csv --dry-run`,
		}, rowsFromAccountArgs, suspendOrResumeRows(&wire.AccountSuspension{Suspended: true}, false)),
		resume,
	}
}

func newCredentialSuspensionCommands(o *connection) []*cobra.Command {
	rowOf := func(args []string) []bulk.Name {
		if len(args) < 2 {
			return rowsFromAccountArgs(args)
		}
		var rows []bulk.Name
		for _, id := range args[1:] {
			rows = append(rows, bulk.Name{Account: args[0], Credential: id})
		}
		return rows
	}
	request := wire.AccountSuspension{Suspended: true}
	suspend := o.newBatchCommand(&cobra.Command{
		Use:   "suspend [ACCOUNT] [CREDENTIAL...]",
		Short: "Suspend credentials at once",
		Long: "For a stolen phone. An enroller, the help desk or one operator can do it. " +
			"The account's other credentials keep working.\n" +
			"The credentials that you name as arguments are suspended in one step: all, or none.",
		Example: "  strongroom credential suspend alice x9d3hf6kq2wv7ran",
	}, rowOf, suspendOrResumeRows(&request, true))
	suspend.Flags().BoolVar(&request.Stolen, "stolen", false,
		"Also revoke all sessions, and have the next reset revoke any credential added until then")
	return []*cobra.Command{
		suspend,
		o.newResumeCommand(&cobra.Command{
			Use:     "resume [ACCOUNT] [CREDENTIAL...]",
			Short:   "Resume a suspended credential",
			Long:    "An enroller does it at once, with another factor of the owner in --step-up.\n" + staffHelp,
			Example: "  strongroom credential resume alice x9d3hf6kq2wv7ran",
		}, rowOf, suspendOrResumeRows(&wire.AccountSuspension{}, true)),
	}
}

const staffHelp = "A suspension by an operator, an officer or the help desk needs --propose."

// proposeHelp describes --propose, for the acts that operators approve in a tenant without officers.
const proposeHelp = `
With --propose, officers decide. That needs the SSH key of one and --tenant, or the help desk's key.
In a tenant that isn't managed, the operators decide, and it needs the SSH key of one and --tenant.`

const proposeFlagHelp = "Propose it to the tenant's officers, or to the operators if it isn't managed"

// newResumeCommand is newBatchCommand for a command that lifts suspensions, or proposes that.
func (o *connection) newResumeCommand(
	c *cobra.Command, rowsOf func([]string) []bulk.Name, liftAtOnce func(context.Context, *bulk.Batch) error,
) *cobra.Command {
	c.Long += proposeHelp
	isProposed := c.Flags().Bool("propose", false, proposeFlagHelp)
	var supportCase wire.SupportCase
	addSupportCaseFlags(c, &supportCase)

	return o.newBatchCommand(c, rowsOf, func(ctx context.Context, b *bulk.Batch) error {
		if !*isProposed {
			if err := checkNoSupportCase(c, supportCase, "--propose"); err != nil {
				return err
			}
			return liftAtOnce(ctx, b)
		}
		if acceptsCredentialColumn(c) && slices.ContainsFunc(b.Rows, func(row bulk.Name) bool { return row.Credential == "" }) {
			return usageError(c, errors.New("name a credential for each account: `strongroom credential list` shows their ids"))
		}
		request := invitation.Reset{Resume: true, SupportCase: supportCase}
		return o.proposeToOfficers(ctx, &invitation.Delivery{Batch: b}, request)
	})
}

// changeSeveralAtOnce suspends the credentials of the rows, which have one account, or lifts their suspensions.
func changeSeveralAtOnce(ctx context.Context, b *bulk.Batch, r wire.AccountSuspension) error {
	for _, row := range b.Rows {
		r.Credentials = append(r.Credentials, row.Credential)
	}
	if _, err := b.Cluster.PutSuspension(ctx, b.Rows[0].Account, r); err != nil {
		return err
	}
	if !r.Suspended {
		b.Say("%d credentials are resumed", len(b.Rows))
		return nil
	}
	b.Say("%d credentials are suspended", len(b.Rows))
	warnOfActiveCredentials(ctx, b, b.Rows[0].Account)
	return nil
}

func suspendOrResumeRows(request *wire.AccountSuspension, credentials bool) func(context.Context, *bulk.Batch) error {
	suspended := request.Suspended
	done := map[bool]string{true: "suspended", false: "resumed"}[suspended]
	return func(ctx context.Context, b *bulk.Batch) error {
		if credentials && len(b.Rows) > 1 && !b.FromFile && !b.DryRun {
			return changeSeveralAtOnce(ctx, b, *request)
		}
		return b.ForEachRow(ctx, done, func(ctx context.Context, i int) error {
			row, r := b.Rows[i], *request
			if credentials {
				if r.Credential = row.Credential; r.Credential == "" {
					return bulk.RowError("name a credential too: `strongroom credential list` shows their ids")
				}
			}
			if !b.DryRun {
				if r.Stolen {
					r.Credential, r.Credentials = "", []string{row.Credential}
				}
				_, err := b.Cluster.PutSuspension(ctx, row.Account, r)
				if err == nil && suspended && credentials && len(b.Rows) == 1 {
					warnOfActiveCredentials(ctx, b, row.Account)
				}
				if err == nil && !suspended && !credentials {
					warnOfOtherSuspension(ctx, b, row.Account)
				}
				return err
			}
			a, err := b.Cluster.GetAccount(ctx, row.Account)
			if err == nil && credentials && !slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == r.Credential }) {
				return bulk.RowError("the account has no such credential")
			}
			return err
		})
	}
}

// warnOfOtherSuspension says so if an account is still closed after one of its two suspensions was lifted.
func warnOfOtherSuspension(ctx context.Context, b *bulk.Batch, account string) {
	switch a, err := b.Cluster.GetAccount(ctx, account); {
	case err != nil || a.SuspendedAt.IsZero():
	case a.Directory != nil && !a.Directory.SuspendedAt.IsZero():
		b.Say("%+q stays suspended until its person is back in the directory's group", account)
	default:
		b.Say("%+q stays suspended: run this command without --directory too", account)
	}
}

// warnOfActiveCredentials names the other credentials that a stolen phone may have. An operator can't always read them.
func warnOfActiveCredentials(ctx context.Context, b *bulk.Batch, account string) {
	a, err := b.Cluster.GetAccount(ctx, account)
	if err != nil || !a.SuspendedAt.IsZero() {
		return
	}
	for _, k := range a.Credentials {
		if k.State != wire.StateActive || k.Kind == wire.KindBackupCodes || k.Kind == wire.KindRecoveryKey {
			continue
		}
		name := k.Name
		if k.Phone != nil {
			name = k.Phone.Masked
		}
		b.Say("%s %s (%q) still works: suspend it too if it was on the same phone", k.Kind, k.ID, name)
	}
}
