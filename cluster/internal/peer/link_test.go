package peer

import (
	"bytes"
	"crypto/tls"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Strangers share the places for handshakes, and none has many. Members have their own.
func TestStrangersLeavePlacesForMembers(t *testing.T) {
	member := netip.MustParseAddr("192.0.2.1")
	l := &Link{memberIPs: map[string]netip.Addr{"n1": member}, handshakes: map[netip.Prefix]int{}}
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

// The error of a handshake quotes the protocols that the other side has asked for.
func TestStrangersDontFillTheLogOfANode(t *testing.T) {
	var log bytes.Buffer
	l, err := Listen(Config{Listen: "127.0.0.1:0", Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	l.Start()
	for range 20 {
		junk := &tls.Config{NextProtos: slices.Repeat([]string{strings.Repeat("x", 250)}, 60)}
		if _, err := tls.Dial("tcp", l.advertise, junk); err == nil {
			t.Error("a stranger was let in")
		}
	}
	l.Close()
	if most := 1000 * (1 + int(time.Since(began).Seconds())); log.Len() == 0 || log.Len() > most {
		t.Errorf("the log has %d bytes, want 1 to %d", log.Len(), most)
	}
}
