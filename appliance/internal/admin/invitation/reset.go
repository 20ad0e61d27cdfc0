package invitation

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/cluster/machine"
)

// maxResets is how many accounts one command resets. A node keeps 16 proposals of an officer.
const maxResets = 10 * machine.MaxResets

// Reset says what officers propose for the accounts of a batch. In a tenant that isn't managed, operators propose Resume
// and Remove.
type Reset struct {
	Tenant      string
	Unlock      bool     // only end the locks, and invite nobody
	Resume      bool     // only lift the suspensions of the accounts, or of the rows' credentials, and invite nobody
	Remove      bool     // only remove the rows' credentials, and invite nobody
	Invite      bool     // only invite, and end no credential
	Credentials []string // ids of those that end; if neither this nor a row names any, all end
	SupportCase wire.SupportCase
	// Sign has the officer read and sign a proposal. It fails if they don't, or if the proposal has failed. For the help
	// desk, it leaves the proposal open.
	Sign func(context.Context, *wire.Proposal) (*wire.Proposal, error)
}

func (r *Reset) issuesInvitations() bool { return !r.Unlock && !r.Resume && !r.Remove }

// ProposeResets checks all accounts, opens proposals for them, has each signed, and delivers the new invitations.
func (d *Delivery) ProposeResets(ctx context.Context, reset Reset) error {
	if len(d.Rows) > maxResets {
		return term.WithExit(term.ExitUsage, fmt.Errorf("%d accounts are too many: split the file after %d", len(d.Rows), maxResets))
	}
	d.isAdditional = reset.Invite
	resets, letters, err := d.checkResets(ctx, reset)
	if err != nil || d.DryRun {
		return err
	}
	var list []letter
	resets = slices.DeleteFunc(resets, func(r wire.Reset) bool {
		l := letters[r.Account]
		if l.Invitation.IsZero() {
			return false
		}
		list, err = append(list, l), errors.Join(err, d.saveLetter(l))
		return true
	})
	if err != nil {
		return err
	}
	for part := range slices.Chunk(resets, machine.MaxResets) {
		act := machine.ResetAccounts{
			Tenant: reset.Tenant, Unlock: reset.Unlock, Resume: reset.Resume, Remove: reset.Remove, Invite: reset.Invite,
		}
		var tokens []letter
		for i := range part {
			x := machine.AccountReset{Name: part[i].Account, Credentials: part[i].Credentials}
			if token := strings.ToLower(rand.Text()); reset.issuesInvitations() { // no node sees it before the owner uses it
				x.Invitation = sha256.Sum256([]byte(token))
				l := letter{printedToken: printedToken{Account: x.Name, Invitation: wire.NewSecret(token)}, recipient: letters[x.Name].recipient}
				part[i].InvitationSHA256, tokens = x.Invitation[:], append(tokens, l)
			}
			act.Accounts = append(act.Accounts, x)
		}
		var p *wire.Proposal
		request := wire.Resets{
			Accounts: part, Unlock: reset.Unlock, Resume: reset.Resume, Remove: reset.Remove, Invite: reset.Invite,
			SupportCase: reset.SupportCase,
		}
		if p, err = d.Cluster.ResetAccounts(ctx, request); err != nil {
			break
		}
		if err = CheckProposal(p, &act, reset.SupportCase); err != nil {
			break
		}
		for _, l := range tokens { // before anybody signs
			err = errors.Join(err, d.saveLetter(l))
		}
		if err != nil {
			break
		}
		p, err = reset.Sign(ctx, p)
		for _, l := range tokens { // also if it isn't signed now
			l.unsigned = err != nil || p.State != "done"
			list = append(list, l)
		}
		if err != nil {
			break
		}
	}
	return errors.Join(d.deliverLetters(ctx, list), err)
}

// CheckProposal refuses a proposal whose text isn't that of the act and the support case. With --yes, nobody reads it,
// and a node could lie.
func CheckProposal(p *wire.Proposal, act *machine.ResetAccounts, supportCase wire.SupportCase) error {
	_, fromRoster, _ := strings.Cut(p.Text, "\nroster: ")
	_, afterRoster, _ := strings.Cut(fromRoster, "\n")
	wanted := (*machine.SupportCase)(&supportCase).Text() + strings.Join(act.Lines(), "\n") + "\n"

	if !strings.HasPrefix(afterRoster, wanted) || strings.Count(p.Text, "\naccount: ") != len(act.Accounts) {
		return fmt.Errorf("the node answered with a different proposal from the one that you asked for. "+
			"Don't sign it, and investigate this node:\n%s",
			term.Escape(p.Text))
	}
	return nil
}

// checkResets looks at each account first, so that nobody signs for a part of a file. Rows of one account become one reset.
// Each account's letter has its address, and the invitation of an earlier run, if any.
func (d *Delivery) checkResets(ctx context.Context, reset Reset) (resets []wire.Reset, _ map[string]letter, _ error) {
	letters, byAccount := make([]letter, len(d.Rows)), map[string]letter{}
	rows, suspended := make([]wire.Reset, len(d.Rows)), make([]bool, len(d.Rows))
	if err := d.ForEachRow(ctx, "checked", func(ctx context.Context, i int) error {
		person, name, err := d.findPerson(ctx, d.Rows[i].Account)
		if err != nil {
			return err
		}
		a, err := d.Cluster.GetAccount(ctx, name)
		if wire.ProblemName(err) == "not-managed" && (reset.Resume || reset.Remove) {
			rows[i], err = d.takeUnreadRow(d.Rows[i])
			return err
		}
		if err != nil {
			return err
		}
		rows[i].Account = a.Account // as it is stored
		suspended[i] = !a.SuspendedAt.IsZero() && a.ErasedAt.IsZero()
		if letters[i], err = d.letterForReset(ctx, d.Rows[i], person, a); err != nil || !letters[i].Invitation.IsZero() {
			return err
		}
		if id := d.Rows[i].Credential; !reset.Unlock {
			rows[i].Credentials = slices.DeleteFunc(append([]string{id}, reset.Credentials...), func(id string) bool { return id == "" })
		}
		for _, id := range rows[i].Credentials {
			if !slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id }) {
				return bulk.RowError(fmt.Sprintf("the account has no credential %+q", id))
			}
		}
		switch {
		case reset.Resume && a.HasSuspensionByStaff():
		case !a.ErasedAt.IsZero():
			return bulk.RowError("the account was deleted: an enroller has to resume it first")
		case a.ManagedFrom.IsZero():
			return bulk.RowError("the account isn't managed yet: its owner is told first")
		case !a.Managed:
			return bulk.RowError("the account becomes managed at " + term.FormatTime(a.ManagedFrom))
		}
		return nil
	}); err != nil {
		return nil, nil, err
	}
	for at, row := range rows {
		if l := letters[at]; l.unsigned {
			d.Say("%+q isn't reset again: %s has its reset, which is unsigned or over. For a new one, give --out a new file", row.Account, d.OutFile)
		} else if !l.Invitation.IsZero() {
			d.Say("%+q isn't reset again: %s has its link. For a new reset, give --out a new file", row.Account, d.OutFile)
		}
		byAccount[row.Account] = letters[at]
		if suspended[at] && !reset.Resume && !reset.Remove {
			d.Say("%+q is suspended, and stays so: afterwards run `strongroom account resume`", row.Account)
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

// takeUnreadRow returns the request for a row of a tenant that isn't managed. Operators can't read its accounts, so only
// the node checks the row, when it opens the proposal.
func (d *Delivery) takeUnreadRow(row bulk.Name) (wire.Reset, error) {
	if d.DryRun {
		return wire.Reset{}, term.WithExit(term.ExitUsage,
			errors.New("operators can't read the accounts of a tenant that isn't managed, so there is no --dry-run"))
	}

	reset := wire.Reset{Account: row.Account}
	if row.Credential != "" {
		reset.Credentials = []string{row.Credential}
	}
	return reset, nil
}

// letterForReset keeps the reset of an earlier run, whatever has become of it. Otherwise, a run that only sends the missing mails would
// end the credentials of those who have enrolled again.
func (d *Delivery) letterForReset(ctx context.Context, row bulk.Name, person directory.Person, a *wire.Account) (letter, error) {
	to, err := d.findRecipient(ctx, row, person, a)
	l, moved := d.savedLetter(a.Account, to.address)
	l.login, l.name, l.language = to.login, to.name, to.language
	switch {
	case err != nil || l.Invitation.IsZero() || !l.ExpiresAt.IsZero():
		return letter{recipient: to}, err
	case moved:
		return l, bulk.RowError(fmt.Sprintf("its link was mailed to %+q; to end that link with a new reset, give --out a new file", l.address))
	}
	l.unsigned = !l.hasTokenOf(a.Invitation) || !a.Invitation.Reset && !a.Invitation.Additional
	return l, nil
}

// expiryToMail is zero for a reset, and the mail then speaks of one. An additional invitation has its expiry only once it is signed.
func (d *Delivery) expiryToMail(ctx context.Context, l letter) time.Time {
	if !d.isAdditional {
		return l.ExpiresAt
	}
	if a, err := d.Cluster.GetAccount(ctx, l.Account); err == nil && a.Invitation != nil {
		return a.Invitation.ExpiresAt
	}
	return l.ExpiresAt
}
