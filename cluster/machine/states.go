package machine

import (
	"crypto/x509"

	"strongroom.internal/cluster/audit"
)

// StateSigners returns, by the id of each voting member, a function that verifies that member's signature over a
// snapshot of the replicated state. Members sign snapshots with their log keys, as they do checkpoints. A member whose
// key can't be parsed is included, but none of its signatures verifies.
func (*Machine) StateSigners(reader Reader) (map[string]func(text, signature []byte) bool, error) {
	info, _, err := State{reader}.Cluster()
	if err != nil {
		return nil, err
	}
	members, err := State{reader}.Members()
	if err != nil {
		return nil, err
	}
	signers := map[string]func(text, signature []byte) bool{}
	for _, member := range members {
		if member.Votes() {
			signers[member.ID] = func(text, signature []byte) bool {
				return member.hasSigned(info.TrustDomain, text, signature)
			}
		}
	}
	return signers, nil
}

// Retired says whether a node was removed.
func (*Machine) Retired(reader Reader, node string) (bool, error) {
	member, err := readOrZero[Member](State{reader}, memberPrefix+node)
	return member.Retired, err
}

// Pruned returns, for each pruned tree of the log, the position below which its entries are deleted.
func (*Machine) Pruned(reader Reader) (map[string]int64, error) { return State{reader}.Pruned() }

// Address is where the other nodes reach a node.
func (*Machine) Address(reader Reader, node string) (string, error) {
	member, err := readOrZero[Member](State{reader}, memberPrefix+node)
	return member.ClusterAddr, err
}

func (m Member) hasSigned(trustDomain string, text, signature []byte) bool {
	key, err := x509.ParsePKIXPublicKey(m.LogKey)
	if err != nil {
		return false
	}
	vkey, err := audit.LogVerifierKey(audit.CosignerName(trustDomain, m.ID), key)
	if err != nil {
		return false
	}
	verifier, err := audit.NewVerifier(vkey)
	return err == nil && verifier.Verify(text, signature)
}
