package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func TestTemporaryPassWaitsForItsOwnerByDefault(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	s.ChangePolicy(func(p *wire.Policy) { p.NoResetWait = false })
	s.EnrolApp(s.Invite("ann"))
	pass := s.IssuePass("ann")

	s.Clock.Advance(14 * time.Minute)
	if s.BeginVPN("ann").EnterCode(pass[0]).IsAccept() {
		t.Error("the pass works before its owner could stop it")
	}

	s.Clock.Advance(time.Minute)
	if !s.BeginVPN("ann").EnterCode(pass[1]).IsAccept() {
		t.Error("the pass doesn't work after 15 minutes")
	}
}
