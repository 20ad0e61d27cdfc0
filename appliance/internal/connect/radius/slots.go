package radius

import (
	"net/netip"

	layeh "layeh.com/radius"

	"strongroom.internal/api/quota"
)

// maxInFlight is the number of requests of one gateway that are worked on at once. More are dropped, and the gateway
// repeats them.
const maxInFlight = 256

// gatewaySlots bounds the requests under way, so that a noisy gateway leaves room for the others. It divides them first
// among the configured networks, and then among a network's addresses. So invented addresses gain a sender nothing
// against other networks. Each quota.Quota gives one party half of what is free.
type gatewaySlots struct {
	networks  quota.Quota
	addresses map[netip.Prefix]*quota.Quota // read only
}

func newGatewaySlots(clients []Client) *gatewaySlots {
	s := &gatewaySlots{networks: quota.Quota{Max: 4 * maxInFlight}, addresses: map[netip.Prefix]*quota.Quota{}}
	for _, c := range clients {
		s.addresses[c.Network] = &quota.Quota{Max: 2 * maxInFlight}
	}
	return s
}

// enter takes a slot until leave is called. Status-Server counts apart from a gateway's sign-ins. Otherwise the gateway
// would take a server for dead that it has only kept busy.
func (s *gatewaySlots) enter(network netip.Prefix, gateway netip.Addr, kind layeh.Code) (leave func(), ok bool) {
	leaveAddress, ok := s.addresses[network].Enter(kind.String() + " " + gateway.String())
	if !ok {
		return nil, false
	}
	leaveNetwork, ok := s.networks.Enter(network.String())
	if !ok {
		leaveAddress()
		return nil, false
	}

	return func() {
		leaveNetwork()
		leaveAddress()
	}, true
}
