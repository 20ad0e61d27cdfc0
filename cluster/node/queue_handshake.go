package node

import (
	"context"
	"crypto"
	"errors"
	"io"
	"net"
	"net/netip"
)

// userCanceledAlert is a TLS record with the fatal alert user_canceled (RFC 8446, Section 6.1). Our clients take it for
// overload. crypto/tls would send internal_error, as it does for a module that has failed.
var userCanceledAlert = []byte{21, 3, 3, 0, 2, 2, 90}

// QueueHandshake returns a key that signs the server's side of a connection's TLS handshake in a turn of the queue. It
// sets the work's source to the address of the other end. It signs nothing for a client that has left meanwhile.
func (q *ModuleQueue) QueueHandshake(conn net.Conn, key crypto.Signer, w *Work) crypto.Signer {
	remote, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	w.Source = describeNetworks(remote.Addr())

	return queuedSigner{key, func() (func(), error) {
		if hasHungUp(conn) { // as after a pause of this node. It would take the place of a client that waits
			return nil, io.EOF
		}

		leave, err := q.AwaitTurn(WithWork(context.Background(), w))
		if errors.Is(err, ErrOverloaded) {
			// crypto/tls sends its first messages together with the signature, so the client has got nothing yet.
			_, _ = conn.Write(userCanceledAlert) // if this fails, the client has left
			_ = conn.Close()
		}
		if err == nil && hasHungUp(conn) {
			leave()
			return nil, io.EOF
		}
		return leave, err
	}}
}

// describeNetworks returns an address as a Work's Source. One machine can use all of an IPv6 /64, and one site all of a /48.
func describeNetworks(address netip.Addr) string {
	address = address.Unmap().WithZone("")
	if !address.Is6() {
		return address.String()
	}
	return netip.PrefixFrom(address, 48).Masked().String() + " " + netip.PrefixFrom(address, 64).Masked().String()
}
