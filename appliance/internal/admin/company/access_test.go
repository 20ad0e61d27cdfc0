package company

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
)

func TestFileWithoutRulesKeepsTheBoundClients(t *testing.T) {
	bound := []string{"bastion"}
	r := &run{Company: &Company{}, has: present{tenant: &wire.Tenant{Policy: wire.Policy{RuleClients: bound}}}}

	var next wire.Policy
	if r.bindClients(&next); !slices.Equal(next.RuleClients, bound) {
		t.Errorf("rule_clients is %q", next.RuleClients)
	}
}
