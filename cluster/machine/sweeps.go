package machine

import (
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

// Sweep is a background pass over all accounts of a tenant, which a change of its policy has started. The leader does
// it in small steps, because one command for a million accounts would hold up all others.
type Sweep struct {
	Tenant string       `cbor:"1,keyasint"`
	Kind   SweepKind    `cbor:"2,keyasint"`
	Begun  account.Time `cbor:"3,keyasint"` // tells it from an earlier one
}

// SweepKind says what a sweep does to each account.
type SweepKind uint8

// The kinds of background pass over a tenant's accounts.
const (
	InvalidSweep SweepKind = iota
	ManageSweep            // each account gets an account.Manage
	FoldSweep              // each account whose name isn't folded gets an Alias
)

func sweepKey(tenant string, kind SweepKind) string {
	return fmt.Sprintf("%s%s\x00%d", sweepPrefix, tenant, kind)
}

// Sweeps returns the unfinished background passes over tenants' accounts.
func (s State) Sweeps() (all []Sweep, err error) {
	err = scanRecords(s, sweepPrefix, func(_ string, w Sweep) { all = append(all, w) })
	return all, err
}

// Sweeping reports whether a tenant has an unfinished background pass of this kind over its accounts.
func (s State) Sweeping(tenant string, kind SweepKind) (bool, error) {
	raw, err := s.Get([]byte(sweepKey(tenant, kind)))
	return raw != nil, err
}

// updateSweeps begins the background passes over the tenant's accounts that a new policy needs, and ends those that it
// doesn't.
func (p *SetPolicy) updateSweeps(tx Tx, old *account.Policy, now account.Time) {
	keep := func(kind SweepKind, was, is bool) {
		if key := []byte(sweepKey(p.Tenant, kind)); is && !was {
			tx.Set(key, Encode(Sweep{p.Tenant, kind, now}))
		} else if was && !is {
			tx.Delete(key)
		}
	}
	keep(ManageSweep, old.Managed, p.Policy.Managed)
	keep(FoldSweep, old.FoldNames, p.Policy.FoldNames)
}

// SweepStep records the leader's progress in a background pass over a tenant's accounts.
type SweepStep struct {
	Sweep    Sweep   `cbor:"1,keyasint"`
	Aliases  []Alias `cbor:"2,keyasint,omitempty"`
	Finished bool    `cbor:"3,keyasint,omitempty"`
}

// Alias maps a folded (case-normalised) name to an account that was created before its tenant turned on FoldNames. An
// account keeps its name, because its seeds are bound to it. The state machine doesn't fold names itself: nodes with
// other Unicode tables would disagree. So whoever reads an alias checks it.
type Alias struct {
	Folded string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

// MaxAliases is the maximum number of aliases in a SweepStep.
const MaxAliases = 100

func (q *SweepStep) check(string) error {
	if strings.Contains(q.Sweep.Tenant, "\x00") || len(q.Aliases) > MaxAliases {
		return errors.New("a background update of a tenant's accounts has an invalid tenant name, or too many aliases")
	}
	return nil
}

func (q *SweepStep) decide(tx Tx, _ account.Time) (decision, error) {
	tenant := q.Sweep.Tenant
	result := decision{entryDraft: entryDraft{operation: "sweep-accounts", subject: tenant}, outcome: account.Ended}
	key := sweepKey(tenant, q.Sweep.Kind)
	running, found, err := readRecord[Sweep](tx, key)
	if err != nil || !found || running != q.Sweep {
		return result, err
	}

	var added []Alias
	for _, alias := range q.Aliases {
		record, errAccount := tx.Get(accountKey(tenant, alias.Name))
		taken, errAlias := State{tx}.Alias(tenant, alias.Folded)
		if err := errors.Join(errAccount, errAlias); err != nil {
			return result, err
		}
		if record != nil && taken == "" {
			added = append(added, alias)
		}
	}

	result.outcome, result.detail = account.Done, fmt.Sprintf("%d names folded, finished %t", len(added), q.Finished)
	result.write = func() {
		for _, alias := range added {
			tx.Set([]byte(aliasPrefix+tenant+"\x00"+alias.Folded), Encode(alias.Name))
			tx.Set([]byte(foldedPrefix+tenant+"\x00"+alias.Name), Encode(alias.Folded))
		}
		if q.Finished {
			tx.Delete([]byte(key))
		}
	}
	return result, nil
}

// FoldsNames reports whether a tenant's account names are case-insensitive (Policy.FoldNames). Each request asks that.
func (s State) FoldsNames(tenant string) (bool, error) {
	policy, err := s.SharedPolicy(tenant)
	return policy.FoldNames, err
}

// Alias reads the name of the account that a folded (case-normalised) name leads to; empty if there is no alias.
func (s State) Alias(tenant, folded string) (string, error) {
	return readOrZero[string](s, aliasPrefix+tenant+"\x00"+folded)
}

// isOtherSpellingOfAccount reports whether an unused name, with its ASCII letters in lower case, matches an account or
// an alias. Look-ups try the exact name first. So without this check, one node could create Alice with its own passkey,
// and sign in where the front-end means alice.
func (s State) isOtherSpellingOfAccount(tenant, name string) (bool, error) {
	folded := strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, name)
	alias, errAlias := s.Alias(tenant, folded)
	other, err := s.Account(tenant, folded)
	return alias != "" || other != nil && !other.Phantom, errors.Join(errAlias, err)
}

func prepareAliasErasure(tx Tx, tenant, name string) (erase func(), err error) {
	key := foldedPrefix + tenant + "\x00" + name
	folded, found, err := readRecord[string](tx, key)
	return func() {
		if found {
			tx.Delete([]byte(key))
			tx.Delete([]byte(aliasPrefix + tenant + "\x00" + folded))
		}
	}, err
}
