package dirsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// Letter is an invitation or a reminder that is due. Each has a new link, because the cluster keeps no token.
type Letter struct {
	Account, Login, Address string
	Name, Language          string
	Number                  int // 1: the invitation
}

const (
	// remindBefore is how long before an invitation's end its reminder is due. For a short invitation, it is a third of its life.
	remindBefore = 48 * time.Hour
	// enrolmentTime is the life of the portal's own invitations. A reminder would end one while the person scans the QR code.
	enrolmentTime = time.Hour
	// retryAfter is the pause after a mail has failed. A newcomer's mailbox often comes later than their entry.
	retryAfter = time.Hour
)

// planLetter plans the next mail to somebody who has never had a factor.
func (b *planner) planLetter(p *directory.Person, a *wire.AccountRow) {
	if b.rules.InvitationLife == 0 || a.HadFactor || a.Suspended {
		return
	}
	state := cmp.Or(a.Directory, &wire.DirectoryState{})
	left := a.InvitedUntil.Sub(b.now)
	isOpen := left > 0
	if isOpen && state.Mails == 0 && a.Person == nil && isOlderThanEntry(a, p) { // its link may be in a leaver's mailbox
		isOpen = false
	}
	isReminderDue := state.Mails > 0 && left > enrolmentTime && left <= min(remindBefore, b.rules.InvitationLife/3)
	switch {
	case isOpen && (!isReminderDue || state.Mails > b.rules.Reminders):
	case state.Mails > b.rules.Reminders: // they have ignored all mails
	case mail.CheckAddress(p.Address) != nil, b.now.Sub(state.MailFailedAt) < retryAfter:
		b.Uninvited = append(b.Uninvited, p.Login)
	default:
		b.Letters = append(b.Letters, Letter{
			Account: a.Account, Login: p.Login, Address: p.Address, Name: p.DisplayName, Language: p.Language,
			Number: state.Mails + 1,
		})
	}
}

// errClaimed says that another run has the mail, or that the person has enrolled or left since the plan was made.
var errClaimed = errors.New("the invitation mail is no longer due: another run sends it, " +
	"or the person has enrolled or left")

// sendLetters sends one mail at a time, and begins none after the deadline, if there is one. The next run has the rest.
func (s *Synchroniser) sendLetters(ctx context.Context, report *Report, deadline time.Time) error {
	if len(report.Letters) == 0 {
		return nil
	}
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(time.Minute)) // a busy mail server must not hold up suspensions
		defer cancel()
	}
	if err := s.Mail.Ready(ctx); err != nil { // first, because a reminder ends the link before it
		return err
	}
	progress := s.newProgress("mailing", len(report.Letters))
	for _, letter := range report.Letters {
		if !deadline.IsZero() && time.Now().After(deadline) {
			break
		}
		err := s.sendLetter(ctx, letter)
		_, isRejected := errors.AsType[mail.Rejection](err)
		switch progress.advance(); {
		case err == nil:
			report.Mailed++
			s.Log.Info("mailed", "account", letter.Account, "login", letter.Login, "mail", letter.Number)
		case isRejected:
			report.Uninvited = append(report.Uninvited, letter.Login)
			s.Log.Warn("a mail was refused, and is tried again in an hour", "login", letter.Login, "error", err)
		case !errors.Is(err, errClaimed):
			return err
		}
	}
	return nil
}

// sendLetter claims a mail in the cluster, and sends it. It gives the claim back only if the mail has certainly not gone out.
func (s *Synchroniser) sendLetter(ctx context.Context, letter Letter) error {
	claim := wire.NewInvitation{Mail: letter.Number, ExpiresAt: s.Now().Add(s.Rules.InvitationLife)}
	answer, err := s.Cluster.Invite(ctx, letter.Account, claim)
	switch {
	case client.IsRejection(err):
		return fmt.Errorf("%w: %w", errClaimed, err)
	case err != nil:
		err = fmt.Errorf("inviting %q: %w", letter.Account, err)
	case answer.Issued == nil:
		err = fmt.Errorf("inviting %q: the cluster's answer with the invitation token was lost", letter.Account)
	default:
		err = s.Mail.Send(ctx, s.composeMail(ctx, letter, answer.Issued))
	}
	if err == nil || errors.Is(err, mail.ErrUnknownOutcome) {
		return err
	}
	claim.Unsent = true
	if _, err := s.Cluster.Invite(context.WithoutCancel(ctx), letter.Account, claim); err != nil && !client.IsRejection(err) {
		s.Log.Error("a mail that wasn't sent may count as sent; the reminder has a new link", "login", letter.Login, "error", err)
	}
	return err
}

func (s *Synchroniser) composeMail(ctx context.Context, letter Letter, issued *wire.Issued) mail.Message {
	compose := s.Sender.InvitationMail
	if letter.Number > 1 {
		compose = s.Sender.ReminderMail
	}

	to := letters.Addressee{Login: letter.Login, Name: letter.Name, Language: letter.Language}
	gate := access.Gate{Cluster: s.Cluster, Directory: s.Directory}
	to.Outlook = gate.ReadOutlook(ctx, s.Sender.Gateways, letter.Account)
	for _, warning := range to.Outlook.ListWarnings() {
		s.Log.Warn("a rule limits what an invitation gives", "login", letter.Login, "why", warning)
	}

	m := compose(letters.Link{Account: letter.Account, Token: issued.Invitation}, to, issued.ExpiresAt)
	m.To = letter.Address
	m.OnWait = func(cause error, wait time.Duration) {
		s.Log.Warn("the mail server asks to wait", "for", wait, "error", cause)
	}
	return m
}
