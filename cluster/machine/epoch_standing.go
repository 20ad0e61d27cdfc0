package machine

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// Standing is the part of the state that a node needs to fence off replaced nodes after a restore: to check a
// StopNotice that it receives, and to send its own.
type Standing struct {
	Cluster string        `cbor:"1,keyasint"`
	Epoch   account.Epoch `cbor:"2,keyasint"`
	Roster  Roster        `cbor:"3,keyasint"`
	Members []Peer        `cbor:"4,keyasint,omitempty"`

	// Resumed has the restores whose stop operators have undone.
	Resumed          []EpochID `cbor:"5,keyasint,omitempty"`
	CanRecordResumes bool      `cbor:"6,keyasint,omitempty"`

	// Former are the nodes that restores have replaced, and Notice stops them. It lacks its signature until StopFormer.
	Former []Peer      `cbor:"7,keyasint,omitempty"`
	Notice *StopNotice `cbor:"8,keyasint,omitempty"`

	// Uptime is zero before the first Timestamp, because earlier releases can't read a stored Standing that has it.
	Uptime Uptime `cbor:"9,keyasint,omitzero"`
}

// StopNotice proves to former members that the cluster was restored without them, and that they must stop. Anybody may
// pass it on.
type StopNotice struct {
	Order     []byte   `cbor:"1,keyasint"`           // the Proposal, with the operators' signatures
	Changes   [][]byte `cbor:"2,keyasint,omitempty"` // of the operators before it, for Roster.FollowChanges
	Signature []byte   `cbor:"3,keyasint,omitempty"` // StopFormer.Signature
}

// ReadOrder decodes the operators' proposal for the restore that the notice announces, and returns it with its id. It
// checks no signature.
func (n *StopNotice) ReadOrder(cluster string) (order Proposal, id EpochID, err error) {
	if err = Decode(n.Order, &order); err == nil {
		id, err = NewEpochID(cluster, &order)
	}
	if err != nil {
		return order, id, fmt.Errorf("reading the signed approval of the restore: %w", err)
	}
	return order, id, nil
}

// Standing returns what a node needs to send and check the notices that stop replaced nodes after a restore.
func (s State) Standing() (own Standing, err error) {
	info, _, err := s.Cluster()
	if err != nil {
		return own, err
	}
	own.Cluster = info.ID
	if own.Epoch, err = s.Epoch(); err != nil {
		return own, err
	}
	if own.Roster, _, err = s.Roster(); err != nil {
		return own, err
	}

	members, err := s.Members()
	if err != nil {
		return own, err
	}
	for _, member := range members {
		if !member.Retired {
			own.Members = append(own.Members, Peer{ID: member.ID, Address: member.ClusterAddr})
		}
	}

	if own.Resumed, err = readOrZero[[]EpochID](s, resumedRecord); err != nil {
		return own, err
	}
	if own.CanRecordResumes, err = s.AtLeast(levelResumeFormer); err != nil {
		return own, err
	}

	if own.Uptime, err = readOrZero[Uptime](s, uptimeRecord); err != nil {
		return own, err
	}

	former, order, found, err := s.readFormerMembers()
	if err != nil || !found {
		return own, err
	}
	own.Former, own.Notice = former.Peers, &StopNotice{Order: Encode(order), Signature: former.Signature}
	err = scanRecords(s, orderPrefix+"roster/", func(_ string, change Proposal) {
		if change.Roster < order.Roster {
			own.Notice.Changes = append(own.Notice.Changes, Encode(change))
		}
	})
	return own, err
}

// HasMember reports whether a node is a member.
func (own *Standing) HasMember(node string) bool {
	return slices.ContainsFunc(own.Members, func(p Peer) bool { return p.ID == node })
}

// CheckStop returns nil if the notice proves that the cluster was restored without this node. Otherwise, the error says
// why the notice doesn't count. Uptime.CheckRestore then decides whether the node stops.
func (own *Standing) CheckStop(node string, notice *StopNotice) error {
	order, id, err := notice.ReadOrder(own.Cluster)
	if err != nil {
		return err
	}

	switch act := order.Act.BeginEpoch; {
	case !own.HasMember(node): // a new node passes through earlier states while it catches up
		return errors.New("this node's own state doesn't list it as a member, " +
			"so it ignores the notice to stop after a restore")
	case own.Roster.Approvals == 0:
		return errors.New("this node knows no operators, so it can't verify the notice to stop")
	case !act.StopsFormer:
		return errors.New("the restore's signed text doesn't say that it stops former members")
	case act.Number < NextEpoch(own.Epoch) || act.Off <= own.Epoch.Gap: // a restore without the safe reuses numbers
		return errors.New("the notice to stop is about a restore that isn't later than this node's state")
	case act.Transport == nil && act.Member.ID == node:
		return errors.New("the restored cluster begins with this node, so the notice to stop doesn't apply to it")
	case slices.Contains(own.Resumed, id):
		return errors.New("operators have undone the stop that this restore caused, so the node keeps running")
	case !Signed(act.Member.IdentityKey, id.BegunText(), notice.Signature):
		return errors.New("the restored node hasn't countersigned the notice to stop for this cluster")
	}

	roster, err := own.Roster.FollowChanges(own.Cluster, notice.Changes)
	if err != nil {
		return err
	}
	if roster.Verify(own.Cluster, &order) != nil {
		return fmt.Errorf("neither the operators that this node knows (roster %d) nor their successors have "+
			"signed the restore",
			own.Roster.Number)
	}
	return nil
}
