package rig

import (
	"testing"

	"strongroom.internal/api/wire"
)

func TestAgreementNeedsOneLeaderOneTermAndPresentAddresses(t *testing.T) {
	addresses := map[string]string{"n1": "127.0.0.1:1", "n2": "127.0.0.1:2"}
	for name, c := range map[string]struct {
		change   func(first, second *wire.Cluster)
		isAgreed bool
	}{
		"the same view":   {func(_, _ *wire.Cluster) {}, true},
		"no leader":       {func(first, second *wire.Cluster) { first.Leader, second.Leader = "", "" }, false},
		"another leader":  {func(_, second *wire.Cluster) { second.Leader = "n2" }, false},
		"an earlier term": {func(_, second *wire.Cluster) { second.Term-- }, false},
		"an old address":  {func(_, second *wire.Cluster) { second.Nodes[0].APIAddress = "127.0.0.1:9" }, false},
		"a missing node":  {func(first, _ *wire.Cluster) { first.Nodes = first.Nodes[:1] }, false},
	} {
		var views []*wire.Cluster
		for _, id := range []string{"n1", "n2"} {
			nodes := []wire.Node{{ID: "n1", APIAddress: addresses["n1"]}, {ID: "n2", APIAddress: addresses["n2"]}}
			views = append(views, &wire.Cluster{Node: id, Leader: "n1", Term: 3, Nodes: nodes})
		}
		c.change(views[0], views[1])

		if err := checkAgreement(views, addresses); (err == nil) != c.isAgreed {
			t.Errorf("%s: %v", name, err)
		}
	}
}
