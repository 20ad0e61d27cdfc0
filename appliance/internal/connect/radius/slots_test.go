package radius

import (
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	layeh "layeh.com/radius"

	"strongroom.internal/api/wire"
)

// takeAllSlots returns how many a gateway has got.
func takeAllSlots(s *gatewaySlots, network netip.Prefix, gateway netip.Addr) (taken int) {
	for ; ; taken++ {
		if _, ok := s.enter(network, gateway, layeh.CodeAccessRequest); !ok {
			return taken
		}
	}
}

func TestNoisyGatewayLeavesSlotsForOthers(t *testing.T) {
	vpn, wifi := netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24")
	s, noisy := newGatewaySlots([]Client{{Network: vpn}, {Network: wifi}}), vpn.Addr()
	if taken := takeAllSlots(s, vpn, noisy); taken != maxInFlight {
		t.Errorf("one gateway gets %d slots, want %d", taken, maxInFlight)
	}
	if _, ok := s.enter(vpn, noisy, layeh.CodeStatusServer); !ok {
		t.Error("its Status-Server gets none")
	}
	if takeAllSlots(s, vpn, noisy.Next()) == 0 {
		t.Error("its neighbour gets none")
	}

	for invented := noisy; vpn.Contains(invented); invented = invented.Next() {
		takeAllSlots(s, vpn, invented)
	}
	if taken := takeAllSlots(s, wifi, wifi.Addr()); taken < maxInFlight {
		t.Errorf("after invented addresses, another network gets %d slots", taken)
	}
}

func TestRetransmissionGetsItsAnswerWithoutASlot(t *testing.T) {
	n := newNode(t)
	n.will(says(wire.Answer{Outcome: wire.Accepted}))
	r, request := newRig(t, n, Code), newRequest(t, "alice", "123456", nil)
	r.ask(t, request)

	network := r.server.clients[0].Network
	for invented := netip.MustParseAddr("127.0.0.1"); takeAllSlots(r.server.slots, network, invented) > 0; {
		invented = invented.Next()
	}
	if answer := r.ask(t, request); layeh.Code(answer[0]) != layeh.CodeAccessAccept {
		t.Errorf("the answer has the code %d", answer[0])
	}
}

func TestOverloadGetsSilenceAndRetransmissionsGetTheirOwnLane(t *testing.T) {
	n := newNode(t)
	sources := make(chan string, 100)
	n.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sources <- r.Header.Get(wire.SourceHeader)
		w.Header().Set("Module-Wait", "1000")
		problem(http.StatusServiceUnavailable, "overloaded", wire.EffectNone)(w)
	})
	r, request := newRig(t, n, Code), newRequest(t, "alice", "123456", nil)

	for _, want := range []string{"127.0.0.0/8 127.0.0.1", "127.0.0.0/8 127.0.0.1/retransmitted"} {
		var work sync.WaitGroup
		r.server.handlePacket(request, netip.MustParseAddrPort("127.0.0.1:1645"), &work, func([]byte) { t.Error("it is answered") })
		work.Wait()
		if source := <-sources; source != want || len(sources) > 0 {
			t.Errorf("the source is %q, want %q; %d more requests have followed", source, want, len(sources))
		}
	}

	r.stop()
	if log := r.log.String(); !strings.Contains(log, reasonOverloaded) {
		t.Errorf("the log has: %s", log)
	}
}

func TestNoCodeIsSpentJustBeforeTheGatewayGivesUp(t *testing.T) {
	network, id, first := netip.MustParsePrefix("192.0.2.0/24"), requestID{1}, time.Now()
	refuse := func(c *answerCache) { c.storeOverload(id) }
	lose := func(c *answerCache) { c.storeAnswer(id, nil) }

	for name, c := range map[string]struct {
		drops       []func(*answerCache) // of the transmissions so far, three seconds apart
		next        time.Duration
		wantDecided bool
	}{
		"with time left":           {[]func(*answerCache){refuse, refuse}, 6 * time.Second, true},
		"in the last second":       {[]func(*answerCache){refuse, refuse, refuse}, 9 * time.Second, false},
		"after an unknown outcome": {[]func(*answerCache){lose, refuse, refuse}, 9 * time.Second, true},
		"from a patient gateway":   {[]func(*answerCache){refuse}, 10 * time.Second, true},
	} {
		cache := newAnswerCache()
		for i, drop := range c.drops {
			cache.reserve(id, network, first.Add(time.Duration(3*i)*time.Second))
			drop(cache)
		}
		if _, isKnown := cache.lookUp(id, first.Add(c.next)); isKnown == c.wantDecided {
			t.Errorf("a retransmission %s: decided anew is %v", name, !isKnown)
		}
	}
}
