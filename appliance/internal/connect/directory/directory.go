// Package directory checks passwords against LDAP or Active Directory, for connectors.
//
// It searches for the one entry of a name, and then binds as that entry. Each question has a connection of its own, always with
// TLS and a verified certificate. Referrals aren't followed. No error quotes a person's name or password.
package directory

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
)

// Directory asks LDAP servers. It is safe for concurrent use.
type Directory struct {
	config          Config
	servers         []server
	preferredServer atomic.Int32 // the server to begin with: it stays until it fails
}

// Refusal is an error with which the directory has decided against a person. After any other error, nothing is decided.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const (
	errEmptyPassword       Refusal = "the password is empty"
	errUnknownPerson       Refusal = "the directory has no such person, or the filter excludes them"
	errAmbiguousName       Refusal = "the directory has several people with this name"
	errWrongPassword       Refusal = "the directory refuses the password"
	errBadAccountAttribute Refusal = "the person's account_attribute must have one value of 1 to 128 bytes of text"

	errSharedAccount Refusal = "the directory has several people with this value of account_attribute"
)

// serverTimeout bounds all steps with one server, so that a server that hangs leaves time for another.
const serverTimeout = 3 * time.Second

// New makes a Directory. It doesn't connect.
func New(c Config) (*Directory, error) {
	if err := errors.Join(c.Problems()...); err != nil {
		return nil, err
	}
	d := &Directory{config: c}
	for _, text := range c.URLs {
		s, _ := parseServer(text)
		d.servers = append(d.servers, s)
	}
	return d, nil
}

// Find looks a name up. It proves nothing about who typed the name.
func (d *Directory) Find(ctx context.Context, name string) (p Person, err error) {
	err = d.queryWithFailover(ctx, func(conn *ldap.Conn) error {
		entry, err := d.searchByName(conn, name)
		if err == nil {
			p, err = d.identifyPerson(conn, entry, name)
		}
		return err
	})
	return p, err
}

// Authenticate is Find, and refuses unless the password is that person's.
func (d *Directory) Authenticate(ctx context.Context, name string, password wire.Secret) (p Person, err error) {
	if password.Reveal() == "" { // servers answer such a bind with success: RFC 4513, Section 5.1.2
		return p, errEmptyPassword
	}
	err = d.queryWithFailover(ctx, func(conn *ldap.Conn) error {
		entry, err := d.searchByName(conn, name)
		if errors.Is(err, errUnknownPerson) {
			_ = d.bindAsSearchUser(conn) // so that an unknown name takes as many round trips as a wrong password
		}
		if err != nil {
			return err
		}
		err = conn.Bind(entry.DN, password.Reveal())
		switch {
		case err == nil:
			if err := d.bindAsSearchUser(conn); err != nil { // the person may not be allowed to see other entries
				return fmt.Errorf("signing in with bind_dn and bind_password_file: %w", stripServerText(err))
			}
			p, err = d.identifyPerson(conn, entry, name)
			return err
		case ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials):
			return errWrongPassword
		case ldap.IsErrorAnyOf(err, ldap.LDAPResultConstraintViolation, ldap.LDAPResultInappropriateAuthentication,
			ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultUnwillingToPerform):
			return Refusal("the directory doesn't let this person sign in: " + stripServerText(err).Error())
		}
		return fmt.Errorf("checking a password: %w", stripServerText(err))
	})
	return p, err
}

// Ready returns an error unless a server answers, and accepts bind_dn and its password.
func (d *Directory) Ready(ctx context.Context) error {
	return d.queryWithFailover(ctx, func(*ldap.Conn) error { return nil })
}

// queryWithFailover runs a query on one server after the other, until one decides.
func (d *Directory) queryWithFailover(ctx context.Context, question func(*ldap.Conn) error) error {
	var failures []error
	first := int(d.preferredServer.Load())
	for i := range d.servers {
		at := (first + i) % len(d.servers)
		err := d.queryServer(ctx, d.servers[at], question)
		if _, refused := errors.AsType[Refusal](err); err == nil || refused {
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

func (d *Directory) queryServer(ctx context.Context, s server, question func(*ldap.Conn) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })() // which ends the step that waits
	defer func() {
		if _, refused := errors.AsType[Refusal](err); err != nil && !refused && ctx.Err() != nil {
			err = fmt.Errorf("no answer in time: %w", ctx.Err())
		}
	}()
	security := &tls.Config{ServerName: s.host, RootCAs: d.config.Authorities, MinVersion: tls.VersionTLS12}
	transport := socket
	if !s.startTLS {
		secure := tls.Client(socket, security)
		if err := secure.Handshake(); err != nil {
			return fmt.Errorf("starting TLS: %w", err)
		}
		transport = secure
	}
	conn := ldap.NewConn(transport, !s.startTLS)
	conn.SetTimeout(serverTimeout)
	conn.Start()
	defer conn.Close()
	if s.startTLS {
		if err := conn.StartTLS(security); err != nil {
			return fmt.Errorf("starting TLS: %w", err)
		}
	}
	if err := d.bindAsSearchUser(conn); err != nil {
		return fmt.Errorf("signing in with bind_dn and bind_password_file: %w", stripServerText(err))
	}
	return question(conn)
}

func (d *Directory) bindAsSearchUser(conn *ldap.Conn) error {
	if d.config.BindDN == "" {
		return conn.UnauthenticatedBind("")
	}
	return conn.Bind(d.config.BindDN, d.config.BindPassword.Reveal())
}

// searchByName finds the only entry of a name.
func (d *Directory) searchByName(conn *ldap.Conn, name string) (*ldap.Entry, error) {
	attributes := []string{groupAttribute, d.config.mailAttribute()}
	if d.config.AccountAttribute != "" {
		attributes = append(attributes, d.config.AccountAttribute)
	}
	comparisons, _ := d.config.nameComparisons()
	for _, comparison := range comparisons {
		attributes = append(attributes, comparison.attribute)
	}
	return d.searchOneEntry(conn, d.config.filterForName(name), attributes...)
}

func (d *Directory) searchOneEntry(conn *ldap.Conn, filter string, attributes ...string) (*ldap.Entry, error) {
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: filter, Attributes: attributes, SizeLimit: 2, EnforceSizeLimit: true,
	})
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), found != nil && len(found.Entries) > 1:
		return nil, errAmbiguousName
	case err != nil:
		return nil, fmt.Errorf("searching under base_dn: %w", stripServerText(err))
	case len(found.Entries) == 0 || found.Entries[0].DN == "":
		return nil, errUnknownPerson
	}
	return found.Entries[0], nil
}

// stripServerText removes the server's own text from an error, because it can quote a name.
func stripServerText(err error) error {
	if e, is := errors.AsType[*ldap.Error](err); is && e.ResultCode != ldap.ErrorNetwork {
		return fmt.Errorf("LDAP result %d, %s", e.ResultCode, ldap.LDAPResultCodeMap[e.ResultCode])
	}
	return err
}
