package machine

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/memo"
)

var decodedEpochs memo.Memo[account.Epoch]

// Epoch returns the current epoch. Each restore begins a new one. The first epoch is stored as 0 and shown as 1, so the
// next one is 2.
func (s State) Epoch() (account.Epoch, error) {
	raw, err := s.Get(epochKey)
	if err != nil || raw == nil {
		return account.Epoch{}, err
	}
	return decodeCached(&decodedEpochs, raw)
}

// BeginEpoch is the act that restores a cluster on one node, from a backup or from that node's disk. All later changes
// are lost.
type BeginEpoch struct {
	Number uint32 `cbor:"1,keyasint"`
	// The end of the state: its last entry in Raft's log, and the key-usage log.
	Entry uint64   `cbor:"2,keyasint"`
	Tree  string   `cbor:"3,keyasint"`
	Size  int64    `cbor:"4,keyasint"`
	Root  [32]byte `cbor:"5,keyasint"`
	// State is the SHA-256 of the former members' signed description of the backup's state. It is zero for a restore
	// from the node's disk.
	State [32]byte `cbor:"6,keyasint"`
	// Off is the time since which, according to the operators, all other nodes have been switched off.
	Off account.Time `cbor:"7,keyasint"`
	// Known is the text of the newest checkpoint that anybody has; empty: nobody has a newer one than the state.
	Known     string `cbor:"8,keyasint,omitempty"`
	Member    Member `cbor:"9,keyasint"`
	Transport []byte `cbor:"10,keyasint,omitempty"` // to which the safe wraps the keys, PKIX DER; nil: the node has them
	// Nodes are all new nodes, if they were paired. The first one is Member.
	Nodes []ApproveNode `cbor:"11,keyasint,omitempty"`

	// Made is the date of the backup; 0: it is the disk of the node, or the act is of an earlier release.
	Made account.Time `cbor:"12,keyasint,omitempty"`
	// StopsFormer has the former members stop: see StopNotice. It is false in the acts of earlier releases.
	StopsFormer bool `cbor:"13,keyasint,omitempty"`
	// Overrides allows the restore while most former members serve.
	Overrides bool `cbor:"14,keyasint,omitempty"`
	// Missing are the log entries that only earlier backup files had, which the restore lacks.
	Missing []MissingEntries `cbor:"15,keyasint,omitempty"`
	// Revocations is nil if the operators have given no export of the lost entries.
	Revocations *Revocations `cbor:"16,keyasint,omitempty"`
}

// NextEpoch returns the lowest epoch number that a restore from a backup of epoch e can have. The restore takes a
// higher one if the same backup was restored before.
func NextEpoch(e account.Epoch) uint32 { return max(e.Number, 1) + 1 }

func (q *BeginEpoch) textLines(State) ([]string, error) {
	source := "the disk of the node below, without what the others had not sent it yet"
	if q.State != [32]byte{} {
		source = fmt.Sprintf("a backup, with the signed state SHA-256 %x", q.State)
	}
	if q.Made != 0 {
		source += ", made at " + rfc3339(q.Made)
	}

	known, lost := "none was shown", "not known"
	if q.Known != "" {
		origin, size, root, err := audit.ParseCheckpointText(q.Known)
		if err != nil {
			return nil, err
		}
		known = fmt.Sprintf("%s, %d entries, root %s", quoteASCII(origin), size, base64.StdEncoding.EncodeToString(root[:]))
		switch tree := (audit.SignedHead{Origin: origin}).Tree(); {
		case tree == q.Tree:
			size = max(size-q.Size, 0)
		case tree < q.Tree: // it ended before
			size = 0
		}
		lost = fmt.Sprintf("%d or more", size)
	}

	lines := []string{
		"act: begin-epoch", fmt.Sprintf("epoch: %d -> %d", q.Number-1, q.Number), "from: " + source,
		fmt.Sprintf("up to: entry %d of Raft's log", q.Entry),
		fmt.Sprintf("key-usage log: tree %s, %d entries, root %s", quoteASCII(q.Tree), q.Size, base64.StdEncoding.EncodeToString(q.Root[:])),
		"newest known checkpoint: " + known, "lost entries: " + lost,
	}
	off := "all other nodes: off since " + rfc3339(q.Off) + ", and for ever"
	lines = slices.Concat(lines, q.describeMissingEntries(), q.Revocations.textLines())
	return slices.Concat(lines, q.nodeLines(), []string{off}, q.stopLines()), nil
}

func (q *BeginEpoch) nodeLines() []string {
	if len(q.Nodes) > 0 {
		return describeFirstNodes(q.Nodes)
	}
	member := q.Member
	return []string{
		"node: " + quoteASCII(member.ID), "cluster address: " + quoteASCII(member.ClusterAddr),
		"api address: " + quoteASCII(member.APIAddr),
		"module: " + quoteASCII(member.Module), "module serial: " + quoteASCII(member.Serial),
		fmt.Sprintf("keys: SHA-256 %x", JoinHash(member, q.Transport)),
	}
}

// check validates the restore's newest known checkpoint and its list of nodes. Otherwise, any member could stop all
// nodes, by proposing a restore for which textLines fails.
func (q *BeginEpoch) check(string) error {
	if _, _, _, err := audit.ParseCheckpointText(q.Known); err != nil && q.Known != "" || len(q.Known) > audit.MaxDetail/2 {
		return errors.New("the text given as the newest known checkpoint is not a checkpoint of the log")
	}
	if err := errors.Join(checkMissingEntries(q.Missing), q.Revocations.check()); err != nil {
		return err
	}
	if len(q.Nodes) == 0 {
		return nil
	}
	if first := q.Nodes[0]; q.Transport == nil || JoinHash(first.Member, first.Transport) != JoinHash(q.Member, q.Transport) {
		return errors.New("the proposal to restore the cluster must list the restoring node first among its new nodes")
	}
	return checkFirstNodes(q.Nodes)
}

func (q *BeginEpoch) orderName(uint32) string { return fmt.Sprintf("epoch/%08x", q.Number) }

func (q *BeginEpoch) changedRecord() string { return epochRecord }

// decide always refuses the act as a proposal in a running cluster. Only Restore carries it out.
func (q *BeginEpoch) decide(Tx, account.Time) (decision, error) {
	return decision{entryDraft: entryDraft{operation: opRestore, subject: q.Member.ID}, outcome: account.RefusedByPolicy}, nil
}

// opRestore is the operation that the log records for a refused restore.
const opRestore = "restore-cluster"

// Restore carries out a BeginEpoch that operators have signed. It must be the first command applied to the restored
// state. A running cluster refuses it, because its log is longer than the signed text says.
type Restore struct {
	Order Proposal `cbor:"1,keyasint"`
}

func (q *Restore) check(node string) error {
	act := q.Order.Act.BeginEpoch
	if act == nil || q.Order.Act.kind() != kind(act) {
		return errKind
	}
	return errors.Join(act.check(""), checkIsSender(act.Member.ID, node))
}

func (q *Restore) decide(tx Tx, now account.Time) (decision, error) {
	act, state := q.Order.Act.BeginEpoch, State{tx}
	result := decision{entryDraft: entryDraft{operation: opRestore, subject: act.Member.ID}, outcome: account.Conflict}
	epoch, err := state.Epoch()
	if err != nil {
		return result, err
	}
	info, _, err := state.Cluster()
	if err != nil {
		return result, err
	}
	roster, _, err := state.Roster()
	if err != nil {
		return result, err
	}
	members, err := state.Members()
	if err != nil {
		return result, err
	}
	wrapping, err := state.Wrapping()
	if err != nil {
		return result, err
	}
	old, err := state.Intent()
	if err != nil {
		return result, err
	}
	ends, err := state.AtLeast(levelEpochEndsRemovals)
	if err != nil {
		return result, err
	}
	doubts, err := state.AtLeast(account.LevelLostWarnings)
	if err != nil {
		return result, err
	}
	approved, err := state.ApprovedImage()
	if err != nil {
		return result, err
	}

	head := tx.LogHead()
	switch {
	case act.Number < NextEpoch(epoch) || act.Tree != head.Tree || act.Size != head.Size || act.Root != head.Root ||
		!act.canContinueWith(members):
		return result, nil
	case now >= q.Order.Until:
		result.outcome = account.Ended
		return result, nil
	case roster.Verify(info.ID, &q.Order) != nil:
		result.outcome = account.BadSignature
		return result, nil
	}

	former, err := state.listFormerMembers(info.ID, &q.Order, members)
	if err != nil {
		return result, err
	}
	missing, err := state.dropAlreadyPruned(act.Missing)
	if err != nil {
		return result, err
	}

	result.outcome = account.Done
	result.newTree = fmt.Sprintf("%s-e%d", TreeAt(now), act.Number)
	result.entryDraft = entryDraft{
		operation: audit.OpBeginEpoch, subject: result.newTree,
		detail: audit.CheckpointText(audit.Origin(info.TrustDomain, head.Tree), head.Size, head.Root) + act.Known,
	}
	result.moreEntries = []entryDraft{
		{operation: "approve-act", subject: q.Order.ID, detail: fmt.Sprintf("approved by %q", q.Order.Yes)},
	}
	nodes := act.Nodes
	if len(nodes) == 0 {
		nodes = []ApproveNode{{Member: act.Member, Labels: act.Member.Labels}}
	}
	first := nodes[0].FirstMember()
	result.moreEntries = slices.Concat(result.moreEntries, first.joinEntries(info.TrustDomain),
		laterNodeEntries(nodes, info.TrustDomain), draftMissingEntries(missing))
	result.write = func() {
		for _, m := range missing { // otherwise, new nodes would wait for these entries
			tx.Set([]byte(prunedPrefix+m.Tree), Encode(m.Count))
		}
		tx.Set([]byte(epochRecord), Encode(account.Epoch{
			Number: act.Number, Gap: act.Off, EndsRemovals: ends, DoubtsPasswordChanges: doubts,
		}))
		tx.Set([]byte(orderPrefix+act.orderName(0)), Encode(q.Order))
		if act.StopsFormer {
			tx.Set([]byte(formerRecord), Encode(former))
		}
		if approved.Image != (Image{}) { // its cancellation may be among what is lost
			tx.Set([]byte(imageRecord), Encode(approved.cancelled()))
		}
		for _, member := range members { // none of them can come back
			member.Retired = true
			tx.Set([]byte(memberPrefix+member.ID), Encode(member))
		}
		tx.Set([]byte(memberPrefix+first.ID), Encode(first))
		if act.Transport != nil {
			tx.Set([]byte(heldPrefix+first.ID), Encode(HoldKeys{Node: first.ID, Versions: wrapping.Versions()}))
		}
		writeLaterNodes(tx, nodes, wrapping.Versions())
		// The nodes sign the end of the old tree before they sign the new one, as at the end of a year.
		tx.Set([]byte(intentRecord), Encode(Intent{
			Tree: head.Tree, Size: head.Size, Root: head.Root, Effects: head.Effects, Time: max(now, old.Time),
		}))
	}

	if err := act.Revocations.addSuspensions(tx, now, &result); err != nil {
		return result, err
	}

	// The safe may know keys that the backup doesn't. They may have been used in the lost period, so they aren't new.
	level, err := state.Level()
	if err != nil {
		return result, err
	}
	change := keyUseChange{roster: &roster, start: KeyUse{Since: now}}
	change.signers = roster.finishOrder(info.ID, q.Order, now).Yes
	err = result.addKeyUses(tx, level.Number, change)
	return result, err
}

// Bulk reports whether a database key belongs to the numerous records about accounts, rather than to the records about
// the cluster itself. State.Revised reads no bulk records, so its caller can leave them out.
func Bulk(key []byte) bool {
	prefixes := []string{
		applicationsPrefix, logoutPrefix, logoutIndexPrefix, historyPrefix,
		accountPrefix, outboxPrefix, priorPrefix, namePrefix, sessionsPrefix, sessionErasurePrefix, refusalsPrefix,
	}
	return slices.ContainsFunc(prefixes, func(p string) bool {
		return bytes.HasPrefix(key, []byte(p))
	})
}

// StoredSeed is a credential's seed, with the version of the wrapping key that the credential names.
type StoredSeed struct {
	PlacedSeed
	KeyVersion uint32
}

// ReadAccountRecord returns the account in a record of the state, as it is stored. Its State is nil for other records.
func ReadAccountRecord(key, value []byte) (Listed, error) {
	owner, isAccount := bytes.CutPrefix(key, []byte(accountPrefix))
	if !isAccount {
		return Listed{}, nil
	}
	tenant, name, _ := bytes.Cut(owner, []byte{0})

	accountState, err := account.DecodeState(value)
	if err != nil {
		return Listed{}, fmt.Errorf("decoding the account %q of the tenant %q: %w", name, tenant, err)
	}
	return Listed{string(tenant), string(name), accountState}, nil
}

// ListSeeds returns the seeds in a record of the state. Only accounts have any.
func ListSeeds(key, value []byte) (seeds []StoredSeed, err error) {
	owner, err := ReadAccountRecord(key, value)
	if owner.State == nil {
		return nil, err
	}

	for _, credential := range owner.State.Credentials {
		if len(credential.Seed) > 0 {
			placed := PlacedSeed{Binding(owner.Tenant, owner.Name, &credential), bytes.Clone(credential.Seed)}
			seeds = append(seeds, StoredSeed{placed, cmp.Or(credential.KeyVersion, wrappingVersionOf(credential.Seed))})
		}
	}
	return seeds, nil
}

// Revised returns the records to overwrite when a backup is restored, by database key. The safe (the offline HSM) may
// know newer operators (roster) and newer versions of the wrapping key than the backup does. versions lists the safe's
// versions, oldest first.
func (s State) Revised(roster *Roster, versions []uint32) (map[string][]byte, error) {
	records := map[string][]byte{rosterRecord: Encode(roster)}
	wrapping, err := s.Wrapping()
	if err != nil {
		return nil, err
	}
	inUse, err := s.VersionsInUse()
	if err != nil {
		return nil, err
	}
	for _, version := range inUse {
		if !slices.Contains(versions, version) {
			return nil, fmt.Errorf("the backup needs version %d of the wrapping key, which was destroyed since. "+
				"Take a backup that was made later", version)
		}
	}
	if set, err := s.NextKeySet(); err != nil ||
		set.Root != nil && set.Version == wrapping.Next && slices.Equal(versions, wrapping.Versions()) {
		return records, err // the new nodes finish this rotation by themselves
	}
	if newest := versions[len(versions)-1]; newest != wrapping.Active || wrapping.Next > 0 {
		records[wrappingRecord] = Encode(Wrapping{Active: newest, Old: versions[:len(versions)-1], Cursor: []byte(accountPrefix)})
	}
	return records, nil
}

// canContinueWith reports whether the restore's nodes are acceptable, given the former members. The first node must be
// a current member with the same keys, or have a new id and get its keys from the safe. The other nodes must have new
// ids.
func (q *BeginEpoch) canContinueWith(members []Member) bool {
	if q.FindUsedID(members) != "" {
		return false
	}
	for _, member := range members {
		if member.ID == q.Member.ID {
			return q.Transport == nil && !member.Retired && bytes.Equal(member.IdentityKey, q.Member.IdentityKey) &&
				bytes.Equal(member.LogKey, q.Member.LogKey)
		}
	}
	return q.Transport != nil
}

// FindUsedID returns the id of the first of the restore's new nodes (q.Nodes) whose id belongs to a current or removed
// member. It returns "" if all ids are unused.
func (q *BeginEpoch) FindUsedID(members []Member) string {
	for _, node := range q.Nodes {
		if slices.ContainsFunc(members, func(m Member) bool { return m.ID == node.Member.ID }) {
			return node.Member.ID
		}
	}
	return ""
}
