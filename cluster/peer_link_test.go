package cluster

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"testing"
)

// A vote isn't lost because Raft has kept connections to a process that has ended since.
func TestAnAskedNodeMayHaveBeenStartedAgain(t *testing.T) {
	other := errors.New("refused")
	for _, tc := range []struct {
		closed int // connections
		last   error
		asked  int
	}{{0, nil, 1}, {keptConnections, nil, keptConnections + 1}, {1, other, 2}} {
		asked := 0
		err := retryOnClosedConn(func() error {
			if asked++; asked <= tc.closed {
				return fmt.Errorf("reading the answer: %w", io.EOF)
			}
			return tc.last
		})
		if asked != tc.asked || !errors.Is(err, tc.last) {
			t.Errorf("%+v: asked %d times, %v", tc, asked, err)
		}
	}
}

// Strangers share the places for handshakes, and none has many. Members have their own.
func TestStrangersLeavePlacesForMembers(t *testing.T) {
	member := netip.MustParseAddr("192.0.2.1")
	l := &link{memberIPs: map[string]netip.Addr{"n1": member}, handshakes: map[netip.Prefix]int{}}
	var leave []func()
	fill := func(from string) (n int) {
		for {
			l, ok := l.reserveHandshake(netip.MustParseAddr(from))
			if !ok {
				return n
			}
			leave = append(leave, l)
			n++
		}
	}
	for _, tc := range []struct {
		from string
		want int
	}{
		{"198.51.100.1", maxFromStranger},
		{"2001:db8::1", maxFromStranger},
		{"2001:db8::2", 0}, // the same network
		{"2001:db8:0:1::1", maxFromStranger},
		{"198.51.100.2", maxHandshakes - 3*maxFromStranger},
		{"198.51.100.3", 0},
		{"192.0.2.1", maxHandshakes},
	} {
		if n := fill(tc.from); n != tc.want {
			t.Errorf("%s has %d places, want %d", tc.from, n, tc.want)
		}
	}
	for _, leave := range leave {
		leave()
	}
	if len(l.handshakes) != 0 || l.strangers != 0 {
		t.Errorf("places are still taken: %v", l.handshakes)
	}
}
