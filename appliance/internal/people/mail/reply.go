package mail

import (
	"errors"
	"fmt"
	"net/textproto"
	"strings"
	"time"

	"strongroom.internal/cluster/text"
)

// Rejection is an error about one message or its recipient. Other messages may still go through.
type Rejection struct {
	error
	Temporary   bool // the message is worth another try
	mailboxFull bool // that lasts longer than a run
	relayDenied bool // so does that: an administrator has to end it
}

// Failures of the server that end by themselves.
var (
	ErrBusy  = errors.New("the server asks to try again later")
	ErrQuota = errors.New("the sender's quota is used up")
)

// ErrUnknownOutcome says that the connection failed between a message and the server's answer.
var ErrUnknownOutcome = errors.New("the server may have accepted the message without confirming it")

// errRefused is a lasting refusal of the sign-in or the sender.
var errRefused = errors.New("the server refuses")

// step is what a reply is about.
type step string

const (
	stepSession   step = "the session" // the greeting, the sign-in or the sender
	stepRecipient step = "the address"
	stepContent   step = "the message"
)

// These replies are about the sender, at any step. The sources are Microsoft's
// learn.microsoft.com/exchange/troubleshoot/send-emails/smtp-submission-improvements and Google's support.google.com/a/answer/3726730.
var (
	quotaReply = text.NewPattern(`^(554 5\.2\.2|550 5\.4\.5)\b|^554 5\.2\.0 .*QuotaExceeded|^5.*Daily SMTP relay`)
	busyReply  = text.NewPattern(`^(421|432|454) |^451 4\.7\.500 |(?i)^4.*(limit exceeded|server busy|throttl)`)
)

// senderRefusal matches the refusals of the sender that come late: Postfix gives them when it gets the recipient, and Exchange after
// the message.
var senderRefusal = text.NewPattern(strings.Join([]string{
	`^530 `,               // it wants a sign-in: RFC 4954
	`^5\d\d 5\.1\.[78]\b`, // a bad sender: RFC 3463
	`^5\d\d 5\.(7\.60|2\.252)\b`,
	`^554 5\.2\.0 .*(SendAsDenied|OutboundSpam)`,
	`^5.*: (Sender address rejected: not (owned by user|logged in)|Client host rejected: )`,
}, "|"))

// relayDenial matches a server that doesn't pass our mail on. The reply doesn't say whether that holds for one domain, or for all.
var relayDenial = text.NewPattern(`(?i)^5\d\d 5\.7\.(54|64)\b|^5.*\s(relay(ing)? (access )?(denied|not (permitted|allowed))|` +
	`(unable|not permitted) to relay|credentials for relay|blocked using|banned sending IP)`)

// mailboxDenial is Exchange's reply to an application without rights to the sender's mailbox. Despite its code, waiting doesn't help.
var mailboxDenial = text.NewPattern(`(?i)^430 4\.2\.0 .*mailbox logon failure`)

// classify says whom the server's reply is about. It leaves other errors, and nil, as they are.
func classify(at step, err error) error {
	reply, answered := errors.AsType[*textproto.Error](err)
	if !answered {
		return err
	}
	text, _, _ := strings.Cut(reply.Msg, "token") // a spam filter can quote the link
	line, quoted := fmt.Sprintf("%d %s", reply.Code, reply.Msg), fmt.Sprintf("%d %+.200q", reply.Code, text)
	// Exchange says 5.2.2 about the sender's mailbox. Other servers say it about the recipient's, when they get the address.
	mailboxFull := strings.HasPrefix(reply.Msg, "4.2.2") ||
		at == stepRecipient && strings.HasPrefix(reply.Msg, "5.2.2") && !strings.Contains(reply.Msg, "STOREDRV.Submission")
	temporary := reply.Code/100 == 4
	switch {
	case mailboxDenial.MatchString(line):
		return fmt.Errorf("%w: %s. The application lacks the permission for the sender's mailbox (step 3). "+
			`See "Microsoft 365" in mail.md`, errRefused, quoted)
	case !mailboxFull && quotaReply.MatchString(line):
		return fmt.Errorf("%w: %s", ErrQuota, quoted)
	case !mailboxFull && busyReply.MatchString(line), at == stepSession && temporary:
		return fmt.Errorf("%w: %s", ErrBusy, quoted)
	case at == stepSession, senderRefusal.MatchString(line):
		return fmt.Errorf("%w: %s", errRefused, quoted)
	case relayDenial.MatchString(line):
		return Rejection{error: fmt.Errorf("the server doesn't relay to this address: %s",
			quoted), Temporary: true, relayDenied: true}
	}
	return Rejection{error: fmt.Errorf("the server refuses %s: %s",
		at, quoted), Temporary: temporary, mailboxFull: mailboxFull}
}

// maxTries is how often a bulk message is tried that ends with this error.
func maxTries(err error) int {
	rejection, _ := errors.AsType[Rejection](err)
	switch {
	case errors.Is(err, ErrBusy):
		return 10
	case rejection.Temporary && !rejection.mailboxFull && !rejection.relayDenied:
		return 4
	}
	return 1
}

// backoff is the wait after a number of failures in a row: 5 seconds at first, and 5 minutes at most.
func backoff(failures int) time.Duration {
	return min(5*time.Second<<min(failures-1, 6), 5*time.Minute)
}

// quotaPause is the time between two tries while the quota is used up.
const quotaPause = 10 * time.Minute

// pause is a time in which the server isn't asked. Providers block a sender that repeats what they have refused.
type pause struct {
	until    time.Time
	cause    error
	failures int // in a row
}

// after returns the pause that follows the outcome of a message.
func (p pause) after(outcome error, now time.Time) pause {
	switch {
	case errors.Is(outcome, ErrQuota):
		return pause{until: now.Add(quotaPause), cause: outcome}
	case errors.Is(outcome, ErrBusy), errors.Is(outcome, errRefused):
		return pause{until: now.Add(backoff(p.failures + 1)), cause: outcome, failures: p.failures + 1}
	}
	return pause{}
}
