package mail

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"net/url"
	"time"

	"strongroom.internal/api/wire"
)

// Config describes a mail server. Errors name its fields by the keys of the table [smtp] in the portal's configuration.
type Config struct {
	URL         string         // smtps://HOST[:465], or smtp://HOST[:587] with STARTTLS
	Authorities *x509.CertPool // of the server's certificate; nil: those of the system, and no STARTTLS on loopback
	From        string         // an address, perhaps with a name
	User        string         // empty: the server asks for no password; with OAuth, the address of From
	Password    wire.Secret
	OAuth       *OAuth // in the place of Password
	// The limits of the sender's mailbox. Nil: those that are known for the host. 0: no limit.
	PerMinute, PerDay *int
}

// Server sends mail, one message at a time, unless the server is slow about a recipient. It is safe for concurrent use.
type Server struct {
	config        Config
	from          *netmail.Address
	host, address string
	startTLS      bool
	dial          func(ctx context.Context, network, address string) (net.Conn, error)
	observer      func() (end func(error))

	slow slowRecipients

	bulkTurn chan struct{} // lets one bulk message compete for turn, so that a warning waits for one at most
	turn     chan struct{} // guards the rest
	session  *session      // nil: not connected
	tokens   *tokenSource  // nil without OAuth
	pace     pace
	pause    pause
	// lastRecipient is that of the last message that the server has taken.
	lastRecipient string
}

const (
	// stepTimeout bounds connecting with signing in, and also the transfer of one message.
	stepTimeout = time.Minute
	// maxQueueTime bounds how long a message that isn't bulk waits for its turn.
	maxQueueTime = 2 * time.Minute
	// idleTimeout is the time after which an unused connection is closed.
	idleTimeout = 90 * time.Second
)

// New makes a Server, or lists everything that is wrong. It doesn't connect.
func New(c Config) (_ *Server, problems []error) {
	s := &Server{config: c, dial: new(net.Dialer).DialContext, turn: make(chan struct{}, 1), bulkTurn: make(chan struct{}, 1)}
	ports := map[string]string{"smtp": "587", "smtps": "465"}
	if u, err := url.Parse(c.URL); err != nil || ports[u.Scheme] == "" || u.Hostname() == "" || c.URL != u.Scheme+"://"+u.Host {
		problems = append(problems, errors.New("url: must be smtps://HOST[:PORT], or smtp://HOST[:PORT] for STARTTLS")) // not quoted: it may have a password
	} else {
		s.host, s.address, s.startTLS = u.Hostname(), net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme])), u.Scheme == "smtp"
	}
	var err error
	if s.from, err = netmail.ParseAddress(c.From); err != nil || len(c.From) > maxAddress || CheckAddress(s.from.Address) != nil {
		problems = append(problems, fmt.Errorf(`from: must be an address of at most %d bytes, such as "ACME IT <2fa@acme.example>"`, maxAddress))
	}
	switch {
	case c.OAuth == nil && (c.User == "") != c.Password.IsZero():
		problems = append(problems, errors.New("user, password_file: give both, or neither"))
	case c.OAuth != nil && !c.Password.IsZero():
		problems = append(problems, errors.New("password_file, oauth: give only one of them"))
	case c.OAuth != nil:
		if s.tokens, err = newTokenSource(*c.OAuth, c.Authorities); err != nil {
			problems = append(problems, fmt.Errorf("oauth: %w", err))
		}
	}
	if s.pace, err = newPace(s.host, c); err != nil {
		problems = append(problems, err)
	}
	if problems != nil {
		return nil, problems
	}
	return s, nil
}

// Observe has a function called before each exchange with the server, one at a time. The function that it returns gets the
// server's failure, or nil. Call Observe before the first message.
func (s *Server) Observe(observer func() (end func(error))) { s.observer = observer }

// Ready returns an error unless the server answers, and accepts the sign-in and the sender. It sends nothing, and tries once.
func (s *Server) Ready(ctx context.Context) error {
	if err := acquire(ctx, s.turn); err != nil {
		return err
	}
	defer release(s.turn)
	return s.transact(ctx, func(c *session) error { return c.client.Reset() })
}

// Send returns nil when the server has taken the message. After a Rejection, other messages may still go through. Any other
// error is the server's failure: stop, and come back later. It may be ErrBusy or ErrQuota.
//
// Send waits for the pace. It tries a bulk message again after a 4xx, for up to 21 minutes. ctx ends the waiting, but not a
// message that is under way. Otherwise, nobody would know whether the server has taken it.
func (s *Server) Send(ctx context.Context, m Message) error {
	if err := CheckAddress(m.To); err != nil {
		return Rejection{error: err}
	}
	if !m.Bulk {
		ctx, cancel := context.WithTimeout(ctx, maxQueueTime)
		defer cancel()
		return s.sendAtPace(ctx, m)
	}
	if err := acquire(ctx, s.bulkTurn); err != nil {
		return err
	}
	defer release(s.bulkTurn)
	for tries := 1; ; tries++ {
		err := s.sendAtPace(ctx, m)
		if tries >= maxTries(err) {
			return err
		}
		if m.OnWait != nil {
			m.OnWait(err, backoff(tries))
		}
		if err := sleep(ctx, backoff(tries)); err != nil {
			return err
		}
	}
}

// CountEarlier counts a bulk message that another run has sent against the limit for a day.
func (s *Server) CountEarlier(sentAt time.Time) {
	s.turn <- struct{}{}
	defer release(s.turn)
	s.pace.recordBulk(sentAt)
}

// BulkInterval is the time between two bulk messages. It is 0 without a limit.
func (s *Server) BulkInterval() time.Duration { return s.pace.bulkInterval() }

// Close ends the connection, which otherwise ends when it is idle. The next message opens another.
func (s *Server) Close() {
	s.turn <- struct{}{}
	defer release(s.turn)
	s.disconnect()
}

// sendAtPace tries a message once. Others have the connection while it waits.
func (s *Server) sendAtPace(ctx context.Context, m Message) error {
	if s.slow.mustWait(m.To) {
		return s.nameServerIn(errRecipientHangs)
	}

	for {
		if err := acquire(ctx, s.turn); err != nil {
			return err
		}
		wait, err := s.sendIfDue(ctx, m)
		release(s.turn)

		if message, isSetAside := errors.AsType[*setAside](err); isSetAside {
			err = s.awaitSetAside(message)
			s.turn <- struct{}{}
			err = s.recordOutcome(ctx, m, err)
			release(s.turn)
		}
		if wait <= 0 {
			return err
		}
		if err := sleep(ctx, wait); err != nil {
			return err
		}
	}
}

// sendIfDue sends a message, or returns how long it has to wait. The caller has the turn.
func (s *Server) sendIfDue(ctx context.Context, m Message) (wait time.Duration, err error) {
	now := time.Now()
	if now.Before(s.pause.until) {
		return 0, s.pause.cause
	}
	if wait, err := s.pace.delay(now, m.Bulk); wait > 0 || err != nil {
		return wait, err
	}
	err = s.transact(ctx, func(c *session) error { return s.transferOrSetAside(c, m.To, m.encode(s.from, now)) })
	s.pace.recordTry(now, m.Bulk)
	if _, isSetAside := errors.AsType[*setAside](err); isSetAside {
		return 0, err
	}
	return 0, s.recordOutcome(ctx, m, err)
}

// recordOutcome notes how a message has ended, and returns the error for its sender. The caller has the turn.
func (s *Server) recordOutcome(ctx context.Context, m Message, err error) error {
	if err == nil {
		s.lastRecipient = m.To
	} else if isRelayDenial(err) { // one foreign address must not stop the mail for everybody else
		err = cmp.Or(s.probeRelay(ctx), err)
	}
	if err == nil && m.Bulk {
		s.pace.recordBulk(time.Now())
	}

	s.slow.recordOutcome(m.To, err)
	s.pause = s.pause.after(err, time.Now())
	return err
}

// transact names the sender, and calls rest. It keeps the connection unless the server has failed. The caller has the turn.
func (s *Server) transact(ctx context.Context, rest func(*session) error) error {
	report := func(error) {}
	if s.observer != nil {
		report = s.observer()
	}

	err := s.beginMessage(ctx)
	if err == nil {
		err = rest(s.session)
	}
	if _, isSetAside := errors.AsType[*setAside](err); isSetAside {
		report(nil)
		s.session = nil
		return err
	}
	_, isRejected := errors.AsType[Rejection](err)
	if isRejected { // the server works
		report(nil)
	} else {
		report(err)
	}

	if err == nil || isRejected && s.session.client.Reset() == nil {
		s.session.idle.Reset(idleTimeout)
	} else {
		s.disconnect()
	}
	if errors.Is(err, errRefused) && s.tokens != nil {
		s.tokens.forget() // a permission that is granted later is only in a new token
	}
	return s.nameServerIn(err)
}

func (s *Server) nameServerIn(err error) error {
	if err != nil {
		return fmt.Errorf("mail server %s: %w", s.address, err)
	}
	return nil
}

// beginMessage opens a new connection if the kept one fails. Servers end theirs after some time or some messages.
func (s *Server) beginMessage(ctx context.Context) (err error) {
	if s.session != nil {
		if err := s.session.nameSender(s.from.Address); err == nil || errors.Is(err, ErrQuota) {
			return err
		}
		s.disconnect()
	}
	if s.session, err = s.connect(ctx); err != nil {
		return err
	}
	return s.session.nameSender(s.from.Address)
}

func (s *Server) disconnect() {
	if s.session != nil {
		s.session.close()
		s.session = nil
	}
}

func acquire(ctx context.Context, lock chan<- struct{}) error {
	if ctx.Err() == nil {
		select {
		case lock <- struct{}{}:
			return nil
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("waiting for the mail server: %w", ctx.Err())
}

func release(lock <-chan struct{}) { <-lock }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the mail server: %w", ctx.Err())
	}
}
