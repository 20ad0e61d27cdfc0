package mail

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"net/smtp"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// Config describes a mail server. Errors name its fields by the keys of the table [smtp] in the portal's configuration.
type Config struct {
	URL         string         // smtps://HOST[:465], or smtp://HOST[:587] with STARTTLS
	Authorities *x509.CertPool // of the server's certificate; nil: those of the system, and no STARTTLS on loopback
	From        string         // an address, perhaps with a name
	User        string         // empty: the server asks for no password
	Password    wire.Secret
}

// Server sends mail. Each message has a connection of its own. It is safe for concurrent use.
type Server struct {
	config        Config
	from          *netmail.Address
	host, address string
	startTLS      bool
}

// Rejection is an error about one message or its recipient. Other messages may still go through.
type Rejection struct {
	error
	Temporary bool
}

// sendTimeout bounds all steps of one message.
const sendTimeout = time.Minute

// New makes a Server, or lists everything that is wrong. It doesn't connect.
func New(c Config) (_ *Server, problems []error) {
	s := &Server{config: c}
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
	if (c.User == "") != c.Password.IsZero() {
		problems = append(problems, errors.New("user, password_file: give both, or neither"))
	}
	if problems != nil {
		return nil, problems
	}
	return s, nil
}

// Ready returns an error unless the server answers, and accepts the password and the sender. It sends nothing.
func (s *Server) Ready(ctx context.Context) error {
	return s.withSession(ctx, (*smtp.Client).Reset)
}

// Send returns nil when the server has taken the message.
func (s *Server) Send(ctx context.Context, m Message) error {
	if err := CheckAddress(m.To); err != nil {
		return Rejection{error: err}
	}
	return s.withSession(ctx, func(c *smtp.Client) error {
		if err := c.Rcpt(m.To); err != nil {
			return wrapRejection("the address", err)
		}
		w, err := c.Data()
		if err == nil {
			_, err = w.Write(m.encode(s.from, time.Now()))
		}
		if err != nil {
			return wrapRejection("the message", err)
		}
		err = w.Close()
		if _, answered := errors.AsType[*textproto.Error](err); err != nil && !answered {
			return fmt.Errorf("it may have taken the message, and didn't say so: %w", err)
		}
		return wrapRejection("the message", err)
	})
}

// wrapRejection turns the server's refusal into a Rejection, and leaves all other errors as they are. With 421, the server ends
// the connection.
func wrapRejection(what string, err error) error {
	reply, is := errors.AsType[*textproto.Error](err)
	if !is || reply.Code == 421 {
		return err
	}
	text, _, _ := strings.Cut(reply.Msg, "token") // a spam filter can quote the link
	return Rejection{fmt.Errorf("it refuses %s: %d %+.200q", what, reply.Code, text), reply.Code < 500}
}

// withSession connects, signs in and names the sender. Then it calls rest.
func (s *Server) withSession(ctx context.Context, rest func(*smtp.Client) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	defer func() {
		if err != nil {
			err = fmt.Errorf("mail server %s: %w", s.address, err)
		}
	}()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Now()) })() // which ends the step that waits
	security, transport := &tls.Config{ServerName: s.host, RootCAs: s.config.Authorities, MinVersion: tls.VersionTLS12}, socket
	if !s.startTLS {
		transport = tls.Client(socket, security)
	}
	c, err := smtp.NewClient(transport, s.host)
	if err == nil {
		err = c.Hello(domainOf(s.from))
	}
	if err != nil {
		return fmt.Errorf("connecting: %w; smtps:// is for port 465, smtp:// for STARTTLS, and ca_file for a private authority", err)
	}
	if s.startTLS && !s.canSkipTLS(socket.RemoteAddr()) {
		if err := c.StartTLS(security); err != nil {
			return fmt.Errorf("starting TLS, without which nothing is sent: %w; ca_file is for a private authority", err)
		}
	}
	if s.config.User != "" {
		if err := c.Auth(&passwordAuth{user: s.config.User, password: s.config.Password}); err != nil {
			return fmt.Errorf("signing in with user and password_file: %w", err)
		}
	}
	if err := c.Mail(s.from.Address); err != nil {
		return fmt.Errorf("naming the sender in from: %w", err)
	}
	if err = rest(c); err == nil {
		_ = c.Quit() // the work is done
	}
	return err
}

// canSkipTLS is true for a relay on this machine, whose certificate is usually self-signed. The URL has to say so: a name that
// DNS resolves to loopback isn't enough.
func (s *Server) canSkipTLS(peer net.Addr) bool {
	return s.config.Authorities == nil && (s.host == "localhost" || net.ParseIP(s.host) != nil) && peer.(*net.TCPAddr).IP.IsLoopback()
}

// passwordAuth signs in with PLAIN (RFC 4616), or else with LOGIN, the only one of the two that Exchange offers.
type passwordAuth struct {
	user     string
	password wire.Secret
	answers  []string // to the questions that are still to come
}

func (l *passwordAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	switch {
	case slices.Contains(server.Auth, "PLAIN"):
		return "PLAIN", []byte("\x00" + l.user + "\x00" + l.password.Reveal()), nil
	case slices.Contains(server.Auth, "LOGIN"):
		l.answers = []string{l.user, l.password.Reveal()}
		return "LOGIN", nil, nil
	}
	return "", nil, fmt.Errorf("it offers neither PLAIN nor LOGIN, but %q", server.Auth)
}

func (l *passwordAuth) Next(_ []byte, more bool) (answer []byte, err error) {
	switch {
	case !more:
	case len(l.answers) == 0:
		err = errors.New("it asks for more than a name and a password")
	default:
		answer, l.answers = []byte(l.answers[0]), l.answers[1:]
	}
	return answer, err
}
