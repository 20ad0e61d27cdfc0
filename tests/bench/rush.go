package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/go-tpm/tpm2"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

const (
	// rushPeak is in codes a second: 10,000 people sign in within half an hour, with a peak of three times the mean.
	rushPeak = 3 * 10_000 / 1800.0
	// overload is how many times as many codes are offered as the chips can compute.
	overload = 5
	// strangersPerNode is how many connections strangers open at once.
	strangersPerNode = 8
)

// rush is three nodes with TPMs of any speed, and two agents before them.
type rush struct {
	cluster    *product
	agent      *agentCaller
	otherAgent *agentCaller                 // of a front-end that only a stranger uses
	timing     atomic.Pointer[swtpm.Timing] // of all chips
	people     idlePeople
}

// rushRow is one line of the results: right codes, and what else the nodes get meanwhile.
type rushRow struct {
	name      string
	offered   float64               // right codes a second
	meanwhile func(context.Context) // returns when its context ends; nil: nothing
}

// measureRush sends codes through an agent to three nodes whose TPMs are as slow as each maker's chips.
func measureRush(ctx context.Context, o options, dir string) error {
	speeds := slices.Concat(swtpm.Speeds, swtpm.SlowSpeeds)
	var timings []swtpm.Timing
	for name := range strings.SplitSeq(cmp.Or(o.chips, "AMD,Intel,STMicro,Nuvoton,Infineon"), ",") {
		chip, neverBorrows := strings.CutSuffix(name, "/tpmrm0")
		i := slices.IndexFunc(speeds, func(s swtpm.Speed) bool { return s.Chip == chip })
		if i < 0 {
			return fmt.Errorf("-chips: there are no timings of %q; -help lists the makers", chip)
		}
		timing := swtpm.Timing{Speed: speeds[i], IsManaged: true, Borrows: !neverBorrows}
		timing.Chip = name
		timings = append(timings, timing)
	}

	for _, v := range o.versions() {
		if err := measureRushOfVersion(ctx, v, filepath.Join(dir, v.name), timings); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
	}
	return nil
}

func measureRushOfVersion(ctx context.Context, v version, dir string, timings []swtpm.Timing) error {
	rack, err := newRack(ctx, firmwaresim.Config{Dir: dir, Binary: v.binary, Hardware: firmwaresim.TPM}, 0)
	if err != nil {
		return err
	}
	defer rack.Close()
	sockets := []string{filepath.Join(dir, "agent.sock"), filepath.Join(dir, "other.sock")}
	r := &rush{agent: newAgentCaller(sockets[0]), otherAgent: newAgentCaller(sockets[1])}
	if r.cluster, err = startRack(ctx, v.name, rack); err != nil {
		return err
	}
	for _, socket := range sockets {
		agent, err := startAgent(ctx, rack, v.binary, agentSettings{nodes: r.cluster.nodes, socket: socket})
		if err != nil {
			return err
		}
		defer stopAgent(agent)
	}
	r.timing.Store(&swtpm.Timing{})
	for _, c := range rack.Chassis {
		proxy, err := r.slowDownTPM(filepath.Join(c.Dir(), "tpm.sock"))
		if err != nil {
			return err
		}
		defer proxy.Close()
	}
	for _, timing := range timings {
		if err := r.measureChip(ctx, timing); err != nil {
			return fmt.Errorf("%s: %w", timing.Chip, err)
		}
	}
	return nil
}

// slowDownTPM puts a proxy in the place of a TPM's socket. A node connects anew for each command, so it needs no restart.
func (r *rush) slowDownTPM(socket string) (net.Listener, error) {
	fast, slow := socket+".fast", socket+".slow"
	if err := os.Link(socket, fast); err != nil {
		return nil, err
	}
	proxy, err := net.Listen("unix", slow)
	if err != nil {
		return nil, err
	}
	go swtpm.ServeWithTiming(proxy, fast, func(tpm2.TPMCC) swtpm.Timing { return *r.timing.Load() })
	return proxy, os.Rename(slow, socket)
}

func (r *rush) measureChip(ctx context.Context, timing swtpm.Timing) error {
	capacity := float64(len(r.cluster.nodes)) * timing.CodesPerSecond(swtpm.SignInCommands["code"], !timing.Borrows)
	// Enough people for two steps of time, and so many victims that none is locked before its row ends.
	people, victims := max(0, int(60*capacity)-r.people.total), int(capacity)
	if _, err := r.cluster.create(ctx, 8, people+victims, timed); err != nil {
		return err
	}
	created := r.cluster.accounts[len(r.cluster.accounts)-people-victims:]
	r.people.add(created[:people])
	victim := func(n int) string { return created[people+n%victims].name }
	newName := func(int) string { return rand.Text() }

	fmt.Printf("\n%s: three %s chips can compute %.1f right codes a second\n", r.cluster.name, timing.Chip, capacity)
	fmt.Printf("  %-32s %8s %8s %6s %8s %8s %8s %12s %7s\n",
		"right codes a second", "offered", "accepted", "share", "p50", "p99", "refused", "p99 refusal", "failed")
	for _, row := range []rushRow{
		{"the peak of 10,000 people", rushPeak, nil},
		{"with wrong codes, few accounts", rushPeak, wrongCodes(r.agent, 2*capacity, victim)},
		{"with wrong codes, new names", rushPeak, wrongCodes(r.agent, 2*capacity, newName)},
		{"the same at another front-end", rushPeak, wrongCodes(r.otherAgent, 2*capacity, newName)},
		{"with handshakes, health checks", rushPeak, r.checkHealthOnNewConnections},
		{"at the limit", capacity, nil},
		{"five times the limit", overload * capacity, nil},
	} {
		r.timing.Store(&timing)
		result := r.measureRow(ctx, row)
		result.report(row, capacity)
		// The next row begins with chips that have nothing left to do.
		r.timing.Store(&swtpm.Timing{})
		if err := r.cluster.processes.awaitIdle(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (r *rush) measureRow(ctx context.Context, row rushRow) *rushResult {
	ctx, cancel := context.WithTimeout(ctx, warmUp+measuredTime)
	defer cancel()
	var others sync.WaitGroup
	defer others.Wait()
	if row.meanwhile != nil {
		others.Go(func() { row.meanwhile(ctx) })
	}
	result := newRushResult()
	arriveAtRandom(ctx, row.offered, func(int) {
		began := time.Now()
		person, ok := r.people.take()
		if !ok {
			result.record(failed, began)
			return
		}
		outcome := r.agent.verify(person.name, code(person.seed, began.Unix()/30))
		result.record(outcome, began)
		r.people.giveBack(person, outcome)
	})
	return result
}

// wrongCodes sends so many different wrong codes a second through an agent.
func wrongCodes(agent *agentCaller, perSecond float64, account func(n int) string) func(context.Context) {
	return func(ctx context.Context) {
		arriveAtRandom(ctx, perSecond, func(n int) { agent.verify(account(n), fmt.Sprintf("%06d", n)) })
	}
}

// checkHealthOnNewConnections asks each node whether it is ready, without a key and without a pause. The chip signs each handshake.
func (r *rush) checkHealthOnNewConnections(ctx context.Context) {
	var strangers sync.WaitGroup
	for _, node := range slices.Repeat(r.cluster.nodes, strangersPerNode) {
		strangers.Go(func() {
			for ctx.Err() == nil {
				if c, err := dial(node, &tls.Config{RootCAs: r.cluster.tls.RootCAs}, ""); err == nil {
					_, _ = c.do("GET", "/readyz", "")
					_ = c.Close()
				}
			}
		})
	}
	strangers.Wait()
}
