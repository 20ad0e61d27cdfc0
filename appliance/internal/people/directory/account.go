package directory

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// FindAccount returns the name of the person's account, which may not exist yet. All connectors use it, so they agree on who somebody
// is. ChooseAccount has the rule, and its Refusal is returned.
func (p Person) FindAccount(ctx context.Context, cluster *client.Client) (string, error) {
	return p.findAccount(ctx, cluster, map[string]*wire.Account{})
}

// findAccount is FindAccount, and stores the accounts that it has read by their names.
func (p Person) findAccount(ctx context.Context, cluster *client.Client, read map[string]*wire.Account) (string, error) {
	var found Candidates
	for _, name := range p.spellings() {
		candidate, err := readCandidate(ctx, cluster, name, read)
		if err != nil {
			return "", err
		}
		if candidate != nil {
			found.UnderLogin = append(found.UnderLogin, *candidate)
		}
	}
	own, isTaken := p.chooseUnderLogin(found.UnderLogin)
	if p.ID == "" || own != nil && own.PersonID == p.ID { // most people
		return p.ChooseAccount(found)
	}
	byID, err := cluster.GetEligibility(ctx, wire.EligibilityQuery{Person: p.ID})
	switch {
	case err == nil:
		found.WithID = byID.Account
	case wire.ProblemName(err) != "not-found":
		return "", fmt.Errorf("looking for a person's account: %w", err)
	case isTaken:
		if found.NamedByID, err = readCandidate(ctx, cluster, p.ID, read); err != nil {
			return "", err
		}
	}
	return p.ChooseAccount(found)
}

// FindConfirmedAccount is FindAccountAndReport for those who check receipts. If the account has another name than the
// directory gives, a majority of the nodes has to agree. Otherwise one node could offer an account of its own, whose
// passkey gets a good receipt.
func (p Person) FindConfirmedAccount(ctx context.Context, cluster *client.Client) (string, error) {
	account, err := p.FindAccountAndReport(ctx, cluster)
	if err != nil || slices.Contains(p.spellings(), account) {
		return account, err
	}
	return cluster.AskMajority(ctx, func(ctx context.Context) (string, error) { return p.FindAccount(ctx, cluster) })
}

// readCandidate returns nil if there is no such account. Otherwise, it adds the account to read.
func readCandidate(
	ctx context.Context, cluster *client.Client, name string, read map[string]*wire.Account,
) (*Candidate, error) {
	a, err := cluster.GetAccount(ctx, name)
	if slices.Contains([]string{"not-found", "invalid"}, wire.ProblemName(err)) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("looking for a person's account: %w", err)
	}

	read[name] = a
	candidate := &Candidate{
		Name: name, Created: a.CreatedAt, // the name is ours, whatever the node says
		InUse: a.HadFactor || !a.SuspendedAt.IsZero() || slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return !k.Unused }),
	}
	if a.Person != nil {
		candidate.PersonID, candidate.Renamed = a.Person.ID, a.Person.Renamed
	}
	return candidate, nil
}

// CreateAccount creates the account that FindAccount has named, unless it exists, and gives it the person's id if it can get one. It
// needs the key of an enroller.
func (p Person) CreateAccount(ctx context.Context, cluster *client.Client, account string) (*wire.Account, error) {
	if p.ID != "" {
		owner := p.AsOwnerOf(account)
		a, err := cluster.PutAccount(client.WithIdempotencyKey(ctx, ""), account, wire.NewAccount{Person: &owner})
		if wire.ProblemName(err) != "person-fixed" {
			return a, err
		}
	}
	a, err := cluster.PutAccount(client.WithIdempotencyKey(ctx, ""), account, wire.NewAccount{})
	if err == nil && p.ID != "" && a.Person != nil && a.Person.ID != p.ID { // it has got that id since FindAccount
		return nil, ErrAccountTaken
	}
	return a, err
}

// accountsPerPage is the API's maximum.
const accountsPerPage = 2000

// FindOtherAccount returns an account besides this one that has one of the person's names, in any spelling; empty if there is none.
// An account with somebody else's id doesn't count. It needs the key of a front-end.
func (p Person) FindOtherAccount(ctx context.Context, cluster *client.Client, account string) (string, error) {
	names := []string{FoldName(account)}
	for _, alias := range p.Aliases {
		names = append(names, FoldName(alias))
	}
	slices.Sort(names)
	for _, folded := range slices.Compact(names) {
		if other, err := p.findFoldedName(ctx, cluster, folded, account); other != "" || err != nil {
			return other, err
		}
	}
	return "", nil
}

// findFoldedName returns an account, but not the excepted one, whose name folds to this.
func (p Person) findFoldedName(ctx context.Context, cluster *client.Client, folded, except string) (string, error) {
	for after := ""; ; {
		page, err := cluster.ListAccounts(ctx, wire.AccountQuery{After: after, Limit: accountsPerPage})
		if err != nil {
			return "", fmt.Errorf("looking for another spelling of a name: %w", err)
		}
		for _, row := range page.Accounts {
			isOthers := p.ID != "" && row.Person != nil && row.Person.ID != p.ID
			if row.Account != except && !isOthers && FoldName(row.Account) == folded {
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
