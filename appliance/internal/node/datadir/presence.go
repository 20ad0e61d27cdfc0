package datadir

import (
	"crypto/sha256"
	"fmt"
	"net"
)

// AnnounceNode lets other programs on this machine see that the node with this API address runs here, even if the
// address is that of a NAT gateway. It binds a name in Linux's abstract socket namespace, and never reads from it.
func AnnounceNode(address string) (stop func()) {
	socket, err := net.ListenUnixgram("unixgram", presenceSocket(address))
	if err != nil { // the name is taken, which announces the node too
		return func() {}
	}
	return func() { _ = socket.Close() }
}

// IsNodeAnnounced reports whether the node with this API address runs on this machine, in this network namespace.
func IsNodeAnnounced(address string) bool {
	socket, err := net.DialUnix("unixgram", nil, presenceSocket(address))
	if err == nil {
		_ = socket.Close()
	}
	return err == nil
}

func presenceSocket(address string) *net.UnixAddr {
	return &net.UnixAddr{Net: "unixgram", Name: fmt.Sprintf("@strongroom-node/%x", sha256.Sum256([]byte(address)))}
}
