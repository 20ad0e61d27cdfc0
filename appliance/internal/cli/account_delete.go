package cli

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
)

const errDeletionEndsSuspension = bulk.RowError(
	"the account is suspended, and its suspension would end with it: if you mean that, give --even-if-suspended")

// accountDeletion is the command that deletes accounts.
type accountDeletion struct {
	*connection
	isEvenIfSuspended bool
}

func newAccountDeleteCommand(o *connection) *cobra.Command {
	d := &accountDeletion{connection: o}
	c := o.newBatchCommand(&cobra.Command{
		Use:   "delete [ACCOUNT]",
		Short: "Delete an account with all its credentials",
		Long: `Deletes an account that has never had a factor at once. So does a second factor from its owner, in --step-up.
Without one, you delete it as support: the owner is notified and can stop it, and exit code 4 says that you have to wait.
Run the same command again at the time in retry_at.

A managed account is suspended at once instead, and the cluster erases it at that time.`,
		Example: "  strongroom account delete alice",
	}, rowsFromAccountArgs, d.deleteRows)
	c.Flags().BoolVar(&d.isEvenIfSuspended, "even-if-suspended", false,
		"Delete a suspended account too; once it is erased, nothing keeps that name out")

	deleteMany := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 || c.Flags().Changed("file") || c.Flags().Changed("dry-run") {
			return deleteMany(c, args)
		}
		if err := o.Confirm(args[0], "This deletes account "+args[0]+" with all its credentials for good."); err != nil {
			return err
		}
		return o.runRequest(d.deleteOne)(c, args)
	}
	return c
}

// actAsSupport says that a request is made without the account's owner, unless the command has their step-up.
func (o *connection) actAsSupport(ctx context.Context) context.Context {
	if o.stepUp != "" {
		return ctx
	}
	return client.WithoutOwner(ctx)
}

func (d *accountDeletion) sendDeletion(ctx context.Context, cluster *client.Client, name string) (*wire.Answer, error) {
	if d.isEvenIfSuspended {
		ctx = client.EvenIfSuspended(ctx)
	}

	answer, err := cluster.DeleteAccount(d.actAsSupport(ctx), name)
	if wire.ProblemName(err) == "suspended" {
		return nil, errDeletionEndsSuspension
	}
	return answer, err
}

// deleteOne counts the scheduled erasure of a managed account as a success: nobody has to run the command again.
func (d *accountDeletion) deleteOne(q request) (any, error) {
	answer, err := d.sendDeletion(q.ctx, q.Client, q.args[0])
	if err != nil {
		return nil, err
	}
	if answer.Outcome != wire.TooSoon {
		return answer, nil
	}
	if a, err := q.GetAccount(q.ctx, q.args[0]); err != nil || a.ErasedAt.IsZero() {
		return answer, nil
	}

	d.Say("the account is suspended, and the cluster erases it at %s", term.FormatTime(answer.RetryAt))
	if d.Format == "json" {
		return alreadyPrinted{}, d.Print(answer)
	}
	return alreadyPrinted{}, nil
}

func (d *accountDeletion) deleteRows(ctx context.Context, b *bulk.Batch) error {
	work := d.checkRow
	if !b.DryRun {
		work = d.deleteRow
		n := strconv.Itoa(len(b.Rows))
		if err := b.Confirm(n, "This deletes "+n+" accounts with all their credentials for good."); err != nil {
			return err
		}
	}

	return b.ForEachRow(ctx, "deleted", func(ctx context.Context, i int) error {
		return work(ctx, b.Cluster, b.Rows[i].Account)
	})
}

// checkRow is the dry run of deleteRow.
func (d *accountDeletion) checkRow(ctx context.Context, cluster *client.Client, name string) error {
	a, err := cluster.GetAccount(ctx, name)
	if err != nil {
		return err
	}
	if !a.SuspendedAt.IsZero() && a.ErasedAt.IsZero() && !d.isEvenIfSuspended {
		return errDeletionEndsSuspension
	}
	return nil
}

// deleteRow counts a managed account as deleted once the cluster has scheduled its erasure.
func (d *accountDeletion) deleteRow(ctx context.Context, cluster *client.Client, name string) error {
	answer, err := d.sendDeletion(ctx, cluster, name)
	if err != nil {
		return err
	}
	if answer.Outcome == wire.Done {
		return nil
	}

	a, err := cluster.GetAccount(ctx, name)
	if err != nil {
		return err
	}
	if !a.ErasedAt.IsZero() {
		return nil
	}
	return bulk.RowError("the account isn't managed, so its owner was told: delete it again from " +
		term.FormatTime(a.RemovableAt))
}

func newAccountTurnOffCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "turn-off-two-factor ACCOUNT",
		Short: "Remove all credentials of a user who has lost every factor",
		Long: `The account stays, with its history and its suspension. Its password is then enough, or its user can enrol again if
the tenant requires a second factor. It needs an enroller's or a front-end's key.

Without --step-up, you do this as support: the owner is notified and can stop it, and exit code 4 says that you have to
wait. Run the same command again at the time in retry_at. A managed account needs strongroom account reset instead.`,
		Example: "  strongroom account turn-off-two-factor alice",
		PreRunE: func(_ *cobra.Command, args []string) error {
			return o.Confirm(args[0], "This removes all credentials of account "+args[0]+" for good.")
		},
		RunE: o.runRequest(func(q request) (any, error) { return q.TurnOffTwoFactor(o.actAsSupport(q.ctx), q.args[0]) }),
	}
}
