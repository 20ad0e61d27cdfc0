package connect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
)

// AccountKind has accounts with the same credentials, as far as they decide a sign-in.
type AccountKind struct {
	Summary *wire.Account
	// WaiverIDs has the logins of their owners, each with its name in enrol_accounts if it can be listed there.
	WaiverIDs map[string]string
}

// SurveyAccounts reads all accounts of a tenant. It needs a key that lists them.
func SurveyAccounts(ctx context.Context, cluster *client.Client) ([]AccountKind, error) {
	const accountsPerPage, concurrentReads = 2000, 8
	var mu sync.Mutex
	kinds := map[string]AccountKind{}

	addAccount := func(ctx context.Context, row wire.AccountRow) error {
		account, err := cluster.GetAccount(ctx, row.Account)
		if problem, is := errors.AsType[*wire.Problem](err); is && problem.Named("not-found") {
			return nil // it was erased just now
		} else if err != nil {
			return err
		}
		summary := access.SummariseAccount(account)
		key, err := json.Marshal(summary)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		if kinds[string(key)].Summary == nil {
			kinds[string(key)] = AccountKind{Summary: summary, WaiverIDs: map[string]string{}}
		}
		login := cmp.Or(row.Person, &wire.Person{Login: row.Account}).Login
		kinds[string(key)].WaiverIDs[login] = row.WaiverID
		return nil
	}

	for query := (wire.AccountQuery{Limit: accountsPerPage}); ; {
		page, err := cluster.ListAccounts(ctx, query)
		if err != nil {
			return nil, err
		}

		reads, ctx := errgroup.WithContext(ctx)
		reads.SetLimit(concurrentReads)
		for _, row := range page.Accounts {
			if !row.Suspended { // a leaver's login may be somebody else's by now
				reads.Go(func() error { return addAccount(ctx, row) })
			}
		}
		if err := reads.Wait(); err != nil {
			return nil, err
		}
		if query.After = page.Next; query.After == "" {
			return slices.AppendSeq([]AccountKind{}, maps.Values(kinds)), nil
		}
	}
}
