package directory

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

const errNoAddress Refusal = "the directory has no mail address for this person"

// FindWithAccount is Find and then FindAccount: the way from a typed name to an account, where no password is checked. The name
// can also be a person's id, as Nextcloud sends it.
func (d *Directory) FindWithAccount(ctx context.Context, cluster *client.Client, name string, stripDomains ...string) (Person, string, error) {
	p, err := d.findByNameOrID(ctx, name, stripDomains)
	if err != nil {
		return p, "", err
	}
	account, err := p.FindAccount(ctx, cluster)
	return p, account, err
}

func (d *Directory) findByNameOrID(ctx context.Context, name string, stripDomains []string) (Person, error) {
	p, err := d.Find(ctx, name, stripDomains...)
	if _, isID := parseGUID(name); isID && errors.Is(err, ErrUnknownPerson) {
		return d.FindByID(ctx, name)
	}
	return p, err
}

// FindOwner is Find for the person of an account: by their id, or else by the account's name. Without an id, ErrUnknownPerson proves
// nothing, because the account may be that of somebody who never was in the directory.
func (d *Directory) FindOwner(ctx context.Context, account *wire.Account) (Person, error) {
	if account.Person != nil {
		return d.FindByID(ctx, account.Person.ID)
	}
	return d.findPerson(ctx, func(conn *ldap.Conn) (*ldap.Entry, string, error) {
		filter := d.config.ownerFilter(account.Account)
		entry, err := d.searchPerson(conn, filter)
		if errors.Is(err, errAmbiguousName) { // a leaver whom the filter excludes may have the same value
			entry, err = d.searchPerson(conn, allOf(filter, d.config.filterForAnyName()))
		}
		return entry, "", err
	})
}

// FindAddressee is FindOwner for a mail: the person has an Address, and may have left. They are still told what happens to their account.
func (d *Directory) FindAddressee(ctx context.Context, account *wire.Account) (Person, error) {
	p, err := d.FindOwner(ctx, account)
	switch {
	case err != nil && !p.HasLeft():
		return Person{}, err
	case p.Address == "":
		return p, errNoAddress
	}
	return p, nil
}

// LoginOf is the name that people are shown for an account, if the directory isn't asked.
func LoginOf(account *wire.Account) string {
	if account.Person == nil {
		return account.Account
	}
	return cmp.Or(account.Person.Login, account.Account)
}

func (c Config) mailAttribute() string { return cmp.Or(c.MailAttribute, "mail") }

// ownerFilter finds the entry from which personFromEntry gets this account.
func (c Config) ownerFilter(account string) string {
	if c.AccountAttribute == "" {
		return c.filterForName(account)
	}
	if id, ok := parseGUID(account); ok && strings.EqualFold(c.AccountAttribute, guidAttribute) {
		account = string(id)
	}
	return equalityFilter(c.AccountAttribute, account)
}
