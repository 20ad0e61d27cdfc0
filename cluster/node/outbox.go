package node

import (
	"context"
	"time"

	"strongroom.internal/cluster/machine"
)

// Outbox is the delivery status of a tenant's notices for one destination.
type Outbox struct {
	Destination string
	Waiting     int
	Oldest      time.Time // of those that wait; zero: none waits
	Failure     string    // of the last try; only the leader knows it
}

// Outboxes returns the delivery status of a tenant's notices, and how many were dropped to make room.
func (n *Node) Outboxes(ctx context.Context, tenant string) (list []Outbox, lost uint64, err error) {
	if err := n.Sync(ctx); err != nil {
		return nil, 0, err
	}
	list, err = View(n, func(r machine.State) (list []Outbox, err error) {
		outbox, err := r.Outbox(tenant)
		if err != nil {
			return nil, err
		}
		lost = outbox.Lost
		for _, d := range machine.Destinations {
			oldest, err := r.OldestPending(tenant, d)
			if err != nil {
				return nil, err
			}
			list = append(list, Outbox{
				Destination: d.String(), Waiting: int(outbox.Waiting[d]), Oldest: Moment(oldest.Notice.Time),
			})
		}
		return list, nil
	})
	for i := range list {
		list[i].Failure = n.delivery.lastFailureText(webhookKey{tenant, machine.Destinations[i]})
	}
	return list, lost, err
}

// lastFailureText returns the last failure of a webhook; empty if a notice was taken since.
func (d *deliveryState) lastFailureText(h webhookKey) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.lastFailure[h]; err != nil {
		return err.Error()
	}
	return ""
}

func (n *Node) outboxTotals() (waiting int, lost uint64, err error) {
	waiting, err = View(n, func(r machine.State) (waiting int, err error) {
		err = r.Outboxes(func(_ string, o machine.Outbox) {
			for _, waits := range o.Waiting {
				waiting += int(waits)
			}
			lost += o.Lost
		})
		return waiting, err
	})
	return waiting, lost, err
}
