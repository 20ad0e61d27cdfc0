package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/term"
)

// Owner is the person whom a login in a file names.
type Owner struct {
	Account string // may not exist yet
	// CreateAccount creates that account with the person's id, unless it exists. It may be nil.
	CreateAccount func(context.Context) error
}

// FindOwner looks a login up. An error with the exit code term.ExitRefused is about this login alone. Any other ends the import.
type FindOwner func(ctx context.Context, cluster *client.Client, login string) (Owner, error)

// logins turns the logins of a file into accounts. A nil *logins takes each name for that of an account.
type logins struct {
	findOwner func(login string) (Owner, error)
	accounts  map[string]string // by login
	owners    map[string]Owner  // by account
	failure   error             // why the rest of the file wasn't looked up
}

// prepareLogins returns nil without --by-login.
func (i *FileImport) prepareLogins(ctx context.Context, cluster *client.Client) *logins {
	if i.FindOwner == nil {
		return nil
	}
	lookups := 0
	findOwner := func(login string) (Owner, error) {
		const lookupsPerReport = 200
		if lookups++; lookups%lookupsPerReport == 0 {
			i.Say("looking logins up: %d so far", lookups)
		}
		return i.FindOwner(ctx, cluster, login)
	}
	return &logins{findOwner: findOwner, accounts: map[string]string{}, owners: map[string]Owner{}}
}

// findAccount returns the login itself with an error, so that the report can name it.
func (l *logins) findAccount(login string) (string, error) {
	switch {
	case l == nil:
		return login, nil
	case l.failure != nil:
		return login, errors.New("this row's login wasn't looked up, because an earlier lookup failed")
	case l.accounts[login] != "":
		return l.accounts[login], nil
	}
	owner, err := l.findOwner(login)
	if err != nil {
		if term.ExitCode(err) != term.ExitRefused {
			l.failure = fmt.Errorf("looking a login up: %w", err)
		}
		return login, fmt.Errorf("finding the account for its login: %w", err)
	}
	l.accounts[login], l.owners[owner.Account] = owner.Account, owner
	return owner.Account, nil
}

// warnOfLoginsAsAccounts is for a file that names people as ann@acme.example, ACME\ann or Ann. Connectors with a directory look
// under the person's login, so a token in a new account of that name would sign nobody in.
func (i *FileImport) warnOfLoginsAsAccounts(rows []*Row) {
	mayDiffer := func(r *Row) bool {
		return r.hasNoAccount && (strings.ContainsAny(r.Account, `@\`) || r.Account != strings.ToLower(r.Account))
	}
	if i.FindOwner == nil && slices.ContainsFunc(rows, mayDiffer) {
		i.Say("warning: some names have a domain or capitals, and no account. If people sign in through a directory, give --by-login and a " +
			"--client-config with [ldap]. Otherwise, their sign-ins may look for other accounts than these")
	}
}
