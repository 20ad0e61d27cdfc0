package machine

import (
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// Cluster is the identity of a cluster. It is set at creation, and never changes.
type Cluster struct {
	ID          string `cbor:"1,keyasint"`
	TrustDomain string `cbor:"2,keyasint"`
	Authority   []byte `cbor:"3,keyasint"` // certificate, DER
	// Safe is the key with which the first safe signs (PKIX DER); nil in releases that kept none. See State.Safe.
	Safe []byte `cbor:"4,keyasint,omitempty"`
}

// Cluster returns the cluster's identity. found is false before the cluster is created.
func (s State) Cluster() (info Cluster, found bool, err error) {
	return readRecord[Cluster](s, clusterRecord)
}

// Keys reads the cluster's keys, sealed.
func (s State) Keys() (keys []hsm.SealedKey, err error) {
	err = scanRecords(s, sealedPrefix, func(_ string, k hsm.SealedKey) { keys = append(keys, k) })
	return keys, err
}

// Found creates the cluster. It is the first command, and is refused with Exists later.
type Found struct {
	Cluster Cluster         `cbor:"1,keyasint"`
	Keys    []hsm.SealedKey `cbor:"2,keyasint"`
	Member  Member          `cbor:"3,keyasint"`
	Roster  *Roster         `cbor:"4,keyasint,omitempty"` // nil in releases that had none
	Level   *Level          `cbor:"5,keyasint,omitempty"` // nil in releases that had none
	// Order is a CreateCluster with its signatures; nil if one person has created the cluster with one node.
	Order *Proposal `cbor:"6,keyasint,omitempty"`

	SafeLabel *SafeLabel `cbor:"7,keyasint,omitempty"` // nil below levelModuleLabels
}

const opFoundCluster = "found-cluster"

func (f *Found) check(string) error {
	if f.Order != nil {
		if f.Order.Act.CreateCluster == nil || len(f.Order.Act.kinds()) > 1 || !proposalIDPattern.MatchString(f.Order.ID) {
			return errKind
		}
		if err := f.Order.Act.CreateCluster.check(""); err != nil {
			return err
		}
	}
	if err := f.checkLabels(); err != nil {
		return err
	}
	if f.Level == nil {
		return nil
	}
	return f.Level.check("")
}

func (f *Found) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: opFoundCluster, subject: f.Cluster.ID, detail: "trust domain " + f.Cluster.TrustDomain,
	}, outcome: account.Exists}
	existing, err := tx.Get([]byte(clusterRecord))
	if err != nil || existing != nil {
		return result, err
	}
	if f.Order != nil && !f.isAsOrdered() {
		result.outcome = account.BadSignature
		return result, nil
	}

	result.outcome = account.Done
	result.newTree = TreeAt(now)
	result.moreEntries = []entryDraft{
		{operation: opCreateKey, key: hsm.KeyWrapping}, {operation: opCreateKey, key: hsm.KeyBinding},
	}
	for _, key := range f.Keys {
		result.moreEntries = append(result.moreEntries, entryDraft{operation: opCreateKey, key: key.Name})
	}
	result.moreEntries = append(result.moreEntries, f.Member.joinEntries(f.Cluster.TrustDomain)...)
	result.write = func() {
		tx.Set([]byte(clusterRecord), Encode(f.Cluster))
		for _, key := range f.Keys {
			tx.Set(fmt.Appendf(nil, "%s%s/%d", sealedPrefix, key.Name, key.Version), Encode(key))
		}
		tx.Set([]byte(memberPrefix+f.Member.ID), Encode(f.Member))
		if f.Roster != nil {
			tx.Set([]byte(rosterRecord), Encode(*f.Roster))
		}
		if f.Level != nil {
			tx.Set([]byte(levelRecord), Encode(*f.Level))
		}
	}
	if f.Order != nil {
		f.addOrder(tx, &result, now)
	}
	if err := f.addFirstKeyUses(tx, &result, now); err != nil {
		return result, err
	}
	err = result.addSafeLabel(tx, f.Cluster.Safe, f.SafeLabel)
	return result, err
}

// addFirstKeyUses begins the records of the operators' keys. Those who have signed the order have used theirs.
func (f *Found) addFirstKeyUses(tx Tx, result *decision, now account.Time) error {
	if f.Roster == nil || f.Level == nil {
		return nil
	}

	change := keyUseChange{roster: f.Roster, start: KeyUse{Since: now, IsNew: true}}
	if f.Order != nil {
		change.signers = f.Roster.finishOrder(f.Cluster.ID, *f.Order, now).Yes
	}
	return result.addKeyUses(tx, f.Level.Number, change)
}

// Install records that a node has unsealed the cluster's keys into its module, as it does when it starts.
type Install struct {
	Node string `cbor:"1,keyasint"`
}

func (q *Install) check(node string) error { return checkIsSender(q.Node, node) }

func (q *Install) decide(Tx, account.Time) (decision, error) {
	return decision{
		entryDraft: entryDraft{operation: "install-keys", key: hsm.KeyWrapping, subject: q.Node}, outcome: account.Done,
	}, nil
}
