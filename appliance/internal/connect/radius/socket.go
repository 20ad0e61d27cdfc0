package radius

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// socket answers each packet from the address to which it was sent. A socket on all addresses of a machine would
// otherwise answer from the one that the route prefers, and the gateway would discard that.
type socket struct {
	conn    *net.UDPConn
	control []byte // for the control messages of one packet; nil if the socket has only one address
}

func newSocket(conn *net.UDPConn) (*socket, error) {
	if local, _ := conn.LocalAddr().(*net.UDPAddr); local == nil || !local.IP.IsUnspecified() {
		return &socket{conn: conn}, nil
	}

	const flags4, flags6 = ipv4.FlagDst, ipv6.FlagDst | ipv6.FlagInterface
	err4 := ipv4.NewPacketConn(conn).SetControlMessage(flags4, true)
	err6 := ipv6.NewPacketConn(conn).SetControlMessage(flags6, true) // it fails on a machine without IPv6
	if err4 != nil && err6 != nil {
		return nil, fmt.Errorf("listening on all addresses, which this system can't tell apart; give one address: %w",
			errors.Join(err4, err6))
	}
	return &socket{conn, append(ipv4.NewControlMessage(flags4), ipv6.NewControlMessage(flags6)...)}, nil
}

// receive reads one packet into a buffer, and returns a function that answers it.
func (s *socket) receive(buffer []byte) (size int, source netip.AddrPort, send func(answer []byte), _ error) {
	size, controlSize, _, source, err := s.conn.ReadMsgUDPAddrPort(buffer, s.control)
	if err != nil {
		return 0, source, nil, err
	}

	from := encodeReplyAddress(s.control[:controlSize], source.Addr())
	return size, source, func(answer []byte) {
		_, _, _ = s.conn.WriteMsgUDPAddrPort(answer, from, source) // if it is lost, the gateway repeats the request
	}, nil
}

// encodeReplyAddress turns the control messages of a request into those of its answer. It returns nil if they name
// no destination.
func encodeReplyAddress(control []byte, source netip.Addr) []byte {
	if source.Unmap().Is4() {
		var received ipv4.ControlMessage
		if received.Parse(control) != nil {
			return nil
		}
		return (&ipv4.ControlMessage{Src: received.Dst}).Marshal()
	}

	var received ipv6.ControlMessage
	if received.Parse(control) != nil {
		return nil
	}
	answer := ipv6.ControlMessage{Src: received.Dst}
	if received.Dst.IsLinkLocalUnicast() {
		answer.IfIndex = received.IfIndex
	}
	return answer.Marshal()
}
