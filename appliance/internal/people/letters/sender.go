// Package letters writes the links that lead people to the portal, and the mails that carry them. It sends nothing.
package letters

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
)

// Sender is the company in whose name mails are written. Errors name its fields by the keys of the configuration file.
type Sender struct {
	URL     string // at which people reach the portal
	Company string
	Help    string         // whom to ask
	Texts   *texts.Catalog // nil: the built-in languages

	Gateways []access.Gateway // for the Outlook of an Addressee
}

// Problems lists everything that is wrong with the settings.
func (s Sender) Problems() (problems []error) {
	if err := CheckURL(s.URL); err != nil {
		problems = append(problems, fmt.Errorf("url: %w", err))
	}
	if s.Company == "" || len(s.Company) > 64 || strings.Contains(s.Company, ":") || strings.ContainsFunc(s.Company, unicode.IsControl) {
		problems = append(problems, errors.New("company: must be a name of 1 to 64 bytes without a colon, which authenticator apps can't show"))
	}
	if s.Help == "" || len(s.Help) > 200 {
		problems = append(problems, errors.New(`help: must say whom to ask in 1 to 200 bytes, such as "the help desk, extension 4357"`))
	}
	return problems
}

// CheckURL says what is wrong with the URL of a portal.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || strings.TrimSuffix(text, "/") != u.Scheme+"://"+u.Host ||
		u.Scheme != "https" && (u.Scheme != "http" || !IsLoopbackHost(u.Hostname())) {
		return errors.New("must be https://HOST[:PORT] without a path, or http://localhost:PORT")
	}
	return nil
}

// IsLoopbackHost reports whether browsers take a host for their own machine.
func IsLoopbackHost(host string) bool {
	at, _ := netip.ParseAddr(host)
	return at.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// ChooseLanguage returns the best language for the first list that names one which is offered, or else the default.
func (s Sender) ChooseLanguage(preferenceLists ...string) texts.Language {
	return s.Texts.Choose(preferenceLists...).ForCompany(s.Company, s.Help)
}

// Addressee is the person whom a mail is about.
type Addressee struct {
	Login    string
	Name     string // for the greeting of an invitation; may be empty
	Language string // as the directory has it; empty: the default

	Outlook access.Outlook // for an invitation, and the mail after an enrolment
}

// ComposeMail frames the paragraphs of a mail. It quotes the login, so that it can't pass for more of our text.
//
// It greets nobody by name. Where users edit their own names, a password would be enough to put a sentence above each
// warning.
func (s Sender) ComposeMail(to Addressee, subjectID string, paragraphs ...string) mail.Message {
	to.Name = ""
	return s.composePersonalMail(to, subjectID, paragraphs...)
}

// composePersonalMail is ComposeMail with a name in the greeting. It is for mails that warn of nothing.
func (s Sender) composePersonalMail(to Addressee, subjectID string, paragraphs ...string) mail.Message {
	l := s.ChooseLanguage(to.Language)
	opening := []string{greet(to, l), l.Text("mail.about", "name", strconv.Quote(to.Login))}
	return mail.Message{
		Subject: l.Text("mail.subject", "subject", l.Text(subjectID)),
		Body:    strings.Join(slices.Concat(opening, paragraphs, []string{l.Text("mail.help")}), "\n\n") + "\n",
	}
}

// greet leaves out a name that could become a link: some directories let users choose their own.
func greet(to Addressee, l texts.Language) string {
	mayBeSentence := len(strings.Fields(to.Name)) > maxGreetedWords || strings.ContainsAny(to.Name, ",:;!?")
	if to.Name == to.Login || mayBeSentence || naming.QuoteForMail(to.Name) == "" {
		return l.Text("mail.greeting.no-name")
	}
	return l.Text("mail.greeting", "name", to.Name)
}

const maxGreetedWords = 3

// InvitationMail is the mail with an invitation's link, without a recipient. That of a reset has no known expiry.
func (s Sender) InvitationMail(link Link, to Addressee, expires time.Time) mail.Message {
	m := s.composePersonalMail(to, "mail.invitation.subject", s.describeInvitation(link, to, expires)...)
	m.Key, m.Bulk = link.Invitation(s.URL), true
	return m
}

// ReminderMail is InvitationMail for somebody who has had one, whose link no longer works.
func (s Sender) ReminderMail(link Link, to Addressee, expires time.Time) mail.Message {
	reminder := s.ChooseLanguage(to.Language).Text("mail.reminder.body")
	paragraphs := append([]string{reminder}, s.describeInvitation(link, to, expires)...)
	m := s.composePersonalMail(to, "mail.reminder.subject", paragraphs...)
	m.Key, m.Bulk = link.Invitation(s.URL), true
	return m
}

func (s Sender) describeInvitation(link Link, to Addressee, expires time.Time) (paragraphs []string) {
	l := s.ChooseLanguage(to.Language)
	why, until := l.Text("mail.invitation.body"), l.Text("mail.invitation.until", "time", expires)
	if expires.IsZero() {
		why, until = l.Text("mail.invitation.after-reset"), l.Text("mail.invitation.for-a-week")
	}

	return append([]string{why, link.Invitation(s.URL), until}, DescribeBeforeEnrolment(l, to.Outlook)...)
}
