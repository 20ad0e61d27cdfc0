package machine

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// orderedAct is a privileged operation in which the safe (the offline HSM) takes part. The safe trusts no node, so it
// gets the whole proposal with the operators' signatures. Such a proposal is called an order.
type orderedAct interface {
	operatorAct
	// orderName names the record of the order. roster is the number of the roster that approved it.
	orderName(roster uint32) string
}

func (a *ApproveNode) orderName(uint32) string      { return "node/" + a.Member.ID }
func (q *SetRoster) orderName(roster uint32) string { return rosterOrderName(roster) }

func rosterOrderName(roster uint32) string { return fmt.Sprintf("roster/%08x", roster) }

func (s State) readOrder(name string) (order Proposal, found bool, err error) {
	return readRecord[Proposal](s, orderPrefix+name)
}

// NextRoster returns the proposal that replaced the roster with this number.
func (s State) NextRoster(number uint32) (proposal Proposal, found bool, err error) {
	return s.readOrder(rosterOrderName(number))
}

// AdmissionTime reads when operators approved a node; 0 if it is one with which the cluster was created.
func (s State) AdmissionTime(node string) (at account.Time, err error) {
	order, found, err := s.readOrder("node/" + node)
	if err != nil || found {
		return max(order.Opened, order.Ended), err
	}
	err = scanRecords(s, orderPrefix+"epoch/", func(_ string, restore Proposal) {
		act := restore.Act.BeginEpoch
		if act.Transport != nil && act.Member.ID == node || act.FindUsedID([]Member{{ID: node}}) != "" {
			at = act.Off
		}
	})
	return at, err
}

// mapReader is a minimal state in memory. It lets code outside the cluster rebuild the text that operators have signed
// for the safe.
type mapReader map[string][]byte

func (k mapReader) Get(key []byte) ([]byte, error) { return k[string(key)], nil }

func (k mapReader) Scan(_, _ []byte, _ func(key, value []byte) bool) error {
	return errors.ErrUnsupported
}

// OrderText returns the text that these operators sign to approve an order, which is a proposal that the safe acts on.
func (r *Roster) OrderText(cluster string, order *Proposal) (string, error) {
	act, ok := order.Act.kind().(orderedAct)
	if !ok || len(order.Act.kinds()) > 1 {
		return "", errors.New("the proposal is not an order for the safe: " +
			"the safe doesn't carry out this kind of operation")
	}
	if err := order.Act.check(); err != nil { // it may have what the text doesn't show
		return "", err
	}
	text, err := order.textToSign(State{
		mapReader{clusterRecord: Encode(Cluster{ID: cluster}), rosterRecord: Encode(r)},
	}, act)
	if err != nil {
		return "", fmt.Errorf("building the proposal's text to sign: %w", err)
	}
	return text, nil
}

// Verify checks that enough of the roster's operators have signed the order for this cluster. It rebuilds the text from
// the act, so it trusts no node.
func (r *Roster) Verify(cluster string, order *Proposal) error {
	if order.Roster != r.Number {
		return fmt.Errorf("the proposal can't be verified: it is for version %d of the list of operators, "+
			"but the safe knows version %d", order.Roster, r.Number)
	}
	text, err := r.OrderText(cluster, order)
	if err != nil {
		return err
	}
	signed := 0
	for _, operator := range r.Operators {
		if operator.Signed(ActNamespace, text, order.Signatures[operator.Name]) == nil {
			signed++
		}
	}
	if signed < r.Approvals {
		return fmt.Errorf("only %d operators that the safe knows have signed it, and it needs %d", signed, r.Approvals)
	}
	return nil
}

// Delivered returns the keys that the safe (the offline HSM) has wrapped to a node's transport key (PKIX DER), and the
// safe's signature. Both are nil if there are no such keys, or if a newer version of the wrapping key was approved
// since.
func (s State) Delivered(node string, transport []byte) (keys, signature []byte, err error) {
	delivery, err := readOrZero[Deliver](s, deliveryPrefix+node)
	if err != nil || delivery.Recipient != sha256.Sum256(transport) {
		return nil, nil, err
	}
	wrapping, err := s.Wrapping()
	if delivery.Version != wrapping.Newest() {
		return nil, nil, err
	}
	return delivery.Keys, delivery.Signature, err
}

// Safe returns the public signing key (PKIX DER) of the safe, the offline HSM that holds the wrapping keys. Operators
// can name another safe when they approve a new version of the wrapping key. In a cluster that an earlier release
// created, the result is nil until they have named one.
func (s State) Safe() ([]byte, error) {
	wrapping, err := s.Wrapping()
	if err != nil {
		return nil, err
	}
	order, found, err := s.VersionOrder(wrapping.Newest())
	if err != nil {
		return nil, err
	}
	// After a restore, the state lacks the orders of the versions that were made since the backup.
	looksBack, err := s.AtLeast(levelSafeKeyFromEarlierOrder)
	for version := wrapping.Newest(); err == nil && looksBack && !found && version > 1; version-- {
		order, found, err = s.VersionOrder(version - 1)
	}
	if err != nil {
		return nil, err
	}
	if found {
		return order.Act.RotateKey.Safe, nil
	}
	info, _, err := s.Cluster()
	return info.Safe, err
}

// DeliveryText returns the text that the safe signs when it wraps keys for a node. Nodes accept keys from nobody else.
func DeliveryText(cluster, node string, keys []byte) string {
	return fmt.Sprintf("strongroom keys v1\ncluster: %s\nnode: %s\nkeys: SHA-256 %x\n", cluster, quoteASCII(node), sha256.Sum256(keys))
}

// Signed checks a signature of a text by a P-256 key (PKIX DER), such as that of a safe or a node.
func Signed(pkix []byte, text string, signature []byte) bool {
	parsed, err := x509.ParsePKIXPublicKey(pkix)
	key, ok := parsed.(*ecdsa.PublicKey)
	digest := sha256.Sum256([]byte(text))
	return err == nil && ok && ecdsa.VerifyASN1(key, digest[:], signature)
}

// Awaiting returns the approved admissions of nodes for which the safe has yet to wrap the keys.
func (s State) Awaiting(now account.Time) (waiting []Proposal, err error) {
	var failed error
	err = scanRecords(s, orderPrefix+"node/", func(id string, order Proposal) {
		approval := order.Act.ApproveNode
		keys, _, err := s.Delivered(id, approval.Transport)
		if err == nil && keys == nil {
			var outcome account.Outcome
			if outcome, err = s.Admittable(
				JoinHash(approval.Member, approval.Transport), id, now,
			); outcome == account.Done {
				waiting = append(waiting, order)
			}
		}
		failed = errors.Join(failed, err)
	})
	return waiting, errors.Join(err, failed)
}

// Deliver stores the keys that the safe has wrapped for a node, until that node has imported them.
type Deliver struct {
	Node      string            `cbor:"1,keyasint"`
	Recipient [sha256.Size]byte `cbor:"2,keyasint"` // of the transport key, PKIX DER
	Keys      []byte            `cbor:"3,keyasint"` // hsm.KeyPackage; only the node's module can open it
	Version   uint32            `cbor:"4,keyasint"` // the newest in it
	Signature []byte            `cbor:"5,keyasint"` // by the safe, over DeliveryText
}

// maxPackage is the maximum size, in bytes, of the wrapped keys that the safe delivers to a node. With RSA-4096, each
// key takes 512.
const maxPackage = 32 << 10

func (q *Deliver) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "wrap-keys", key: hsm.KeyWrapping, version: q.Version, subject: q.Node,
		detail: fmt.Sprintf("to the key sha256 %x", q.Recipient),
	}, outcome: account.NotFound}
	order, joins, err := State{tx}.readOrder("node/" + q.Node)
	if err != nil {
		return result, err
	}
	offer, offered, err := State{tx}.Offer(q.Node)
	if err != nil || len(q.Keys)+len(q.Signature) > maxPackage ||
		!(joins && sha256.Sum256(order.Act.ApproveNode.Transport) == q.Recipient ||
			offered && sha256.Sum256(offer.Transport) == q.Recipient) {
		return result, err
	}

	info, _, err := State{tx}.Cluster()
	if err != nil {
		return result, err
	}
	safe, err := State{tx}.Safe()
	if err != nil {
		return result, err
	}
	if safe != nil && !Signed(safe, DeliveryText(info.ID, q.Node, q.Keys), q.Signature) {
		result.outcome = account.BadSignature
		return result, nil
	}
	if strict, err := (State{tx}).AtLeast(levelDeliveryMatchesPackage); err != nil || strict && !q.matchesPackage() {
		return result, err
	}

	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(deliveryPrefix+q.Node), Encode(q)) }
	return result, nil
}

// matchesPackage reports whether the package of wrapped keys has the recipient and the version that the command states.
// The safe (the offline HSM) signs only the package. Without this check, a member could pass an old package off as the
// newest, and the recipient would never get the newest keys.
func (q *Deliver) matchesPackage() bool {
	var pack hsm.KeyPackage
	err := Decode(q.Keys, &pack)
	return err == nil && bytes.Equal(pack.Recipient, q.Recipient[:]) && len(pack.Wrapping) > 0 &&
		pack.Wrapping[len(pack.Wrapping)-1].Version == q.Version
}
