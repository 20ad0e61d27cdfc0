package invitation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// mailLetters sends one mail at a time, because servers limit the connections of a sender. A refused mail stops no other.
func (d *Delivery) mailLetters(ctx context.Context, list []letter) error {
	var due []letter
	var earlier, unsigned int
	for _, l := range list {
		switch {
		case !l.mailedAt.IsZero():
			earlier++
		case l.unsigned:
			unsigned++
		default:
			due = append(due, l)
		}
	}
	for _, row := range d.file.rows { // also those who have enrolled since
		if !row.MailedAt.IsZero() {
			d.portal.Mail.CountEarlier(row.MailedAt)
		}
	}
	sent, err := d.mailUntilServerFails(ctx, due)
	d.Say("%d of %d mailed now, and %d before", sent, len(list), earlier)
	if unsigned > 0 {
		d.Say("%d have a reset that isn't signed, or is over. Run the same command again when the officers have signed", unsigned)
	}
	if sent == len(due) {
		return err
	}
	missing := fmt.Errorf("%d were not mailed. Their links are in %s, without mailed_at; the same command tries only those again",
		len(due)-sent, d.OutFile)
	if err != nil {
		return errors.Join(err, missing)
	}
	return term.WithExit(term.ExitRefused, missing)
}

func (d *Delivery) composeMail(ctx context.Context, l letter) mail.Message {
	to := letters.Addressee{Login: l.login, Name: l.name, Language: l.language}
	if d.Exposed {
		return d.portal.ReplacementMail(to, l.exposedIn, l.exposed)
	}
	to.Outlook = d.readOutlook(ctx, l)
	return d.portal.InvitationMail(letters.Link{Account: l.Account, Token: l.Invitation}, to, d.expiryToMail(ctx, l))
}

func (d *Delivery) mailUntilServerFails(ctx context.Context, due []letter) (sent int, err error) {
	if total := d.portal.Mail.BulkInterval() * time.Duration(len(due)); total >= time.Minute {
		d.Say("mailing %d takes about %v, because of per_minute in [smtp]. After Ctrl-C, the same command goes on", len(due), total.Round(time.Second))
	}
	progress := time.NewTicker(2 * time.Second)
	defer progress.Stop()
	for i, l := range due {
		select {
		case <-progress.C:
			d.Say("mailing: %d of %d", i, len(due))
		default:
		}
		m := d.composeMail(ctx, l)
		m.To = l.address
		m.OnWait = func(cause error, wait time.Duration) {
			d.Say("mailing: %d of %d; waiting for %v: %v", i, len(due), wait, cause)
		}
		err := d.portal.Mail.Send(ctx, m)
		if err == nil {
			sent, l.mailedAt = sent+1, time.Now()
			if err := d.saveLetter(l); err != nil {
				return sent, err
			}
			continue
		}
		if errors.Is(err, context.Canceled) {
			return sent, context.Canceled
		}
		d.Say("%+q was not mailed at %s: %v", l.Account, l.address, err)
		if errors.Is(err, mail.ErrQuota) {
			return sent, errors.New("the sender's quota is used up, so no more were tried; go on tomorrow, or use a relay")
		}
		if _, rejected := errors.AsType[mail.Rejection](err); !rejected {
			return sent, errors.New("the mail server has failed, so no more were tried")
		}
	}
	return sent, nil
}
