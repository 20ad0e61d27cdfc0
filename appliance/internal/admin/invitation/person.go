package invitation

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/people/directory"
)

// findPerson turns a row's login or id into a person and their account, as the portal would. A name that the directory doesn't know
// stays the name of an account, such as that of a contractor, and then the person is zero.
func (d *Delivery) findPerson(ctx context.Context, name string) (_ directory.Person, account string, _ error) {
	if d.portal.Directory == nil || d.RowsAreAccounts {
		return directory.Person{}, name, nil
	}
	person, account, err := d.portal.Directory.FindWithAccount(ctx, d.Cluster, name, d.portal.StripDomains...)
	switch isFound := person.DN != ""; {
	case errors.Is(err, directory.ErrUnknownPerson):
		return directory.Person{}, name, nil
	case err != nil && !isFound, directory.RefusalOf(err) != "":
		return directory.Person{}, "", explainLookupError(err)
	}
	return person, account, err // an error is the cluster's
}

// isKnownName reports whether the directory or the tenant has a name.
func (d *Delivery) isKnownName(ctx context.Context, name string) (bool, error) {
	person, account, err := d.findPerson(ctx, name)
	if _, isRefused := errors.AsType[bulk.RowError](err); isRefused || person.DN != "" {
		return true, nil // a leaver's row is refused later, and stops no other
	}
	if err != nil {
		return false, err
	}
	return d.HasAccount(ctx, account)
}

// recipient is whom a letter is for.
type recipient struct{ login, name, address, language string }

// describeOwner returns the login, the address and the language of an account's owner. person is the result of findPerson.
func (d *Delivery) describeOwner(ctx context.Context, person directory.Person, account *wire.Account) (recipient, error) {
	if person.DN == "" && d.portal.Directory != nil {
		var err error
		person, err = d.portal.Directory.FindOwner(ctx, account)
		isOutsider := account.Person == nil && !person.HasLeft() && directory.RefusalOf(err) != ""
		if err != nil && !isOutsider {
			return recipient{}, explainLookupError(err)
		}
	}
	return recipient{
		login: cmp.Or(person.Login, directory.LoginOf(account)), name: person.DisplayName,
		address: person.Address, language: person.Language,
	}, nil
}

// explainLookupError makes a refusal the error of one row. Any other error stops the command.
func explainLookupError(err error) error {
	if refusal := directory.RefusalOf(err); refusal != "" {
		return bulk.RowError(refusal)
	}
	return dropCauses(fmt.Errorf("looking a person up in [ldap]: %w", err))
}
