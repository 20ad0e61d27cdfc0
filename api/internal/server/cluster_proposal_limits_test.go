package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func TestNewProposalNamesTheOpenOneThatItDisplaces(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	var ids []string
	for range 16 {
		p, _ := f.propose(t)
		if ids = append(ids, p.ID); p.Displaced != nil {
			t.Fatalf("proposal %d displaces %q", len(ids), p.Displaced)
		}
	}

	p, _ := f.propose(t)
	if len(p.Displaced) != 1 || !slices.Contains(ids, p.Displaced[0]) {
		t.Errorf("the 17th proposal displaces %q, want one of %q", p.Displaced, ids)
	}
}

func TestPolicyIsTooLargeIfItsRequestIs(t *testing.T) {
	var policy wire.Policy
	for i := range 100 {
		policy.Rules = append(policy.Rules, wire.Rule{Name: fmt.Sprint("rule-", i), Groups: []string{strings.Repeat("g", 700)}})

		body, _ := wire.Marshal(policy)
		if err := CheckPolicySize(&policy); (err != nil) != (len(body) > maxBody) {
			t.Errorf("%d bytes: %v", len(body), err)
		}
	}
	if CheckPolicySize(&policy) == nil {
		t.Error("the test hasn't reached the limit")
	}
}
