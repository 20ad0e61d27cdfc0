package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/machine"
)

// Leftovers are the credentials that still depend on keys from before a rotation, when they were counted last.
type Leftovers struct {
	At        time.Time
	OldPepper int64            // see account.State.CountSecretsBelow
	Exposed   map[string]int64 // by tenant, if it has any: see account.State.ExposedCredentials

	version uint32 // of the keys that were active
}

type leftoverCensus struct {
	wanted atomic.Bool // somebody has asked for it since it was counted
	last   atomic.Pointer[Leftovers]
	next   time.Time // of countLeftovers's goroutine alone
}

// Leftovers returns the last counts, and asks for new ones. It is the zero value until the first are there.
func (n *Node) Leftovers() Leftovers {
	n.leftovers.wanted.Store(true)
	if last := n.leftovers.last.Load(); last != nil {
		return *last
	}
	return Leftovers{}
}

// countLeftovers reads all accounts: after each rotation, every hour, and when somebody asks. It takes a hundredth of a core at most.
func (n *Node) countLeftovers(ctx context.Context) error {
	rotation, err := n.newestState().Rotation()
	if err != nil || rotation.Version == 0 {
		return err
	}
	if last := n.leftovers.last.Load(); last != nil && last.version == rotation.Version {
		if time.Now().Before(n.leftovers.next) || !n.leftovers.wanted.Swap(false) && n.Now().Sub(last.At).Abs() < time.Hour {
			return nil
		}
	}
	began := time.Now()
	until, errUntil := View(n, machine.State.ExposedUntil)
	tenants, errTenants := View(n, machine.State.Tenants)
	if err := errors.Join(errUntil, errTenants); err != nil {
		return err
	}
	counts := &Leftovers{At: Moment(n.Time()), Exposed: map[string]int64{}, version: rotation.Version}
	for _, tenant := range tenants {
		if err := n.forEachAccount(ctx, tenant, func(_ machine.State, a machine.Listed) bool {
			counts.OldPepper += int64(a.State.CountSecretsBelow(rotation.Version))
			if exposed := len(a.State.ExposedCredentials(until)); exposed > 0 {
				counts.Exposed[tenant] += int64(exposed)
			}
			return true
		}); err != nil {
			return err
		}
	}
	n.leftovers.last.Store(counts)
	n.leftovers.next = time.Now().Add(100 * time.Since(began))
	return nil
}
