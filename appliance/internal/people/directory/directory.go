// Package directory turns a typed name into a person of LDAP or Active Directory, and checks passwords. All connectors and the
// command line use it.
//
// It searches for the one entry of a name, and then binds as that entry. Connections always have TLS and a verified certificate,
// and those for finding people are kept for a few seconds. Referrals aren't followed. No error quotes a person's name or password.
package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
)

// Directory asks LDAP servers. It is safe for concurrent use.
type Directory struct {
	config         Config
	servers        []server
	filterGroups   []GroupSetting
	tracker        *healthTracker
	cheapestSignIn workload
	hasEntryUUIDs  atomic.Bool // the last id was one, so that attribute is tried first
	idle           idleConnections
	defersGroups   bool
	memberLists    sync.Map // a memberList for the DN of each group that settings depend on
	memory         groupMemory
	refusingGroups sync.Map // has the id of each missing group for which a user was restricted
	judgedGroups   sync.Map // has the id of each group for which this process has recorded whether it is empty
}

// New makes a Directory. It doesn't connect.
func New(c Config) (*Directory, error) {
	if err := errors.Join(c.Problems()...); err != nil {
		return nil, err
	}
	d := &Directory{config: c.withDefaults(), cheapestSignIn: cheapestLookup}
	d.config.detected = new(atomic.Pointer[serverTraits])
	d.filterGroups = listFilterGroups(d.config.Filter)
	d.idle.byServer = map[server][]*keptConnection{}
	for _, text := range c.URLs {
		s, _ := parseServer(text)
		d.servers = append(d.servers, s)
	}
	d.tracker = newHealthTracker(d.servers)
	return d, nil
}

// Find looks a name up. It proves nothing about who typed the name. If the whole name finds nobody, one of stripDomains is removed.
//
// Somebody who has left is refused with ErrDisabled or ErrEnded, and is returned too. A lock or an expired password refuses nobody
// here: see Person.Barred.
func (d *Directory) Find(ctx context.Context, name string, stripDomains ...string) (Person, error) {
	return d.findPerson(ctx, func(conn *ldap.Conn) (*ldap.Entry, string, error) {
		return d.searchByTypedName(conn, name, stripDomains)
	})
}

// FindByID is Find for a Person.ID. The rest of the filter applies, as for a name.
func (d *Directory) FindByID(ctx context.Context, id string) (Person, error) {
	return d.findPerson(ctx, func(conn *ldap.Conn) (*ldap.Entry, string, error) {
		entry, err := d.searchByID(conn, id)
		return entry, "", err
	})
}

// Detail says how much Recheck finds out.
type Detail int

// The details.
const (
	WithoutGroups Detail = iota + 1
	WithGroups
)

// Recheck is FindByID for somebody whose account is known already, as in a session. It saves the searches for their account's name, so
// don't call FindAccount on the result.
func (d *Directory) Recheck(ctx context.Context, id string, detail Detail) (p Person, err error) {
	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		entry, err := d.searchByID(conn, id)
		if err == nil {
			p, err = d.config.readPerson(entry, "")
		}
		if err == nil && detail == WithGroups {
			err = d.addGroups(conn, entry, &p)
		}
		return true, err
	})
	if err == nil && p.HasLeft() {
		return p, p.Barred
	}
	return p, err
}

func (d *Directory) searchByID(conn *ldap.Conn, id string) (*ldap.Entry, error) {
	filters := d.config.filtersForID(id)
	if d.hasEntryUUIDs.Load() {
		slices.Reverse(filters)
	}
	for _, filter := range filters {
		if entry, err := d.searchPerson(conn, allOf(filter, d.config.filterForAnyName())); !errors.Is(err, ErrUnknownPerson) {
			d.hasEntryUUIDs.Store(filter == equalityFilter(uuidAttribute, id))
			return entry, err
		}
	}
	return nil, ErrUnknownPerson
}

// findPerson runs a search that returns an entry, and the name by which it was found, if any.
func (d *Directory) findPerson(ctx context.Context, search func(*ldap.Conn) (*ldap.Entry, string, error)) (p Person, err error) {
	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		entry, name, err := search(conn)
		if err == nil {
			p, err = d.identifyPerson(conn, entry, name)
		}
		return true, err
	})
	if err == nil && p.HasLeft() {
		return p, p.Barred
	}
	return p, err
}

// Authenticate is Find, and refuses unless the password is that person's and lets them sign in. If the refusal NeedsNewPassword, the
// password is right, and the person is returned too. Any other refusal of a known person has only their Login, for the log.
func (d *Directory) Authenticate(ctx context.Context, name string, password wire.Secret, stripDomains ...string) (p Person, err error) {
	if password.Reveal() == "" { // servers answer such a bind with success: RFC 4513, Section 5.1.2
		return p, errEmptyPassword
	}
	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		entry, found, err := d.searchByTypedName(conn, name, stripDomains)
		if errors.Is(err, ErrUnknownPerson) {
			_ = d.bindAsSearchUser(conn) // so that an unknown name takes as many round trips as a wrong password
		}
		if err != nil {
			return false, err // a wrong password closes the connection too
		}
		barred, err := d.bindAsPerson(conn, entry, password)
		if err != nil {
			return false, err
		}
		if barred != "" && !barred.NeedsNewPassword() {
			p = Person{Login: d.config.loginOfEntry(entry)}
			return false, barred
		}
		if err := d.bindAsSearchUser(conn); err != nil { // the person may not be allowed to see other entries
			return false, fmt.Errorf("signing in with bind_dn and bind_password_file: %w", stripServerText(err))
		}
		if p, err = d.identifyPerson(conn, entry, found); err == nil {
			p.Barred = barred
			err = rereadPasswordSet(conn, &p)
		}
		return true, err
	})
	if err == nil && p.Barred != "" {
		return p, p.Barred
	}
	return p, err
}

// bindAsPerson checks a password. It returns why the person may not sign in, or "".
func (d *Directory) bindAsPerson(conn *ldap.Conn, entry *ldap.Entry, password wire.Secret) (Refusal, error) {
	result, err := conn.SimpleBind(&ldap.SimpleBindRequest{
		Username: entry.DN, Password: password.Reveal(), Controls: []ldap.Control{ldap.NewControlBeheraPasswordPolicy()},
	})
	byBind, byEntry := refusalOfBind(result, err), d.config.whyBarred(entry, time.Now())
	switch {
	case err != nil && byBind == "":
		return "", fmt.Errorf("checking a password: %w", stripServerText(err))
	case byEntry.MeansLeaver(), byBind == ErrWrongPassword && byEntry == ErrLocked: // by default, OpenLDAP's bind hides a lock
		return byEntry, nil
	case err == nil && d.config.checkedKind() == "": // OpenLDAP accepts a password that must be changed, and leaves the rest to its clients
		return "", nil
	}
	return byBind, nil
}

// searchByName finds the only entry of a name.
func (d *Directory) searchByName(conn *ldap.Conn, name string) (*ldap.Entry, error) {
	return d.searchPerson(conn, d.config.filterForName(name))
}

// searchPerson finds the only entry that matches a filter, with all that identifyPerson reads.
func (d *Directory) searchPerson(conn *ldap.Conn, filter string) (*ldap.Entry, error) {
	if err := d.requireFilterGroups(conn, Restricts); err != nil {
		return nil, err
	}

	attributes := slices.Concat(d.config.personAttributes(), passwordAttributes, membershipAttributes)
	entry, err := d.searchOneEntry(conn, filter, attributes...)
	if err == nil && entry.GetEqualFoldAttributeValue(groupAttribute) == "" {
		if err := d.requireWorkingExclusion(conn); err != nil {
			return nil, err
		}
	}
	return entry, err
}
