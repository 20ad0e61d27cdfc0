package machine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
	"strongroom.internal/hsm"
)

// levelKeySets is the feature level from which all keys of the cluster can be rotated.
const levelKeySets = 6

// KeySetNames lists the keys that are sealed under the wrapping key, and rotated together.
func KeySetNames() []hsm.KeyName {
	return []hsm.KeyName{hsm.KeyDeviceTrust, hsm.KeyAuthority, hsm.KeyCode, hsm.KeyPepper}
}

// KeySet is one version of the cluster's keys that KeySetNames lists. It is paired with the version of the wrapping key
// that has the same number: the safe (the offline HSM) wraps the set under that version, and one command activates
// both. So a node that was removed before the rotation can't unwrap the set.
type KeySet struct {
	Version uint32   `cbor:"1,keyasint"`
	Stolen  []string `cbor:"2,keyasint,omitempty"` // RotateKey.Stolen
	// Keys holds the sealed keys until the set is activated. They can't be in State.Keys earlier, because a node that
	// starts must be able to unwrap all of those.
	Keys []hsm.SealedKey `cbor:"3,keyasint,omitempty"`
	Root []byte          `cbor:"4,keyasint,omitempty"` // the authority's certificate, DER; nil until the safe has made it
	// Safe (PKIX DER) has signed the NewRootText. EndSignature is over the EndRootsText; nil while earlier roots are trusted.
	Safe         []byte `cbor:"5,keyasint,omitempty"`
	Signature    []byte `cbor:"6,keyasint,omitempty"`
	EndSignature []byte `cbor:"7,keyasint,omitempty"`

	Activated account.Time `cbor:"8,keyasint,omitempty"` // 0 for the first set
	Switched  account.Time `cbor:"9,keyasint,omitempty"` // when the earlier roots ended
}

// KeySets lists the current and former versions of the cluster's keys, oldest first. There is at least one.
type KeySets []KeySet

// Active returns the version of the cluster's keys that is in use.
func (all KeySets) Active() *KeySet { return &all[len(all)-1] }

// Trusted returns the sets whose root certificates aren't retired. The first of them certifies the nodes.
func (all KeySets) Trusted() KeySets {
	for i, set := range slices.Backward(all) {
		if set.EndSignature != nil {
			return all[i:]
		}
	}
	return all
}

func keySetKey(version uint32) []byte { return fmt.Appendf(nil, "%s%08x", keySetPrefix, version) }

// KeySets returns the current and former versions of the cluster's keys, oldest first. The first one has only its
// version and its root.
func (s State) KeySets() (KeySets, error) {
	info, _, err := s.Cluster()
	all := KeySets{{Version: 1, Root: info.Authority}}
	if err == nil {
		err = scanRecords(s, keySetPrefix, func(_ string, set KeySet) { all = append(all, set) })
	}
	return all, err
}

// NextKeySet reads the set that operators have approved, and that isn't active yet. Its version is 0 if there is none. If that version
// isn't Wrapping.Next, a restore has interrupted the rotation.
func (s State) NextKeySet() (KeySet, error) { return readOrZero[KeySet](s, nextKeySetRecord) }

var decodedRotations memo.Memo[account.Rotation]

// Rotation returns which versions of the cluster's keys are in use, as commands about accounts need to know. It reads
// one small record instead of the key sets.
func (s State) Rotation() (account.Rotation, error) {
	raw, err := s.Get(rotationKey)
	if err != nil || raw == nil {
		return account.Rotation{}, err
	}
	return decodeCached(&decodedRotations, raw)
}

// ExposedUntil returns when the cluster's keys were last replaced because a node was stolen, or 0 if they never were.
func (s State) ExposedUntil() (account.Time, error) {
	rotation, err := s.Rotation()
	if err != nil || rotation.AfterTheft == 0 {
		return 0, err
	}
	set, err := readOrZero[KeySet](s, string(keySetKey(rotation.AfterTheft)))
	return set.Activated, err
}

// ExposedWebhooks gives fn the webhooks that still have the secret that a stolen node had.
func (s State) ExposedWebhooks(fn func(tenant, destination string)) error {
	return scanRecords(s, webhookPrefix, func(key string, hook Webhook) {
		if hook.IsExposed {
			tenant, destination, _ := strings.Cut(key, "\x00")
			fn(tenant, destination)
		}
	})
}

// KeySetLines returns the extra lines that operators sign if a rotation replaces all keys or names stolen nodes.
func (q *RotateKey) KeySetLines() (lines []string) {
	if q.All {
		lines = append(lines, "other keys: new authority, device-trust key, code key and pepper; trust in browsers ends")
	}
	for _, id := range q.Stolen {
		lines = append(lines, "stolen node: "+quoteASCII(id))
	}
	return lines
}

// CheckKeySet validates a rotation's fields All and Stolen. It returns the reason to refuse them, or "" if they are
// valid.
func (s State) CheckKeySet(rotation *RotateKey) (refusal string, err error) {
	next, errNext := s.NextKeySet()
	members, errMembers := s.Members()
	isKnown, errLevel := s.AtLeast(levelKeySets)
	switch err := errors.Join(errNext, errMembers, errLevel); {
	case err != nil:
		return "", err
	case rotation.All && !isKnown:
		return fmt.Sprintf("only a cluster with feature level %d rotates all keys", levelKeySets), nil
	case !rotation.All && (next.Version != 0 || len(rotation.Stolen) > 0):
		return "this rotation must be one of all keys", nil
	}
	for _, id := range rotation.Stolen {
		switch i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id }); {
		case i < 0:
			return "the cluster has never had a node " + quoteASCII(id), nil
		case !members[i].Retired:
			return fmt.Sprintf("node %s is still a member, and would get the new keys: run `strongroom node remove %[1]s` first", id), nil
		case members[i].HasModule(rotation.Safe, ""):
			return fmt.Sprintf("node %s had the key of this safe: use another safe", id), nil
		}
	}
	return "", nil
}

// addKeySet extends the decision of a RotateKey: it checks All and Stolen and, with All, stores the next KeySet. It
// replaces a set that never became active.
func (q *RotateKey) addKeySet(tx Tx, result *decision) error {
	if refusal, err := (State{tx}).CheckKeySet(q); err != nil || refusal != "" {
		result.outcome, result.write = account.RefusedByPolicy, nil
		return err
	}
	if !q.All {
		return nil
	}
	result.detail += ", all keys"
	for _, id := range q.Stolen {
		result.detail += ", stolen node " + id
	}
	writeWrapping := result.write
	result.write = func() {
		writeWrapping()
		tx.Set([]byte(nextKeySetRecord), Encode(KeySet{Version: q.Version, Stolen: q.Stolen, Safe: q.Safe}))
	}
	return nil
}

// DeliverKeySet stores the keys and the root certificate that the safe has made for the next KeySet. A second delivery
// is refused.
type DeliverKeySet struct {
	Version       uint32          `cbor:"1,keyasint"`
	Keys          []hsm.SealedKey `cbor:"2,keyasint"`
	Root          []byte          `cbor:"3,keyasint"`
	RootSignature []byte          `cbor:"4,keyasint"` // by the safe, over NewRootText
	Signature     []byte          `cbor:"5,keyasint"` // by the safe, over Text
}

// Text returns the description of the new keys that the safe (the offline HSM) signs. The signature keeps a node from
// substituting keys of its own.
func (q *DeliverKeySet) Text(cluster string) string {
	return fmt.Sprintf("strongroom key set v1\ncluster: %s\nversion: %d\nkeys: SHA-256 %x\nroot: SHA-256 %x\n", cluster, q.Version,
		sha256.Sum256(Encode(q.Keys)), sha256.Sum256(q.Root))
}

func (q *DeliverKeySet) check(string) error { return q.Validate() }

// Validate returns an error unless the set has a version above 1, a root, and each key of KeySetNames in that version.
func (q *DeliverKeySet) Validate() error {
	isComplete := slices.EqualFunc(q.Keys, KeySetNames(), func(key hsm.SealedKey, name hsm.KeyName) bool {
		return key.Name == name && key.Version == q.Version && key.KeyVersion == q.Version
	})
	if !isComplete || q.Version < 2 || len(q.Root) == 0 {
		return errors.New("the new set of cluster keys is incomplete: it needs a root certificate, " +
			"and one of each key, wrapped under the wrapping key of its version")
	}
	return nil
}

func (q *DeliverKeySet) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: opCreateKey, key: hsm.KeyAuthority, version: q.Version, detail: fmt.Sprintf("root sha256 %x", sha256.Sum256(q.Root)),
	}}
	info, _, errInfo := State{tx}.Cluster()
	next, errNext := State{tx}.NextKeySet()
	switch err := errors.Join(errInfo, errNext); {
	case err != nil:
		return result, err
	case next.Version != q.Version || next.Root != nil:
		result.outcome = account.NotFound
	case !Signed(next.Safe, q.Text(info.ID), q.Signature) || !Signed(next.Safe, NewRootText(q.Root), q.RootSignature):
		result.outcome = account.BadSignature
	default:
		result.outcome, result.moreEntries = account.Done, draftAccountKeyEntries(opCreateKey, q.Version)
		next.Keys, next.Root, next.Signature = q.Keys, q.Root, q.RootSignature
		result.write = func() { tx.Set([]byte(nextKeySetRecord), Encode(next)) }
	}
	return result, nil
}

// draftAccountKeyEntries returns a log entry for each key of a rotated KeySet. It omits the certificate authority's
// key, which comes into use later.
func draftAccountKeyEntries(operation string, version uint32) (entries []entryDraft) {
	for _, name := range KeySetNames() {
		if name != hsm.KeyAuthority {
			entries = append(entries, entryDraft{operation: operation, key: name, version: version})
		}
	}
	return entries
}

// addKeySet extends the decision of an Activate, so that it also activates the KeySet of that version, if there is one.
// It refuses the activation until the safe has delivered that set.
func (q *Activate) addKeySet(tx Tx, result *decision, now account.Time) error {
	set, err := State{tx}.NextKeySet()
	if err != nil || set.Version != q.Version {
		return err
	}
	if set.Root == nil {
		result.outcome, result.write = account.TooSoon, nil
		return nil
	}

	rotation, err := State{tx}.Rotation()
	if err != nil {
		return err
	}
	rotation.Previous, rotation.Version = rotation.Version, set.Version
	writes := []func(){result.write}
	if len(set.Stolen) > 0 {
		rotation.AfterTheft = set.Version
		err = scanRecords(tx, webhookPrefix, func(key string, hook Webhook) {
			hook.IsExposed = true
			writes = append(writes, func() { tx.Set([]byte(webhookPrefix+key), Encode(hook)) })
		})
	}

	result.moreEntries = draftAccountKeyEntries(result.operation, set.Version)
	result.write = func() {
		for _, write := range writes {
			write()
		}
		for _, key := range set.Keys {
			tx.Set([]byte(sealedPrefix+keyNameAndVersion(key)), Encode(key))
		}
		set.Keys, set.Activated = nil, now
		tx.Set(keySetKey(set.Version), Encode(set))
		tx.Set([]byte(rotationRecord), Encode(rotation))
		tx.Delete([]byte(nextKeySetRecord))
	}
	return err
}
