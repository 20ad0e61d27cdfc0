package access

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Gate keeps a tenant's rules, and decides by them. It is safe for concurrent use.
type Gate struct {
	Cluster      *client.Client
	Directory    *directory.Directory // nil: nobody's groups are known
	StripDomains []string             // that people may type with their names

	list atomic.Pointer[wire.AccessRules]
}

// Request is somebody who wants to sign in.
type Request struct {
	Application Application
	Person      directory.Person // the zero value if no directory knows them
	Address     netip.Addr       // invalid: unknown
	// ChangesAccount says that they enrol or change their password on the way. The rules of "My account" then hold too.
	ChangesAccount bool
	// Standings are the person's in all deciding groups, if the caller has them. Nil: the directory is asked.
	Standings map[string]directory.Standing
	// IsRefusalLogged tells Admit that an earlier request of the same sign-in was refused already.
	IsRefusalLogged bool
}

var noRules = &wire.AccessRules{Version: wire.NoRules}

// KnownRules returns the list that was read last. It may be old: the cluster says so when it gets a decision. Don't change it.
func (g *Gate) KnownRules() *wire.AccessRules {
	if list := g.list.Load(); list != nil {
		return list
	}
	return noRules
}

// FetchRules returns the present list. Unless that has changed, it reads only its version.
func (g *Gate) FetchRules(ctx context.Context) (*wire.AccessRules, error) {
	query, known := wire.EligibilityQuery{Platform: "none"}, g.KnownRules()
	answer, err := g.Cluster.GetEligibility(ctx, query)
	if err == nil && answer.Access != nil {
		if answer.Access.Version == known.Version && answer.Access.BindsCaller == known.BindsCaller {
			return known, nil
		}
		query.Rules = true
		answer, err = g.Cluster.GetEligibility(ctx, query)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the access rules: %w", err)
	}
	if g.list.Store(answer.Access); answer.Access == nil {
		return noRules, nil
	}
	return answer.Access, nil
}

// FindRulesOf returns the list that an account's answer names. It asks the cluster only for a new one, or without an account.
func (g *Gate) FindRulesOf(ctx context.Context, a *wire.Account) (*wire.AccessRules, error) {
	if known := g.KnownRules(); a != nil && cmp.Or(a.RulesVersion, wire.NoRules) == known.Version {
		return known, nil
	}
	return g.FetchRules(ctx)
}

// Decide applies a list and the application's own groups. After an error, the directory couldn't be asked, and nothing is decided.
func (g *Gate) Decide(ctx context.Context, list *wire.AccessRules, r Request) (Decision, error) {
	d, err := g.decideForApplication(ctx, list, r)
	if err != nil || !r.ChangesAccount || r.Application.Name == wire.MyAccount {
		return d, err
	}

	r.Application = Application{Name: wire.MyAccount, IgnoresAddress: r.Application.IgnoresAddress}
	ofAccount, err := g.decideForApplication(ctx, list, r)
	if err != nil {
		return Decision{}, err
	}
	ofAccount.IsOfAccountChange = ofAccount.Cause != NotRefused
	d.Refusal = cmp.Or(d.Refusal, ofAccount.Refusal)
	for _, step := range ofAccount.Steps {
		if step.Match != NoMatch && !slices.Contains(d.ListRuleNames(), step.Rule.Name) {
			d.Steps = append(d.Steps, step)
		}
	}
	return d, nil
}

func (g *Gate) decideForApplication(ctx context.Context, list *wire.AccessRules, r Request) (Decision, error) {
	f := r.newFacts()
	f.standings = r.Standings
	if f.standings == nil && g.Directory != nil && r.Person.DN != "" {
		standings, err := g.Directory.FindStandings(ctx, r.Person, listDecidingGroups(list, f), ListMayBeEmpty(list)...)
		if err != nil {
			return Decision{}, err
		}
		f.standings = standings
	}

	d := decide(list, f)
	if d.Cause == NotRefused && r.Application.CheckGroupList != nil && g.Directory != nil {
		if err := g.Directory.CompleteGroups(ctx, &r.Person); err != nil {
			return Decision{}, err
		}
		if err := r.Application.CheckGroupList(r); err != nil {
			d.Refusal = Refusal{Cause: BrokenGroup, Reason: err.Error()}
		}
	}
	return d, nil
}

// newFacts returns what is known without a directory.
func (r Request) newFacts() facts {
	f := facts{application: r.Application}
	if !r.Application.IgnoresAddress && !r.Address.IsUnspecified() {
		f.address = r.Address.Unmap().WithZone("")
	}
	return f
}

type addressContext struct{}

// WithAddress notes the address of a web request's sender, if it is known well enough for rules.
func WithAddress(ctx context.Context, address netip.Addr) context.Context {
	return context.WithValue(ctx, addressContext{}, address)
}

// AddressOf returns the address of WithAddress; an invalid one without it.
func AddressOf(ctx context.Context) netip.Addr {
	address, _ := ctx.Value(addressContext{}).(netip.Addr)
	return address
}

// FindAccount returns the account of somebody who signs in under a name. With a directory, it also returns their entry,
// and its error can be a directory.Refusal.
func (g *Gate) FindAccount(ctx context.Context, name string, rules typed.NameRules) (directory.Person, string, error) {
	if g.Directory == nil {
		return directory.Person{}, rules.AccountOf(name), nil
	}
	return g.Directory.FindForSignIn(ctx, g.Cluster, name, rules.StripDomains...)
}
