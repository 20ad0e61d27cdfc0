package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// SafeReport is what the safe has, and what it has just done.
type SafeReport struct {
	Roster   uint32   // number of the operators that it knows
	Versions []uint32 // of the wrapping key
	Wrapped  *WrappedKeys
	Resealed []ResealedBlob
	// Signature is the safe's, over the machine.ResealedText of Resealed. The safe signs an empty list too.
	Signature []byte
	Refused   []string // nodes that it doesn't let in

	Label *machine.LabelSafe // nil: it says nothing about itself

	KeySet       *machine.DeliverKeySet
	EndSignature []byte // over machine.EndRootsText
}

// WrappedKeys are the keys that the safe has wrapped for a node.
type WrappedKeys struct {
	Node      string
	Keys      []byte // hsm.KeyPackage, CBOR
	Signature []byte // over machine.DeliveryText
}

// SafeTask is the safe's next task: to carry out an approved act, to wrap the newest version for a member that lacks it, or to
// re-wrap blobs. The zero value means that there is none.
type SafeTask struct {
	Order  *machine.Proposal
	Offer  *machine.OfferKey
	Reseal []SealedBlob
	Left   int64 // seeds that are still to be sealed again, when they were counted last
	// Held is what the members have signed about their keys, while the safe has a version that was retired.
	Held []machine.HoldKeys
	// Behind are the members that the cluster waits for, if the safe has nothing to do.
	Behind []string
}

// Ceremony takes what the safe has done, and returns what it does next. The safe checks the operators' signatures itself, and this
// node checks what the safe has sealed.
func (n *Node) Ceremony(ctx context.Context, actor string, r SafeReport) (task SafeTask, err error) {
	if r.Wrapped != nil {
		if err := n.commitWrappedKeys(ctx, actor, r.Wrapped); err != nil {
			return task, err
		}
	}
	if err := n.commitKeySetReport(ctx, actor, &r); err != nil {
		return task, err
	}
	if err := n.Sync(ctx); err != nil {
		return task, err
	}
	if err := n.commitSafeLabel(ctx, actor, r.Label); err != nil {
		return task, err
	}
	if len(r.Resealed) > 0 {
		if err := n.applySafeReport(ctx, actor, &r); err != nil {
			return task, err
		}
	}
	for {
		var w machine.Wrapping
		task, err = View(n, func(s machine.State) (task SafeTask, err error) {
			if task, err = n.nextSafeTask(s, &r); err != nil || task.Order != nil || task.Offer != nil {
				return task, err
			}
			if w, err = s.Wrapping(); err != nil {
				return task, err
			}
			if task.Behind, err = listLaggingKeyHolders(s, &w); err != nil || w.Next != 0 { // the safe seals under its newest version, which isn't active yet
				return task, err
			}
			task.Reseal, err = nextBlobsToReseal(s, &w, &r)
			return task, err
		})
		if err != nil || task.Order != nil || task.Offer != nil || len(task.Reseal) > 0 || w.Cursor == nil || w.Next != 0 {
			task.Left = max(n.sealsLeft.Load(), int64(len(task.Reseal)))
			return task, err
		}
		if err := n.applySafeReport(ctx, actor, &SafeReport{}); err != nil { // nothing here: goes on to the next accounts
			return task, err
		}
	}
}

// listLaggingKeyHolders lists the members that haven't confirmed the newest version, or still have a retired one.
func listLaggingKeyHolders(s machine.State, w *machine.Wrapping) (ids []string, err error) {
	members, err := s.KeyHolders()
	for _, m := range members {
		held, err := s.Held(m.ID)
		if err != nil {
			return nil, err
		}
		retired := slices.ContainsFunc(held.Versions, func(v uint32) bool { return !slices.Contains(w.Versions(), v) })
		unopened := w.Next == 0 && len(w.Old) > 0 && held.Opened != w.Active
		if retired || unopened || !slices.Contains(held.Versions, w.Newest()) {
			ids = append(ids, m.ID)
		}
	}
	return ids, err
}

// nextSafeTask finds what the safe has to do besides sealing seeds again.
func (n *Node) nextSafeTask(s machine.State, r *SafeReport) (task SafeTask, err error) {
	w, err := s.Wrapping()
	if err != nil {
		return task, err
	}
	var waiting []machine.Proposal
	if slices.Contains(r.Versions, w.Newest()) {
		waiting, err = s.Awaiting(n.Time())
		waiting = slices.DeleteFunc(waiting, func(p machine.Proposal) bool {
			return slices.Contains(r.Refused, p.Act.ApproveNode.Member.ID)
		})
		orders, errOrders := listKeySetOrders(s, &w)
		waiting, err = append(orders, waiting...), errors.Join(err, errOrders)
	} else {
		waiting, err = findVersionApproval(s, &w)
	}
	if err != nil {
		return task, err
	}

	inUse, err := s.VersionsInUse()
	if err != nil {
		return task, err
	}
	if err := machine.CheckSafeIsCurrent(r.Versions, inUse); err != nil { // a safe of an earlier release doesn't check
		return task, &InvalidError{Field: "versions", Reason: "must have each version in use; " + err.Error()}
	}

	for _, v := range r.Versions {
		if slices.Contains(w.Versions(), v) {
			continue
		}
		p, retired, err := s.RetireOrder(v)
		if err != nil {
			return task, err
		}
		if !retired {
			continue
		}
		destroyed, err := s.All(func(held machine.HoldKeys) bool {
			task.Held = append(task.Held, held)
			return held.Destroyed(v, min(w.Newest(), slices.Max(r.Versions)))
		})
		if err != nil {
			return task, err
		}
		if destroyed && p.Roster <= r.Roster { // first, because the next version may need the room
			task.Order = &p
			return task, nil
		}
		if destroyed {
			waiting = append(waiting, p)
		}
	}
	// The safe learns the rosters in order. So it first carries out the orders that its current roster has approved.
	for i := range waiting {
		if waiting[i].Roster == r.Roster {
			task.Order = &waiting[i]
			return task, nil
		}
	}
	next, found, err := s.NextRoster(r.Roster)
	switch {
	case err != nil || found:
		task.Order = &next
		return task, err
	case len(waiting) > 0:
		task.Order = &waiting[0] // it refuses, and says why
		return task, nil
	}
	task.Offer, err = findUnansweredKeyOffer(s, &w)
	return task, err
}

// findVersionApproval returns the approval of the newest version, which the safe doesn't have. It is an error if another safe
// has made that version.
func findVersionApproval(s machine.State, w *machine.Wrapping) ([]machine.Proposal, error) {
	members, err := s.KeyHolders()
	if err != nil {
		return nil, err
	}
	made := w.Next == 0
	for _, m := range members {
		held, err := s.Held(m.ID)
		if err != nil {
			return nil, err
		}
		made = made || slices.Contains(held.Versions, w.Newest())
	}
	if made {
		return nil, &InvalidError{Field: "versions", Reason: fmt.Sprintf(
			"must have version %d of the wrapping key, which another safe has made: this one is too old, or of another cluster", w.Newest())}
	}
	p, _, err := s.VersionOrder(w.Newest())
	return []machine.Proposal{p}, err
}

// findUnansweredKeyOffer returns the offer of a member that lacks the newest version; nil if there is none.
func findUnansweredKeyOffer(s machine.State, w *machine.Wrapping) (*machine.OfferKey, error) {
	members, err := s.KeyHolders()
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		offer, found, err := s.Offer(m.ID)
		if err != nil {
			return nil, err
		}
		if !found || offer.Version != w.Newest() {
			continue
		}
		if keys, _, err := s.Delivered(m.ID, offer.Transport); err != nil || keys == nil {
			return &offer, err
		}
	}
	return nil, nil
}

func (n *Node) commitWrappedKeys(ctx context.Context, actor string, w *WrappedKeys) error {
	var pack hsm.KeyPackage
	if err := machine.Decode(w.Keys, &pack); err != nil || len(pack.Recipient) != sha256.Size || len(pack.Wrapping) == 0 {
		return &InvalidError{Field: "wrapped.keys", Reason: "must be what the safe has made"}
	}
	// The new node would find out too, but then its transport key is gone.
	own, err := n.Pool.KeyChecks(ctx)
	if err != nil {
		return ModuleError("comparing the keys of the safe with this node's", err)
	}
	if findDifferentKey(own, pack.Checks) != nil {
		return &InvalidError{Field: "wrapped.keys", Reason: "must be the keys of this cluster; this is another cluster's safe"}
	}
	_, err = n.CommitCluster(ctx, machine.Command{Actor: actor, Deliver: &machine.Deliver{
		Node: w.Node, Recipient: [sha256.Size]byte(pack.Recipient), Keys: w.Keys, Signature: w.Signature,
		Version: pack.Wrapping[len(pack.Wrapping)-1].Version,
	}})
	if errors.Is(err, ErrSignature) {
		return &InvalidError{Field: "wrapped.signature", Reason: reasonWrongSafe}
	}
	if errors.Is(err, ErrNotFound) { // it has them already: the safe says it again if an answer was lost
		return nil
	}
	return err
}

const reasonWrongSafe = "must be by the safe that operators have approved; to approve this one, " +
	"run strongroom key rotate with it"
