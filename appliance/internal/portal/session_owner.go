package portal

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// people asks the directory who somebody is, and whether they still own their account.
type people struct {
	*site

	Directory    *directory.Directory
	StripDomains []string
}

// personRef is the person whom the directory has found for a sign-in. It is sealed into whatever that sign-in leads to, so that a
// newcomer with the same name isn't taken for them. It is zero if the directory wasn't asked.
type personRef struct {
	ID    string `json:",omitzero"`
	Login string `json:",omitzero"`
	// Password is the one that they had then. All ends with it.
	Password directory.PasswordMark `json:",omitzero"`

	entry *directory.Person // only in the request that has read it
}

func newPersonRef(person directory.Person) personRef {
	if person.ID == "" && person.Login == "" {
		return personRef{}
	}
	return personRef{ID: person.ID, Login: person.Login, Password: person.MarkPassword(time.Now()), entry: &person}
}

const errRenamed directory.Refusal = "the account's name is no longer its person's: set ldap = true for this client"

var (
	leaverPage      = notePage("note.leaver")
	twoAccountsPage = notePage("note.two-accounts")
)

// checkOwner returns a directory.Refusal if the person of an account has left, or has a new password. Otherwise, it returns the name
// to show them. An account that has no person's id, and wasn't found through the directory, may be that of somebody outside it.
func (p *people) checkOwner(ctx context.Context, a *wire.Account, found personRef) (login string, err error) {
	if p.Directory == nil {
		return directory.LoginOf(a), nil
	}
	var person directory.Person
	switch {
	case found.ID != "":
		person, err = p.Directory.Recheck(ctx, found.ID, directory.WithoutGroups)
	case found.Login != "":
		person, err = p.Directory.Find(ctx, found.Login)
	default:
		if person, err = p.Directory.FindOwner(ctx, a); a.Person == nil && !person.HasLeft() && directory.RefusalOf(err) != "" {
			err = nil
		}
	}
	err = p.applyDirectoryChanges(ctx, a, person, err)
	if err == nil && found.Password.IsOutdated(person, time.Now()) {
		err = directory.ErrOldPassword
	}
	login = cmp.Or(person.Login, found.Login, directory.LoginOf(a))
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Info("refused", "login", login, "reason", string(refusal))
	}
	return login, err
}

// checkOwnerByName is checkOwner for an account that may not exist. It asks the directory in any case, so that a stranger can't tell.
func (p *people) checkOwnerByName(ctx context.Context, account string, found personRef) (login string, err error) {
	a, err := p.Cluster.GetAccount(ctx, account)
	if name := wire.ProblemName(err); name == "not-found" || name == "invalid" {
		a, err = &wire.Account{Account: account}, nil
	}
	if err != nil {
		return "", err
	}
	return p.checkOwner(ctx, a, found)
}

// requireOwner is checkOwner for a page. Unless ok, it has answered.
func (p *people) requireOwner(w http.ResponseWriter, r *http.Request, account string, found personRef) (login string, ok bool) {
	login, err := p.checkOwnerByName(r.Context(), account, found)
	if err == directory.ErrOldPassword {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
	} else if directory.RefusalOf(err) != "" {
		p.showMessage(w, r, http.StatusForbidden, leaverPage)
	} else if err != nil {
		p.showCallError(w, r, "asking the directory", err)
	}
	return login, err == nil
}

// checkNamedOwner is checkOwner for an OpenID request. A client without `ldap` names the account itself.
func (p *people) checkNamedOwner(ctx context.Context, a *wire.Account, found personRef) (login string, err error) {
	switch {
	case found != personRef{}:
	case a.Person == nil:
		return a.Account, p.rejectDisabledOwner(ctx, a)
	case a.Person.Renamed:
		p.Log.Warn("refused", "login", directory.LoginOf(a), "reason", string(errRenamed))
		return "", errRenamed
	}
	return p.checkOwner(ctx, a, found)
}

// optionalLookupTimeout bounds a directory lookup without which a sign-in continues.
const optionalLookupTimeout = 3 * time.Second

// rejectDisabledOwner returns a directory.Refusal if the entry with an unlinked account's name is disabled or expired.
// The account may belong to a user outside the directory, so neither a missing entry nor an outage rejects it.
func (p *people) rejectDisabledOwner(ctx context.Context, a *wire.Account) error {
	if p.Directory == nil {
		return nil
	}
	lookup, cancel := context.WithTimeout(ctx, optionalLookupTimeout)
	defer cancel()

	person, err := p.Directory.FindOwner(lookup, a)
	if !directory.RefusalOf(err).MeansDisabled() {
		return nil
	}

	p.Log.Info("refused", "login", person.Login, "reason", err.Error())
	return p.applyDirectoryChanges(ctx, a, person, err)
}

// findAccountOf returns the name of a person's account. Unless ok, it has answered.
func (p *people) findAccountOf(w http.ResponseWriter, r *http.Request, person directory.Person) (account string, ok bool) {
	account, err := person.FindConfirmedAccount(r.Context(), p.Cluster)
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Warn("refused", "login", person.Login, "reason", string(refusal))
		p.showMessage(w, r, http.StatusForbidden, twoAccountsPage)
	} else if err != nil {
		p.showCallError(w, r, "reading an account", err)
	}
	return account, err == nil
}

// findNamedAccount returns the account that an OpenID client means by a name. The person is zero unless the directory is asked.
func (p *people) findNamedAccount(ctx context.Context, name string, asksDirectory bool) (person directory.Person, account string, err error) {
	if !asksDirectory || p.Directory == nil {
		return person, typed.StripDomain(name, p.StripDomains), nil
	}
	if person, err = p.Directory.Find(ctx, name, p.StripDomains...); err == nil {
		account, err = person.FindConfirmedAccount(ctx, p.Cluster)
	}
	p.Directory.ReportIfDisabled(ctx, p.Cluster, person, err)
	return person, account, err
}

// confirmAccountOf returns errSignInEnded unless the person's password would lead to the account that was read under this name. The id
// in an account isn't enough: an enroller can put that of a person who isn't linked yet into a new one.
func (p *people) confirmAccountOf(ctx context.Context, person directory.Person, name string, a *wire.Account) error {
	if a.Person != nil && a.Person.ID == person.ID && name == person.Account { // most people
		return nil
	}
	found, err := p.Directory.FindByID(ctx, person.ID)
	account := ""
	if err == nil {
		account, err = found.FindConfirmedAccount(ctx, p.Cluster)
	}
	if err == nil && account != name { // it may have one of the other names that they can type
		found, account, err = p.findNamedAccount(ctx, name, true)
	}
	if err == nil && (account != name || found.ID != person.ID) {
		return errSignInEnded
	}
	return err
}

// findLogin returns the login that an account has stored, or else its name. It is for the log.
func (p *people) findLogin(ctx context.Context, account string) string {
	if a, err := p.Cluster.GetAccount(ctx, account); err == nil {
		return directory.LoginOf(a)
	}
	return account
}

// replaceIDWithLogin returns the login of the person whose id a name is, or else the name. It is only for what people read.
func (p *people) replaceIDWithLogin(ctx context.Context, name string) string {
	const idLength = 36 // of a UUID
	if p.Directory == nil || len(name) != idLength {
		return name
	}
	person, _ := p.Directory.Recheck(ctx, name, directory.WithoutGroups)
	return cmp.Or(person.Login, name)
}
