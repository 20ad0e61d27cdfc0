package node_test

import (
	"errors"
	"sync"
	"testing"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// overheard are the members of a cluster, with what this node signs last of its states.
type overheard struct {
	node.Members
	mu              sync.Mutex // guards what follows
	text, signature []byte
}

func (o *overheard) SignState(sign func(text []byte) ([]byte, error)) error {
	return o.Members.SignState(func(text []byte) ([]byte, error) {
		signature, err := sign(text)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.text, o.signature = text, signature
		return signature, err
	})
}

// A node signs its state with the log key that the cluster knows.
func TestANodeSignsItsState(t *testing.T) {
	members := &overheard{}
	n := nodetest.New(t, func(c *node.Config) { members.Members = c.Members; c.Members = members })
	nodetest.Eventually(t, func() error {
		members.mu.Lock()
		defer members.mu.Unlock()
		if members.signature == nil {
			return errors.New("nothing is signed yet")
		}
		return nil
	})
	err := n.Raft.View(func(r engine.Reader) error {
		signers, err := (&machine.Machine{}).StateSigners(r)
		if err != nil {
			return err
		}
		if good := signers["n1"]; len(signers) != 1 || !good(members.text, members.signature) || good([]byte("another"), members.signature) {
			t.Errorf("the signers are %v, and the signature is not of this text alone", signers)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
