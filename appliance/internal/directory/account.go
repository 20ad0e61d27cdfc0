package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// FindAccount returns the name of the person's account. All connectors use it, so they agree on who somebody is. If accounts exist
// under several spellings, it is the first one that is in use, and the directory's own spelling comes first. Most people have one
// spelling, and then the cluster isn't asked.
func (p Person) FindAccount(ctx context.Context, cluster *client.Client) (string, error) {
	if len(p.OtherSpellings) == 0 {
		return p.Account, nil
	}
	var existing []string
	for _, name := range append([]string{p.Account}, p.OtherSpellings...) {
		account, err := cluster.GetAccount(ctx, name)
		switch problem, _ := errors.AsType[*wire.Problem](err); {
		case err == nil && isInUse(account):
			return name, nil
		case err == nil:
			existing = append(existing, name)
		case problem == nil || !problem.Named("not-found") && !problem.Named("invalid"):
			return "", fmt.Errorf("looking for a person's account: %w", err)
		}
	}
	return append(existing, p.Account)[0], nil
}

// isInUse is false for an account in which somebody has at most begun to enrol. A suspension counts: closing one account must not
// open another.
func isInUse(a *wire.Account) bool {
	return a.HadFactor || !a.SuspendedAt.IsZero() || slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return !k.Unused })
}

// accountsPerPage is the API's maximum.
const accountsPerPage = 2000

// FindTwinAccount returns an account of the tenant whose name is another spelling of this one; empty if there is none. It needs the
// key of a front-end.
func FindTwinAccount(ctx context.Context, cluster *client.Client, account string) (twin string, err error) {
	folded := FoldName(account)
	for after := ""; ; {
		page, err := cluster.ListAccounts(ctx, wire.AccountQuery{After: after, Limit: accountsPerPage})
		if err != nil {
			return "", fmt.Errorf("looking for another spelling of a name: %w", err)
		}
		for _, row := range page.Accounts {
			if row.Account != account && FoldName(row.Account) == folded {
				return row.Account, nil
			}
		}
		if page.Next == "" {
			return "", nil
		}
		after = skipOtherNames(page.Next, folded)
	}
}

// skipOtherNames moves a cursor past all names that start as it does, if none of them can fold to this name. So a tenant with a
// million accounts takes some dozens of pages.
func skipOtherNames(cursor, folded string) string {
	for i, letter := range cursor {
		start := cursor[:i+utf8.RuneLen(letter)]
		if strings.HasPrefix(folded, FoldName(start)) {
			continue
		}
		if last := start + string(unicode.MaxRune); len(last) <= maxAccount {
			return max(cursor, last)
		}
		break
	}
	return cursor
}
