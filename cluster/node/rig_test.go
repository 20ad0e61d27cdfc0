package node_test

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/otp"
)

// TestMain runs the tests over tokens of their own.
func TestMain(m *testing.M) { os.Exit(softhsm.Run(m)) }

// rig is a node that all tests share: each has tenants of its own. Tests that move its clock on are not parallel.
type rig struct {
	*nodetest.Node
	ahead atomic.Int64 // how far the clock was moved
	lossy *lossy
}

var theRig = sync.OnceValues(func() (*rig, error) {
	dir, err := os.MkdirTemp(filepath.Dir(softhsm.Folder()), "node")
	if err != nil {
		return nil, err
	}
	r := &rig{}
	var stop func() error
	r.Node, stop, err = nodetest.Start(context.Background(), dir, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }
		r.lossy = &lossy{Engine: c.Engine}
		c.Engine = r.lossy
	})
	if err != nil {
		return nil, err
	}
	softhsm.StopAfterTests(stop)
	return r, nil
})

func newRig(t testing.TB) *rig {
	t.Helper()
	nodetest.SkipIfShort(t)
	r, err := theRig()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rig) wait(d time.Duration) { r.ahead.Add(int64(d)) }

// lossy is an engine that loses some commands, like a leader that dies before it proposes them. Reads come late:
// by then the state may have changed.
type lossy struct {
	engine.Engine
	lose atomic.Pointer[func(command []byte) bool]
}

func (l *lossy) View(fn func(engine.Reader) error) error {
	err := l.Engine.View(fn)
	time.Sleep(20 * time.Millisecond)
	return err
}

func (l *lossy) Propose(ctx context.Context, command []byte) (engine.Result, error) {
	if lose := l.lose.Load(); lose != nil && (*lose)(command) {
		return engine.Result{}, engine.ErrNoEffect
	}
	return l.Engine.Propose(ctx, command)
}

func newTenant() string { return "t" + strings.ToLower(rand.Text()[:10]) }

// do commits a command about an account. kind sets what it does.
func (r *rig) do(t testing.TB, tenant, name string, kind func(*account.Command)) (*account.State, account.Result) {
	t.Helper()
	caller := node.Caller{Identity: "spiffe://test/tenant/" + tenant + "/frontend/web", Tenant: tenant}
	cmd, err := r.Command(caller, "", name)
	if err != nil {
		t.Fatal(err)
	}
	kind(cmd)
	state, result, err := r.Commit(t.Context(), cmd)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return state, result
}

// create makes an account and returns its entry.
func (r *rig) create(t testing.TB, tenant, name string) int64 {
	t.Helper()
	_, result := r.do(t, tenant, name, func(c *account.Command) { c.Create = &account.Create{} })
	return result.Entry
}

// begin begins a sign-in. The front-end gets a notice about it.
func (r *rig) begin(t testing.TB, tenant, name string) (signIn string, entry int64) {
	t.Helper()
	id, err := r.NewID()
	if err != nil {
		t.Fatal(err)
	}
	_, result := r.do(t, tenant, name, func(c *account.Command) {
		c.Begin = &account.Begin{SignIn: id, Nonce: make([]byte, 16), Purpose: account.ForDevice}
	})
	return id, result.Entry
}

func (r *rig) cancel(t testing.TB, tenant, name, signIn string) {
	t.Helper()
	r.do(t, tenant, name, func(c *account.Command) { c.Cancel = &account.Cancel{SignIn: signIn} })
}

// phone adds a confirmed phone.
func (r *rig) phone(t testing.TB, tenant, name, id, number string) {
	t.Helper()
	r.do(t, tenant, name, func(c *account.Command) {
		c.AddPhone = &account.AddPhone{Phone: account.Phone{ID: id, Number: number}}
	})
	state := r.send(t, tenant, name, id, false)
	r.do(t, tenant, name, func(c *account.Command) {
		c.VerifyPhone = &account.VerifyPhone{Phone: id, Code: state.Phone(id).Code, Evaluated: true, Matched: true, MACs: 1}
	})
}

// send sends a code that confirms a phone.
func (r *rig) send(t testing.TB, tenant, name, id string, voice bool) *account.State {
	t.Helper()
	state, result := r.do(t, tenant, name, func(c *account.Command) {
		c.SendPhone = &account.SendPhone{Phone: id, Voice: voice}
	})
	if result.Outcome != account.Done {
		t.Fatalf("sending a code: %v", result.Outcome)
	}
	return state
}

// openEnrolment lets a test add a second credential without a sign-in.
func (r *rig) openEnrolment(t *testing.T, tenant string) {
	t.Helper()
	open := &machine.SetPolicy{Tenant: tenant}
	open.Policy.OpenEnrolment = true
	r.cluster(t, machine.Command{SetPolicy: open})
}

// enrol adds a device with a seed.
func (r *rig) enrol(t *testing.T, tenant, name, id string) *account.Credential {
	t.Helper()
	k := account.Credential{
		ID: id, Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
		SeedVersion: 1, PublicKey: []byte("key"),
	}
	sealed, _, err := r.Pool.GenerateSeed(t.Context(), machine.Binding(tenant, name, &k), hsm.SHA1, nil)
	if err != nil {
		t.Fatal(err)
	}
	k.Seed, k.KeyVersion = machine.Encode(sealed), sealed.KeyVersion
	r.do(t, tenant, name, func(c *account.Command) { c.Enrol = &account.Enrol{Credential: k, Door: account.SealedDoor} })
	return &k
}

// cluster commits a command about the cluster.
func (r *rig) cluster(t testing.TB, cmd machine.Command) {
	t.Helper()
	cmd.Actor = "spiffe://test/operator/olga"
	if _, err := r.CommitCluster(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

// refused checks a command about the cluster that is against policy.
func (r *rig) refused(t testing.TB, cmd machine.Command) {
	t.Helper()
	if _, err := r.CommitCluster(t.Context(), cmd); !errors.Is(err, node.ErrPolicy) {
		t.Errorf("%+v: %v, want ErrPolicy", cmd, err)
	}
}
