package node_test

import (
	"fmt"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// An earlier release stored phone numbers in clear. They are sealed when somebody next tries to prove something, or adds a
// phone. The gateway still gets them in clear.
func TestNumbersOfAnEarlierReleaseAreSealed(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	const number = "+14155550101"
	gateway := r.connect(t, tenant, machine.ToGateway)
	r.openEnrolment(t, tenant)
	for name, use := range map[string]func() error{
		"alice": func() error {
			caller := node.Caller{Identity: "spiffe://test/tenant/" + tenant + "/frontend/web", Tenant: tenant}
			_, _, err := r.Attempt(t.Context(), caller, "", "alice", func(s *account.State, c *account.Command) error {
				c.Verify = &account.Verify{Keys: s.Keys, Evaluated: true}
				return nil
			})
			return err
		},
		"bob": func() error {
			_, err := r.SealNumber(t.Context(), tenant, "bob", number)
			return err
		},
	} {
		r.create(t, tenant, name)
		r.phone(t, tenant, name, "p1", number)
		r.do(t, tenant, name, func(c *account.Command) {
			c.AddPhone = &account.AddPhone{Phone: account.Phone{ID: "p2", Number: "+14155550102"}}
		})
		if err := use(); err != nil {
			t.Fatal(err)
		}
		state := r.send(t, tenant, name, "p2", false)
		if state.HasClearNumbers() {
			t.Errorf("%s still has a number in clear", name)
		}
		sealed, err := r.SealNumber(t.Context(), tenant, name, number)
		if err != nil || state.Phone("p1").Number != sealed {
			t.Errorf("%s has the number %s, and it is sealed as %s, %v", name, state.Phone("p1").Number, sealed, err)
		}
		nodetest.Eventually(t, func() error {
			got := gateway.about(t, name) // also of the code that confirmed the first phone, if that was quick
			if len(got) == 0 || got[len(got)-1].Number != "+14155550102" {
				return fmt.Errorf("the gateway is told %+v", got)
			}
			return nil
		})
	}
}
