package engine

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/mod/sumdb/tlog"
)

// If most disks are rolled back and started first, those nodes confirm each other, and go on without what they have
// lost. Their leader would then overwrite the one disk that still has it. So a starting node also compares its history
// with each member's, and doesn't count a member that lacks something. That gives a lying member no new power: it
// could just as well not answer.

// historyMark says how far a node's state is, and what its key-usage log was at that point.
type historyMark struct {
	Applied uint64    `cbor:"1,keyasint"`
	Tree    string    `cbor:"2,keyasint"`
	Size    int64     `cbor:"3,keyasint"`
	Root    tlog.Hash `cbor:"4,keyasint"`
}

// historyAnswer is a member's answer to a historyMark. Releases up to 1.9 send none.
type historyAnswer struct {
	Mark   historyMark  `cbor:"1,keyasint"` // its own
	Stored uint64       `cbor:"2,keyasint"` // the last entry of its Raft log
	Match  historyMatch `cbor:"3,keyasint"`
}

// historyMatch says whether a node's log has another node's historyMark.
type historyMatch uint8

const (
	markUnknown historyMatch = iota // that part of the log is pruned, or not fetched yet
	markFound
	markAhead // of this node, which may only be behind
	markContradicted
)

func (r *Raft) readHistoryMark() (historyMark, error) {
	st, err := r.fsm.acquireState()
	if err != nil {
		return historyMark{}, err
	}
	defer st.release()
	snap := st.db.NewSnapshot()
	defer snap.Close()

	meta, err := readMeta(snap)
	if err != nil {
		return historyMark{}, err
	}
	head := meta.ledger.head()
	mark := historyMark{Applied: meta.applied.index, Tree: head.Tree, Size: head.Size, Root: head.Root}

	// A root that contradicts this node's own entries is damage here, not a rollback elsewhere. The next checkpoint
	// stops this node for it.
	if r.findMark(mark, mark.Applied) == markContradicted {
		mark.Size, mark.Root = 0, tlog.Hash{}
	}
	return mark, nil
}

// findMark looks for another node's mark in the log of this node, which has applied a Raft entry.
func (r *Raft) findMark(mark historyMark, applied uint64) historyMatch {
	if mark.Size <= 0 {
		return markFound
	}

	tree, err := r.Log().Tree(mark.Tree)
	switch isShorter := errors.Is(err, ErrNoTree) || err == nil && tree.Size() < mark.Size; {
	case isShorter && applied < mark.Applied:
		return markAhead
	case isShorter:
		return markContradicted
	case err != nil:
		return markUnknown
	}

	switch root, err := tlog.TreeHash(mark.Size, tree); {
	case err != nil:
		return markUnknown
	case root != mark.Root:
		return markContradicted
	}
	return markFound
}

// answerHistoryMark returns the answer to a ping whose payload is a historyMark, and otherwise nil.
func (r *Raft) answerHistoryMark(payload []byte) *historyAnswer {
	var other historyMark
	if cbor.Unmarshal(payload, &other) != nil || other.Tree == "" {
		return nil
	}
	stored, errStored := r.store.LastIndex()
	own, errMark := r.readHistoryMark()
	if errStored != nil || errMark != nil {
		return nil
	}

	match := r.findMark(other, own.Applied)
	if match == markAhead && r.catchUpWithLeader() {
		match = r.findMark(other, math.MaxUint64)
	}
	return &historyAnswer{Mark: own, Stored: max(stored, own.Applied), Match: match}
}

// catchUpWithLeader reports whether this node has applied all that its cluster had committed before the call. It gives
// up in time to answer a ping.
func (r *Raft) catchUpWithLeader() bool {
	if !r.started.Load() {
		return false
	}
	if leader, _ := r.raft.LeaderWithID(); leader == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(r.life, min(rollbackCheckTimeout, r.cfg.rpcTimeout())/2)
	defer cancel()
	return r.Sync(ctx) == nil
}

// historyQuestion is what a node knows before it asks a member. What it learns later could be ahead of the answer.
type historyQuestion struct {
	member  string
	own     historyMark
	signed  *signedPosition // by the member; may be nil
	payload []byte          // of the ping
}

func (r *Raft) newHistoryQuestion(member string) (q historyQuestion, err error) {
	var errs [3]error
	q.member = member
	q.own, errs[0] = r.readHistoryMark()
	q.signed, errs[1] = r.loadPeerPosition(member)

	// After a power cut, the state can be hours behind the Raft log. The last checkpoint is more recent then.
	newest, last := q.own, r.cfg.LastSigned
	checkpoint := historyMark{Applied: math.MaxUint64, Tree: last.Tree, Size: last.Size, Root: last.Root}
	if r.findMark(checkpoint, q.own.Applied) == markAhead {
		newest = checkpoint
	}
	q.payload, errs[2] = cbor.Marshal(newest)
	return q, errors.Join(errs[:]...)
}

// compareHistory reports whether a member's answer fits this node's history. Once it hasn't, the member must show this
// node's mark. Otherwise, it would seem to be merely behind whenever it has no leader.
func (r *Raft) compareHistory(q historyQuestion, a *historyAnswer) (fits bool) {
	match := markUnknown
	if a != nil {
		hasLostEntries := q.signed != nil && a.Stored < q.signed.Applied
		if match = a.Match; hasLostEntries || r.findMark(a.Mark, q.own.Applied) == markContradicted {
			match = markContradicted
		}
	}

	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	if match == markFound {
		delete(r.watch.rolledBack, q.member)
	} else if match == markContradicted && !r.watch.rolledBack[q.member] {
		r.watch.rolledBack[q.member] = true
		r.cfg.Logger.Error("another node lacks committed changes, so its disk was probably rolled back. Keep this "+
			`node's disk, and see "After a snapshot rollback" in backup.md`, "node", q.member)
	}
	return !r.watch.rolledBack[q.member]
}

// listRolledBackMembers returns Status.RolledBack.
func (r *Raft) listRolledBackMembers() []string {
	if r.participates.Load() {
		return nil
	}

	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	return slices.Sorted(maps.Keys(r.watch.rolledBack))
}
