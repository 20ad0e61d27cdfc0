package health

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// noticeWarning is how long a notice may wait before that is reported.
const noticeWarning = 15 * time.Second

// waitingNotices describes the backlog of one webhook.
type waitingNotices struct {
	tenant string
	to     machine.Destination
	since  time.Time
	delay  node.DeliveryDelay
}

func findUndeliveredTo(to machine.Destination) func(*facts) []wire.Trouble {
	return func(f *facts) (all []wire.Trouble) {
		areCodes := to == machine.ToGateway
		for _, w := range f.waiting {
			t := f.explainBacklog(w)
			t.Subject, t.StopsSignIns, t.Severity = w.tenant, areCodes, severityName(areCodes)
			all = append(all, warnIf(w.to == to && f.now.Sub(w.since) > noticeWarning, t)...)
		}
		return all
	}
}

// explainBacklog names the step at which a webhook's notices are stuck.
func (f *facts) explainBacklog(w waitingNotices) (t wire.Trouble) {
	what := "notices to the front-end"
	if w.to == machine.ToGateway {
		what = "SMS or voice codes"
	}

	var cause string
	switch w.delay.Step {
	case node.PreparingStep:
		cause = "The leader, node " + f.node + ", is stuck preparing them with its TPM or HSM"
		t.Fix = "Repair that module. The receiver is not at fault."
	case node.ConnectingStep:
		cause = "The leader, node " + f.node + ", can't connect to the webhook"
		t.Fix = "Start the receiver, or repair DNS, the network or the receiver's certificate."
	case node.AnsweringStep:
		cause = "The webhook's receiver is slow, or refuses them"
		t.Fix = "Read the receiver's log. The portal waits for its mail server, and the SMS connector for its providers."
	case node.RecordingStep:
		cause = "The receiver accepts them, but the cluster is slow to record that"
		t.Fix = "Check the nodes' disks and network."
	default:
		cause = "Only the leader delivers them, and knows why"
		t.Fix = "Check the leader first, and then the receiver. The Tenants page of `strongroom console` names it."
	}
	if w.delay.Failure != "" {
		cause += ": " + w.delay.Failure
	}

	t.Text = fmt.Sprintf("tenant %s: its webhook has accepted no %s since %s. %s", w.tenant, what, formatTime(w.since), cause)
	return t
}

// findBlockedWebhooks reports the webhooks to which another node can deliver, and this one can't. If none can, the
// receiver is at fault.
func findBlockedWebhooks(f *facts) (all []wire.Trouble) {
	for _, blocked := range f.ownFitness().Blocked {
		isOpenElsewhere := f.hasMember(func(other *engine.Fitness) bool { return slices.Contains(other.Open, blocked.Name) })
		all = append(all, f.warnOfNodeIf(isOpenElsewhere, wire.Trouble{
			Subject: blocked.Name,
			Text:    fmt.Sprintf("it can't deliver to the webhook %s, although another node can: %s", blocked.Name, blocked.Reason),
			Fix:     "Remove that cause on this node, or in its firewall. Until then, it hands leadership over when notices wait.",
		})...)
	}
	return all
}
