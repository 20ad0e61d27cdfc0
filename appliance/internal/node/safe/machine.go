package safe

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/datadir"
)

const lookupTimeout = 5 * time.Second

// IsOnNode reports whether this machine is the node with this API address. A safe for TPMs has files that no node may
// see, and a safe in software has no module by which it would be found out. What can't be found out counts as another
// machine.
func IsOnNode(ctx context.Context, address string) bool {
	return isOnNode(ctx, address, datadir.DefaultConfig)
}

func isOnNode(ctx context.Context, address, packageConfig string) bool {
	isRunningHere := datadir.IsNodeAnnounced(address)
	if _, err := os.Stat(packageConfig); !isRunningHere && errors.Is(err, fs.ErrNotExist) {
		return false // even with an address of this machine, whose port may be forwarded to a virtual machine
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if own, _ := net.InterfaceAddrs(); hasOwnAddress(resolved, own) {
		return true
	}

	// Behind NAT, no interface has the node's address.
	cfg, err := config.Read(packageConfig)
	isLab := slices.ContainsFunc(resolved, netip.Addr.IsLoopback)
	return !isLab && (isRunningHere || err == nil && cfg.APIAddress() == address)
}

// IsOnAnyNode is IsOnNode for all nodes of a cluster.
func IsOnAnyNode(ctx context.Context, nodes []wire.Node) bool {
	return slices.ContainsFunc(nodes, func(n wire.Node) bool { return IsOnNode(ctx, n.APIAddress) })
}

// WarnIfOnNode warns before a TPM's passphrase is typed on a node. It doesn't refuse,
// because the cure for a node that is the safe needs a ceremony there.
func (s *Safe) WarnIfOnNode(ctx context.Context, nodes []wire.Node) {
	cfg, err := config.LoadSafe(s.Path)
	if err != nil { // Open says why
		return
	}

	for _, n := range nodes {
		if cfg.Module.Kind == config.TPM && IsOnNode(ctx, n.APIAddress) {
			s.Warn("this machine is node " + n.ID + ". Whoever has root here can keep the approval key, and with it read every seed. " +
				"Hold ceremonies on another machine")
		}
	}
}

// ownNameAddress is what Debian's /etc/hosts gives for the machine's own name, unless its address is static.
var ownNameAddress = netip.MustParseAddr("127.0.1.1")

// hasOwnAddress reports whether one of the addresses is this machine's. Of the loopback addresses, only ownNameAddress
// counts, because a lab has all its nodes on the others.
func hasOwnAddress(addresses []netip.Addr, own []net.Addr) bool {
	if slices.ContainsFunc(addresses, func(address netip.Addr) bool { return address.Unmap() == ownNameAddress }) {
		return true
	}

	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && !prefix.Addr().IsLoopback() &&
			slices.ContainsFunc(addresses, func(address netip.Addr) bool { return address.Unmap() == prefix.Addr() })
	})
}
