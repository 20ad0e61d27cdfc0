package node

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/cluster/machine"
)

const (
	// noticeExpiryInterval is how often the leader reads all pending notices to find the expired ones.
	noticeExpiryInterval = 30 * time.Second
	// expiredNoticesPerCommand is how many of them one command removes.
	expiredNoticesPerCommand = 500
)

// removeExpiredNotices has the leader remove the pending notices that nobody needs any more. Delivery doesn't reach
// them while an earlier notice of their account keeps failing.
func (n *Node) removeExpiredNotices(ctx context.Context) error {
	isDue := n.Now().Round(0).Sub(n.noticesExpiredAt).Abs() >= noticeExpiryInterval
	if !isDue || !n.isLeader() || n.OnTime() != nil {
		return nil
	}
	n.noticesExpiredAt = n.Now()

	now, expired := n.Time(), map[webhookKey][]uint64{}
	_, err := View(n, func(s machine.State) (any, error) {
		return nil, s.Pending(func(tenant string, to machine.Destination, pending machine.Numbered) bool {
			if webhook := (webhookKey{tenant, to}); pending.Notice.HasExpired(now) {
				expired[webhook] = append(expired[webhook], pending.Number)
			}
			return true
		})
	})
	if err != nil {
		return err
	}

	for webhook, numbers := range expired {
		for part := range slices.Chunk(numbers, expiredNoticesPerCommand) {
			if err := n.removeNotices(ctx, webhook, part); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeNotices takes pending notices out of the outbox, and waits until this node has applied that.
func (n *Node) removeNotices(ctx context.Context, webhook webhookKey, numbers []uint64) error {
	cmd := machine.NoticeCommand{
		Time: n.Time(), Node: n.NodeID,
		Delivered: &machine.Delivered{Tenant: webhook.tenant, Destination: webhook.to, Numbers: numbers},
	}
	committed, err := n.proposeEncoded(ctx, cmd.Encode())
	if err != nil {
		return err
	}
	return n.Engine.WaitApplied(ctx, committed.Position)
}
