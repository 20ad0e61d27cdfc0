package node

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// applyingEngine is in the middle of a batch of commands: Get has a record, and views are still empty.
type applyingEngine struct {
	engine.Engine
	record []byte
}

func (e applyingEngine) Get([]byte) ([]byte, error)            { return e.record, nil }
func (applyingEngine) View(fn func(engine.Reader) error) error { return fn(emptyState{}) }

type emptyState struct{}

func (emptyState) Get([]byte) ([]byte, error)                             { return nil, nil }
func (emptyState) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return nil }

func nodeThatApplies(record any) *Node {
	return &Node{Config: Config{Engine: applyingEngine{record: machine.Encode(record)}, Log: hclog.NewNullLogger()}}
}

func TestNewNodeIsNotReadyBeforeItCanReadTheKeys(t *testing.T) {
	n := nodeThatApplies(machine.Cluster{ID: "new"})
	if err := n.installClusterKeys(t.Context()); err != nil || n.cluster.Load() != nil {
		t.Errorf("without keys, the node has the cluster %+v: %v", n.cluster.Load(), err)
	}
}

func TestRotatedKeysAreNotUsedBeforeTheyCanBeRead(t *testing.T) {
	n := nodeThatApplies(account.Rotation{Version: 2})
	if _, err := n.Rotation(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("without the new keys: %v", err)
	}
}
