package node

import (
	"context"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/machine"
)

// Counts are the accounts of a tenant when they were counted last.
type Counts struct {
	At                                            time.Time
	Total, NoFactor, NeverUsed, Locked, Suspended int64
}

// accountCensus is what this node has found when it last read all accounts.
type accountCensus struct {
	wanted  atomic.Bool  // somebody has asked for it since then
	locked  atomic.Int64 // with phantoms, or the metric would tell which names are accounts
	tenants atomic.Pointer[map[string]Counts]
	next    time.Time // of countAccounts's goroutine alone
}

// Counts returns the last counts of a tenant, and asks for new ones. found is false until the first are there.
func (n *Node) Counts(tenant string) (c Counts, found bool) {
	n.census.wanted.Store(true)
	if all := n.census.tenants.Load(); all != nil {
		c, found = (*all)[tenant]
	}
	return c, found
}

// countAccounts reads all accounts. So it runs only while somebody asks, and takes a hundredth of a core at most.
func (n *Node) countAccounts(ctx context.Context) error {
	if time.Now().Before(n.census.next) || !n.census.wanted.Swap(false) {
		return nil
	}
	began := time.Now()
	defer func() { n.census.next = time.Now().Add(100 * time.Since(began)) }()
	tenants, err := View(n, machine.State.Tenants)
	if err != nil {
		return err
	}
	all, locked, now := make(map[string]Counts, len(tenants)), int64(0), n.Time()
	for _, tenant := range tenants {
		c := Counts{At: Moment(now)}
		if err := n.forEachAccount(ctx, tenant, func(_ machine.State, a machine.Listed) bool {
			x := a.State.Summary(now)
			if locked += oneIf(x.Locked); !a.State.Phantom {
				c.Total++
				c.NoFactor += oneIf(!x.Factor)
				c.NeverUsed += oneIf(x.Used == 0)
				c.Locked += oneIf(x.Locked)
				c.Suspended += oneIf(x.Suspended)
			}
			return true
		}); err != nil {
			return err
		}
		all[tenant] = c
	}
	n.census.locked.Store(locked)
	n.census.tenants.Store(&all)
	return nil
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
