package helpdesk

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/mail"
)

// subject is the person whom a call is about, as the directory and the cluster see them.
type subject struct {
	Person  *directory.Person // nil: the directory has none, or there is no directory
	Account *wire.Account     // nil: they have none
	// Refusal says why the directory leads to no person, or from the person to no account.
	Refusal directory.Refusal
	// HasOtherAccount says that Person has this account's name, and signs in with another account.
	HasOtherAccount bool
	// PasswordMayHaveExpired is set by addPasswordExpiry. An expiry that is certain is in Person.Barred.
	PasswordMayHaveExpired bool
}

var errNobody = refusal{http.StatusNotFound, "Neither the directory nor the cluster has this person any more. Search again."}

// Login is the name that the person types.
func (s subject) Login() string {
	if s.Person != nil {
		return s.Person.Login
	}
	return directory.LoginOf(s.Account)
}

// Name is their full name, or else their login.
func (s subject) Name() string {
	if s.Person != nil && !s.HasOtherAccount {
		return cmp.Or(s.Person.DisplayName, s.Login())
	}
	return s.Login()
}

// Path is that of their page.
func (s subject) Path() string {
	if s.Account == nil {
		return pathOfLogin(s.Login())
	}
	return pathOfAccount(s.Account.Account)
}

func pathOfLogin(login string) string { return "/person?" + url.Values{"login": {login}}.Encode() }

func pathOfAccount(account string) string {
	return "/person?" + url.Values{"account": {account}}.Encode()
}

// mailAddress is where the account's link or pass can be sent. It is empty unless the account is surely that of somebody who works here.
func (s subject) mailAddress() string {
	if s.Person == nil || s.Person.HasLeft() || s.Refusal != "" || s.HasOtherAccount || mail.CheckAddress(s.Person.Address) != nil {
		return ""
	}
	return s.Person.Address
}

func (d *Desk) findSubjectByLogin(ctx context.Context, login string) (subject, error) {
	if d.Directory == nil || len(login) > maxName {
		return subject{}, errNobody
	}
	person, err := d.Directory.Find(ctx, login)
	if why := directory.RefusalOf(err); why == directory.ErrUnknownPerson {
		return subject{}, errNobody
	} else if why != "" && !person.HasLeft() {
		return subject{}, badRequest("Nobody can sign in with this name, because " + string(why) + ".")
	} else if why == "" && err != nil {
		return subject{}, err
	}
	d.reportDirectoryChanges(ctx, person)

	s := subject{Person: &person}
	account, err := person.FindAccount(ctx, d.Keys.Verifier)
	if s.Refusal = directory.RefusalOf(err); s.Refusal != "" {
		account = person.Account // staff must be able to suspend it
	} else if err != nil {
		return subject{}, err
	}
	s.Account, err = d.Keys.Helpdesk.GetAccount(ctx, account)
	if wire.ProblemName(err) == "not-found" || s.Refusal == directory.ErrAccountTaken {
		s.Account, err = nil, nil
	}
	return s, err
}

func (d *Desk) findSubjectByAccount(ctx context.Context, account string) (subject, error) {
	if !wire.IsAccountName(account) {
		return subject{}, errNobody
	}
	a, err := d.Keys.Helpdesk.GetAccount(ctx, account)
	if slices.Contains([]string{"not-found", "invalid"}, wire.ProblemName(err)) {
		return subject{}, errNobody
	} else if err != nil || d.Directory == nil {
		return subject{Account: a}, err
	}
	person, err := d.Directory.FindOwner(ctx, a)
	if why := directory.RefusalOf(err); why != "" && !person.HasLeft() {
		return subject{Account: a, Refusal: why}, nil
	} else if why == "" && err != nil {
		return subject{}, err
	}
	if hasRevoked, _ := person.ReportChanges(ctx, d.Keys.Verifier, a); hasRevoked {
		if a, err = d.Keys.Helpdesk.GetAccount(ctx, account); err != nil {
			return subject{}, err
		}
	}

	s := subject{Person: &person, Account: a}
	s.HasOtherAccount, err = d.hasOtherAccount(ctx, person, a)
	if s.Refusal = directory.RefusalOf(err); s.Refusal != "" {
		return s, nil
	}
	return s, err
}

// reportDirectoryChanges brings a user's account up to date before staff see it. A failure must not hide the page.
func (d *Desk) reportDirectoryChanges(ctx context.Context, person directory.Person) {
	_, _ = person.FindAccountAndReport(ctx, d.Keys.Verifier)
}

func (d *Desk) hasOtherAccount(ctx context.Context, person directory.Person, a *wire.Account) (bool, error) {
	name, err := person.FindAccount(ctx, d.Keys.Verifier)
	if err != nil || name == a.Account {
		return false, err
	}
	own, err := d.Keys.Verifier.GetAccount(ctx, name) // the tenant may fold names
	if wire.ProblemName(err) == "not-found" {
		return true, nil
	}
	return err == nil && own.Account != a.Account, err
}

// addPasswordExpiry adds what OpenLDAP's entries don't show. It only logs errors, because staff must be able to go on.
func (d *Desk) addPasswordExpiry(ctx context.Context, s *subject) {
	if s.Person == nil || s.Person.Barred != "" {
		return
	}

	switch expiry, err := d.Directory.FindPasswordExpiry(ctx, *s.Person); {
	case err != nil:
		d.Log.Warn("the age of a password isn't checked", "login", s.Login(), "error", err)
	case expiry == directory.HasExpired:
		s.Person.Barred = directory.ErrPasswordExpired
	case expiry == directory.MayHaveExpired:
		s.PasswordMayHaveExpired = true
	}
}

// findLogin returns the name to show for an account, without asking the directory.
func (d *Desk) findLogin(ctx context.Context, account string) string {
	if a, err := d.Keys.Verifier.GetAccount(ctx, account); err == nil {
		return directory.LoginOf(a)
	}
	return account
}
