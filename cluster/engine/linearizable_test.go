package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"strongroom.internal/cluster/engine"
)

// registerInput is one operation on a register.
type registerInput struct {
	register string
	write    bool
	value    int64
}

// registers is porcupine's model: each register by itself, a write that succeeded or is unknown, a read that gives the
// last value written.
var registers = porcupine.Model{
	Partition: func(h []porcupine.Operation) [][]porcupine.Operation {
		by := map[string][]porcupine.Operation{}
		for _, op := range h {
			r := op.Input.(registerInput).register
			by[r] = append(by[r], op)
		}
		var parts [][]porcupine.Operation
		for _, p := range by {
			parts = append(parts, p)
		}
		return parts
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		in := input.(registerInput)
		if in.write {
			return true, in.value
		}
		return output.(int64) == state.(int64), state
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v -> %v", input, output) },
}

// testLinearizable: reads after Sync and writes by Propose, on all nodes, while the leader is cut off and crashes, are
// one history. A write whose outcome is unknown may take effect at any later time.
func testLinearizable(t *testing.T, c *testCluster) {
	const clients, each = 8, 60
	var mu sync.Mutex
	var history []porcupine.Operation
	begin := time.Now()
	now := func() int64 { return int64(time.Since(begin)) }
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := range each {
				in := registerInput{register: fmt.Sprint("x", (client+i)%3), write: i%2 == 0, value: int64(client*each + i + 1)}
				op := porcupine.Operation{ClientId: client, Input: in, Call: now()}
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				node := (client + i) % nodes
				var err error
				if in.write {
					_, err = c.engine(node).Propose(ctx, Set(newID(), in.register, in.value))
					if err != nil {
						checkClass(t, err)
					}
				} else {
					op.Output, err = c.read(ctx, node, in.register)
				}
				cancel()
				op.Return = now()
				if err != nil {
					if !in.write || isNoEffect(err) {
						continue
					}
					op.Return = unknownReturn
				}
				mu.Lock()
				history = append(history, op)
				mu.Unlock()
			}
		})
	}
	for range 3 {
		c.cut(c.leader())
		c.must(t, c.leader(), Add(newID(), "unrelated", 1))
		c.net.heal()
		c.must(t, c.leader(), Add(newID(), "unrelated", 1))
	}
	wg.Wait()
	result, info := porcupine.CheckOperationsVerbose(registers, settled(history), patience)
	switch result {
	case porcupine.Illegal:
		path := t.TempDir() + "/history.html"
		t.Errorf("the history of %d operations is not linearizable: %s (%v)", len(history), path,
			porcupine.VisualizePath(registers, info, path))
	case porcupine.Unknown:
		t.Errorf("whether the history of %d operations is linearizable could not be told in %v", len(history), patience)
	}
	t.Logf("%d operations", len(history))
}

// unknownReturn ends a write that may take effect at any later time.
const unknownReturn = int64(time.Hour)

// settled gives the same verdict without unknown writes, each of which would double the search. No two writes have one value. So a
// write that was read has taken effect before that read returned, and any other can come after everything else.
func settled(history []porcupine.Operation) (known []porcupine.Operation) {
	for _, op := range history {
		if op.Return == unknownReturn {
			for _, read := range history {
				if read.Output == op.Input.(registerInput).value {
					op.Return = max(op.Call, min(op.Return, read.Return))
				}
			}
		}
		if op.Return != unknownReturn {
			known = append(known, op)
		}
	}
	return known
}

func TestSettledHistoriesKeepTheirVerdict(t *testing.T) {
	random, verdicts := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	for range 2000 {
		var history []porcupine.Operation
		for i := range int64(7) {
			op := porcupine.Operation{Input: registerInput{write: i < 4, value: i + 1}, Call: random.Int64N(20)}
			if op.Return = op.Call + random.Int64N(10); i >= 4 {
				op.Output = random.Int64N(5)
			} else if random.IntN(2) == 0 {
				op.Return = unknownReturn
			}
			history = append(history, op)
		}
		want := porcupine.CheckOperations(registers, history)
		if verdicts[want]++; porcupine.CheckOperations(registers, settled(history)) != want {
			t.Fatalf("the verdict on %+v was %v", history, want)
		}
	}
	if min(verdicts[true], verdicts[false]) < 100 {
		t.Errorf("the verdicts are too alike: %v", verdicts)
	}
}

func isNoEffect(err error) bool { return errors.Is(err, engine.ErrNoEffect) }
