package mail

import (
	"errors"
	"testing"
	"testing/synctest"

	"strongroom.internal/tests/hanging"
)

func TestRecipientsThatHangHoldUpNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(provider).newServer(t, Config{})
		hanging.CheckOthersArrive(t, func(item hanging.Item) {
			err := s.Send(t.Context(), Message{To: item.Name + "@acme.example", Subject: "A warning"})
			rejection, _ := errors.AsType[Rejection](err)
			switch {
			case err == nil:
				item.Arrive()
			case !rejection.Temporary:
				t.Errorf("%s: %v", item.Name, err)
			}
		})
	})
}

func TestSlowRecipientStillGetsTheMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(provider)
		err := p.newServer(t, Config{}).Send(t.Context(), Message{To: "slow@acme.example", Subject: "A warning"})
		if err != nil || len(p.taken) != 1 {
			t.Errorf("the server has taken %v: %v", p.taken, err)
		}
	})
}
