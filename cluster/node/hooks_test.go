package node_test

import (
	"sync"
	"testing"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// A node that restarts is made while its engine already applies the log. The race detector reports it if New touches the hooks.
func TestANodeIsMadeWhileItsMachineIsAtWork(t *testing.T) {
	t.Parallel()
	config := newRig(t).Node.Config
	config.Machine = &machine.Machine{}
	config.Hooks = node.SetHooks(config.Machine)
	var engine sync.WaitGroup
	engine.Go(config.Machine.AfterCommit)
	n, err := node.New(config)
	engine.Wait()
	if err != nil {
		t.Fatal(err)
	}
	noticed := n.Noticed("shop", "alice")
	config.Machine.Noticed("shop", "alice")
	config.Machine.AfterCommit()
	select {
	case <-noticed:
	default:
		t.Error("the node doesn't hear its machine")
	}
}
