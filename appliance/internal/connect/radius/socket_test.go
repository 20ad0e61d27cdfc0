package radius

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// A connected socket, like a gateway, takes only answers from the address that it has asked.
func TestSocketOnAllAddressesAnswersFromTheOneThatWasAsked(t *testing.T) {
	for _, network := range []string{"udp", "udp4"} {
		conn, err := net.ListenUDP(network, &net.UDPAddr{IP: net.IPv4zero})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		server, err := newSocket(conn)
		if err != nil {
			t.Fatal(err)
		}

		for _, address := range []string{"127.0.0.1", "127.0.0.5"} {
			asked := netip.AddrPortFrom(netip.MustParseAddr(address), conn.LocalAddr().(*net.UDPAddr).AddrPort().Port())
			if err := exchangeOnce(server, asked); err != nil {
				t.Errorf("%s at %s: %v", network, address, err)
			}
		}
	}
}

func exchangeOnce(server *socket, asked netip.AddrPort) error {
	gateway, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}, net.UDPAddrFromAddrPort(asked))
	if err != nil {
		return err
	}
	defer gateway.Close()
	if _, err := gateway.Write([]byte("request")); err != nil {
		return err
	}

	buffer := make([]byte, 16)
	_, _, send, err := server.receive(buffer)
	if err != nil {
		return err
	}
	send([]byte("answer"))

	_ = gateway.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, err = gateway.Read(buffer)
	return err
}
