package cli

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/bulk"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

func newAccountInviteCommand(o *connection) *cobra.Command {
	var r wire.NewInvitation
	return addFieldFlags(o.newInvitationCommand(&cobra.Command{
		Use:   "invite [ACCOUNT...]",
		Short: "Invite people to add their first credential",
		Long: `Creates the accounts that don't exist, and prints a token for each: alone for one account, and otherwise as CSV. Give each
person only their own. It adds one credential (strongroom credential add authenticator --invitation), and signs nobody in.

Only for accounts that have never had a factor. For the others, see strongroom account reset.`,
		Example: `  strongroom account invite alice
  strongroom account invite --file staff.csv --portal https://2fa.acme.example --out invitations.csv
  strongroom account invite --file staff.csv --portal-config /etc/strongroom/portal.toml --out invitations.csv --send`,
	}, func(ctx context.Context, b *delivery) error {
		if left := time.Until(r.ExpiresAt); !r.ExpiresAt.IsZero() && (left <= 0 || left.Milliseconds() > int64(account.MaxInvitationLife)) {
			return term.WithExit(term.ExitUsage, errors.New("--expires-at must be in the next 30 days"))
		}
		list := make([]letter, len(b.rows))
		var seen sync.Map
		err := b.forEachRow(ctx, "invited", func(ctx context.Context, i int) (err error) {
			list[i], err = b.inviteAccount(ctx, b.rows[i], r, &seen)
			return err
		})
		return errors.Join(b.deliverLetters(ctx, list), err) // those that were made work, whatever became of the others
	}), &r)
}

// inviteAccount notes each account in seen: a second invitation would end the first one. It keeps a link from an earlier run
// that still works, unless that was mailed to another address.
func (b *delivery) inviteAccount(ctx context.Context, row bulk.Name, r wire.NewInvitation, seen *sync.Map) (letter, error) {
	name := row.Account
	a, err := b.cluster.GetAccount(ctx, name)
	p, is := errors.AsType[*client.Problem](err)
	missing := is && p.Named("not-found")
	if missing {
		if why := bulk.Doubt(name); why != "" {
			return letter{}, rowError("no account is created: " + why + "; if the name is right, use `strongroom account create`")
		}
		if b.wasDeletedAfterInvitation(ctx, name) {
			return letter{}, rowError("the account was deleted after " + b.out + " got its link; to invite them again, remove their row there")
		}
		a, err = &wire.Account{Account: name}, nil
	}
	if err != nil {
		return letter{}, err
	}
	if l, _ := b.savedLetter(a.Account, ""); a.HadFactor && !l.ExpiresAt.IsZero() && a.Invitation == nil { // the link has done its work
		return letter{}, nil
	}
	address, err := b.findAddress(ctx, row, a.Account)
	if err == nil && missing && !b.dryRun {
		a, err = b.cluster.PutAccount(client.WithIdempotencyKey(ctx, ""), name, wire.NewAccount{})
	}
	if err != nil {
		return letter{}, err
	}
	if _, twice := seen.LoadOrStore(a.Account, true); twice {
		return letter{}, rowError(fmt.Sprintf("another row is the account %+q too", a.Account))
	}
	saved, moved := b.savedLetter(a.Account, address)
	if !moved && a.Invitation != nil && formatTime(a.Invitation.ExpiresAt) == formatTime(saved.ExpiresAt) {
		return saved, b.saveLetter(saved)
	}
	if b.dryRun && a.HadFactor {
		err = rowError("the account has or had a factor: officers can reset it")
	}
	if b.dryRun {
		return letter{}, err
	}
	answer, err := b.cluster.Invite(ctx, name, r)
	if err == nil && answer.Issued == nil { // the first answer was lost, and the token with it
		answer, err = b.cluster.Invite(client.WithIdempotencyKey(ctx, ""), name, r)
	}
	if err != nil {
		return letter{}, err
	}
	if answer.Issued == nil {
		return letter{}, rowError("the answer with the token was lost: invite again")
	}
	if b.file != nil { // the next run finds it under any spelling
		name = a.Account
	}
	l := letter{printedToken: printedToken{name, answer.Issued.Invitation, answer.Issued.ExpiresAt}, address: address}
	return l, b.saveLetter(l)
}

// wasDeletedAfterInvitation reports whether an earlier run invited a name that has no account now. Otherwise, an old list would
// bring leavers back, and mail them. The file has names as they were stored, which may be folded.
func (b *delivery) wasDeletedAfterInvitation(ctx context.Context, name string) bool {
	for _, name := range []string{name, strings.ToLower(name)} {
		if l, _ := b.savedLetter(name, ""); !l.Invitation.IsZero() {
			_, err := b.cluster.GetAccount(ctx, name)
			return err != nil
		}
	}
	return false
}

// maxResets is how many accounts one command resets. A node keeps 16 proposals of an officer.
const maxResets = 10 * machine.MaxResets

func newAccountResetCommands(o *connection) []*cobra.Command {
	var credentials []string
	reset := o.newInvitationCommand(&cobra.Command{
		Use:   "reset [ACCOUNT...]",
		Short: "Propose to end the credentials of managed accounts, and to invite their owners again",
		Long: `For a lost phone. It needs the SSH key of an officer, and --tenant. It prints a token for each account, as strongroom account
invite does. The token works for 7 days from when enough officers have signed (strongroom proposal approve).

Each proposal has up to 50 accounts, and each command up to 500. An account that has a reset in the file of --out
isn't reset again. --send mails a link only once its reset is signed.`,
		Example: "  strongroom account reset alice --tenant acme --credential x9d3hf6kq2wv7ran",
	}, func(ctx context.Context, b *delivery) error { return b.proposeResets(ctx, false, credentials) })
	reset.Flags().StringSliceVar(&credentials, "credential", nil, "Id of a credential that ends; once for each (default: all end)")
	return []*cobra.Command{reset, o.newBatchCommand(&cobra.Command{
		Use:     "unlock [ACCOUNT...]",
		Short:   "Propose to end the lock of managed accounts",
		Long:    "It needs the SSH key of an officer, and --tenant. Officers sign it, because it gives a guesser new attempts.",
		Example: "  strongroom account unlock alice --tenant acme",
	}, rowsFromAccountArgs, func(ctx context.Context, b *batch) error { return (&delivery{batch: b}).proposeResets(ctx, true, nil) })}
}

func (b *delivery) proposeResets(ctx context.Context, unlock bool, credentials []string) error {
	switch {
	case b.operator == nil:
		return term.WithExit(term.ExitUsage, errors.New("officers sign this: give --credentials a folder with the SSH key of one"))
	case len(b.rows) > maxResets:
		return term.WithExit(term.ExitUsage, fmt.Errorf("%d accounts are too many: split the file after %d", len(b.rows), maxResets))
	}
	resets, letters, err := b.checkResets(ctx, unlock, credentials)
	if err != nil || b.dryRun {
		return err
	}
	var list []letter
	resets = slices.DeleteFunc(resets, func(r wire.Reset) bool {
		l := letters[r.Account]
		if l.Invitation.IsZero() {
			return false
		}
		list, err = append(list, l), errors.Join(err, b.saveLetter(l))
		return true
	})
	if err != nil {
		return err
	}
	for part := range slices.Chunk(resets, machine.MaxResets) {
		act := machine.ResetAccounts{Tenant: b.tenantHeader, Unlock: unlock}
		var tokens []letter
		for i := range part {
			x := machine.AccountReset{Name: part[i].Account, Credentials: part[i].Credentials}
			if token := strings.ToLower(rand.Text()); !unlock { // no node sees it before the owner uses it
				x.Invitation = sha256.Sum256([]byte(token))
				l := letter{printedToken: printedToken{Account: x.Name, Invitation: wire.NewSecret(token)}, address: letters[x.Name].address}
				part[i].InvitationSHA256, tokens = x.Invitation[:], append(tokens, l)
			}
			act.Accounts = append(act.Accounts, x)
		}
		var p *wire.Proposal
		if p, err = b.cluster.ResetAccounts(ctx, wire.Resets{Accounts: part, Unlock: unlock}); err != nil {
			break
		}
		if !strings.Contains(p.Text, "\n"+strings.Join(act.Lines(), "\n")+"\n") || strings.Count(p.Text, "\naccount: ") != len(part) {
			err = fmt.Errorf("the node answered with another proposal than you asked for. Don't sign it, and look at this node:\n%s",
				term.Escape(p.Text))
			break
		}
		for _, l := range tokens { // before anybody signs
			err = errors.Join(err, b.saveLetter(l))
		}
		if err != nil {
			break
		}
		if p, err = b.confirmAndSignProposal(request{Client: b.cluster, ctx: ctx}, p); err == nil {
			b.Say("proposal %s is %s", p.ID, p.State)
			err = errorIfRefused(p)
		}
		for _, l := range tokens { // also if it isn't signed now
			l.unsigned = err != nil || p.State != "done"
			list = append(list, l)
		}
		if err != nil {
			break
		}
	}
	return errors.Join(b.deliverLetters(ctx, list), err)
}

// checkResets looks at each account first, so that nobody signs for a part of a file. Rows of one account become one reset.
// Each account's letter has its address, and the invitation of an earlier run, if any.
func (b *delivery) checkResets(ctx context.Context, unlock bool, credentials []string) (resets []wire.Reset, _ map[string]letter, _ error) {
	letters, byAccount := make([]letter, len(b.rows)), map[string]letter{}
	rows, suspended := make([]wire.Reset, len(b.rows)), make([]bool, len(b.rows))
	if err := b.forEachRow(ctx, "checked", func(ctx context.Context, i int) error {
		a, err := b.cluster.GetAccount(ctx, b.rows[i].Account)
		if err != nil {
			return err
		}
		rows[i].Account = a.Account // as it is stored
		suspended[i] = !a.SuspendedAt.IsZero() && a.ErasedAt.IsZero()
		if letters[i], err = b.letterForReset(ctx, b.rows[i], a); err != nil || !letters[i].Invitation.IsZero() {
			return err
		}
		if id := b.rows[i].Credential; !unlock {
			rows[i].Credentials = slices.DeleteFunc(append([]string{id}, credentials...), func(id string) bool { return id == "" })
		}
		for _, id := range rows[i].Credentials {
			if !slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id }) {
				return rowError(fmt.Sprintf("the account has no credential %+q", id))
			}
		}
		switch {
		case !a.ErasedAt.IsZero():
			return rowError("the account was deleted: an enroller has to resume it first")
		case a.ManagedFrom.IsZero():
			return rowError("the account isn't managed yet: its owner is told first")
		case !a.Managed:
			return rowError("the account becomes managed at " + formatTime(a.ManagedFrom))
		}
		return nil
	}); err != nil {
		return nil, nil, err
	}
	for at, row := range rows {
		if l := letters[at]; l.unsigned {
			b.Say("%+q isn't reset again: %s has its reset, which is unsigned or over. For a new one, give --out a new file", row.Account, b.out)
		} else if !l.Invitation.IsZero() {
			b.Say("%+q isn't reset again: %s has its link. For a new reset, give --out a new file", row.Account, b.out)
		}
		byAccount[row.Account] = letters[at]
		if suspended[at] {
			b.Say("%+q is suspended, and stays so: afterwards an enroller has to run `strongroom account resume`", row.Account)
		}
		i := slices.IndexFunc(resets, func(r wire.Reset) bool { return r.Account == row.Account })
		switch {
		case i < 0:
			resets = append(resets, row)
		case len(row.Credentials) == 0 || len(resets[i].Credentials) == 0:
			resets[i].Credentials = nil
		default:
			resets[i].Credentials = append(resets[i].Credentials, row.Credentials...)
		}
	}
	return resets, byAccount, nil
}

// letterForReset keeps the reset of an earlier run, whatever has become of it. Otherwise, a run that only sends the missing mails would
// end the credentials of those who have enrolled again.
func (b *delivery) letterForReset(ctx context.Context, row bulk.Name, a *wire.Account) (letter, error) {
	address, err := b.findAddress(ctx, row, a.Account)
	l, moved := b.savedLetter(a.Account, address)
	switch {
	case err != nil || l.Invitation.IsZero() || !l.ExpiresAt.IsZero():
		return letter{address: address}, err
	case moved:
		return l, rowError(fmt.Sprintf("its link was mailed to %+q; to end that link with a new reset, give --out a new file", l.address))
	}
	l.unsigned = a.Invitation == nil || !a.Invitation.Reset
	return l, nil
}

// addInvitationFlags lets a command that adds a credential redeem an invitation, and draw the seed that it shows.
func addInvitationFlags(o *connection, c *cobra.Command, r *wire.NewCredential) {
	invitation := c.Flags().Bool("invitation", false, "Read the token of an invitation from stdin")
	draw := c.Flags().Bool("qr", false, "Draw the seed of an authenticator as a QR code (default: if stdout is a terminal)")
	prepare := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) (err error) {
		if err = prepare(c, args); err == nil && *invitation {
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
			o.Say("scan it, then give its first code to `strongroom account verify`: that makes it a factor")
		}
		return answer, err
	})
}
