// Package rig gives tests a running rack: three nodes, each a process of its own on a SoftHSM token of its own.
//
// The tests of a package share one rack, and each test makes a [Tenant] of its own in it, with people and their
// devices. Everything goes through the public API, with the Go client. Each call names the node that it asks, so that a
// test can show that any node will do.
package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/need"
)

// Patience is how long a test waits for something that takes a node less than a quarter of it.
const Patience = time.Minute

// powerUpTimeout is for making a rack, which starts the program dozens of times. With the race detector, that can take minutes.
const powerUpTimeout = 5 * Patience

// Rack is a running rack, with an operator.
type Rack struct {
	*firmwaresim.Rack
	Operator  *client.Client
	operators []*client.Client // the same, by node
}

// shared is the rack that the tests of a package share. The first test that needs it powers it up.
var shared struct {
	sync.Once
	rack *Rack
	err  error
}

// Main runs the tests of a package, ends what else they shared, and takes down their rack. Call it from TestMain, and
// exit with its result.
func Main(m *testing.M, ends ...func() error) int {
	return firmwaresim.Main(run(func() int {
		code := m.Run()
		for _, end := range ends {
			if err := end(); err != nil {
				fmt.Fprintln(os.Stderr, err)
				code = max(code, 1)
			}
		}
		if shared.rack == nil {
			return code
		}
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		if err := errors.Join(shared.rack.leaks(ctx), os.RemoveAll(shared.rack.Dir())); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
		return code
	}))
}

type run func() int

func (f run) Run() int { return f() }

// Power gives the shared rack, with all nodes ready, whatever the tests before have done to it.
func Power(t testing.TB) *Rack {
	t.Helper()
	shared.Do(func() { shared.rack, shared.err = power() })
	Check(t, shared.err)
	shared.rack.Heal(t)
	return shared.rack
}

func power() (*Rack, error) {
	ctx, cancel := context.WithTimeout(context.Background(), powerUpTimeout)
	defer cancel()
	binary, err := firmwaresim.TestBinary(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "strongroom-rack-")
	if err != nil {
		return nil, err
	}
	r, err := firmwaresim.Create(ctx, firmwaresim.Config{
		Dir: dir, Binary: binary, Hardware: firmwaresim.Hardware(os.Getenv(firmwaresim.HardwareVariable)),
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	for _, c := range r.Chassis {
		c.SetEnv("STRONGROOM_FAILPOINT=@" + FailpointFile(c))
	}
	if err := r.AllowGuesses(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	rack, err := up(ctx, r)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return rack, nil
}

// up brings a rack up, or takes down what it can't.
func up(ctx context.Context, r *firmwaresim.Rack) (*Rack, error) {
	err := errors.Join(r.WritePlaces(), r.Up(ctx))
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return connectOperator(r)
}

// connectOperator gives a rack the clients of its operator, or takes it down.
func connectOperator(r *firmwaresim.Rack) (_ *Rack, err error) {
	up := &Rack{Rack: r}
	for _, c := range r.Chassis {
		operator, err := up.Client(r.Operator(), c)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		up.operators = append(up.operators, operator)
	}
	up.Operator, err = up.Client(r.Operator())
	return up, err
}

// Client makes a client that knows the chassis given, or all. It is more patient than others: machines that run tests are
// busy.
func (r *Rack) Client(c firmwaresim.Credentials, chassis ...*firmwaresim.Chassis) (*client.Client, error) {
	tls, err := c.TLS()
	if err != nil {
		return nil, err
	}
	config := client.Config{TLS: tls, Timeout: Patience, AttemptTimeout: Patience / 10}
	if len(chassis) == 0 {
		chassis = r.Chassis
	} else {
		config.AttemptTimeout = Patience / 4 // there is no other node to ask
	}
	for _, c := range chassis {
		config.Nodes = append(config.Nodes, c.APIAddr())
	}
	return client.New(config)
}

// Open powers up a rack of the test's own until the test ends: the one that is in the folder, or a new one.
func Open(t testing.TB, c firmwaresim.Config) *Rack {
	t.Helper()
	ctx := Deadline(t, powerUpTimeout)
	if c.Binary == "" {
		var err error
		c.Binary, err = firmwaresim.TestBinary(ctx)
		Check(t, err)
	}
	found, err := firmwaresim.OpenOrCreate(ctx, c)
	Check(t, err)
	r, err := up(ctx, found)
	Check(t, err)
	t.Cleanup(func() { Check(t, r.Close()) })

	r.awaitAgreement(t)
	return r
}

// Restart powers on some nodes of the rack in a folder until the test ends, and waits until they are ready. It does
// nothing else to the cluster, as after a power cut. The result lacks the other nodes, which are still members.
func Restart(t testing.TB, dir string, nodes []string) *Rack {
	t.Helper()
	found, err := firmwaresim.Open(firmwaresim.Config{Dir: dir, Binary: Binary(t)})
	Check(t, err)
	isDead := func(c *firmwaresim.Chassis) bool { return !slices.Contains(nodes, c.ID()) }
	found.Chassis = slices.DeleteFunc(found.Chassis, isDead)

	r, err := connectOperator(found)
	Check(t, err)
	t.Cleanup(func() { Check(t, r.Close()) })

	r.Heal(t)
	return r
}

// Heal puts tokens back, powers on what is off, all at once, and waits until every node can verify codes, and all
// agree on the leader.
func (r *Rack) Heal(t testing.TB) {
	t.Helper()
	ctx := Deadline(t, Patience)
	errs := make([]error, len(r.Chassis))
	var group sync.WaitGroup
	for i, c := range r.Chassis {
		group.Go(func() {
			_ = os.Remove(FailpointFile(c)) // of a test that failed
			if !c.TokenIn() {
				errs[i] = c.InsertToken()
			}
			if p := c.Power(); errs[i] == nil && (p == firmwaresim.Off || p == firmwaresim.Ended) {
				errs[i] = powerOn(ctx, c)
			}
			if errs[i] == nil {
				errs[i] = ready(ctx, c)
			}
		})
	}
	group.Wait()
	Check(t, errors.Join(errs...))

	r.awaitAgreement(t)
}

// ready waits until a node can verify codes. It starts a node again that has given up because this machine's disk was
// busy for seconds, as systemd does.
func ready(ctx context.Context, c *firmwaresim.Chassis) error {
	for {
		err := c.AwaitReady(ctx)
		if err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), "the disk did not answer") {
			return err
		}
		if err := powerOn(ctx, c); err != nil {
			return err
		}
	}
}

// powerOn powers a chassis on, unless another test has just done it.
func powerOn(ctx context.Context, c *firmwaresim.Chassis) error {
	if err := c.PowerOn(ctx); !errors.Is(err, firmwaresim.ErrOn) {
		return err
	}
	return nil
}

// Leader is the index of the node that leads.
func (r *Rack) Leader(t testing.TB) int {
	t.Helper()
	leader, err := r.Rack.Leader(Deadline(t, Patience))
	Check(t, err)
	return slices.Index(r.Chassis, leader)
}

// Follower is the index of a node that doesn't lead.
func (r *Rack) Follower(t testing.TB) int {
	t.Helper()
	return (r.Leader(t) + 1) % len(r.Chassis)
}

// KillLeader takes the power of the leader away, and waits until the other nodes have a new one. It returns the index
// of the node that is dead.
func (r *Rack) KillLeader(t testing.TB) int {
	t.Helper()
	dead := r.Leader(t)
	Check(t, r.Chassis[dead].Kill())
	for i, c := range r.Chassis {
		if i != dead {
			Check(t, ready(Deadline(t, Patience), c))
		}
	}
	return dead
}

// As makes a client with a certificate of its own, that knows the chassis given, or all. The tenant is empty for
// auditors and operators.
func (r *Rack) As(t testing.TB, role, tenant string, chassis ...*firmwaresim.Chassis) *client.Client {
	t.Helper()
	credentials, err := r.IssueClient(Deadline(t, Patience), role, tenant, "test")
	Check(t, err)
	c, err := r.Client(credentials, chassis...)
	Check(t, err)
	t.Cleanup(c.Close)
	return c
}

// ApproveCommand runs a command that proposes something, and has enough operators sign.
func (r *Rack) ApproveCommand(t testing.TB, args ...string) error {
	ctx := Deadline(t, Patience)
	answer, err := r.RunAs(ctx, r.Rack.Operator(), "", append(args, "--yes", "--output", "json")...)
	if err != nil {
		return err
	}
	var p wire.Proposal
	return r.Approved(ctx)(&p, wire.UnmarshalStrict([]byte(answer), &p))
}

// Deadline is a context that ends with the test, or after d.
func Deadline(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// Check ends the test if there is an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		need.SkipIfNotFound(t, err.Error())
		t.Fatalf("%v%s", err, adviceFor(err))
	}
}

// Eventually repeats a look at something until it is as it should be.
func Eventually(t testing.TB, look func(context.Context) error) {
	t.Helper()
	ctx := Deadline(t, Patience)
	// The pause grows, because some looks start a program.
	for pause := 20 * time.Millisecond; ; pause = min(pause*5/4, 200*time.Millisecond) {
		err := look(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("not within %v: %v", Patience, err)
		case <-time.After(pause):
		}
	}
}

// Problem is the name of the problem with which a call was refused: the last of its results is the error. It is empty
// if there was none, and the error's text if it is no problem of the API.
func Problem(results ...any) string {
	err, _ := results[len(results)-1].(error)
	if err == nil {
		return ""
	}
	var p *wire.Problem
	if !errors.As(err, &p) {
		return err.Error()
	}
	return p.Type[min(len(wire.ProblemPrefix), len(p.Type)):]
}
