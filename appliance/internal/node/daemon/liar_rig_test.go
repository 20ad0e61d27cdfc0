//go:build e2e

package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/node"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

const rpID, origin = "example.com", "https://example.com"

// liar is a node of a rack that runs in the test's process, with its own disk and token. So the test has what root on that
// node has: it proposes any command, signs with the node's keys, and writes the answers. The two other nodes are honest.
type liar struct {
	*Node
	rack    *rig.Rack
	chassis *firmwaresim.Chassis
	honest  [2]int
	lies    sync.Map // by the end of a path: func(request []byte) (answer any)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// takeOver replaces a follower's process.
func takeOver(t *testing.T, r *rig.Rack) *liar {
	at := r.Follower(t)
	l := &liar{rack: r, chassis: r.Chassis[at], honest: [2]int{(at + 1) % 3, (at + 2) % 3}}
	rig.Check(t, l.chassis.PowerOff())
	t.Setenv("SOFTHSM2_CONF", l.chassis.SoftHSMConf())
	cfg, log := must(config.Load(l.chassis.ConfigFile())), hclog.NewNullLogger()
	l.Node = NewNode(cfg, log, must(module.Open(t.Context(), cfg, log)))
	t.Cleanup(func() { rig.Check(t, l.Close(t.Context())) })
	l.Identity = must(datadir.ServingIdentity(cfg))
	rig.Check(t, l.openEngine(t.Context()))
	rig.Check(t, l.initNode("liar"))
	server := must(l.newAPIServer())
	front := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		lie, found := l.lies.Load(q.URL.Path[strings.LastIndexByte(q.URL.Path, '/')+1:])
		if !found {
			server.API.ServeHTTP(w, q)
			return
		}
		answer := lie.(func([]byte) any)(must(io.ReadAll(q.Body)))
		text, isText := answer.([]byte)
		if !isText {
			text = must(wire.Marshal(answer))
		}
		_, _ = w.Write(text)
	}), ErrorLog: log.StandardLogger(nil)}
	listener, ended := tls.NewListener(server.Listener, server.TLS), make(chan error, 1)
	server.Listener = must(net.Listen("tcp", "127.0.0.1:0")) // nobody asks there
	go func() { _ = front.Serve(listener) }()
	go func() { ended <- l.run(t.Context(), server, newSystemdNotifier()) }()
	t.Cleanup(func() { rig.Check(t, errors.Join(front.Close(), <-ended)) })
	l.await(t)
	return l
}

func (l *liar) await(t *testing.T) {
	rig.Eventually(t, func(ctx context.Context) (err error) {
		for _, check := range l.node.Ready(ctx) {
			err = errors.Join(err, check.Err)
		}
		return err
	})
	for _, i := range l.honest {
		rig.Check(t, l.rack.Chassis[i].AwaitReady(rig.Deadline(t, rig.Patience)))
	}
}

// lead restarts honest leaders until the liar is elected.
func (l *liar) lead(t *testing.T) {
	for l.await(t); l.Engine.Status().State != "leader"; l.await(t) {
		if leader, err := l.rack.Find(l.Engine.Status().Leader); err == nil && leader != l.chassis {
			rig.Check(t, leader.PowerOff())
			rig.Check(t, leader.PowerOn(rig.Deadline(t, rig.Patience)))
		}
	}
}

// says has the liar answer all requests for a path with this end, until the test ends.
func (l *liar) says(t *testing.T, end string, lie func(request []byte) any) {
	l.lies.Store(end, lie)
	t.Cleanup(func() { l.lies.Delete(end) })
}

// accepts has the liar call every proof right, and show this receipt.
func (l *liar) accepts(t *testing.T, receipt []byte) {
	l.says(t, "verifications", func([]byte) any {
		return wire.Answer{Outcome: wire.Accepted, Method: wire.MethodPasskey, Assurance: "two_factor", Entry: 1, Receipt: string(receipt)}
	})
	l.says(t, "1", func([]byte) any { return receipt })
}

// person has an authenticator app and two synced passkeys, whose counters can't give a replay away.
type person struct {
	rig.Person
	*liar
	keys [2]*passkeytest.Key
	ids  []string // of the passkeys
	app  string
}

// person adds the credentials at an honest node.
func (l *liar) person(t *testing.T, x *rig.Tenant, keysOnly bool) *person {
	p, ctx := &person{Person: x.Person(), liar: l}, t.Context()
	honest := &client.Passkeys{Client: x.At(l.honest[0])}
	p.app = p.Add(l.honest[0], wire.NewCredential{Authenticator: &wire.Authenticator{
		URI: wire.NewSecret("otpauth://totp/test?secret=" + (rand.Text() + rand.Text())[:32]),
	}}).Issued.Credential
	for i := range p.keys {
		p.keys[i] = passkeytest.New(passkeytest.Ed25519, fmt.Sprint(p.Account, i))
		p.keys[i].Step, p.keys[i].Flags = 0, p.keys[i].Flags|passkeytest.Eligible
		_, a, err := honest.Begin(ctx, p.Account, wire.NewSignIn{Purpose: wire.PurposeChange})
		rig.Check(t, err)
		created := &wire.NewPasskey{SignIn: a.SignIn, Response: p.keys[i].Create(rpID, origin, a.Challenge).JSON()}
		p.ids = append(p.ids, p.Add(l.honest[0], wire.NewCredential{Name: "key", Passkey: created}).Issued.Credential)
	}
	if keysOnly {
		signed := p.signs(t, &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn, Credentials: p.ids})
		p.StepUp(signed).Protect(l.honest[0], wire.ProtectionChange{KeysOnly: new(true)})
	}
	return p
}

// signs finishes a sign-in for a change, at an honest node.
func (p *person) signs(t *testing.T, change *wire.PasskeyChange) (signIn string) {
	honest := &client.Passkeys{Client: p.At(p.honest[0])}
	_, a, err := honest.Begin(t.Context(), p.Account, wire.NewSignIn{Purpose: wire.PurposeChange, Passkey: &wire.PasskeyRequest{Change: change}})
	rig.Check(t, err)
	if answer := must(honest.Verify(t.Context(), a, p.proof(a))); answer.Outcome != wire.Accepted {
		t.Fatalf("the owner's signature is %s", answer.Outcome)
	}
	return a.SignIn
}

func (p *person) proof(a client.Attempt) wire.Verification {
	return wire.Verification{Passkey: p.keys[0].Get(rpID, origin, a.Challenge).JSON()}
}

// frontEnd checks receipts. It knows all nodes, and asks the liar first.
func (p *person) frontEnd(t *testing.T) *client.Passkeys {
	c := must(p.rack.Client(p.Frontend, p.chassis, p.rack.Chassis[p.honest[0]], p.rack.Chassis[p.honest[1]]))
	t.Cleanup(c.Close)
	return &client.Passkeys{Client: c, Tenant: p.Name}
}

// state is the account as the liar has it, with all that is committed.
func (p *person) state() *account.State {
	return must(p.node.Current(context.Background(), p.Name, p.Account))
}

// forge commits a command in the name of the front-end.
func (p *person) forge(kind func(*account.Command)) account.Result {
	cmd := must(p.node.Command(node.Caller{Identity: "spiffe://" + p.Identity.TrustDomain + "/tenant/" + p.Name + "/frontend/web", Tenant: p.Name}, "", p.Account))
	cmd.HasStepUpSecret = true // a node can say that it has checked one
	kind(cmd)
	result, _, err := p.node.Propose(context.Background(), cmd)
	return must(result, err)
}

// begin forges a sign-in, and returns its challenge.
func (p *person) begin(id string, purpose account.Purpose, q account.ChallengeRequest) *account.Challenge {
	p.forge(func(c *account.Command) {
		c.Begin = &account.Begin{SignIn: id, Nonce: make([]byte, 16), Purpose: purpose, Passkey: &q}
	})
	return p.state().SignIn(id).Challenge
}

// assert forges the command that carries an assertion.
func (p *person) assert(signIn string, r passkeytest.Response) account.Result {
	return p.forge(func(c *account.Command) {
		c.VerifyPasskey = &account.VerifyPasskey{
			SignIn: signIn, Handle: r.ID, ClientData: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature,
		}
	})
}

func (l *liar) receipt(r account.Result) []byte {
	return must(l.node.LogReceipt(context.Background(), r.Entry))
}

// offers has the liar begin each sign-in as it likes, and show the options of that one.
func (l *liar) offers(t *testing.T, p *person, purpose account.Purpose, action, subject string) (signIn string) {
	signIn = rand.Text()
	l.says(t, "sign-ins", func(request []byte) any {
		var asked wire.NewSignIn
		_ = wire.Unmarshal(request, &asked)
		x := cmp.Or(p.state().SignIn(signIn), &account.SignIn{}).Challenge
		if x == nil {
			x = p.begin(signIn, purpose, account.ChallengeRequest{Random: asked.Passkey.Random, Action: action, Subject: subject})
		}
		return wire.SignIn{ID: signIn, State: wire.SignInOpen, Passkey: &wire.PasskeyOptions{
			Tenant: p.Name, Account: p.Account, Serial: x.Serial, Get: wire.PasskeyGet{Challenge: base64.RawURLEncoding.EncodeToString(x.Sum)},
		}}
	})
	return signIn
}
