package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// A row of the rush lasts for both times. Only the second one counts.
const (
	warmUp       = 5 * time.Second
	measuredTime = 20 * time.Second
)

// arriveAtRandom calls arrive at random times of a row, and doesn't wait for earlier calls: people don't wait for each other. It returns
// when all calls have.
func arriveAtRandom(ctx context.Context, perSecond float64, arrive func(n int)) {
	var times []time.Duration
	for range int(perSecond * warmUp.Seconds()) {
		times = append(times, rand.N(warmUp))
	}
	for range int(perSecond * measuredTime.Seconds()) {
		times = append(times, warmUp+rand.N(measuredTime))
	}
	slices.Sort(times)
	var calls sync.WaitGroup
	defer calls.Wait()
	began := time.Now()
	for n, at := range times {
		select {
		case <-time.After(at - time.Since(began)):
			calls.Go(func() { arrive(n) })
		case <-ctx.Done():
			return
		}
	}
}

// The outcomes of a code in the rush, beside accepted.
const (
	refused = "refused" // with Retry-After, and nothing was done
	failed  = "failed"  // anything else
)

// agentCaller is a front-end that sends each code once.
type agentCaller struct{ http http.Client }

func newAgentCaller(socket string) *agentCaller {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	return &agentCaller{http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64}}}
}

func (c *agentCaller) verify(account, code string) (outcome string) {
	answer, err := c.http.Post("http://agent/v1/accounts/"+account+"/verifications", "application/json", strings.NewReader(`{"code":"`+code+`"}`))
	if err != nil {
		return failed
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body) // a part of it is neither of the good outcomes
	switch {
	case bytes.Contains(body, []byte(`"outcome":"accepted"`)):
		return accepted
	case bytes.Contains(body, []byte(`"effect":"none"`)) && answer.Header.Get("Retry-After") != "":
		return refused
	}
	return failed
}

// idlePeople have a code that isn't spent.
type idlePeople struct {
	total int // also those who aren't idle

	mu   sync.Mutex // guards idle
	idle []benchAccount
}

func (p *idlePeople) add(people []benchAccount) {
	p.total += len(people)
	for _, person := range people {
		p.markIdle(person)
	}
}

func (p *idlePeople) markIdle(person benchAccount) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, person)
}

func (p *idlePeople) take() (person benchAccount, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return person, false
	}
	person, p.idle = p.idle[0], p.idle[1:]
	return person, true
}

// giveBack lets a person sign in again: at once after a refusal, and otherwise with the next code.
func (p *idlePeople) giveBack(person benchAccount, outcome string) {
	if outcome == refused {
		p.markIdle(person)
	} else {
		time.AfterFunc(30*time.Second, func() { p.markIdle(person) })
	}
}

// rushResult is what became of the right codes of a row.
type rushResult struct {
	from time.Time // the end of the warm-up

	mu        sync.Mutex                 // guards what follows
	inTime    int                        // codes that were accepted within the measured time
	latencies map[string][]time.Duration // of codes that were sent within it, by outcome
}

func newRushResult() *rushResult {
	return &rushResult{from: time.Now().Add(warmUp), latencies: map[string][]time.Duration{}}
}

func (r *rushResult) record(outcome string, sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at := time.Since(r.from); outcome == accepted && at >= 0 && at < measuredTime {
		r.inTime++
	}
	if sent.After(r.from) {
		r.latencies[outcome] = append(r.latencies[outcome], time.Since(sent))
	}
}

// report prints the rate as a share of what was offered, or of what the chips can compute if that is less.
func (r *rushResult) report(row rushRow, capacity float64) {
	sorted := func(outcome string) *measurement {
		return &measurement{latencies: slices.Sorted(slices.Values(r.latencies[outcome]))}
	}
	perSecond := func(codes int) float64 { return float64(codes) / measuredTime.Seconds() }
	fmt.Printf("  %-32s %8.1f %8.1f %6.2f %8s %8s %8.1f %12s %7.1f\n", row.name, row.offered,
		perSecond(r.inTime), perSecond(r.inTime)/min(row.offered, capacity), round(p50(sorted(accepted))), round(p99(sorted(accepted))),
		perSecond(len(r.latencies[refused])), round(p99(sorted(refused))), perSecond(len(r.latencies[failed])))
}
