//go:build e2e

package faults

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// moduleFaults are those of hsm/hsmtest/softhsm/shim/module.c, with a pattern for what the node's log says of each.
// A request can notice a fault first, or the health check. They make different calls, and get different errors.
var moduleFaults = []struct{ name, reason string }{
	{"removed", "CKR_DEVICE_REMOVED|CKR_TOKEN_NOT_PRESENT"},
	{"macs", "it computes wrong codes"},
	{"idle", "CKR_DEVICE_ERROR|it can't open what it has just sealed"},
	{"blobs", "it can't open what it has just sealed"},
	{"locked", "The security officer can unlock it."},
	// For `make long`.
	{"slow", ""}, // the node goes on; the time of health checks shows it
	{"hanging", "it has not answered for 4s"},
}

// tooSlow is what a node on a busy machine can say before it meets the fault. Its log has only the first reason.
const tooSlow = "it has not answered|its process doesn't answer"

// faultFile is where the module of a chassis looks for its fault.
func faultFile(c *firmwaresim.Chassis) string { return filepath.Join(c.Dir(), "fault") }

// loadFaultyLibrary restarts the nodes with a library that has the fault in their faultFile.
func loadFaultyLibrary(t *testing.T, r *rig.Rack) {
	t.Helper()
	library, err := softhsm.BuildShim(t.Context(), r.Dir())
	rig.Check(t, err)
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
		config, err := os.ReadFile(c.ConfigFile())
		rig.Check(t, err)
		rig.Check(t, os.WriteFile(c.ConfigFile(), bytes.Replace(config, []byte(softhsm.Library), []byte(library), 1), 0o600))
		c.SetEnv("STRONGROOM_FAILPOINT=@"+rig.FailpointFile(c), "STRONGROOM_FAULT="+faultFile(c))
		t.Cleanup(func() { _ = os.Remove(faultFile(c)) })
	}
	r.Heal(t)
}

// TestEachFaultOfAModule breaks the leader's module in each way, while codes are verified. The other nodes go on. The
// node says what is wrong, and heals when the fault is over. No right code is refused, no wrong one is accepted, and no
// attempt is charged that wasn't answered.
func TestEachFaultOfAModule(t *testing.T) {
	r := rig.Power(t)
	if r.Hardware() == firmwaresim.TPM {
		t.Skip("needs a PKCS#11 library: make e2e runs it without HARDWARE=tpm")
	}
	loadFaultyLibrary(t, r)
	x := r.Tenant(t)
	for _, fault := range moduleFaults[:long.Times(5, len(moduleFaults))] {
		t.Run(fault.name, func(t *testing.T) {
			node := r.Leader(t)
			c := r.Chassis[node]
			before, err := os.ReadFile(c.LogFile())
			rig.Check(t, err)
			w := watch(t, x, c)
			w.answered(t, 3)
			rig.Check(t, os.WriteFile(faultFile(c), []byte(fault.name), 0o600))
			broken := time.Now()
			said := func() string {
				log, err := c.Logs()
				rig.Check(t, err)
				return strings.Join(regexp.MustCompile(`the module can't be used: .*`).FindAllString(log[len(before):], -1), "\n")
			}
			if fault.reason == "" {
				rig.Eventually(t, func(context.Context) error { return slowChecks(c) })
			} else {
				// The fault stays until the node has named it. A locked PIN shows only at the next login, a second later.
				rig.Eventually(t, func(ctx context.Context) error {
					if fault.name == "blobs" { // nobody can notice before something is sealed
						w.node.sealInVain(t)
					}
					if all := said(); !regexp.MustCompile(fault.reason + "|" + tooSlow).MatchString(all) {
						return fmt.Errorf("the log says %q, want %q", all, fault.reason)
					}
					health, _ := r.RunAs(ctx, r.Rack.Operator(), "", "health")
					if !strings.Contains(health, c.APIAddr()+": it can't use its module") {
						return fmt.Errorf("an operator reads: %s", health)
					}
					if c.Ready(ctx) == nil {
						return errors.New("the node says that it is ready")
					}
					return nil
				})
			}
			noticed := time.Since(broken)
			w.answered(t, 5)
			rig.Check(t, os.Remove(faultFile(c)))
			over := time.Now()
			if fault.name == "locked" { // the node doesn't try the PIN again
				rig.Check(t, c.PowerOff())
				rig.Check(t, c.PowerOn(rig.Deadline(t, rig.Patience)))
			}
			rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
			healed := time.Since(over)
			w.end(t)
			t.Logf("%s: noticed after %v, healed after %v; longest time without an answer: %v at the node, %v at the cluster\n%s",
				fault.name, noticed.Round(time.Millisecond), healed.Round(time.Millisecond), w.node.gap.Round(time.Millisecond),
				w.cluster.gap.Round(time.Millisecond), said())
		})
	}
}

var checkSeconds = regexp.MustCompile(`(?m)^strongroom_module_check_seconds (.*)$`)

// slowChecks is an error until a health check of the module takes long.
func slowChecks(c *firmwaresim.Chassis) error {
	answer, err := http.Get("http://" + c.MetricsAddr() + "/metrics")
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if err != nil {
		return err
	}
	var seconds float64
	if found := checkSeconds.FindSubmatch(page); found != nil {
		seconds, err = strconv.ParseFloat(string(found[1]), 64)
	}
	if err == nil && seconds < 0.2 {
		err = fmt.Errorf("a health check takes %v s", seconds)
	}
	return err
}

// asker sends an account's codes, one after the other.
type asker struct {
	rig.Person
	client *client.Client
	code   func(answered int) string
	want   string

	mu      sync.Mutex
	answers int
	last    time.Time
	gap     time.Duration // the longest time without an answer
}

// watched is what is asked while a module is broken.
type watched struct {
	node, cluster, guesser *asker
	stop                   context.CancelFunc
	group                  sync.WaitGroup
}

// watch has people ask the node alone, and all nodes. Somebody guesses at the node.
func watch(t *testing.T, x *rig.Tenant, c *firmwaresim.Chassis) *watched {
	t.Helper()
	tls, err := x.Frontend.TLS()
	rig.Check(t, err)
	ask := func(want string, who rig.Person, code func(int) string, chassis ...*firmwaresim.Chassis) *asker {
		config := client.Config{TLS: tls}
		for _, c := range chassis {
			config.Nodes = append(config.Nodes, c.APIAddr())
		}
		asks, err := client.New(config)
		rig.Check(t, err)
		t.Cleanup(asks.Close)
		return &asker{Person: who, client: asks, code: code, want: want, last: time.Now()}
	}
	one, right := hotp(x)
	another, too := hotp(x)
	victim, _ := hotp(x)
	w := &watched{
		node: ask(wire.Accepted, one, right, c), cluster: ask(wire.Accepted, another, too, x.Rack.Chassis...),
		guesser: ask(wire.Wrong, victim, func(int) string { return "000000" }, c), // a module that does nothing computes zeros
	}
	ctx, stop := context.WithCancel(t.Context())
	w.stop = stop
	for _, a := range []*asker{w.node, w.cluster, w.guesser} {
		w.group.Go(func() { a.ask(t, ctx) })
	}
	t.Cleanup(w.group.Wait) // also if the test fails before end
	return w
}

// guesses is how many wrong codes the guesser sends. After 16 in a row, an account with one HOTP token is locked.
const guesses = 15

// ask repeats each question until it is answered, also the last one: only then is it known what has to be charged.
func (a *asker) ask(t *testing.T, ctx context.Context) {
	for ctx.Err() == nil && !(a.want == wire.Wrong && a.count() == guesses) {
		keyed := client.WithIdempotencyKey(rig.Deadline(t, 2*rig.Patience), rand.Text())
		code := wire.Verification{Code: secret(a.code(a.count()))}
		if a.want == wire.Wrong { // the same code counts once, unless another password comes before it
			code = wire.Verification{PasswordAndCode: secret(rand.Text() + "x" + code.Code.Reveal())}
		}
		v, err := a.verify(keyed, code)
		for keyed.Err() == nil && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnknownOutcome)) {
			v, err = a.verify(keyed, code)
		}
		if err != nil || v.Outcome != a.want {
			t.Errorf("%+v, %v, want %s", v, err, a.want)
			return
		}
		a.mu.Lock()
		a.answers++
		a.gap = max(a.gap, time.Since(a.last))
		a.last = time.Now()
		a.mu.Unlock()
	}
}

func (a *asker) verify(ctx context.Context, code wire.Verification) (*wire.Answer, error) {
	time.Sleep(4 * pause)
	short, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return a.client.Verify(short, a.Account, code)
}

// sealInVain asks for a new authenticator, and must not get one. The time can be up before the module was asked.
func (a *asker) sealInVain(t *testing.T) {
	t.Helper()
	_, err := a.client.AddCredential(rig.Deadline(t, time.Second), a.Account, wire.NewCredential{Authenticator: &wire.Authenticator{}})
	if !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("a new authenticator at this node: %v, want that the node is unavailable", err)
	}
}

func (a *asker) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.answers
}

// answered waits for n more answers of the cluster.
func (w *watched) answered(t *testing.T, n int) {
	t.Helper()
	from := w.cluster.count()
	rig.Eventually(t, func(context.Context) error {
		if got := w.cluster.count() - from; got < n {
			return fmt.Errorf("the cluster has answered %d of %d", got, n)
		}
		return nil
	})
}

// end compares what was answered with what was charged.
func (w *watched) end(t *testing.T) {
	t.Helper()
	w.stop()
	w.group.Wait()
	for _, a := range []*asker{w.node, w.cluster, w.guesser} {
		charged := 0
		if a.want == wire.Wrong {
			charged = a.answers
		}
		if got := a.Read(0).Failures; a.answers == 0 || got != charged {
			t.Errorf("%d attempts were charged of %d that were answered %s", got, a.answers, a.want)
		}
	}
}
