package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
)

func TestNodeWithoutTheActiveWrappingKeyIsNotReady(t *testing.T) {
	r := &rig{Node: nodetest.New(t)}
	pool := r.Pool.(*hsm.Pool)
	r.approveVersion(t, 2)
	r.makeVersion(t, node.SafeReport{Versions: []uint32{1, 2}})
	findProblems := func() (problems error) {
		for _, check := range r.Ready(t.Context()) {
			problems = errors.Join(problems, check.Err)
		}
		return problems
	}
	nodetest.Eventually(t, findProblems)

	nodetest.Eventually(t, func() error { // the node chooses version 2 again in each round
		pool.SealUnder(1)
		return pool.DestroyWrappingKey(t.Context(), 2)
	})
	nodetest.Eventually(t, func() error {
		if problems := fmt.Sprint(findProblems()); !strings.Contains(problems, "lacks the active version") {
			return errors.New("the node's problems are " + problems)
		}
		return nil
	})

	// It asks the safe for the key. The module can't close while it makes the RSA key for that.
	nodetest.Eventually(t, func() error {
		task, err := r.Ceremony(t.Context(), "", node.SafeReport{Versions: []uint32{1, 2}})
		if err == nil && task.Offer == nil {
			err = errors.New("the node offers no transport key")
		}
		return err
	})
}
