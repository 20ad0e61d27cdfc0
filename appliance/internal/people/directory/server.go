package directory

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/client"
)

// serverTimeout bounds all steps with one server, so that a server that hangs leaves time for another.
const serverTimeout = 3 * time.Second

// connection is bound as bind_dn when it is new or idle.
type connection struct {
	conn    *ldap.Conn
	socket  net.Conn
	opening timing // has no search
}

func (c connection) close() {
	_ = c.socket.Close()
	_ = c.conn.Close()
}

// queryWithFailover runs a query on one server after the other, until one decides.
func (d *Directory) queryWithFailover(ctx context.Context, question func(*ldap.Conn) error) error {
	return d.queryServers(ctx, serverTimeout, question)
}

// queryServers is queryWithFailover with another time limit for each server.
func (d *Directory) queryServers(ctx context.Context, timeout time.Duration, question func(*ldap.Conn) error) error {
	return d.tryServersInTurn(ctx, func(s server) error { return d.queryServer(ctx, s, timeout, question) })
}

// tryServersInTurn begins with the healthiest server.
func (d *Directory) tryServersInTurn(ctx context.Context, try func(server) error) error {
	return d.tryServersInOrder(ctx, orderServers(d.tracker.snapshot(), time.Now()), try)
}

func (d *Directory) tryServersInOrder(ctx context.Context, order []int, try func(server) error) error {
	var failures []error
	for _, index := range order {
		began := time.Now()
		err := try(d.servers[index])
		status := d.tracker.recordQuestion(ctx, index, newResult(began, err))
		if status.Err == nil {
			return err
		}

		failures = append(failures, fmt.Errorf("asking %s: %w", status.Address, err))
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failures...)
}

func (d *Directory) queryServer(ctx context.Context, s server, timeout time.Duration, question func(*ldap.Conn) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := d.connect(ctx, s)
	if err != nil {
		return err
	}
	defer c.close()
	defer context.AfterFunc(ctx, func() { _ = c.socket.Close() })() // which ends the step that waits
	return explainTimeout(ctx, question(c.conn))
}

// connect opens a connection with TLS, and binds as bind_dn.
func (d *Directory) connect(ctx context.Context, s server) (connection, error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	began := time.Now()
	socket, err := client.Dialer{}.DialContext(ctx, "tcp", s.address)
	if err != nil {
		return connection{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()

	conn, err := d.startTLS(socket, s)
	if err != nil {
		_ = socket.Close()
		return connection{}, explainTimeout(ctx, fmt.Errorf("starting TLS: %w", err))
	}
	c, connected := connection{conn: conn, socket: socket}, time.Now()

	if err := d.bindAsSearchUser(conn); err != nil {
		c.close()
		err = fmt.Errorf("signing in with bind_dn and bind_password_file: %w", explainBindError(err))
		return connection{}, explainTimeout(ctx, err)
	}
	c.opening = timing{connect: connected.Sub(began), bind: time.Since(connected)}

	if d.config.detected.Load() == nil {
		if err := d.detectTraits(conn); err != nil {
			c.close()
			return connection{}, explainTimeout(ctx, err)
		}
	}
	return c, nil
}

func (d *Directory) startTLS(socket net.Conn, s server) (*ldap.Conn, error) {
	security := &tls.Config{ServerName: s.host, RootCAs: d.config.Authorities, MinVersion: tls.VersionTLS12}
	transport := socket
	if !s.startTLS {
		secure := tls.Client(socket, security)
		if err := secure.Handshake(); err != nil {
			return nil, err
		}
		transport = secure
	}
	conn := ldap.NewConn(transport, !s.startTLS)
	conn.SetTimeout(serverTimeout)
	conn.Start()
	if s.startTLS {
		if err := conn.StartTLS(security); err != nil {
			_ = conn.Close()
			return nil, err
		}
	}
	return conn, nil
}

// IsOutage reports whether an error says that a server didn't answer, and not that it has refused the connector.
func IsOutage(err error) bool {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, isUnreachable := errors.AsType[*net.OpError](err)
	return !isUntrusted && (isUnreachable || errors.Is(err, context.DeadlineExceeded))
}

// explainTimeout replaces the error of a socket that was closed because the time was up.
func explainTimeout(ctx context.Context, err error) error {
	if err != nil && RefusalOf(err) == "" && ctx.Err() != nil {
		return fmt.Errorf("no answer in time (the limit for one lookup is %v): %w", serverTimeout, ctx.Err())
	}
	return err
}

// explainBindError adds Active Directory's reason for refusing bind_dn. The result is no Refusal: it decides nothing about a person.
func explainBindError(err error) error {
	if reason := refusalOfBind(nil, err); reason != ErrWrongPassword && ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials) {
		return fmt.Errorf("%w: %s", stripServerText(err), string(reason))
	}
	return stripServerText(err)
}

func (d *Directory) bindAsSearchUser(conn *ldap.Conn) error {
	if d.config.BindDN == "" {
		return conn.UnauthenticatedBind("")
	}
	return conn.Bind(d.config.BindDN, d.config.BindPassword.Reveal())
}
