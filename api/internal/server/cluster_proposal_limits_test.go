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
	var ids, displaced []string
	for range 20 {
		p, _ := f.propose(t)
		ids, displaced = append(ids, p.ID), append(displaced, p.Displaced...)
	}

	for _, id := range ids {
		if _, err := f.officers[0].GetProposal(t.Context(), id); (err != nil) != slices.Contains(displaced, id) {
			t.Errorf("%q are named as displaced, and reading %s gives %v", displaced, id, err)
		}
	}
	if len(displaced) < 4 {
		t.Errorf("20 proposals for 16 places have displaced only %q", displaced)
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
