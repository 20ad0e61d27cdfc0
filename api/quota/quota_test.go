package quota

import "testing"

func TestQuotaForgetsPartiesThatHaveLeft(t *testing.T) {
	q := Quota{Max: 8, MaxPerParty: 1}
	leave, ok := q.Enter("acme")
	if !ok {
		t.Fatal("the first request gets no slot")
	}
	if _, ok := q.Enter("acme"); ok {
		t.Error("a party gets more slots than MaxPerParty")
	}
	leave()
	if len(q.byParty) != 0 || q.Taken() != 0 {
		t.Errorf("%d slots of %v are still taken", q.Taken(), q.byParty)
	}
}
