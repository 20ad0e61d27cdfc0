package portal

import (
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/mail"
)

// Addressee is the person whom a mail is about.
type Addressee struct {
	Login    string
	Language string // as the directory has it; empty: the default
}

// composeMail frames the paragraphs of a mail. It quotes the login, so that it can't pass for more of our text.
func (c Config) composeMail(to Addressee, subjectID string, paragraphs ...string) mail.Message {
	l := c.chooseLanguage(to.Language)
	return mail.Message{
		Subject: l.Text("mail.subject", "subject", l.Text(subjectID)),
		Body:    l.Text("mail.about", "name", strconv.Quote(to.Login)) + "\n\n" + strings.Join(paragraphs, "\n\n") + "\n\n" + l.Text("mail.help") + "\n",
	}
}

// InvitationMail is the mail with an invitation's link, without a recipient. That of a reset has no known expiry.
func (c Config) InvitationMail(link Link, to Addressee, expires time.Time) mail.Message {
	l := c.chooseLanguage(to.Language)
	why, until := l.Text("mail.invitation.body"), l.Text("mail.invitation.until", "time", expires)
	if expires.IsZero() {
		why, until = l.Text("mail.invitation.after-reset"), l.Text("mail.invitation.for-a-week")
	}
	m := c.composeMail(to, "mail.invitation.subject", why, link.Invitation(c.URL), until)
	m.Key, m.Bulk = link.Invitation(c.URL), true
	return m
}

// ReminderMail is InvitationMail for somebody who has had one, whose link no longer works.
func (c Config) ReminderMail(link Link, to Addressee, expires time.Time) mail.Message {
	l, m := c.chooseLanguage(to.Language), c.InvitationMail(link, to, expires)
	m.Subject = l.Text("mail.subject", "subject", l.Text("mail.reminder.subject"))
	m.Body = l.Text("mail.reminder.body") + "\n\n" + m.Body
	return m
}
