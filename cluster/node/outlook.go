package node

import (
	"errors"
	"time"

	"strongroom.internal/cluster/machine"
)

// Outlook has the values with which monitoring warns of coming failures. A zero time means that there is no such thing.
type Outlook struct {
	CertificateEnds time.Time // of this node
	KeyEnds         time.Time // the first key of a client that has to be renewed; in the past if it has expired
	AdmissionEnds   time.Time // the first end date of a client's admission; likewise
	OldestNotice    time.Time // of those that wait to be delivered
	Locked          int64     // accounts that refused attempts when they were counted last
}

// Outlook reads this node's state, without asking the others.
func (n *Node) Outlook() (Outlook, error) {
	n.census.wanted.Store(true)
	return View(n, func(s machine.State) (Outlook, error) {
		o := Outlook{Locked: n.census.locked.Load()}
		if ends := n.certificateEnds.Load(); ends != nil {
			o.CertificateEnds = *ends
		}
		clients, err := s.Clients()
		for _, c := range clients {
			state, err := s.ClientState(&c, n.Time())
			if err != nil {
				return o, err
			}
			if state == machine.ClientSuspended || state == machine.ClientReplaced || state.Expired() && !c.InUse() {
				continue
			}
			if c.RenewUntil != machine.NoAdmissionEnd {
				keepEarlier(&o.AdmissionEnds, Moment(c.RenewUntil))
			}
			if c.Ends < c.RenewUntil {
				keepEarlier(&o.KeyEnds, Moment(c.Ends))
			}
		}
		err = errors.Join(err, s.Pending(func(_ string, _ machine.Destination, first machine.Numbered) bool {
			keepEarlier(&o.OldestNotice, Moment(first.Notice.Time))
			return false
		}))
		return o, err
	})
}

func keepEarlier(kept *time.Time, other time.Time) {
	if kept.IsZero() || other.Before(*kept) {
		*kept = other
	}
}
