// Package health finds the troubles that one node can tell of, for `strongroom cluster status` and the metrics.
//
// A Monitor collects facts (facts.go), among them the keys that the node has refused (refusals.go). Pure rules turn the facts into
// troubles (rules.go).
package health

import (
	"crypto/x509"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/node"
)

// Monitor watches one node. It is safe for concurrent use.
type Monitor struct {
	node       *node.Node
	isIdentity func(name string) bool
	refused    refusedKeys
	growth     atomic.Pointer[logGrowth]
	unsigned   atomic.Pointer[unsignedEntry]

	clock         stepWatch
	machineFaults atomic.Pointer[[]string]
}

// NewMonitor makes a Monitor. isIdentity says whether a name has the form of an identity of this cluster.
func NewMonitor(n *node.Node, isIdentity func(name string) bool) *Monitor {
	m := &Monitor{node: n, isIdentity: isIdentity}
	m.clock.noteReading(n.Now().Round(0), time.Now())
	return m
}

// RecordServed remembers whose a certificate's key is, in case it is refused later.
func (m *Monitor) RecordServed(leaf *x509.Certificate, identity string) {
	m.refused.served.Keep(leaf.RawSubjectPublicKeyInfo, servedKey{identity, m.node.Now()})
}

// RecordRefused remembers that a certificate's key was refused.
func (m *Monitor) RecordRefused(leaf *x509.Certificate) {
	m.refused.record(leaf, m.isIdentity, m.node.Now())
}

// RefusedNames returns a name for each key that was refused lately, the newest last. Most of them are only claims.
func (m *Monitor) RefusedNames() (names []string) {
	for _, k := range m.refused.list() {
		names = append(names, k.name)
	}
	return names
}
