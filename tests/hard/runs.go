package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"
)

// sums are the figures with which a test ends.
var sums = regexp.MustCompile(`(\d+) faults, (\d+) codes accepted, (\d+) answers unknown`)

func readSums(said string) (n [3]int, err error) {
	m := sums.FindStringSubmatch(said)
	if m == nil {
		return n, fmt.Errorf("the test doesn't say what it has done:\n%s", said)
	}
	for i := range n {
		n[i], _ = strconv.Atoi(m[i+1]) // digits
	}
	return n, nil
}

// batch is how many schedules one process runs. Each leaves a little memory behind.
const batch = 50

// runSchedules runs many schedules, on all cores.
func runSchedules(ctx context.Context, o options) (string, error) {
	var mu sync.Mutex // guards total and wrong
	var total [3]int
	var wrong []error
	seeds := make(chan int)
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for seed := range seeds {
				said, passed, err := goTest{pkg: "./cluster/engine", name: "TestSchedules", patience: time.Hour, env: []string{
					"GOMAXPROCS=1", fmt.Sprint("STRONGROOM_SEED=", seed), fmt.Sprint("STRONGROOM_SCHEDULES=", min(batch, o.schedules+1-seed)),
				}}.run(ctx)
				var n [3]int
				if err == nil && !passed {
					err = fmt.Errorf("a schedule breaks a promise:\n%s", said)
				}
				if err == nil {
					n, err = readSums(said)
				}
				mu.Lock()
				wrong = append(wrong, err)
				for i := range n {
					total[i] += n[i]
				}
				fmt.Fprintf(os.Stderr, "schedules from %d on: %d codes accepted, %v\n", seed, n[1], err)
				mu.Unlock()
			}
		})
	}
	for seed := 1; seed <= o.schedules; seed += batch {
		seeds <- seed
	}
	close(seeds)
	workers.Wait()
	return fmt.Sprintf(`
%d schedules, each of about a minute: %d faults, %d codes accepted, %d answers unknown. Nothing was wrong.

- **What runs:** the engine, Raft, the state machine, TLS, the files, and what a node does besides. In memory are the network
  and the disks. Codes are computed by the test, because hardware knows no virtual time.
- **Faults,** one to three at once: a node is cut off, a link is cut, a node hangs, a node is killed and starts again, a module
  takes seconds, a clock is wrong by up to an hour. Half of the time, one node also has a bad network, as in the next section.
- **People** send each code to up to three nodes at once, until one answers.
- **Must hold:** no code opens twice. A right code opens, unless an earlier answer was unknown. A node that reads an account
  never knows of fewer codes than were answered. In the end, all nodes have the same state and the same log, and the log has
  every answer at the place that the answer named. Then people can sign in at once.

`+"`STRONGROOM_SEED=7 STRONGROOM_SCHEDULES=1 go test ./cluster/engine -run TestSchedules`"+` runs one schedule again. The faults come at the same
times. What happens at one moment can come in another order.
`, o.schedules, total[0], total[1], total[2]), errors.Join(wrong...)
}

// networkResult is what the test of bad networks says about each fault.
var networkResult = regexp.MustCompile(`BadNetwork/(\S+): longest wait (\S+ s), elections (\d+)`)

// networkFaultSeconds outlasts the minute for which a replaced leader can't be elected again.
const networkFaultSeconds = 200

// runNetwork has the network of one node fail in each way, and lists what clients have seen.
func runNetwork(ctx context.Context, _ options) (string, error) {
	const test = "TestPeopleSignInThoughANodeHasABadNetwork"
	said, passed, err := goTest{
		pkg: "./cluster/engine", name: test, patience: 30 * time.Minute, env: []string{fmt.Sprint("STRONGROOM_FAULT_SECONDS=", networkFaultSeconds)},
	}.run(ctx)
	results := networkResult.FindAllStringSubmatch(said, -1)
	if err == nil && (!passed || len(results) == 0) {
		err = fmt.Errorf("a bad network breaks a promise, or the test doesn't say what it has done:\n%s", said)
	}
	table := &strings.Builder{}
	for _, r := range results {
		fmt.Fprintf(table, "| %s | %s | %s |\n", strings.ReplaceAll(r[1], "_", " "), r[2], r[3])
	}
	return fmt.Sprintf(`
Each fault lasted %d s of virtual time, between one of three nodes and the two others. Each right code was accepted, and none twice.
Six seconds after the fault, every node answered again (%s).

- **Clients** try one node after the other with one Idempotency-Key, for 3 s each. One of them always begins at the faulty node.
- **The waits are those of one seed.** With another, a wait can differ by more than a second.
- **Lost packets are modelled as TCP shows them.** Data comes late: after 0.2 s, and the pause doubles with each further loss. For a
  new connection it begins at 1 s. Under 10 %% loss, a connection breaks when one packet is lost three times in a row.

| fault | longest wait of a client | elections |
|---|---|---|
%s`, networkFaultSeconds, "`"+test+"`", table), err
}

// processes are tests with real nodes or real disks, by package.
var processes = []struct {
	pkg   string
	tests [][2]string // what happens, and the test
}{
	{"./tests/faults", [][2]string{
		{"Nodes are killed (SIGKILL) at each point that matters, and keep what they answered", "TestPromisesHoldWhicheverNodeDies"},
		{"Nodes die while they sign the log. It stays one log, with every answer", "TestTheLogIsOneThoughNodesDie"},
		{"The leader dies before it has delivered its notices. None is lost", "TestNoNoticeIsLostWithItsLeader"},
		{"Somebody changes the state of a node on its disk. The node stops", "TestAChangedStateStopsItsNode"},
		{"The process with the module dies, and is started again", "TestAModuleThatDiesIsStartedAgain"},
		{"All nodes are lost. The cluster comes back from a backup, and no code works twice", "TestTheClusterComesBackFromABackup"},
	}},
	{"./cluster/engine", [][2]string{
		{"The disk of the leader fails or hangs. Nothing that was answered is lost", "TestLeaderDisk"},
		{"Leaders are cut off and crash. Reads and writes are one history (porcupine)", "TestConformance"},
	}},
	{"./cluster/audit/tiles", [][2]string{
		{"The disk is full while the log is written", "TestFullDisk"},
		{"The disk refuses one write after the other while the log is written", "TestFaults"},
	}},
}

// runProcesses runs the tests with real nodes, and the soak.
func runProcesses(ctx context.Context, o options) (string, error) {
	var wrong []error
	table := &strings.Builder{}
	for _, p := range processes {
		var names []string
		for _, test := range p.tests {
			names = append(names, test[1])
			fmt.Fprintf(table, "| %s | `%s` |\n", test[0], test[1])
		}
		began := time.Now()
		said, passed, err := goTest{pkg: p.pkg, name: strings.Join(names, "|"), patience: 30 * time.Minute}.run(ctx)
		if err == nil && !passed {
			err = fmt.Errorf("a test of %s fails:\n%s", p.pkg, said)
		}
		wrong = append(wrong, err)
		fmt.Fprintf(os.Stderr, "%s: passed %v after %v\n", p.pkg, passed, time.Since(began).Round(time.Second))
	}
	said, passed, err := goTest{
		pkg: "./firmware-sim", name: "TestSoak", patience: o.soak + 10*time.Minute,
		env: []string{"STRONGROOM_SOAK=" + o.soak.String()},
	}.run(ctx)
	var n [3]int
	if err == nil && !passed {
		err = fmt.Errorf("the soak:\n%s", said)
	}
	if err == nil {
		n, err = readSums(said)
	}
	return fmt.Sprintf(`
For %v, one of three appliances after the other was killed (SIGKILL), stopped in order, paused (SIGSTOP) or lost its token, %d
times. Meanwhile each code was sent to all of them at once. %d codes were accepted, none twice, and %d answers were unknown or
didn't come (`+"`TestSoak`"+`).

These tests passed too:

| what happens | test |
|---|---|
%s`, o.soak, n[0], n[1], n[2], table), errors.Join(append(wrong, err)...)
}
