package machine

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/hsm"
)

// Member is a node as the cluster knows it.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	ClusterAddr string `cbor:"2,keyasint"` // host:port of its Raft listener
	APIAddr     string `cbor:"3,keyasint"` // host:port of its API listener
	IdentityKey []byte `cbor:"4,keyasint"` // PKIX DER
	LogKey      []byte `cbor:"5,keyasint"` // PKIX DER
	Serial      string `cbor:"6,keyasint"` // of its module
	Module      string `cbor:"7,keyasint"` // manufacturer, model and firmware
	Joined      bool   `cbor:"8,keyasint"` // it is or was in Raft's configuration
	Retired     bool   `cbor:"9,keyasint"`
	// Transport is the SHA-256 of its transport key (PKIX DER), if the module keeps this key for good. Then the member
	// gets versions of the wrapping key only through it.
	Transport []byte `cbor:"10,keyasint,omitempty"`

	Names []string `cbor:"11,keyasint,omitempty"` // more host names and IP addresses by which clients reach it
	Moves uint32   `cbor:"12,keyasint,omitempty"` // how often it has moved

	Labels *ModuleLabels `cbor:"13,keyasint,omitempty"` // nil if it was admitted without any: see ShownLabels
}

// Votes says whether the member's signature counts towards a checkpoint's majority. The log's policy names these
// members.
func (m Member) Votes() bool { return m.Joined && !m.Retired }

// Members reads all members, also those that were removed.
func (s State) Members() (members []Member, err error) {
	err = scanRecords(s, memberPrefix, func(_ string, m Member) { members = append(members, m) })
	return members, err
}

// token is the stored permission for one node to join. ApproveNode and AddToken write it.
type token struct {
	Expires account.Time `cbor:"1,keyasint"`
}

func tokenKey(hash [sha256.Size]byte) string { return tokenPrefix + hex.EncodeToString(hash[:]) }

// Admittable checks whether the permission to join that has this hash lets a node join under an id. It returns Done if
// so, NotFound if the permission is unknown, used or expired, and Exists if the id was used before.
func (s State) Admittable(hash [sha256.Size]byte, id string, now account.Time) (account.Outcome, error) {
	stored, found, err := readRecord[token](s, tokenKey(hash))
	if err != nil || !found || now > stored.Expires {
		return account.NotFound, err
	}
	// An id belongs to one incarnation of one disk: a node that was ever in Raft's configuration under it has voted,
	// and another with an empty memory could vote again.
	old, err := readOrZero[Member](s, memberPrefix+id)
	if err != nil || old.Joined || old.Retired {
		return account.Exists, err
	}
	return account.Done, nil
}

// Impostor reports whether the member with this id has a different identity key from the given one (PKIX DER).
func (s State) Impostor(id string, key []byte) (bool, error) {
	member, found, err := readRecord[Member](s, memberPrefix+id)
	return found && !bytes.Equal(member.IdentityKey, key), err
}

// ApproveNode lets one node join: exactly the one with these keys, until Until. Transport is the key to which the wrapping
// key will be wrapped, PKIX DER.
type ApproveNode struct {
	Member    Member       `cbor:"1,keyasint"`
	Transport []byte       `cbor:"2,keyasint"`
	Until     account.Time `cbor:"3,keyasint"`
	Boot      []byte       `cbor:"4,keyasint,omitempty"` // boot.Proof for the JoinHash; operators judge it
	// Labels are not part of the JoinHash, so that a node's request is the same for clusters of all levels.
	Labels *ModuleLabels `cbor:"5,keyasint,omitempty"`
}

// JoinHash returns the hash that identifies a request to join. It covers the member and its transport key.
func JoinHash(member Member, transport []byte) [sha256.Size]byte {
	return sha256.Sum256(Encode(ApproveNode{Member: member, Transport: transport}))
}

func (a *ApproveNode) textLines(State) ([]string, error) {
	return append([]string{"act: admit-node"}, a.nodeLines()...), nil
}

// nodeLines describes the node, for a text that operators sign.
func (a *ApproveNode) nodeLines() []string {
	member := a.Member
	lines := []string{
		"node: " + quoteASCII(member.ID), "cluster address: " + quoteASCII(member.ClusterAddr),
		"api address: " + quoteASCII(member.APIAddr), "module: " + quoteASCII(member.Module),
		"module serial: " + quoteASCII(member.Serial),
		fmt.Sprintf("keys: SHA-256 %x", JoinHash(member, a.Transport)),
	}
	lines = append(lines, a.Labels.textLines()...)
	if len(member.Transport) > 0 {
		lines = append(lines, fmt.Sprintf("transport key for good: SHA-256 %x", member.Transport))
	}
	if a.Boot != nil {
		lines = append(lines, fmt.Sprintf("boot proof: SHA-256 %x", sha256.Sum256(a.Boot)))
	}
	return lines
}

func (a *ApproveNode) decide(tx Tx, now account.Time) (decision, error) {
	hash := JoinHash(a.Member, a.Transport)
	result := decision{entryDraft: entryDraft{
		operation: "approve-node", subject: a.Member.ID, detail: fmt.Sprintf("keys sha256 %x", hash) + a.Labels.logSuffix(),
	}, outcome: account.RefusedByPolicy}
	if early, err := a.hasLabelsTooEarly(State{tx}); err != nil || early {
		return result, err
	}
	if refused, err := (State{tx}).refusesModule(a.Member, now); err != nil || refused {
		return result, err
	}
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(tokenKey(hash)), Encode(token{Expires: a.Until})) }
	return result, nil
}

// Admit makes a node with an approval a member. The leader adds members to Raft.
type Admit struct {
	Token     [sha256.Size]byte `cbor:"1,keyasint"` // the JoinHash; in earlier releases, that of a token
	Member    Member            `cbor:"2,keyasint"`
	Transport []byte            `cbor:"3,keyasint,omitempty"`
}

func (a *Admit) decide(tx Tx, now account.Time) (result decision, err error) {
	member := a.Member
	if member.Labels, err = (State{tx}).approvedLabels(a.Member, a.Transport); err != nil {
		return result, err
	}
	// The wrapping key is what leaves a module here, whether or not the token turns out good.
	result.entryDraft = entryDraft{
		operation: "admit-node", key: hsm.KeyWrapping, subject: member.ID, detail: member.admissionDetail(),
	}
	info, _, err := State{tx}.Cluster()
	if err != nil {
		return result, err
	}
	result.moreEntries = member.joinEntries(info.TrustDomain)

	if _, approved, err := (State{tx}).Roster(); err != nil || approved && a.Token != JoinHash(a.Member, a.Transport) {
		result.outcome = account.NotFound
		return result, err
	}
	if result.outcome, err = (State{tx}).Admittable(a.Token, member.ID, now); err != nil ||
		result.outcome != account.Done {
		return result, err
	}
	// it was approved at an earlier level
	if refused, err := (State{tx}).refusesModule(member, now); err != nil || refused {
		result.outcome = account.RefusedByPolicy
		return result, err
	}

	_, ordered, err := State{tx}.readOrder("node/" + member.ID)
	if err != nil {
		return result, err
	}
	keys, _, err := State{tx}.Delivered(member.ID, a.Transport)
	if err != nil || ordered && keys == nil { // without the newest version, it would be of no use
		result.outcome = account.NotFound
		return result, err
	}

	wrapping, err := State{tx}.Wrapping()
	result.write = func() {
		if ordered { // the same node may ask again until it has the answer: see Join
			tx.Set([]byte(heldPrefix+member.ID), Encode(HoldKeys{Node: member.ID, Versions: wrapping.Versions()}))
		} else {
			tx.Delete([]byte(tokenKey(a.Token)))
		}
		tx.Set([]byte(memberPrefix+member.ID), Encode(member))
	}
	return result, err
}

func (m Member) admissionDetail() string {
	return fmt.Sprintf("module %s %s, cluster %s, api %s", m.Serial, m.Module, m.ClusterAddr, m.APIAddr) + m.Labels.logSuffix()
}

// cosignerKey returns the member's log key as a verifier key, the form used in log entries and in the log's policy.
func (m Member) cosignerKey(trustDomain string) string {
	if key, err := x509.ParsePKIXPublicKey(m.LogKey); err == nil {
		if vkey, err := audit.CosignerVerifierKey(audit.CosignerName(trustDomain, m.ID), key); err == nil {
			return vkey
		}
	}
	return "unreadable"
}

// joinEntries are the log entries for the keys that a node made before it became a member, and for its certificate.
func (m Member) joinEntries(trustDomain string) []entryDraft {
	identity := fmt.Sprintf("sha256 %x", sha256.Sum256(m.IdentityKey)) + m.Labels.logSuffix()
	return []entryDraft{
		{operation: opCreateNodeKey, key: hsm.KeyIdentity, subject: m.ID, detail: identity},
		{operation: opCreateNodeKey, key: hsm.KeyLog, subject: m.ID, detail: m.cosignerKey(trustDomain)},
		{operation: opCertify, key: hsm.KeyAuthority, subject: "spiffe://" + trustDomain + "/node/" + m.ID},
	}
}

// Join records that the leader adds a member to Raft's configuration. From then on its id is never given again.
type Join struct {
	ID string `cbor:"1,keyasint"`
}

func (j *Join) decide(tx Tx, _ account.Time) (decision, error) {
	result, err := decideMemberChange(tx, "join-node", j.ID, func(m *Member) { m.Joined = true })
	if err != nil || result.write == nil {
		return result, err
	}
	order, found, err := State{tx}.readOrder("node/" + j.ID)
	if approval := order.Act.ApproveNode; found {
		join := result.write
		result.write = func() { // it runs, so it has its keys
			join()
			tx.Delete([]byte(tokenKey(JoinHash(approval.Member, approval.Transport))))
			tx.Delete([]byte(orderPrefix + "node/" + j.ID))
			tx.Delete([]byte(deliveryPrefix + j.ID))
		}
	}
	return result, err
}

// Retire is the act that removes a member, or cancels the approval of a node that hasn't joined yet.
type Retire struct {
	ID string `cbor:"1,keyasint"`
}

func (r *Retire) textLines(State) ([]string, error) {
	return []string{"act: remove-node", "node: " + quoteASCII(r.ID)}, nil
}

func (r *Retire) decide(tx Tx, _ account.Time) (decision, error) {
	result, err := decideMemberChange(tx, "remove-node", r.ID, func(m *Member) { m.Retired = true })
	if err != nil || result.outcome == account.Done {
		return result, err
	}
	if early, err := (State{tx}).AtLeast(levelRetiresApprovedNodes); err != nil || !early {
		return result, err
	}
	known, err := tx.Get([]byte(memberPrefix + r.ID))
	if err != nil {
		return result, err
	}
	order, approved, err := State{tx}.readOrder("node/" + r.ID)
	if approved && known == nil { // it hasn't joined yet
		member := order.Act.ApproveNode.LabelledMember()
		member.Retired = true
		result.outcome, result.write = account.Done, func() { tx.Set([]byte(memberPrefix+r.ID), Encode(member)) }
	}
	return result, err
}

func decideMemberChange(tx Tx, operation, id string, change func(*Member)) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: operation, subject: id}, outcome: account.NotFound}
	member, found, err := readRecord[Member](tx, memberPrefix+id)
	if err != nil || !found || member.Retired {
		return result, err
	}
	hasVoted := member.Votes()
	change(&member)
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(memberPrefix+id), Encode(member)) }
	if member.Votes() != hasVoted {
		err = addSignerChange(tx, &result, member)
	}
	return result, err
}
