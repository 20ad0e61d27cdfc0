package mail

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The replies of Exchange Online and Gmail, from the pages that reply.go names.
const (
	exchangeDailyLimit  = "554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException"
	exchangeMailboxFull = "554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException.MapiExceptionQuotaExceeded"
	exchangeConcurrent  = "432 4.3.2 Concurrent connections limit exceeded."
	gmailDailyLimit     = "550 5.4.5 Daily user sending limit exceeded."
	gmailTryLater       = "421 4.7.0 Try again later, closing connection."
)

// provider is a mail server in memory, so that it runs under a fake clock.
type provider struct {
	mu          sync.Mutex
	replies     map[string][]string // the next replies to a command, or to "." for the content
	bearer      string              // the sign-in that XOAUTH2 accepts
	connections int
	taken       []takenMail
}

type takenMail struct {
	to string
	at time.Time
}

type loopbackPipe struct{ net.Conn }

func (loopbackPipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (p *provider) newServer(t *testing.T, c Config) *Server {
	t.Helper()
	c.URL, c.From = "smtp://127.0.0.1", "2fa@acme.example"
	s, problems := New(c)
	if problems != nil {
		t.Fatal(problems)
	}
	s.config.Authorities = nil // they are for the token endpoint
	s.dial = func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go p.serve(textproto.NewConn(theirs))
		return loopbackPipe{ours}, nil
	}
	t.Cleanup(s.Close)
	return s
}

func (p *provider) serve(c *textproto.Conn) {
	defer c.Close()
	var recipient string
	for reply := p.answer("CONNECT", ""); c.PrintfLine("%s", reply) == nil && reply[:3] != "421" && reply[:3] != "221"; {
		if reply[:3] == "354" {
			_, _ = c.ReadDotBytes()
			reply = p.answer(".", recipient)
			continue
		}
		line, err := c.ReadLine()
		if err != nil {
			return
		}
		command, argument, _ := strings.Cut(line, " ")
		if reply == "334 " { // the line answers that challenge
			command, argument = "AUTH", "XOAUTH2 "+line
		} else if len(line)+len("\r\n") > maxCommand {
			reply = "555 5.5.2 Syntax error." // as Gmail does
			continue
		}
		if command == "RCPT" {
			recipient = strings.Trim(argument[len("TO:"):], "<>")
		}
		if command == "RCPT" && strings.HasPrefix(recipient, "hangs") {
			_, _ = io.Copy(io.Discard, c.R)
			return
		}
		if command == "RCPT" && strings.HasPrefix(recipient, "slow") {
			<-time.After(20 * time.Second)
		}
		reply = p.answer(command, argument)
	}
}

func (p *provider) answer(command, argument string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if command == "CONNECT" {
		p.connections++
	}
	if next := p.replies[command]; len(next) > 0 {
		p.replies[command] = next[1:]
		return next[0]
	}
	switch command {
	case "CONNECT":
		return "220 ready"
	case "EHLO":
		return "250-hello\r\n250 AUTH LOGIN XOAUTH2"
	case "AUTH":
		if argument == "XOAUTH2" {
			return "334 "
		}
		if argument == "XOAUTH2 "+base64.StdEncoding.EncodeToString([]byte(p.bearer)) {
			return "235 2.7.0 Authentication successful"
		}
		return "334 " + base64.StdEncoding.EncodeToString([]byte(`{"status":"401"}`)) // Gmail's way to refuse
	case "":
		return "535 5.7.1 Username and Password not accepted."
	case "DATA":
		return "354 go on"
	case ".":
		p.taken = append(p.taken, takenMail{argument, time.Now()})
	case "QUIT":
		return "221 bye"
	}
	return "250 OK"
}

func invitation(i int) Message { return Message{To: fmt.Sprintf("p%d@acme.example", i), Bulk: true} }

var warning = Message{To: "owner@acme.example"}

func mustSend(t *testing.T, s *Server, m Message) {
	t.Helper()
	if err := s.Send(t.Context(), m); err != nil {
		t.Error(err)
	}
}

func TestConnectionIsKeptAndReopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{replies: map[string][]string{
			"RCPT": {"550 5.1.1 no such mailbox"}, "MAIL": {"250 OK", "250 OK", "250 OK", "250 OK", "421 4.4.2 too many messages"},
		}}
		s, start := p.newServer(t, Config{}), time.Now()
		if err := s.Ready(t.Context()); err != nil || len(p.taken) > 0 {
			t.Fatalf("Ready: %v, and %d were sent", err, len(p.taken))
		}
		if _, rejected := errors.AsType[Rejection](s.Send(t.Context(), invitation(0))); !rejected {
			t.Error("a wrong address is no Rejection")
		}
		for i := range 10 {
			mustSend(t, s, invitation(i))
		}
		if p.connections != 2 || len(p.taken) != 10 || time.Since(start) > 0 {
			t.Errorf("%d mails took %d connections and %v", len(p.taken), p.connections, time.Since(start))
		}
		time.Sleep(idleTimeout + time.Second)
		if mustSend(t, s, warning); p.connections != 3 {
			t.Errorf("an idle connection was kept: there were %d", p.connections)
		}
	})
}

func TestWarningPassesTwoThousandInvitations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, start := &provider{}, time.Now()
		s := p.newServer(t, Config{PerMinute: new(30)})
		var all sync.WaitGroup
		for i := range 2000 {
			all.Go(func() { mustSend(t, s, invitation(i)) })
		}
		time.Sleep(10 * time.Minute)
		for range 5 {
			asked := time.Now()
			if mustSend(t, s, warning); time.Since(asked) > 0 {
				t.Errorf("a warning waited for %v", time.Since(asked))
			}
		}
		for range 40 {
			mustSend(t, s, warning)
		}
		all.Wait()
		for i, m := range p.taken[30:] {
			if m.at.Sub(p.taken[i].at) < time.Minute {
				t.Fatalf("31 mails went within a minute, up to number %d", i+31)
			}
		}
		if took := time.Since(start); len(p.taken) != 2045 || p.connections != 1 || took < 83*time.Minute || took > 86*time.Minute {
			t.Errorf("%d mails took %d connections and %v", len(p.taken), p.connections, took)
		}
	})
}

func TestInvitationsLeaveAFifthOfTheDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(provider).newServer(t, Config{PerDay: new(5)})
		for _, hours := range []time.Duration{1, 30, 23} {
			s.CountEarlier(time.Now().Add(-hours * time.Hour))
		}
		mustSend(t, s, invitation(1))
		mustSend(t, s, invitation(2))
		if err := s.Send(t.Context(), invitation(3)); !errors.Is(err, ErrQuota) || !strings.Contains(err.Error(), "from 2000-01-01T01:00:00Z") {
			t.Errorf("the fifth invitation of a day: %v", err)
		}
		mustSend(t, s, warning)
		time.Sleep(time.Hour)
		mustSend(t, s, invitation(3))
	})
}

func TestLimitsFollowTheHost(t *testing.T) {
	for _, c := range []struct {
		config Config
		want   limits
	}{
		{Config{URL: "smtp://SMTP.office365.com:587"}, limits{30, 10000}},
		{Config{URL: "smtps://smtp.gmail.com", PerDay: new(500)}, limits{60, 500}},
		{Config{URL: "smtp://smtp.office365.com", PerMinute: new(0)}, limits{0, 10000}},
		{Config{URL: "smtp://relay.acme.example:25"}, limits{}},
	} {
		c.config.From = "2fa@acme.example"
		if s, problems := New(c.config); problems != nil || s.pace.limits != c.want {
			t.Errorf("%s: %v, want %v", c.config.URL, problems, c.want)
		}
	}
}

func TestBulkMessageIsRepeatedAfter4xx(t *testing.T) {
	for _, c := range []struct {
		replies map[string][]string
		waits   int
		want    string // the error
	}{
		{map[string][]string{"CONNECT": {gmailTryLater}, ".": {exchangeConcurrent}, "RCPT": {"451 4.3.0 Try again."}}, 3, "<nil>"},
		{map[string][]string{"CONNECT": slices.Repeat([]string{gmailTryLater}, 99)}, 9, "asks to try again later"},
		{map[string][]string{"RCPT": slices.Repeat([]string{"450 4.2.1 receiving mail too quickly"}, 99)}, 3, "refuses the address"},
		{map[string][]string{"RCPT": {"452 4.2.2 over quota"}}, 0, "refuses the address"},
		{map[string][]string{"MAIL": {"550 5.7.1 not this sender"}}, 0, "naming the sender"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, m, start := &provider{replies: c.replies}, invitation(1), time.Now()
			var waits int
			var announced time.Duration
			m.OnWait = func(_ error, wait time.Duration) { waits, announced = waits+1, announced+wait }
			err := p.newServer(t, Config{}).Send(t.Context(), m)
			if !strings.Contains(fmt.Sprint(err), c.want) || waits != c.waits || time.Since(start) != announced || announced > 21*time.Minute {
				t.Errorf("%v after %d waits of %v, want %q after %d", err, waits, announced, c.want, c.waits)
			}
		})
	}
}

func TestWaitingEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{replies: map[string][]string{"CONNECT": {gmailTryLater}}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.newServer(t, Config{}).Send(ctx, invitation(1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func TestQuotaIsTheServersFailure(t *testing.T) {
	for _, reply := range []string{exchangeDailyLimit, exchangeMailboxFull, gmailDailyLimit} {
		for _, command := range []string{"MAIL", "RCPT", "DATA", "."} {
			synctest.Test(t, func(t *testing.T) {
				p := &provider{replies: map[string][]string{command: {reply}}}
				s := p.newServer(t, Config{})
				for _, m := range []Message{invitation(1), warning, warning} {
					err := s.Send(t.Context(), m)
					if _, rejected := errors.AsType[Rejection](err); rejected || !errors.Is(err, ErrQuota) || p.connections != 1 {
						t.Errorf("%s after %s: %v, with %d connections", reply, command, err, p.connections)
					}
				}
				time.Sleep(quotaPause)
				mustSend(t, s, warning)
			})
		}
	}
}

func TestFullMailboxOfARecipientStopsNobodyElse(t *testing.T) {
	p := &provider{replies: map[string][]string{"RCPT": {"554 5.2.2 Recipient address rejected: mailbox is full"}}}
	s := p.newServer(t, Config{})
	if _, rejected := errors.AsType[Rejection](s.Send(t.Context(), warning)); !rejected {
		t.Error("it is no Rejection")
	}
	mustSend(t, s, warning)
}

func TestLateRefusalIsAboutTheSenderOrTheMessage(t *testing.T) {
	const submission = "554 5.2.0 STOREDRV.Submission.Exception:"
	for _, c := range []struct {
		command, reply string
		want           error // nil: a Rejection
	}{
		{".", submission + "SendAsDeniedException.MapiExceptionSendAsDenied; Failed to process message", errRefused},
		{".", "554 5.2.252 SendAsDenied; it@acme.example not allowed to send as 2fa@acme.example", errRefused},
		{".", "550 5.7.60 SMTP; Client does not have permissions to send as this sender", errRefused},
		{"RCPT", "550 5.1.8 Access denied, bad outbound sender", errRefused},
		{"RCPT", "530 5.7.0 Authentication required", errRefused},
		{"RCPT", "553 5.7.1 <2fa@acme.example>: Sender address rejected: not owned by user it", errRefused},
		{"RCPT", "553 5.7.1 <2fa@acme.example>: Sender address rejected: not logged in", errRefused},
		{"RCPT", "554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied", errRefused},
		{"RCPT", "451 4.7.500 Access denied, please try again later.", ErrBusy},
		{"RCPT", "554 5.7.1 <owner@acme.example>: Relay access denied", nil},
		{"RCPT", "550 5.1.10 RESOLVER.ADR.RecipientNotFound", nil},
		{".", submission + "InvalidRecipientsException; Failed to process message", nil},
	} {
		s := (&provider{replies: map[string][]string{c.command: {c.reply}}}).newServer(t, Config{})
		err := s.Send(t.Context(), warning)
		if _, rejected := errors.AsType[Rejection](err); rejected != (c.want == nil) || !rejected && !errors.Is(err, c.want) {
			t.Errorf("%s: %v; want %v", c.reply, err, c.want)
		}
	}
}
