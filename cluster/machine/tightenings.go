package machine

import (
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
)

var decodedTightenings memo.Memo[account.Tightenings]

func (s State) readTightenings(tenant string) (account.Tightenings, error) {
	raw, err := s.Get([]byte(tighteningsPrefix + tenant))
	if err != nil || raw == nil {
		return account.Tightenings{}, err
	}
	return decodeCached(&decodedTightenings, raw)
}

// prepareTightenings returns a function that counts this change of policy in the tenant's account.Tightenings, if the
// new policy refuses a kind of proof that the old one allowed. The count keeps ended sessions from becoming valid again
// when the policy is relaxed later.
func (p *SetPolicy) prepareTightenings(tx Tx, old *account.Policy) (write func(), _ error) {
	isCounted, err := State{tx}.AtLeast(account.LevelTightenings)
	if err != nil {
		return nil, err
	}
	endsRecoveries, err := State{tx}.AtLeast(account.LevelContainment)
	if err != nil {
		return nil, err
	}

	before, err := State{tx}.readTightenings(p.Tenant)
	return func() {
		after := before.CountChange(old, &p.Policy)
		if endsRecoveries && old.Recovery.Allow && !p.Policy.Recovery.Allow {
			after.Recoveries++
		}
		if isCounted && after != before {
			tx.Set([]byte(tighteningsPrefix+p.Tenant), Encode(after))
		}
	}, err
}
