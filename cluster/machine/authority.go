package machine

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// NewRootText returns the text that the safe signs to make clients trust a new root certificate (DER). The old
// authority can't vouch for the new root, because its key may be stolen.
func NewRootText(root []byte) string {
	return fmt.Sprintf("strongroom new root v1\nroot: SHA-256 %x\n", sha256.Sum256(root))
}

// EndRootsText returns the text that the safe signs to make clients delete all root certificates older than the one
// with this hash.
func EndRootsText(root [sha256.Size]byte) string {
	return fmt.Sprintf("strongroom end of earlier roots v1\nroot: SHA-256 %x\n", root)
}

// PeerRoots returns the root certificates (DER) for connections between nodes: all former ones, the current one and the
// next one. Former roots stay because a member that was down when one was retired still has its old certificate. A
// stolen root key is of no use here, because the state pins each member's key.
func (s State) PeerRoots() (roots [][]byte, err error) {
	sets, errSets := s.KeySets()
	next, errNext := s.NextKeySet()
	for _, set := range append(sets, next) {
		if set.Root != nil {
			roots = append(roots, set.Root)
		}
	}
	return roots, errors.Join(errSets, errNext)
}

// RetireAuthority is the privileged operation that retires all root certificates older than that of the active KeySet.
// The safe (the offline HSM) carries it out, by signing the EndRootsText.
type RetireAuthority struct {
	Version uint32            `cbor:"1,keyasint"` // of the root that stays
	Root    [sha256.Size]byte `cbor:"2,keyasint"`
	// Unconfirmed are the first identities that haven't reported that root, and More counts the others. They are only for the text.
	Unconfirmed []string `cbor:"3,keyasint,omitempty"`
	More        uint32   `cbor:"4,keyasint,omitempty"`
}

func (q *RetireAuthority) textLines(State) ([]string, error) {
	lines := []string{"act: retire-authority", fmt.Sprintf("roots that end: all before version %d", q.Version), fmt.Sprintf("new root: SHA-256 %x", q.Root)}
	for _, identity := range q.Unconfirmed {
		lines = append(lines, "cut off unless it has the new root: "+quoteASCII(identity))
	}
	if q.More > 0 {
		lines = append(lines, fmt.Sprintf("more that may be cut off: %d", q.More))
	}
	return lines, nil
}

func authorityOrderName(version uint32) string { return fmt.Sprintf("authority/%08x", version) }

func (q *RetireAuthority) orderName(uint32) string { return authorityOrderName(q.Version) }

func (q *RetireAuthority) changedRecord() string { return orderPrefix + authorityOrderName(q.Version) }

func (q *RetireAuthority) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "retire-authority", detail: fmt.Sprintf("before version %d, %d unconfirmed", q.Version, len(q.Unconfirmed)+int(q.More)),
	}, outcome: account.Conflict}
	sets, err := State{tx}.KeySets()
	if active := sets.Active(); len(sets.Trusted()) > 1 && active.Version == q.Version && sha256.Sum256(active.Root) == q.Root {
		result.outcome, result.write = account.Done, func() {} // the proposal is kept as an order
	}
	return result, err
}

// AuthorityOrder returns the approved proposal to retire the old root certificates, if the safe has yet to carry it
// out.
func (s State) AuthorityOrder() (order Proposal, found bool, err error) {
	sets, err := s.KeySets()
	if err != nil || len(sets.Trusted()) == 1 {
		return order, false, err
	}
	return s.readOrder(authorityOrderName(sets.Active().Version))
}

// EndRoots completes the retirement of old root certificates, by storing the safe's signature of the EndRootsText. From
// then on, the new root certifies the nodes.
type EndRoots struct {
	Signature []byte `cbor:"1,keyasint"`
}

func (q *EndRoots) decide(tx Tx, now account.Time) (decision, error) {
	state := State{tx}
	sets, errSets := state.KeySets()
	safe, errSafe := state.Safe()
	_, isApproved, errOrder := state.AuthorityOrder()
	set := sets.Active()
	result := decision{
		entryDraft: entryDraft{operation: "end-authority", key: hsm.KeyAuthority, version: sets.Trusted()[0].Version},
	}
	switch err := errors.Join(errSets, errSafe, errOrder); {
	case err != nil:
		return result, err
	case !isApproved:
		result.outcome = account.NotFound
	case !Signed(safe, EndRootsText(sha256.Sum256(set.Root)), q.Signature):
		result.outcome = account.BadSignature
	default:
		result.outcome, result.moreEntries = account.Done, []entryDraft{
			{operation: "activate-key", key: hsm.KeyAuthority, version: set.Version},
		}
		set.EndSignature, set.Switched = q.Signature, now
		result.write = func() { tx.Set(keySetKey(set.Version), Encode(set)) }
	}
	return result, nil
}

// findLoggedVersion returns the key version to put into the log entry. If the draft names none, that is 1. For the
// certificate authority's key, it is then the version of the root that currently certifies the nodes.
func (e entryDraft) findLoggedVersion(state State) (uint32, error) {
	if e.key != hsm.KeyAuthority || e.version != 0 {
		return cmp.Or(e.version, 1), nil
	}
	sets, err := state.KeySets()
	return sets.Trusted()[0].Version, err
}
