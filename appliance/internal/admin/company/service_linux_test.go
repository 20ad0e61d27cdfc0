package company

import (
	"io"
	"net"
	"testing"
)

// A connector can take long to find that its port is taken. Until then, the other program must not pass for it.
func TestOnlyANewSocketShowsThatAConnectorListens(t *testing.T) {
	for _, connector := range []*part{portalPart, radiusPart} {
		t.Run(connector.Name, func(t *testing.T) {
			other, address := listenAs(t, connector, "127.0.0.1:0")
			x := &installation{part: connector, settings: table{"listen": address}}
			former, _ := x.listSockets()
			if x.isListening(former) {
				t.Error("another program on the port passes for the connector")
			}

			other.Close()
			if x.isListening(former) {
				t.Error("a closed port passes for the connector")
			}

			listenAs(t, connector, address)
			if !x.isListening(former) {
				t.Error("the connector's socket isn't seen")
			}
		})
	}
}

// listenAs opens the kind of socket that a connector has, and returns it with its address.
func listenAs(t *testing.T, connector *part, address string) (io.Closer, string) {
	t.Helper()
	if connector == radiusPart {
		socket, err := net.ListenPacket("udp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { socket.Close() })
		return socket, socket.LocalAddr().String()
	}

	socket, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return socket, socket.Addr().String()
}
