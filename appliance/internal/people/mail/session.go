package mail

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/smtp"
	"net/textproto"
	"os"
	"time"
)

// session is a connection that has signed in.
type session struct {
	socket net.Conn
	client *smtp.Client
	idle   *time.Timer // closes it
}

// quitTimeout bounds the wait for the answer to QUIT.
const quitTimeout = time.Second

// connect opens a connection, and signs in.
func (s *Server) connect(ctx context.Context) (*session, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	socket, err := s.dial(ctx, "tcp", s.address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Now()) })() // which ends the step that waits
	client, err := s.greet(socket)
	if err == nil {
		err = s.signIn(ctx, client)
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return &session{socket: socket, client: client, idle: time.AfterFunc(idleTimeout, s.Close)}, nil
}

// greet says hello, and starts TLS.
func (s *Server) greet(socket net.Conn) (*smtp.Client, error) {
	security, transport := &tls.Config{ServerName: s.host, RootCAs: s.config.Authorities, MinVersion: tls.VersionTLS12}, socket
	if !s.startTLS {
		transport = tls.Client(socket, security)
	}
	client, err := smtp.NewClient(transport, s.host)
	if err == nil {
		err = client.Hello(domainOf(s.from))
	}
	if _, answered := errors.AsType[*textproto.Error](err); answered {
		return nil, fmt.Errorf("connecting: %w", classify(stepSession, err))
	}
	if err != nil {
		return nil, fmt.Errorf("connecting: %w; smtps:// is for port 465, smtp:// for STARTTLS, and ca_file for a private authority", err)
	}
	if s.startTLS && !s.canSkipTLS(socket.RemoteAddr()) {
		if err := client.StartTLS(security); err != nil {
			return nil, fmt.Errorf("starting TLS, without which nothing is sent: %w; ca_file is for a private authority", err)
		}
	}
	return client, nil
}

// canSkipTLS is true for a relay on this machine, whose certificate is usually self-signed. The URL has to say so: a name that
// DNS resolves to loopback isn't enough.
func (s *Server) canSkipTLS(peer net.Addr) bool {
	return s.config.Authorities == nil && (s.host == "localhost" || net.ParseIP(s.host) != nil) && peer.(*net.TCPAddr).IP.IsLoopback()
}

func (s *Server) signIn(ctx context.Context, client *smtp.Client) error {
	switch {
	case s.tokens != nil:
		mailbox := cmp.Or(s.config.User, s.from.Address)
		token, err := s.tokens.tokenFor(ctx, mailbox)
		if err != nil {
			return fmt.Errorf("getting a token with [smtp.oauth]: %w", err)
		}
		if err := client.Auth(&tokenAuth{mailbox: mailbox, token: token}); err != nil {
			s.tokens.forget() // a permission that is granted later is only in a new token
			return fmt.Errorf("signing in as %s with [smtp.oauth]: %w", mailbox, classify(stepSession, err))
		}
	case s.config.User != "":
		if err := client.Auth(&passwordAuth{user: s.config.User, password: s.config.Password}); err != nil {
			return fmt.Errorf("signing in with user and password_file: %w", classify(stepSession, err))
		}
	}
	return nil
}

// nameSender begins a message.
func (c *session) nameSender(address string) error {
	c.idle.Stop()
	_ = c.socket.SetDeadline(time.Now().Add(stepTimeout)) // on a closed socket, the next line fails
	if err := c.client.Mail(address); err != nil {
		return fmt.Errorf("naming the sender (the setting from) to the mail server: %w", classify(stepSession, err))
	}
	return nil
}

// nameRecipient takes a server's silence as a fault of that address, because the server has just answered.
func (c *session) nameRecipient(address string) error {
	err := c.client.Rcpt(address)
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
		return errRecipientHangs
	}
	return classify(stepRecipient, err)
}

// sendContent finishes a message.
func (c *session) sendContent(content []byte) error {
	w, err := c.client.Data()
	if err == nil {
		_, err = w.Write(content)
	}
	if err != nil {
		return classify(stepContent, err)
	}
	err = w.Close()
	if _, answered := errors.AsType[*textproto.Error](err); err != nil && !answered {
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return classify(stepContent, err)
}

func (c *session) close() {
	c.idle.Stop()
	_ = c.socket.SetDeadline(time.Now().Add(quitTimeout))
	_ = c.client.Quit() // nothing depends on it
	_ = c.socket.Close()
}
