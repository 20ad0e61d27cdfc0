package engine_test

import (
	"math/rand/v2"
	"time"
)

// Nodes talk over TCP, so they never see a lost packet. They see bytes that come late, because TCP sends a packet again after a pause
// that doubles each time, and they see connections that break. This file models that, with the pauses of Linux in a data centre.
//
// It leaves out fast retransmission, so loss costs more time than it does in a long transfer. It also leaves out the congestion window,
// so a node that gets no acknowledgement can go on sending.
const (
	firstResend    = 200 * time.Millisecond // of data
	firstSYNResend = time.Second            // of the two packets that open a connection
	packetBytes    = 1448
	// lossesThatBreak is how often in a row a packet is lost before its connection breaks. TCP is far more patient; this also stands
	// for the firewall that forgets a connection.
	lossesThatBreak = 3
)

// route is one direction between two nodes, by their addresses.
type route struct{ from, to string }

// packetLoss is what happens to the packets of a route.
type packetLoss struct {
	share float64 // 1: the route is cut
	until time.Time
}

// lossyRoutes are the routes that lose packets.
type lossyRoutes struct {
	random  *rand.Rand
	byRoute map[route]packetLoss
}

// losePackets has a route lose a share of its packets for a while.
func (m *memoryNet) losePackets(r route, share float64, lasts time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lossy.byRoute == nil {
		m.lossy = lossyRoutes{rand.New(rand.NewPCG(m.seed, 2)), map[route]packetLoss{}}
	}
	m.lossy.byRoute[r] = packetLoss{share, time.Now().Add(lasts)}
}

// transmit returns how much later than usual the last of some packets arrives, and whether their connection breaks instead.
func (m *memoryNet) transmit(r route, packets int, firstPause time.Duration) (late time.Duration, breaks bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	loss, now := m.lossy.byRoute[r], time.Now()
	for range packets {
		waited, losses := time.Duration(0), 0
		for now.Add(waited).Before(loss.until) && m.lossy.random.Float64() < loss.share {
			waited += firstPause << losses
			losses++
		}
		late = max(late, waited)
		breaks = breaks || loss.share < 1 && losses >= lossesThatBreak
	}
	return late, breaks
}

// connectDelay is how much later than usual a connection opens. That takes a packet in each direction.
func (m *memoryNet) connectDelay(from, to string) time.Duration {
	there, _ := m.transmit(route{from, to}, 1, firstSYNResend)
	back, _ := m.transmit(route{to, from}, 1, firstSYNResend)
	return max(there, back)
}

// networkFault is a fault between one node and another. Packets get through again when lasts is over, and a firewall opens with
// network.heal.
type networkFault struct {
	name  string
	begin func(n *network, victim, other string, lasts time.Duration)
}

var networkFaults = []networkFault{
	{"sends but receives nothing", func(n *network, victim, other string, lasts time.Duration) {
		n.memory.losePackets(route{other, victim}, 1, lasts)
	}},
	{"receives but sends nothing", func(n *network, victim, other string, lasts time.Duration) {
		n.memory.losePackets(route{victim, other}, 1, lasts)
	}},
	{"accepts connections but opens none", func(n *network, victim, other string, _ time.Duration) {
		n.cut(victim + other)
	}},
	{"opens connections but accepts none", func(n *network, victim, other string, _ time.Duration) {
		n.cut(other + victim)
	}},
	{"loses a tenth of its packets", func(n *network, victim, other string, lasts time.Duration) {
		n.memory.losePackets(route{other, victim}, 0.1, lasts)
		n.memory.losePackets(route{victim, other}, 0.1, lasts)
	}},
}

// breakNetwork begins a fault between a node and all others.
func (c *testCluster) breakNetwork(f networkFault, victim int, lasts time.Duration) {
	for i, other := range c.nodes {
		if i != victim {
			f.begin(&c.net, c.nodes[victim].address, other.address, lasts)
		}
	}
}
