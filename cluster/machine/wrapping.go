package machine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
	"strongroom.internal/hsm"
)

// Wrapping is the rotation state of the wrapping key. Operators approve a version, the safe makes it, each member
// imports it, and then it becomes active. Operators retire an old version once all its records are re-wrapped.
type Wrapping struct {
	Active uint32   `cbor:"1,keyasint"`           // new records are sealed under it
	Next   uint32   `cbor:"2,keyasint,omitempty"` // operators have approved it, and members still lack it; 0: none
	Old    []uint32 `cbor:"3,keyasint,omitempty"` // something may be sealed under them
	// Cursor is the key of the first account that may have a seed under an old version; nil: none has.
	Cursor  []byte        `cbor:"4,keyasint,omitempty"`
	Damaged []DamagedSeed `cbor:"5,keyasint,omitempty"` // passed over
	// Unlisted counts the damaged seeds for which the list had no room. A seed that is passed over twice counts twice.
	Unlisted int `cbor:"6,keyasint,omitempty"`
}

// Wrapping reads the state of the wrapping key's versions. A cluster that never had a second version has no record.
func (s State) Wrapping() (Wrapping, error) {
	wrapping, found, err := readRecord[Wrapping](s, wrappingRecord)
	if !found {
		wrapping.Active = 1
	}
	return wrapping, err
}

var decodedWrappings memo.Memo[Wrapping]

// FingerprintKey returns the number of the MAC key with which repeated one-time codes are recognised. The number is the
// active version of the wrapping key. Below feature level 5 it is 0, which selects the pepper instead. See
// account.Command.TypedKey.
func (s State) FingerprintKey() (uint32, error) {
	if isDerived, err := s.AtLeast(levelFingerprintKeys); err != nil || !isDerived {
		return 0, err
	}
	raw, err := s.Get(wrappingKey)
	if err != nil || raw == nil {
		return 1, err
	}
	wrapping, err := decodeCached(&decodedWrappings, raw)
	return wrapping.Active, err
}

// Newest is the newest version of the wrapping key that operators have approved.
func (w *Wrapping) Newest() uint32 { return max(w.Active, w.Next) }

// Versions returns the versions that each member must hold: the old ones, the active one, and the next one if there is
// one.
func (w *Wrapping) Versions() []uint32 {
	all := append(slices.Clone(w.Old), w.Active)
	if w.Next > 0 {
		all = append(all, w.Next)
	}
	return all
}

// KeyHolder is a member as the recipient of a new version of the wrapping key: its id, its identity key (PKIX DER), and
// its Member.Transport.
type KeyHolder struct {
	ID        string `cbor:"1,keyasint"`
	Key       []byte `cbor:"2,keyasint"`
	Transport []byte `cbor:"3,keyasint,omitempty"`
}

// Holder returns the member as a recipient of new versions of the wrapping key.
func (m *Member) Holder() KeyHolder { return KeyHolder{m.ID, m.IdentityKey, m.Transport} }

// Holder returns the KeyHolder of a member, or the zero value for an unknown node.
func (s State) Holder(node string) (KeyHolder, error) {
	member, err := readOrZero[Member](s, memberPrefix+node)
	return member.Holder(), err
}

// Equal says whether two are the same node with the same keys.
func (h KeyHolder) Equal(other KeyHolder) bool {
	return h.ID == other.ID && bytes.Equal(h.Key, other.Key) && bytes.Equal(h.Transport, other.Transport)
}

// Takes says whether the safe may wrap keys to a transport key (PKIX DER) that the member offers.
func (h KeyHolder) Takes(transport []byte) bool {
	sum := sha256.Sum256(transport)
	return len(h.Transport) == 0 || bytes.Equal(h.Transport, sum[:])
}

// KeyHolders returns the current members, as recipients of a new version of the wrapping key.
func (s State) KeyHolders() (holders []KeyHolder, err error) {
	members, err := s.Members()
	for _, member := range members {
		if !member.Retired {
			holders = append(holders, member.Holder())
		}
	}
	return holders, err
}

// RotateKey is the privileged operation that has the safe (the offline HSM) make a new version of the wrapping key, and
// wrap it for the members in Nodes. The field Safe is the public key (PKIX DER) with which the safe signs those wrapped
// keys.
type RotateKey struct {
	Version uint32      `cbor:"1,keyasint"`
	Safe    []byte      `cbor:"2,keyasint"`
	Nodes   []KeyHolder `cbor:"3,keyasint"`
	// Was is the safe's key before this rotation, or nil if the cluster knew none. It is part of the act because the
	// safe has to rebuild the signed text without the cluster's state.
	Was []byte `cbor:"4,keyasint,omitempty"`
	// All has the safe make a KeySet too. Stolen are the removed nodes that are the reason for it.
	All    bool     `cbor:"120,keyasint,omitempty"`
	Stolen []string `cbor:"121,keyasint,omitempty"`
}

func (q *RotateKey) textLines(State) ([]string, error) {
	safe := fmt.Sprintf("key SHA-256 %x", sha256.Sum256(q.Safe))
	if bytes.Equal(q.Was, q.Safe) {
		safe = "unchanged, " + safe
	} else if q.Was != nil {
		safe = fmt.Sprintf("key SHA-256 %x -> %s", sha256.Sum256(q.Was), safe)
	}
	lines := []string{"act: rotate-key", fmt.Sprintf("wrapping key: version %d", q.Version), "safe: " + safe}
	lines = append(lines, q.KeySetLines()...)
	for _, holder := range q.Nodes {
		line := fmt.Sprintf("node: %s, key SHA-256 %x", quoteASCII(holder.ID), sha256.Sum256(holder.Key))
		if len(holder.Transport) > 0 {
			line += fmt.Sprintf(", transport key SHA-256 %x", holder.Transport)
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func (q *RotateKey) orderName(uint32) string { return versionOrderName(q.Version) }

func versionOrderName(version uint32) string { return fmt.Sprintf("version/%08x", version) }

// VersionOrder reads the proposal that has approved a version of the wrapping key; found is false for the first one.
func (s State) VersionOrder(version uint32) (order Proposal, found bool, err error) {
	return s.readOrder(versionOrderName(version))
}

func (q *RotateKey) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "rotate-key", key: hsm.KeyWrapping, version: q.Version, detail: fmt.Sprintf("for %d nodes", len(q.Nodes)),
	}, outcome: account.Conflict}
	wrapping, err := State{tx}.Wrapping()
	if err != nil {
		return result, err
	}
	holders, err := State{tx}.KeyHolders()
	if err != nil || q.Version != wrapping.Newest()+1 || !bytes.Equal(Encode(holders), Encode(q.Nodes)) {
		return result, err
	}
	if was, err := (State{tx}).Safe(); err != nil || !bytes.Equal(was, q.Was) {
		return result, err
	}
	if holds, err := (State{tx}).AtLeast(levelModuleLabels); err != nil || holds && q.CheckNewSafe() != nil {
		result.outcome = account.RefusedByPolicy
		return result, err
	}

	result.outcome = account.Done
	if wrapping.Next > 0 { // a node was stolen before all had it, for example
		wrapping.Old = append(wrapping.Old, wrapping.Next)
	}
	wrapping.Next = q.Version
	result.write = func() { tx.Set([]byte(wrappingRecord), Encode(wrapping)) }
	err = q.addKeySet(tx, &result)
	return result, err
}

// OfferKey is a member's request for the newest version of the wrapping key. It names the transport key (PKIX DER) to
// which the safe may wrap that version. Signature is by the member's identity key, over Text.
type OfferKey struct {
	Node      string `cbor:"1,keyasint"`
	Version   uint32 `cbor:"2,keyasint"`
	Transport []byte `cbor:"3,keyasint"`
	Signature []byte `cbor:"4,keyasint"`
}

// Text returns the request for a new wrapping key in the form that the member signs.
func (q *OfferKey) Text(cluster string) string {
	return fmt.Sprintf("strongroom transport key v1\ncluster: %s\nnode: %s\nversion: %d\nkey: SHA-256 %x\n", cluster, quoteASCII(q.Node),
		q.Version, sha256.Sum256(q.Transport))
}

// Offer reads a member's request for the newest wrapping key; found is false if the member isn't waiting for a key.
func (s State) Offer(node string) (q OfferKey, found bool, err error) {
	return readRecord[OfferKey](s, offerPrefix+node)
}

func (q *OfferKey) check(node string) error { return checkIsSender(q.Node, node) }

func (q *OfferKey) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "offer-transport-key", subject: q.Node, detail: fmt.Sprintf("sha256 %x", sha256.Sum256(q.Transport)),
	}, outcome: account.Conflict}
	if me, err := (State{tx}).Holder(q.Node); err != nil || !me.Takes(q.Transport) {
		return result, err
	}
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(offerPrefix+q.Node), Encode(q)) }
	return result, nil
}

// HoldKeys is a member's report of the versions of the wrapping key that its module holds.
type HoldKeys struct {
	Node     string   `cbor:"1,keyasint"`
	Versions []uint32 `cbor:"2,keyasint"`
	// Opened is the newest version under which the member has opened the cluster's keys: see ResealedKeys.
	Opened uint32 `cbor:"3,keyasint,omitempty"`
	// Signature is by the member's identity key, over Text. The safe believes no other node.
	Signature []byte `cbor:"4,keyasint,omitempty"`
}

// Text returns the statement that the member signs about which versions of the wrapping key it holds.
func (q *HoldKeys) Text(cluster string) string {
	return fmt.Sprintf("strongroom held keys v1\ncluster: %s\nnode: %s\nversions: %s\nopened: %d\n", cluster, quoteASCII(q.Node),
		q.formatVersions(), q.Opened)
}

func (q *HoldKeys) formatVersions() string { return strings.Trim(fmt.Sprint(q.Versions), "[]") }

// Destroyed reports whether the member has signed that it no longer holds this version of the wrapping key. The signed
// report must also list the newest version. Otherwise, it could date from before the member received the old one.
func (q *HoldKeys) Destroyed(version, newest uint32) bool {
	return len(q.Signature) > 0 && slices.Contains(q.Versions, newest) && !slices.Contains(q.Versions, version)
}

// Held returns a member's latest report of the versions of the wrapping key that it holds. A member without one counts
// as holding version 1.
func (s State) Held(node string) (HoldKeys, error) {
	held, found, err := readRecord[HoldKeys](s, heldPrefix+node)
	if !found {
		held = HoldKeys{Node: node, Versions: []uint32{1}}
	}
	return held, err
}

func (q *HoldKeys) check(node string) error { return checkIsSender(q.Node, node) }

func (q *HoldKeys) decide(tx Tx, _ account.Time) (decision, error) {
	return decision{
		entryDraft: entryDraft{
			operation: "hold-keys", key: hsm.KeyWrapping, subject: q.Node, detail: "versions " + q.formatVersions(),
		}, outcome: account.Done,
		write: func() {
			tx.Set([]byte(heldPrefix+q.Node), Encode(q))
			tx.Delete([]byte(offerPrefix + q.Node))
			tx.Delete([]byte(deliveryPrefix + q.Node))
		},
	}, nil
}

// Activate makes the next version of the wrapping key the one that seals new records. Every member must hold it first.
type Activate struct {
	Version uint32 `cbor:"1,keyasint"`
}

// check refuses version 0, which is Wrapping.Next while no version waits.
func (q *Activate) check(string) error {
	if q.Version == 0 {
		return errors.New("the wrapping key has no version 0; versions begin at 1")
	}
	return nil
}

func (q *Activate) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "activate-key", key: hsm.KeyWrapping, version: q.Version},
		outcome:    account.TooSoon,
	}
	wrapping, err := State{tx}.Wrapping()
	if err != nil || wrapping.Next != q.Version {
		return result, err
	}
	ready, err := State{tx}.All(func(held HoldKeys) bool { return slices.Contains(held.Versions, q.Version) })
	if err != nil || !ready {
		return result, err
	}
	result.outcome = account.Done
	next := Wrapping{Active: q.Version, Old: append(wrapping.Old, wrapping.Active), Cursor: []byte(accountPrefix)}
	result.write = func() { tx.Set([]byte(wrappingRecord), Encode(next)) }
	err = q.addKeySet(tx, &result, now)
	return result, err
}

// All reports whether the condition is true for every member's report of the wrapping keys that it holds. From feature
// level 2 on, each report must also be signed by its member, because a leader can make commands in the name of other
// nodes.
func (s State) All(matches func(HoldKeys) bool) (bool, error) {
	info, _, err := s.Cluster()
	if err != nil {
		return false, err
	}
	signs, err := s.AtLeast(levelHeldKeysAreSigned)
	if err != nil {
		return false, err
	}
	holders, err := s.KeyHolders()
	for _, holder := range holders {
		held, err := s.Held(holder.ID)
		if err != nil || !matches(held) || signs && !Signed(holder.Key, held.Text(info.ID), held.Signature) {
			return false, err
		}
	}
	return err == nil, err
}

// RetireKey is the act that retires a version of the wrapping key under which nothing is sealed any more. Then each
// member destroys its copy, and the safe its own.
type RetireKey struct {
	Version uint32 `cbor:"1,keyasint"`
	// Lose is how many damaged seeds operators give up, from level 3 on. Otherwise one node could keep a stolen version alive:
	// it could plant seeds in accounts that nobody can remove.
	Lose uint32 `cbor:"2,keyasint,omitempty"`
}

// LoseLine returns the line that tells operators, before they sign, how many damaged seeds are lost with the key.
func (q *RetireKey) LoseLine() string {
	return fmt.Sprintf("damaged seeds that are lost for good: at most %d", q.Lose)
}

func (q *RetireKey) textLines(State) ([]string, error) {
	lines := []string{"act: retire-key", fmt.Sprintf("wrapping key: version %d", q.Version)}
	if q.Lose > 0 {
		lines = append(lines, q.LoseLine())
	}
	return lines, nil
}

func (q *RetireKey) orderName(uint32) string { return retireOrderName(q.Version) }

func retireOrderName(version uint32) string { return fmt.Sprintf("retired/%08x", version) }

// RetireOrder reads the proposal that has retired a version of the wrapping key; found is false if it isn't retired.
func (s State) RetireOrder(version uint32) (order Proposal, found bool, err error) {
	return s.readOrder(retireOrderName(version))
}

// Retirable checks whether a version of the wrapping key can be retired. It returns Done if so, and NotFound if the
// version isn't among the old ones. It returns TooSoon while anything may still be wrapped under it, apart from the
// damaged seeds that the act gives up.
func (s State) Retirable(act RetireKey) (account.Outcome, error) {
	wrapping, err := s.Wrapping()
	if err != nil || !slices.Contains(wrapping.Old, act.Version) {
		return account.NotFound, err
	}
	if loses, err := s.AtLeast(levelGivesUpDamagedSeeds); err != nil || act.Lose > 0 && !loses {
		return account.TooSoon, err
	}
	_, missing, err := s.ResealedKeys(&wrapping)
	if err != nil {
		return account.NotFound, err
	}
	opened, err := s.All(func(held HoldKeys) bool { return held.Opened == wrapping.Active })
	damaged, errDamaged := s.CountDamaged(&wrapping)
	err = errors.Join(err, errDamaged)
	sealed := wrapping.Cursor != nil || len(missing) > 0 || !opened || damaged > int(act.Lose)
	if err == nil {
		err = s.OldWebhooks(&wrapping, func(string, Destination, Webhook) { sealed = true })
	}
	if sealed {
		return account.TooSoon, err
	}
	return account.Done, err
}

func (q *RetireKey) decide(tx Tx, _ account.Time) (result decision, err error) {
	result.entryDraft = entryDraft{operation: "retire-key", key: hsm.KeyWrapping, version: q.Version}
	if result.outcome, err = (State{tx}).Retirable(*q); err != nil || result.outcome != account.Done {
		return result, err
	}
	wrapping, err := State{tx}.Wrapping()
	if err != nil {
		return result, err
	}
	if q.Lose > 0 {
		result.detail = q.LoseLine()
	}
	wrapping.Old = slices.DeleteFunc(wrapping.Old, func(v uint32) bool { return v == q.Version })
	if q.Lose == 0 || len(wrapping.Old) == 0 { // otherwise some may be sealed under another old version
		wrapping.Damaged, wrapping.Unlisted = nil, 0
	}
	keys, _, err := State{tx}.ResealedKeys(&wrapping)
	result.write = func() {
		tx.Set([]byte(wrappingRecord), Encode(wrapping))
		for _, key := range keys {
			tx.Set([]byte(sealedPrefix+keyNameAndVersion(key)), Encode(key))
		}
	}
	return result, err
}

func keyNameAndVersion(key hsm.SealedKey) string { return fmt.Sprintf("%s/%d", key.Name, key.Version) }
