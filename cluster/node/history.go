package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

// Raft believes its leader. A member that lies can lead, and give each of the others another history. Two majorities have
// one node in common, so both histories can get the signatures of a majority. This can't be prevented, but it is found:
// each second each node asks all others, and not the leader, for their newest checkpoint. One that has the signatures of a
// majority, and not the root of this node's own log, proves that there are two histories. Then this node answers nobody and
// signs nothing, until operators have removed all others that have signed the other history. One member alone can't stop
// the others in this way: it lacks the signatures.

// forkProof proves that the log has two histories.
type forkProof struct {
	machine.Checkpoint
	localRoot  [audit.HashSize]byte // the root of this node's log at its size; zero: the tree isn't that long
	signers    []string             // the members that have signed it
	signedBoth []string             // those of them that have signed this node's history too, after the fork

	damage error // of a saved proof that can't be read; the other fields are then empty
}

func (s *forkProof) Error() string {
	if s.damage != nil {
		return fmt.Sprintf(`the log has two histories, and this node's proof of that is lost: %v. See "Two histories" in incidents.md`,
			s.damage)
	}

	who := "Compare what the nodes have signed."
	if len(s.signedBoth) > 0 {
		who = fmt.Sprintf("%v have signed both.", s.signedBoth)
	}
	return fmt.Sprintf("the log has two histories, so disks were rolled back, or a node lies: at size %d of tree %s, "+
		"%v have signed the root %x, and it is %x here. %s "+
		`See "After a snapshot rollback" in backup.md, and "Two histories" in incidents.md`,
		s.Size, s.Tree, s.signers, s.Root, s.localRoot, who)
}

// CheckSameHistory returns an error if this node doesn't serve because other nodes have another history.
func (n *Node) CheckSameHistory() error {
	if others := n.Members.Status().RolledBack; len(others) > 0 {
		return fmt.Errorf("it has committed changes that are missing on %s, whose disks were probably rolled back. "+
			"It stays out of the cluster to keep its newer data. "+
			`See "After a snapshot rollback" in backup.md`, strings.Join(others, " and "))
	}
	if second := n.fork.Load(); second != nil {
		return second
	}
	return nil
}

// checkNoFork returns ErrUnavailable while there is proof of another history of the log.
func (n *Node) checkNoFork() error {
	if second := n.fork.Load(); second != nil {
		return fmt.Errorf("%w: %w", second, ErrUnavailable)
	}
	return nil
}

// detectLogFork tells the others of this node's newest checkpoint, and compares theirs with its own log.
func (n *Node) detectLogFork(context.Context) error {
	info := n.cluster.Load()
	if info == nil {
		return nil
	}
	if second := n.fork.Load(); second != nil {
		return n.followFork(second)
	}
	members, err := View(n, machine.State.Members)
	if err != nil {
		return err
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return err
	}
	var own machine.Checkpoint
	for i := len(heads) - 1; i >= 0 && own.Size == 0; i-- {
		if own, err = n.latestCheckpoint(heads[i].Tree); err != nil {
			return err
		}
	}
	own.Witnesses = nil
	// One other node's word is no proof. But if the third one is gone, the log is no longer signed, and people should know why.
	intent, err := View(n, machine.State.Intent)
	if err != nil {
		return err
	}
	var errs []error
	for _, v := range intent.Signed {
		if v.Root != intent.Root {
			errs = append(errs, fmt.Errorf("node %s has signed a log that differs from this node's, "+
				"at size %d of tree %s", v.Node, intent.Size, intent.Tree))
		}
	}
	var same SignedHead // the last one that this node's log has too: mostly all nodes show the same
	for id, said := range n.Members.Exchange(machine.Encode(own)) {
		c, waits := n.checkpointsAhead[id]
		if !waits && (machine.Decode(said, &c) != nil) || c.Size == 0 {
			continue
		}
		newest := heads[len(heads)-1]
		if c.Tree > newest.Tree || c.Tree == newest.Tree && c.Size > newest.Size {
			n.checkpointsAhead[id] = c // until this node's log is as long
			continue
		}
		delete(n.checkpointsAhead, id)
		head := SignedHead{Tree: c.Tree, Size: c.Size, Root: c.Root}
		if head == same {
			continue
		}
		here, err := n.LogRoot(c.Tree, c.Size)
		if err == nil && here == c.Root {
			same = head
		}
		if err != nil && !errors.Is(err, ErrNotFound) || here == c.Root { // a part that is pruned or not fetched yet says nothing
			continue
		}
		voters := slices.DeleteFunc(slices.Clone(members), func(m machine.Member) bool { return !m.Votes() })
		signed := c.Signers(info.TrustDomain, voters)
		if len(signed) < audit.Majority(len(voters)) {
			errs = append(errs, fmt.Errorf("node %s shows a checkpoint of a log that differs from this node's, "+
				"and only %v have signed it", id, signed))
			continue
		}
		second := &forkProof{Checkpoint: c, localRoot: here, signers: signed}
		// An earlier checkpoint accuses nobody: it may be from before the fork, and so belong to both histories.
		if own.Tree > c.Tree || own.Tree == c.Tree && own.Size >= c.Size {
			second.signedBoth = slices.DeleteFunc(own.Signers(info.TrustDomain, voters), func(id string) bool {
				return !slices.Contains(signed, id)
			})
		}
		n.Log.Error("this node refuses all requests from now on", "error", second)
		n.fork.Store(second)
		return n.saveFork(second)
	}
	return errors.Join(errs...)
}
