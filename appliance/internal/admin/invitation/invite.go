package invitation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/account"
)

// Invite creates the accounts that don't exist, invites each, and delivers the invitations.
func (d *Delivery) Invite(ctx context.Context, r wire.NewInvitation) error {
	if left := time.Until(r.ExpiresAt); !r.ExpiresAt.IsZero() && (left <= 0 || left.Milliseconds() > int64(account.MaxInvitationLife)) {
		return term.WithExit(term.ExitUsage, errors.New("--expires-at must be in the next 30 days"))
	}
	list := make([]letter, len(d.Rows))
	var seen sync.Map
	err := d.ForEachRow(ctx, "invited", func(ctx context.Context, i int) (err error) {
		list[i], err = d.inviteAccount(ctx, d.Rows[i], r, &seen)
		return err
	})
	return errors.Join(d.deliverLetters(ctx, list), err) // those that were made work, whatever became of the others
}

// inviteAccount notes each account in seen: a second invitation would end the first one. It keeps a link from an earlier run
// that still works, unless that was mailed to another address.
func (d *Delivery) inviteAccount(ctx context.Context, row bulk.Name, r wire.NewInvitation, seen *sync.Map) (letter, error) {
	person, name, err := d.findPerson(ctx, row.Account)
	if err != nil {
		return letter{}, err
	}
	a, err := d.Cluster.GetAccount(ctx, name)
	p, is := errors.AsType[*client.Problem](err)
	missing := is && p.Named("not-found")
	if missing {
		why := bulk.Doubt(name)
		if person.ID == "" { // a line that the directory knows is no title
			why = row.WhyNotCreated()
		}
		if why != "" && !d.NamesAsWritten {
			return letter{}, bulk.RowError("no account is created: " + why + bulk.AsWrittenAdvice)
		}
		if d.wasDeletedAfterInvitation(ctx, name) {
			return letter{}, bulk.RowError("the account was deleted after " + d.OutFile + " got its link; to invite them again, remove their row there")
		}
		a, err = &wire.Account{Account: name}, nil
	}
	if err != nil {
		return letter{}, err
	}
	if l, _ := d.savedLetter(a.Account, ""); a.HadFactor && !l.ExpiresAt.IsZero() && a.Invitation == nil { // the link has done its work
		return letter{}, nil
	}
	to, err := d.findRecipient(ctx, row, person, a)
	if needsID := person.ID != "" && a.Person == nil && !a.HadFactor; err == nil && (missing || needsID) && !d.DryRun {
		a, err = person.CreateAccount(ctx, d.Cluster, name)
	}
	if err != nil {
		return letter{}, err
	}
	if _, twice := seen.LoadOrStore(a.Account, true); twice {
		return letter{}, bulk.RowError(fmt.Sprintf("another row also refers to the account %+q", a.Account))
	}
	saved, moved := d.savedLetter(a.Account, to.address)
	saved.login, saved.name, saved.language = to.login, to.name, to.language
	if !moved && saved.hasTokenOf(a.Invitation) &&
		term.FormatTime(a.Invitation.ExpiresAt) == term.FormatTime(saved.ExpiresAt) {
		return saved, d.saveLetter(saved)
	}
	if d.DryRun && a.HadFactor && !a.Invitable {
		err = bulk.RowError("the account has or had a factor: officers can reset it")
	}
	if d.DryRun {
		return letter{}, err
	}
	answer, err := d.Cluster.Invite(ctx, name, r)
	if err == nil && answer.Issued == nil { // the first answer was lost, and the token with it
		answer, err = d.Cluster.Invite(client.WithIdempotencyKey(ctx, ""), name, r)
	}
	if err != nil {
		return letter{}, err
	}
	if answer.Issued == nil {
		return letter{}, bulk.RowError("the answer with the token was lost: invite again")
	}
	if d.file != nil { // the next run finds it under any spelling
		name = a.Account
	}
	l := letter{printedToken: printedToken{name, answer.Issued.Invitation, answer.Issued.ExpiresAt}, recipient: to}
	return l, d.saveLetter(l)
}

// wasDeletedAfterInvitation reports whether an earlier run invited a name that has no account now. Otherwise, an old list would
// bring leavers back, and mail them. The file has names as they were stored, which may be folded.
func (d *Delivery) wasDeletedAfterInvitation(ctx context.Context, name string) bool {
	for _, name := range []string{name, strings.ToLower(name)} {
		if l, _ := d.savedLetter(name, ""); !l.Invitation.IsZero() {
			_, err := d.Cluster.GetAccount(ctx, name)
			return err != nil
		}
	}
	return false
}
