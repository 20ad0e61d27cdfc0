package audittest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strconv"

	"strongroom.internal/cluster/audit"
)

// Node is one of those that sign.
type Node struct {
	ID  string
	Key crypto.Signer
}

// MakeNode makes a node whose key is drawn from the seed and its id: Ed25519, or P-256.
func MakeNode(seed uint64, id string, p256 bool) (Node, error) {
	drawn := sha256.Sum256(fmt.Appendf(nil, "audittest %d %s", seed, id))
	if !p256 {
		return Node{id, ed25519.NewKeyFromSeed(drawn[:])}, nil
	}
	drawn[0] = 0 // below the group's order
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), drawn[:])
	return Node{id, key}, err
}

func makeNodes(c Config) (all []Node, err error) {
	for i := range c.Nodes {
		n, err := MakeNode(c.Seed, "n"+strconv.Itoa(i+1), i > 0 && i == c.Nodes-1)
		if err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, nil
}

// Checkpoint signs a checkpoint's text with the nodes, or with all of the log's when none are given.
func (l *Log) Checkpoint(text string, nodes ...Node) ([]byte, error) {
	if len(nodes) == 0 {
		nodes = l.Nodes
	}
	var logs, cosigners []string
	for _, n := range nodes {
		// Without a random source, P-256 signatures are those of RFC 6979: the same each time.
		s, err := audit.Sign(nil, text, audit.CosignerName(l.Config.TrustDomain, n.ID), l.Config.Start.Unix(), n.Key)
		if err != nil {
			return nil, err
		}
		logs, cosigners = append(logs, s.Log), append(cosigners, s.Cosigner)
	}
	return audit.Checkpoint(text, append(logs, cosigners...)...), nil
}

// makeEntry returns the entry at an index of the whole log. It depends only on the seed and the index.
func (l *Log) makeEntry(index int64) audit.Entry {
	r := rand.New(rand.NewPCG(l.Config.Seed, uint64(index)))
	account := r.IntN(500)
	e := audit.Entry{
		Index: index, Time: l.Config.Start.UnixMilli() + index/3*l.Config.Interval.Milliseconds(),
		Tenant: "acme", Account: fmt.Sprintf("%032x", account*0x9e3779b9), Actor: "spiffe://" + l.Config.TrustDomain + "/frontend/acme/web",
		Request: fmt.Sprintf("%016x%016x", r.Uint64(), r.Uint64()), Operation: "verify", Key: fmt.Sprintf("totp-%d", account),
		KeyVersion: 1, MACs: 1 + uint32(r.IntN(3)), Outcome: "accepted", Node: l.Nodes[r.IntN(len(l.Nodes))].ID, Module: "SC-0001",
	}
	switch r.IntN(16) {
	case 0:
		e.Outcome = "wrong"
	case 1:
		e.Outcome = "spent"
	case 2:
		e.Outcome, e.MACs, e.Coalesced = "locked", 0, uint32(r.IntN(50))
	case 3:
		e.Operation, e.Outcome, e.Subject = "enrol-device", "done", "phone “"+e.Request[:4]+"”"
	case 4:
		e = audit.Entry{
			Index: e.Index, Time: e.Time, Actor: "spiffe://" + l.Config.TrustDomain + "/operator/jo", Request: e.Request,
			Operation: "issue-certificate", Key: "authority", KeyVersion: 1, MACs: 1, Outcome: "done", Node: e.Node, Module: e.Module,
			Detail: `{"days":90}`,
		}
	}
	return e
}

// setTreeBoundary turns an entry into the one that begins or ends a tree.
func setTreeBoundary(e *audit.Entry, operation, subject, detail string) {
	*e = audit.Entry{
		Index: e.Index, Time: e.Time, Operation: operation, Subject: subject, Outcome: "done", Node: e.Node, Module: e.Module, Detail: detail,
	}
}
