package machine

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// levelResumeFormer is the feature level from which the state records that operators have let nodes serve again which a
// restore had stopped. Stopping them needs no level, because a backup can have any: it depends on
// BeginEpoch.StopsFormer, which no earlier release has set or can read.
const levelResumeFormer = 7

// maxFormerMembers is the maximum number of replaced nodes to which a restored cluster sends its StopNotice. Those of
// the newest restore come first.
const maxFormerMembers = 32

// EpochID identifies one restore of the cluster. The epoch's number isn't enough: two restores can get the same number
// if they are made without the safe (the offline HSM).
type EpochID struct {
	Cluster string            `cbor:"1,keyasint"`
	Number  uint32            `cbor:"2,keyasint"`
	Act     [sha256.Size]byte `cbor:"3,keyasint"` // SHA-256 of the text that operators have signed
}

// NewEpochID returns the id of the restore that a BeginEpoch proposal describes. It checks no signature.
func NewEpochID(cluster string, order *Proposal) (EpochID, error) {
	if order.Act.BeginEpoch == nil {
		return EpochID{}, errKind
	}

	text, err := new(Roster).OrderText(cluster, order) // this text names no operators
	return EpochID{Cluster: cluster, Number: order.Act.BeginEpoch.Number, Act: sha256.Sum256([]byte(text))}, err
}

func (id EpochID) describe() string {
	return fmt.Sprintf("cluster: %s\nepoch: %d\nrestore: SHA-256 %x\n", quoteASCII(id.Cluster), id.Number, id.Act)
}

// BegunText returns the text that the restored node signs to confirm that the restore has been committed.
func (id EpochID) BegunText() string { return "strongroom epoch begun v1\n" + id.describe() }

// ResumeText returns the text that operators sign to let the nodes that this restore has stopped serve again.
func (id EpochID) ResumeText() string {
	return "strongroom resume v1\n" + id.describe() +
		"former members: serve again, and never stop for this restore\n" +
		"restored nodes: off for ever; what they have done is lost, and codes that they have accepted may work again\n"
}

// stopLines returns the last lines of a BeginEpoch's text, which say what happens to the former members.
func (q *BeginEpoch) stopLines() (lines []string) {
	if q.StopsFormer {
		lines = append(lines, "former members: stop when they hear of this epoch, and keep their data")
	}
	if q.Overrides {
		lines = append(lines, "override: restore even while most former members serve; what they have done is lost")
	}
	return lines
}

// Peer is a node with its address for other nodes.
type Peer struct {
	ID      string `cbor:"1,keyasint"`
	Address string `cbor:"2,keyasint"`
}

// formerMembers lists the nodes that must stop, as of the newest restore with StopsFormer.
type formerMembers struct {
	Epoch     EpochID `cbor:"1,keyasint"`
	Peers     []Peer  `cbor:"2,keyasint,omitempty"`
	Signature []byte  `cbor:"3,keyasint,omitempty"` // nil until StopFormer
}

// listFormerMembers lists the nodes that must stop after a restore: those that it replaces, and those that earlier
// restores replaced.
func (s State) listFormerMembers(cluster string, order *Proposal, members []Member) (formerMembers, error) {
	earlier, err := readOrZero[formerMembers](s, formerRecord)
	if err != nil {
		return earlier, err
	}

	var peers []Peer
	for _, member := range members {
		if !member.Retired && member.ID != order.Act.BeginEpoch.Member.ID {
			peers = append(peers, Peer{ID: member.ID, Address: member.ClusterAddr})
		}
	}
	peers = slices.Concat(peers, earlier.Peers)

	id, err := NewEpochID(cluster, order)
	return formerMembers{Epoch: id, Peers: peers[:min(len(peers), maxFormerMembers)]}, err
}

// readFormerMembers returns the nodes that a restore has replaced, and the signed proposal of that restore. found is
// false if no restore has asked replaced nodes to stop.
func (s State) readFormerMembers() (former formerMembers, order Proposal, found bool, err error) {
	if former, found, err = readRecord[formerMembers](s, formerRecord); err != nil || !found {
		return former, order, false, err
	}

	order, found, err = s.readOrder((&BeginEpoch{Number: former.Epoch.Number}).orderName(0))
	return former, order, found, err
}

// StopFormer stores the restored node's signed confirmation of a restore. Members need that confirmation to stop the
// nodes that the restore has replaced. The restored node proposes the command once, before it first serves.
//
// The command also extends, up to its own time, the period whose changes count as lost. The replaced nodes may have
// served until then, whatever time operators have signed.
type StopFormer struct {
	Signature []byte `cbor:"1,keyasint"` // of EpochID.BegunText, by the node's identity key
}

func (q *StopFormer) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "stop-former-nodes"}, outcome: account.NotFound}
	former, order, found, err := State{tx}.readFormerMembers()
	if err != nil || !found {
		return result, err
	}
	epoch, err := State{tx}.Epoch()
	if err != nil {
		return result, err
	}

	restored := order.Act.BeginEpoch.Member
	result.subject, result.detail = restored.ID,
		fmt.Sprintf("epoch %d, text sha256 %x", former.Epoch.Number, former.Epoch.Act)
	switch {
	case former.Signature != nil:
		result.outcome = account.Exists
	case !Signed(restored.IdentityKey, former.Epoch.BegunText(), q.Signature):
		result.outcome = account.BadSignature
	default:
		former.Signature, epoch.Gap = q.Signature, max(epoch.Gap, now)
		result.outcome = account.Done
		result.write = func() {
			tx.Set([]byte(formerRecord), Encode(former))
			tx.Set([]byte(epochRecord), Encode(epoch))
		}
	}
	return result, nil
}

// ResumeFormer is the operators' signed permission for nodes that a StopNotice has stopped to serve again. Each stopped
// node verifies it on its own, and then the nodes commit it to their state. Without that commit, anybody who has kept
// the StopNotice could stop the nodes that join later.
type ResumeFormer struct {
	Epoch      EpochID  `cbor:"1,keyasint"`
	Changes    [][]byte `cbor:"2,keyasint,omitempty"` // lead to the operators who have signed the restore
	Signatures [][]byte `cbor:"3,keyasint"`           // of EpochID.ResumeText
}

func (q *ResumeFormer) check(string) error {
	if len(q.Signatures) > MaxOperators {
		return fmt.Errorf("the request to resume stopped nodes has more than %d signatures", MaxOperators)
	}
	return nil
}

// Verify returns the operators who have signed, or an error if they are too few.
func (q *ResumeFormer) Verify(own Roster) (signers []string, err error) {
	if err := q.check(""); err != nil {
		return nil, err
	}
	roster, err := own.FollowChanges(q.Epoch.Cluster, q.Changes)
	if err != nil {
		return nil, err
	}

	for _, operator := range roster.Operators {
		isTheirs := func(signature []byte) bool {
			return operator.Signed(ActNamespace, q.Epoch.ResumeText(), signature) == nil
		}
		if slices.ContainsFunc(q.Signatures, isTheirs) {
			signers = append(signers, operator.Name)
		}
	}
	if len(signers) < max(roster.Approvals, 1) {
		return nil, fmt.Errorf("only %d of %d required operators have signed the request to resume stopped nodes",
			len(signers), roster.Approvals)
	}
	return signers, nil
}

func (q *ResumeFormer) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "resume-former-nodes"}, outcome: account.RefusedByPolicy}
	own, err := State{tx}.Standing()
	if err != nil || !own.CanRecordResumes || q.Epoch.Cluster != own.Cluster {
		return result, err
	}

	result.detail = fmt.Sprintf("epoch %d, text sha256 %x", q.Epoch.Number, q.Epoch.Act)
	signers, refusal := q.Verify(own.Roster)
	switch {
	case slices.Contains(own.Resumed, q.Epoch):
		result.outcome = account.Exists
	case refusal != nil:
		result.outcome = account.BadSignature
	default:
		result.outcome = account.Done
		result.detail += fmt.Sprintf("; approved by %q", signers)
		result.write = func() { tx.Set([]byte(resumedRecord), Encode(append(own.Resumed, q.Epoch))) }
	}
	return result, nil
}
