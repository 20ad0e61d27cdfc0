package engine_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// Variables of TestSchedules: how many schedules to run, and the seed of the first one.
const (
	schedulesVariable = "STRONGROOM_SCHEDULES"
	seedVariable      = "STRONGROOM_SEED"
)

func fromEnvironment(t *testing.T, name string, otherwise int) int {
	v := os.Getenv(name)
	if v == "" {
		return otherwise
	}
	n, err := strconv.Atoi(v)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func keepFilesInMemory(t *testing.T) {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		t.Setenv("TMPDIR", "/dev/shm")
	}
}

// Three nodes are broken in all ways at once while people sign in, a minute of virtual time for each seed. No code opens
// twice, no answer is lost, no counter goes back, and in the end all nodes have the same state and the same log.
func TestSchedules(t *testing.T) {
	keepFilesInMemory(t)
	first := fromEnvironment(t, seedVariable, 188) // in which a leader with a wrong clock once stopped another node
	var total tally
	for seed := first; seed < first+fromEnvironment(t, schedulesVariable, 1); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := startSchedule(t, uint64(seed))
				s.run()
				total.add(&s.tally)
			})
			if t.Failed() {
				t.Logf("again: %s=%d %s=1 go test ./cluster/engine -run TestSchedules", seedVariable, seed, schedulesVariable)
			}
		})
	}
	t.Logf("%d faults, %d codes accepted, %d answers unknown", total.faults.Load(), total.accepted.Load(), total.unknown.Load())
}

type tally struct{ faults, accepted, unknown atomic.Int64 }

func (a *tally) add(b *tally) {
	a.faults.Add(b.faults.Load())
	a.accepted.Add(b.accepted.Load())
	a.unknown.Add(b.unknown.Load())
}

// schedule is one cluster with its faults and its users.
type schedule struct {
	*testCluster
	t             *testing.T
	random        *rand.Rand // of the goroutine that breaks things
	networkRandom *rand.Rand // likewise, for networkFaults
	hosts         [nodes]host
	tally

	given   sync.Mutex       // guards what follows
	answers map[int64]string // the credential that was accepted, by entry
}

// host is what stays of a node when its process ends.
type host struct {
	id      string
	slow    atomic.Int64 // how long its module takes
	ahead   atomic.Int64 // its clock
	memory  signedHead
	running atomic.Pointer[node.Node] // nil while it is down
	stop    func()
}

// signedHead is what a node signed last.
type signedHead struct{ last node.SignedHead }

func (m *signedHead) Last() (node.SignedHead, error) { return m.last, nil }
func (m *signedHead) Keep(h node.SignedHead) error   { m.last = h; return nil }
func (m *signedHead) KeepLevel(machine.Level) error  { return nil }

func (h *host) now() time.Time { return time.Now().Add(time.Duration(h.ahead.Load())) }

func startSchedule(t *testing.T, seed uint64) *schedule {
	s := &schedule{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), networkRandom: rand.New(rand.NewPCG(seed, 3)), answers: map[int64]string{},
	}
	delays := rand.New(rand.NewPCG(seed, 1))
	var mu sync.Mutex
	s.testCluster = startReal(t, func(c *testCluster) {
		c.net.memory.seed = seed
		c.net.memory.delay = func() time.Duration {
			mu.Lock()
			defer mu.Unlock()
			return time.Duration(delays.Int64N(int64(3 * time.Millisecond)))
		}
		tune := c.tune
		c.tune = func(cfg *engine.Config) {
			tune(cfg)
			cfg.Clock = s.hosts[cfg.NodeID[1]-'0'].now
			cfg.SnapshotEntries = 64
			cfg.MinFreeBytes = 1
		}
	})
	for i := range s.hosts {
		s.hosts[i].id = fmt.Sprintf("n%d", i)
		s.work(i)
	}
	return s
}

// work begins what a node does beside its engine.
func (s *schedule) work(i int) {
	h, e := &s.hosts[i], s.engine(i)
	n, err := node.New(node.Config{
		NodeID: h.id, Pool: codeModule{logModule{id: h.id}, &h.slow}, Engine: e, Members: e, Machine: &machine.Machine{},
		Memory: &h.memory, Now: h.now, Body: func(node.Notice) ([]byte, error) { return nil, errors.New("none") },
	})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	h.stop = func() {
		h.running.Store(nil)
		cancel()
		if err := <-ended; err != nil {
			s.t.Errorf("node %s ended: %v", h.id, err)
		}
	}
	h.running.Store(n)
}

// codeModule computes codes without hardware, which knows no virtual time. A seed is its own record.
type codeModule struct {
	logModule
	slow *atomic.Int64
}

func hotpMAC(seed []byte, step otp.Step) []byte {
	message := otp.Counter(step)
	h := hmac.New(sha1.New, seed)
	h.Write(message[:])
	return h.Sum(nil)
}

func (m codeModule) Match(ctx context.Context, a *hsm.Attempt) (matched hsm.Matched, err error) {
	select {
	case <-time.After(time.Duration(m.slow.Load())):
	case <-ctx.Done():
		return matched, hsm.ErrBusy
	}
	for i, r := range a.Records {
		var macs [][]byte
		for _, step := range r.Steps {
			macs = append(macs, hotpMAC(r.Seed.Blob, step))
		}
		for _, n := range a.Codes[0].Matches(macs, r.Params.Digits) {
			matched.Records = append(matched.Records, hsm.StepMatch{Record: i, Step: r.Steps[n]})
		}
		matched.MACs += uint32(len(macs))
	}
	return matched, nil
}

// run breaks things for a minute, mends them, and compares the nodes.
func (s *schedule) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var users sync.WaitGroup
	for i := range 4 {
		u := &user{schedule: s, name: fmt.Sprintf("user-%d", i), random: rand.New(rand.NewPCG(s.random.Uint64(), 0))}
		u.enrol()
		users.Go(func() { u.signIn(ctx) })
	}
	for range 12 {
		s.breakThings()
	}
	before := s.accepted.Load()
	eventually(s.t, "somebody signs in though all nodes are well again", func() bool {
		time.Sleep(time.Second)
		return s.accepted.Load() > before
	})
	cancel()
	users.Wait()
	s.stopAndCompare()
}

// breakThings breaks one to three things at once, half of the time also a node's network, and mends them.
func (s *schedule) breakThings() {
	lasts := time.Duration(s.random.Int64N(int64(8 * time.Second)))
	var mend []func()
	for range 1 + s.random.IntN(3) {
		i := s.random.IntN(nodes)
		n, h := s.nodes[i], &s.hosts[i]
		s.faults.Add(1)
		switch s.random.IntN(7) {
		case 0:
			s.cut(i)
		case 1:
			other := s.nodes[(i+1)%nodes]
			s.net.cut(n.address+other.address, other.address+n.address)
		case 2:
			s.net.memory.freeze(n.address, lasts)
		case 3:
			if h.running.Load() != nil {
				h.stop()
				s.crash(i)
				mend = append(mend, func() { s.start(i); s.work(i) })
			}
		case 4:
			h.slow.Store(s.random.Int64N(int64(4 * time.Second)))
			mend = append(mend, func() { h.slow.Store(0) })
		case 5, 6:
			off := []time.Duration{400 * time.Millisecond, 3 * time.Second, time.Hour}[s.random.IntN(3)]
			h.ahead.Store(int64(off) * int64(1-2*s.random.IntN(2)))
			mend = append(mend, func() { h.ahead.Store(0) })
		}
	}
	if r := s.networkRandom; r.IntN(2) == 0 {
		s.faults.Add(1)
		s.breakNetwork(networkFaults[r.IntN(len(networkFaults))], r.IntN(nodes), lasts)
	}
	time.Sleep(lasts)
	s.net.heal()
	for _, f := range mend {
		f()
	}
	time.Sleep(time.Duration(s.random.Int64N(int64(4 * time.Second))))
}

// stopAndCompare finds all nodes with the same state and the same log, in which all answers are.
func (s *schedule) stopAndCompare() {
	for i := range s.hosts {
		s.hosts[i].stop()
	}
	var sums [nodes][]byte
	// A command whose sender has given up can still be on its way to the leader.
	eventually(s.t, "all nodes are at the same entry", func() bool {
		positions := map[uint64]bool{}
		for i := range nodes {
			catchUp(s.t, s.engine(i))
			at, sum, err := s.engine(i).StateHash()
			if err != nil {
				s.t.Fatal(err)
			}
			positions[at], sums[i] = true, sum
		}
		return len(positions) == 1
	})
	for i, sum := range sums {
		if !bytes.Equal(sum, sums[0]) {
			s.t.Errorf("node %d has the state %x, and node 0 has %x at the same entry", i, sum, sums[0])
		}
	}
	entries := s.sameLog(s.t)
	for at, credential := range s.answers {
		if at >= int64(len(entries)) {
			s.t.Errorf("an answer names entry %d, and the log has %d", at, len(entries))
			continue
		}
		e, err := audit.ParseEntry(entries[at])
		if err != nil || e.Operation != "verify" || e.Outcome != account.Accepted.String() || e.Key != credential {
			s.t.Errorf("the answer to %s is entry %d: %s, %v", credential, at, entries[at], err)
		}
	}
}
