package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/invitation"
	"strongroom.internal/appliance/internal/base/term"
)

func newAccountInviteCommand(o *connection) *cobra.Command {
	var r wire.NewInvitation
	var isAdditional bool
	var supportCase wire.SupportCase
	var c *cobra.Command
	c = addFieldFlags(o.newInvitationCommand(&cobra.Command{
		Use:   "invite [ACCOUNT...]",
		Short: "Invite users to add their first credential",
		Long: `Creates the accounts that don't exist, and prints a token for each: alone for one account, and otherwise as CSV. Give each
user only their own. It adds one credential (strongroom credential add authenticator --invitation), and can't be used to sign in.

Only for accounts that have never had a factor. Others need officers' approval: --additional proposes an invitation that
keeps their credentials, and strongroom account reset one that revokes them.`,
		Example: `  strongroom account invite alice
  strongroom account invite --file staff.csv --portal https://2fa.acme.example --out invitations.csv
  strongroom account invite --file staff.csv --portal-config /etc/strongroom/portal.toml --out invitations.csv --send`,
	}, func(ctx context.Context, d *invitation.Delivery) error {
		if isAdditional {
			return o.proposeToOfficers(ctx, d, invitation.Reset{Invite: true, SupportCase: supportCase})
		}
		if err := checkNoSupportCase(c, supportCase, "--additional"); err != nil {
			return err
		}
		if d.Exposed {
			return d.InviteToReplace(ctx)
		}
		return d.Invite(ctx, r)
	}), &r, "mail", "unsent")
	c.Flags().BoolVar(&isAdditional, "additional", false, "Propose to officers that managed accounts get one more credential; needs the key of an officer or the help desk")
	c.Flags().Bool("exposed", false,
		"Ask users to replace the credentials that were on a stolen node: everyone, or those named. It issues no token")
	c.MarkFlagsMutuallyExclusive("additional", "expires-at", "exposed")
	addSupportCaseFlags(c, &supportCase)
	return c
}

func newAccountResetCommands(o *connection) []*cobra.Command {
	var credentials []string
	var supportCase wire.SupportCase
	reset := o.newInvitationCommand(&cobra.Command{
		Use:   "reset [ACCOUNT...]",
		Short: "Propose to reset managed accounts, and to invite their owners again",
		Long: `For a lost phone. It needs the SSH key of an officer and --tenant, or the help desk's key. It prints a token for each
account, as strongroom account invite does. The token works for 7 days from when enough officers have signed
(strongroom proposal approve).

Each proposal covers up to 50 accounts, and each command up to 500. An account that has a reset in the --out file
isn't reset again. --send emails a link only once its reset is signed.`,
		Example: "  strongroom account reset alice --tenant acme --credential x9d3hf6kq2wv7ran",
	}, func(ctx context.Context, d *invitation.Delivery) error {
		return o.proposeToOfficers(ctx, d, invitation.Reset{Credentials: credentials, SupportCase: supportCase})
	})
	reset.Flags().StringSliceVar(&credentials, "credential", nil, "Id of a credential to revoke; can be repeated (default: all)")
	addSupportCaseFlags(reset, &supportCase)

	unlock := o.newBatchCommand(&cobra.Command{
		Use:   "unlock [ACCOUNT...]",
		Short: "Propose to unlock managed accounts",
		Long: "It needs the SSH key of an officer and --tenant, or the help desk's key.\n" +
			"Officers must approve, because an unlock allows more guesses.",
		Example: "  strongroom account unlock alice --tenant acme",
	}, rowsFromAccountArgs, func(ctx context.Context, b *bulk.Batch) error {
		request := invitation.Reset{Unlock: true, SupportCase: supportCase}
		return o.proposeToOfficers(ctx, &invitation.Delivery{Batch: b}, request)
	})
	addSupportCaseFlags(unlock, &supportCase)
	return []*cobra.Command{reset, unlock}
}

// isForExposed reports whether a command has --exposed, with which it can find its accounts itself.
func isForExposed(c *cobra.Command) bool {
	isSet, _ := c.Flags().GetBool("exposed") // other commands lack the flag
	return isSet
}

const deliveryHelp = `

With --portal or --portal-config, you get links to the portal instead of tokens. --out saves them in a CSV file with each
user's address, from the column email of --file, or else from the portal's [ldap]. --send emails them through its [smtp].
With that [ldap], each name is a login, offboarded users are rejected, and a new account gets the user's directory id.
Without [ldap], an account such as ann@acme.example is its own address.
Run the same command again to resume: links in that file are kept, and only the missing emails are sent.`

// newInvitationCommand is newBatchCommand for a command that makes invitations.
func (o *connection) newInvitationCommand(c *cobra.Command, work func(context.Context, *invitation.Delivery) error) *cobra.Command {
	d := &invitation.Delivery{}
	c.Long += deliveryHelp
	c.Flags().StringVar(&d.PortalURL, "portal", "", "URL of the portal, such as https://2fa.acme.example")
	c.Flags().StringVar(&d.PortalConfig, "portal-config", "",
		"File with the portal's url, company and help, and optionally its [ldap] and [smtp]")
	c.Flags().StringVar(&d.OutFile, "out", "",
		"CSV file that stores addresses and links, for a mail merge or for --send; only you can read it")
	c.Flags().BoolVar(&d.Send, "send", false, "Email each user their link; needs --portal-config and --out")
	_ = errors.Join(c.MarkFlagFilename("portal-config", "toml"), c.MarkFlagFilename("out", "csv"))
	return o.newBatchCommand(c, rowsFromAccountArgs, func(ctx context.Context, b *bulk.Batch) error {
		d.Batch, d.RowsAreAccounts, d.Exposed = b, o.byLogin, isForExposed(c)
		return d.Run(ctx, work)
	})
}

// addInvitationFlags lets a command that adds a credential redeem an invitation, and draw the seed that it shows.
func addInvitationFlags(o *connection, c *cobra.Command, r *wire.NewCredential) {
	redeem := c.Flags().Bool("invitation", false, "Read the token of an invitation from stdin")
	draw := c.Flags().Bool("qr", false, "Draw the seed of an authenticator as a QR code (default: if stdout is a terminal)")
	prepare := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) (err error) {
		if err = prepare(c, args); err == nil && *redeem {
			r.Invitation, err = o.WireSecret("Invitation")
		}
		return err
	}
	c.RunE = o.runRequest(func(q request) (any, error) {
		answer, err := q.AddCredential(q.ctx, q.args[0], *r)
		drawn := *draw || !c.Flags().Changed("qr") && term.IsTerminal(o.Out) && o.Format != "json"
		if err == nil && drawn && answer.Issued != nil && !answer.Issued.URI.IsZero() {
			if err := o.DrawQR(answer.Issued.URI); err != nil {
				o.Say("%v", err) // the URI is shown only once
			}
			o.Say("scan it, then give its first code to `strongroom credential confirm`: that makes it a factor")
		}
		return answer, err
	})
}
