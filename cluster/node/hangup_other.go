//go:build !linux

package node

import "net"

// hasHungUp can't tell on systems that run no nodes.
func hasHungUp(net.Conn) bool { return false }
