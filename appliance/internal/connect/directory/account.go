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

// FindAccount returns the name of the person's account. All connectors use it, so they agree on who somebody is. If accounts are in use
// under several spellings, it is the oldest: a later one may have been enrolled with a stolen password. Most people have one spelling,
// and then the cluster isn't asked.
func (p Person) FindAccount(ctx context.Context, cluster *client.Client) (string, error) {
	if len(p.OtherSpellings) == 0 {
		return p.Account, nil
	}
	var best *wire.Account
	for _, name := range append([]string{p.Account}, p.OtherSpellings...) {
		account, err := cluster.GetAccount(ctx, name)
		if problem, is := errors.AsType[*wire.Problem](err); is && (problem.Named("not-found") || problem.Named("invalid")) {
			continue
		} else if err != nil {
			return "", fmt.Errorf("looking for a person's account: %w", err)
		}
		if best == nil || isInUse(account) && (!isInUse(best) || account.CreatedAt.Before(best.CreatedAt)) {
			account.Account, best = name, account // the name is ours, whatever the node says
		}
	}
	if best == nil {
		return p.Account, nil
	}
	return best.Account, nil
}

// isInUse is false for an account in which somebody has at most begun to enrol. A suspension counts: closing one account must not
// open another.
func isInUse(a *wire.Account) bool {
	return a.HadFactor || !a.SuspendedAt.IsZero() || slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return !k.Unused })
}

// accountsPerPage is the API's maximum.
const accountsPerPage = 2000

// FindOtherAccount returns an account besides this one that has one of the person's names, in any spelling; empty if there is none.
// It needs the key of a front-end.
func (p Person) FindOtherAccount(ctx context.Context, cluster *client.Client, account string) (string, error) {
	names := []string{FoldName(account)}
	for _, alias := range p.Aliases {
		names = append(names, FoldName(alias))
	}
	slices.Sort(names)
	for _, folded := range slices.Compact(names) {
		if other, err := findFoldedName(ctx, cluster, folded, account); other != "" || err != nil {
			return other, err
		}
	}
	return "", nil
}

// findFoldedName returns an account, but not the excepted one, whose name folds to this.
func findFoldedName(ctx context.Context, cluster *client.Client, folded, except string) (string, error) {
	for after := ""; ; {
		page, err := cluster.ListAccounts(ctx, wire.AccountQuery{After: after, Limit: accountsPerPage})
		if err != nil {
			return "", fmt.Errorf("looking for another spelling of a name: %w", err)
		}
		for _, row := range page.Accounts {
			if row.Account != except && FoldName(row.Account) == folded {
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
		if last := start + string(unicode.MaxRune); len(last) <= wire.MaxAccountName {
			return max(cursor, last)
		}
		break
	}
	return cursor
}
