package node

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/machine"
)

// written is a state of a few records.
type written map[string]any

func (w written) Get(key []byte) ([]byte, error) {
	if r, found := w[string(key)]; found {
		return machine.Encode(r), nil
	}
	return nil, nil
}

func (w written) Scan(prefix, _ []byte, fn func(key, value []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(w)) {
		if strings.HasPrefix(key, string(prefix)) && !fn([]byte(key), machine.Encode(w[key])) {
			break
		}
	}
	return nil
}

// TestANodeThatIsBehindKeepsItsTransportKey: the safe is about to wrap the new version to it. The node has no module here, so
// making another key would fail.
func TestANodeThatIsBehindKeepsItsTransportKey(t *testing.T) {
	wrapping := machine.Wrapping{Active: 1, Next: 2}
	engine := &lagging{
		behind:  written{"w/wrapping": wrapping},
		current: written{"w/wrapping": wrapping, "w/offer/n1": machine.OfferKey{Node: "n1", Version: 2, Transport: []byte("mine")}},
	}
	n := &Node{Config: Config{NodeID: "n1", Engine: engine}}
	if err := n.importOrRequestWrappingKey(t.Context(), &machine.Cluster{}); err != nil || engine.proposed > 0 {
		t.Errorf("%v, and it has proposed %d other keys", err, engine.proposed)
	}
}
