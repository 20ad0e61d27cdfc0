package directory

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// serverTimeout bounds all steps with one server, so that a server that hangs leaves time for another.
const serverTimeout = 3 * time.Second

// ServerStatus is the result of a question to one server.
type ServerStatus struct {
	Number  int // in urls, from 1
	Address string
	Err     error // nil: it has answered, perhaps with a refusal
}

// Observe has a function called after each question to a server. Call it before the first question.
func (d *Directory) Observe(observer func(ServerStatus)) { d.observer = observer }

// Ready returns an error unless a server answers, accepts bind_dn and its password, and can search under base_dn.
func (d *Directory) Ready(ctx context.Context) error { return d.queryWithFailover(ctx, d.trySearch) }

// ProbeServers asks every server what Ready asks one of them.
func (d *Directory) ProbeServers(ctx context.Context) []ServerStatus {
	return d.queryEachServer(ctx, d.trySearch)
}

// CheckServers is ProbeServers, and also demands that the filter finds somebody, and that their state and groups can be read.
func (d *Directory) CheckServers(ctx context.Context) []ServerStatus {
	return d.queryEachServer(ctx, func(conn *ldap.Conn) error {
		found, err := conn.Search(&ldap.SearchRequest{
			BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: d.config.filterForAnyName(), SizeLimit: 1,
			Attributes: slices.Concat(membershipAttributes, leaverAttributes),
		})
		switch {
		case found != nil && slices.ContainsFunc(found.Entries, d.config.hidesAccountState):
			return errHiddenState
		case found != nil && len(found.Entries) > 0:
			_, err := readEntry(conn, d.config.groupBase(), anyEntry, noAttributes)
			if err != nil && d.config.Kind != "" {
				return fmt.Errorf("searching for groups under %s (group_base_dn): %w", d.config.groupBase(), err)
			}
			_, err = d.newMembershipSearch(conn).findGroupsOf(found.Entries[0])
			return err
		case err != nil:
			return fmt.Errorf("searching under base_dn: %w", stripServerText(err))
		}
		return errors.New("the filter finds nobody under base_dn: check kind, filter and base_dn, and what bind_dn may read")
	})
}

func (d *Directory) trySearch(conn *ldap.Conn) error {
	if _, err := d.searchOneEntry(conn, d.config.filterForName("strongroom-probe"), noAttributes); RefusalOf(err) == "" {
		return err
	}
	return nil
}

func (d *Directory) queryEachServer(ctx context.Context, question func(*ldap.Conn) error) []ServerStatus {
	statuses := make([]ServerStatus, len(d.servers))
	var all sync.WaitGroup
	for i, s := range d.servers {
		all.Go(func() { statuses[i] = d.reportResult(ctx, i, d.queryServer(ctx, s, serverTimeout, question)) })
	}
	all.Wait()
	return statuses
}

func (d *Directory) reportResult(ctx context.Context, index int, err error) ServerStatus {
	status := ServerStatus{Number: index + 1, Address: d.servers[index].address}
	if RefusalOf(err) == "" {
		status.Err = err
	}
	if d.observer != nil && !errors.Is(ctx.Err(), context.Canceled) { // a caller that has left is no fault of the server
		d.observer(status)
	}
	return status
}

// queryWithFailover runs a query on one server after the other, until one decides.
func (d *Directory) queryWithFailover(ctx context.Context, question func(*ldap.Conn) error) error {
	return d.queryServers(ctx, serverTimeout, question)
}

// queryServers is queryWithFailover with another time limit for each server.
func (d *Directory) queryServers(ctx context.Context, timeout time.Duration, question func(*ldap.Conn) error) error {
	return d.tryServersInTurn(ctx, func(s server) error { return d.queryServer(ctx, s, timeout, question) })
}

func (d *Directory) tryServersInTurn(ctx context.Context, try func(server) error) error {
	var failures []error
	first := int(d.preferredServer.Load())
	for i := range d.servers {
		at := (first + i) % len(d.servers)
		err := try(d.servers[at])
		if d.reportResult(ctx, at, err).Err == nil {
			return err
		}
		d.preferredServer.CompareAndSwap(int32(at), int32((at+1)%len(d.servers)))
		failures = append(failures, fmt.Errorf("asking %s: %w", d.servers[at].address, err))
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failures...)
}

func (d *Directory) queryServer(ctx context.Context, s server, timeout time.Duration, question func(*ldap.Conn) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, socket, err := d.connect(ctx, s)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })() // which ends the step that waits
	return explainTimeout(ctx, question(conn))
}

// connect opens a connection with TLS, and binds as bind_dn.
func (d *Directory) connect(ctx context.Context, s server) (*ldap.Conn, net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
	if err != nil {
		return nil, nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	conn, err := d.startTLS(socket, s)
	if err != nil {
		_ = socket.Close()
		return nil, nil, explainTimeout(ctx, fmt.Errorf("starting TLS: %w", err))
	}
	if err := d.bindAsSearchUser(conn); err != nil {
		_ = socket.Close()
		_ = conn.Close()
		return nil, nil, explainTimeout(ctx, fmt.Errorf("signing in with bind_dn and bind_password_file: %w", explainBindError(err)))
	}

	if d.config.detected.Load() == nil {
		if err := d.detectTraits(conn); err != nil {
			_ = socket.Close()
			_ = conn.Close()
			return nil, nil, explainTimeout(ctx, err)
		}
	}
	return conn, socket, nil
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
