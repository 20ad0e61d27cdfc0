package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/directory"
)

// readClientNameRules returns the settings for names in the client's configuration.
func (o *connection) readClientNameRules() (typed.NameRules, error) {
	path := o.findClientConfigFile()
	if path == "" {
		return typed.NameRules{}, nil
	}
	return connect.ReadClientNameRules(path)
}

// readClientDirectory returns the directory of the client's configuration, or nil if it has no table [ldap].
func (o *connection) readClientDirectory() (*directory.Directory, error) {
	path := o.findClientConfigFile()
	if path == "" {
		return nil, nil
	}
	return connect.ReadClientDirectory(path)
}

// takesAccount reports whether the first argument of a command is an account.
func takesAccount(c *cobra.Command) bool {
	words := strings.Fields(c.Use)
	return len(words) > 1 && strings.Trim(words[1], "[].") == "ACCOUNT"
}

// replaceLoginInArgs does what --by-login says to the arguments of a command.
func (o *connection) replaceLoginInArgs(ctx context.Context, c *cobra.Command, cluster *client.Client, args []string) error {
	if !o.byLogin {
		return nil
	}
	if !takesAccount(c) || len(args) == 0 {
		return usageError(c, errors.New("--by-login is for commands that name an account"))
	}
	rows := rowsFromAccountArgs(args[:1])
	err := o.replaceLoginsInRows(ctx, cluster, rows)
	args[0] = rows[0].Account
	return err
}

// replaceLoginsInRows changes all rows before any work begins, so that a wrong login stops the command while nothing has changed.
func (o *connection) replaceLoginsInRows(ctx context.Context, cluster *client.Client, rows []bulk.Name) error {
	people, err := o.readClientDirectory()
	if err != nil {
		return err
	}
	for i, row := range rows {
		const rowsPerReport = 200
		if i > 0 && i%rowsPerReport == 0 {
			o.Say("looking logins up: %d of %d", i, len(rows))
		}
		account, err := o.findAccountByLogin(ctx, cluster, people, row.Account)
		if err != nil {
			return fmt.Errorf("the login %+q: %w", row.Account, err)
		}
		if account != row.Account {
			o.Say("%+q has the account %+q", row.Account, account)
		}
		rows[i].Account = account
	}
	return nil
}

// findAccountByLogin asks the directory if there is one. Otherwise, and for people who are deleted there, it goes by the logins that
// accounts have stored.
func (o *connection) findAccountByLogin(ctx context.Context, cluster *client.Client, people *directory.Directory, login string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	if people != nil {
		person, err := people.Find(ctx, login)
		switch {
		case err == nil || person.HasLeft():
			return person.FindAccount(ctx, cluster)
		case !errors.Is(err, directory.ErrUnknownPerson):
			return "", fmt.Errorf("ldap: %s", err.Error()) // a TLS or network error would get the advice that is meant for nodes
		}
	}
	var rows []wire.AccountRow
	for query := (wire.AccountQuery{Login: login, Limit: maxAccountsPerPage}); ; {
		page, err := cluster.ListAccounts(ctx, query)
		if err != nil {
			return "", err
		}
		if rows, query.After = append(rows, page.Accounts...), page.Next; page.Next == "" {
			return chooseAccountOfLogin(rows, login)
		}
	}
}

// findOwnerByLogin is findAccountByLogin for somebody who is to get a factor. So a directory has the last word, and refuses leavers.
func (o *connection) findOwnerByLogin(ctx context.Context, cluster *client.Client, people *directory.Directory, login string) (bulk.Owner, error) {
	if people == nil {
		account, err := o.findAccountByLogin(ctx, cluster, nil, login)
		return bulk.Owner{Account: account}, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	person, err := people.Find(ctx, login)
	if isRefusalOfDirectory(err) {
		return bulk.Owner{}, term.WithExit(term.ExitRefused, err)
	} else if err != nil {
		return bulk.Owner{}, fmt.Errorf("ldap: %s", err.Error())
	}
	account, err := person.FindAccount(ctx, cluster)
	if isRefusalOfDirectory(err) {
		return bulk.Owner{}, term.WithExit(term.ExitRefused, err)
	}
	createAccount := func(ctx context.Context) error {
		_, err := person.CreateAccount(ctx, cluster, account)
		return err
	}
	return bulk.Owner{Account: account, CreateAccount: createAccount}, err
}

func isRefusalOfDirectory(err error) bool {
	_, isRefusal := errors.AsType[directory.Refusal](err)
	return isRefusal
}

const maxAccountsPerPage = 2000

// chooseAccountOfLogin leaves out an account that has only kept the name after a rename. It prefers a newcomer to a leaver.
func chooseAccountOfLogin(rows []wire.AccountRow, login string) (string, error) {
	rows = slices.DeleteFunc(rows, func(row wire.AccountRow) bool {
		return row.Person != nil && row.Person.Login != "" && !strings.EqualFold(row.Person.Login, login)
	})
	hasLeft := func(row wire.AccountRow) bool { return row.Directory != nil && !row.Directory.SuspendedAt.IsZero() }
	if present := slices.DeleteFunc(slices.Clone(rows), hasLeft); len(present) > 0 {
		rows = present
	}
	switch len(rows) {
	case 0:
		return "", term.WithExit(term.ExitRefused, errors.New("no account has this login"))
	case 1:
		return rows[0].Account, nil
	}
	return "", term.WithExit(term.ExitRefused, fmt.Errorf("%d accounts have this login: see `strongroom account list "+
		"--login`, and name one of them", len(rows)))
}
