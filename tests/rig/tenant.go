package rig

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
)

// Tenant is a tenant of a test's own: a front-end, a push service and a telephone company. Its policy opens what most
// tests need; see Policy.
type Tenant struct {
	Name     string
	Rack     *Rack
	Frontend firmwaresim.Credentials
	Pushes   *Inbox[wire.Notice]
	Messages *Inbox[wire.Message]

	t      testing.TB
	nodes  []*client.Client // of the front-end, by node
	policy wire.Policy
}

// Tenant makes a tenant. The functions change its policy.
func (r *Rack) Tenant(t testing.TB, change ...func(*wire.Policy)) *Tenant {
	t.Helper()
	x := &Tenant{
		Name: "t" + strings.ToLower(rand.Text()[:10]), Rack: r, t: t, Pushes: newInbox[wire.Notice](t),
		Messages: newInbox[wire.Message](t),
		policy: wire.Policy{
			AllowImport: true, AllowReveal: true, AllowAppPasswords: true, TellSpent: true, OpenEnrolment: true,
			CodeDomain: "example.com", SendCooldownSeconds: 1,
		},
	}
	x.Policy(change...)
	ctx := Deadline(t, Patience)
	for destination, hook := range map[string]wire.Webhook{"frontend": x.Pushes.hook, "gateway": x.Messages.hook} {
		Check(t, r.Approved(ctx)(r.Operator.PutWebhook(ctx, x.Name, destination, hook)))
	}
	var err error
	x.Frontend, err = r.IssueClient(ctx, firmwaresim.Frontend, x.Name, "web")
	Check(t, err)
	for _, c := range r.Chassis {
		node, err := r.Client(x.Frontend, c)
		Check(t, err)
		t.Cleanup(node.Close)
		x.nodes = append(x.nodes, node)
	}
	return x
}

// T is the test that made the tenant.
func (x *Tenant) T() testing.TB { return x.t }

// Policy changes the policy of the tenant, and returns when all nodes that are on have it.
func (x *Tenant) Policy(change ...func(*wire.Policy)) {
	x.t.Helper()
	for _, f := range change {
		f(&x.policy)
	}
	ctx := x.t.Context()
	Check(x.t, x.Rack.Approved(ctx)(x.Rack.Operator.PutPolicy(ctx, x.Name, x.policy)))
	for i, c := range x.Rack.Chassis {
		if c.Power() == firmwaresim.On {
			_, err := x.Rack.operators[i].GetTenant(x.t.Context(), x.Name) // it reads what is committed now
			Check(x.t, err)
		}
	}
}

// At is the front-end's client of one node. Nodes are counted from 0, and after the last comes the first.
func (x *Tenant) At(node int) *client.Client { return x.nodes[node%len(x.nodes)] }

// Client makes a client of the front-end that knows all nodes.
func (x *Tenant) Client(t testing.TB) *client.Client {
	t.Helper()
	c, err := x.Rack.Client(x.Frontend)
	Check(t, err)
	t.Cleanup(c.Close)
	return c
}

// Person is somebody with an account. Their methods ask one node each, and end the test if it doesn't answer.
type Person struct {
	*Tenant
	Account string
	ctx     context.Context
}

// Person makes an account.
func (x *Tenant) Person() Person {
	x.t.Helper()
	return x.Named(x.Nobody().Account)
}

// Named makes an account with this name.
func (x *Tenant) Named(account string) Person {
	x.t.Helper()
	p := Person{x, account, x.t.Context()}
	_, err := x.At(0).PutAccount(p.ctx, p.Account, wire.NewAccount{})
	Check(x.t, err)
	return p
}

// Nobody is a name without an account.
func (x *Tenant) Nobody() Person {
	return Person{x, "person-" + strings.ToLower(rand.Text()[:10]), x.t.Context()}
}

// Keyed is the person, with an Idempotency-Key for the next request.
func (p Person) Keyed(key string) Person {
	p.ctx = client.WithIdempotencyKey(p.ctx, key)
	return p
}

// Proved is the person, who has just finished a sign-in with the purpose change.
func (p Person) Proved(by Device) Person {
	p.t.Helper()
	x := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	if v := p.Verify(0, wire.Verification{
		SignIn: x.ID,
		Code:   wire.NewSecret(by.Allowed(0, x)),
	}); v.Outcome != wire.Accepted {
		p.t.Fatalf("proving a second factor: %+v", v)
	}
	return p.StepUp(x.ID)
}

// ProvedWithCode is Proved with the code of an authenticator.
func (p Person) ProvedWithCode(code string) Person {
	p.t.Helper()
	x := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	if v := p.Enter(0, code, x); v.Outcome != wire.Accepted {
		p.t.Fatalf("proving a second factor: %+v", v)
	}
	return p.StepUp(x.ID)
}

// ListedID returns a sign-in's id without its secret, as lists, notices and the log show it.
func ListedID(x *wire.SignIn) string { return wire.BareSignInID(x.ID) }

// StepUp is the person, who names a sign-in as their second factor.
func (p Person) StepUp(signIn string) Person {
	p.ctx = client.WithStepUp(p.ctx, signIn)
	return p
}

// Context has the Idempotency-Key and the second factor of the person's next request.
func (p Person) Context() context.Context { return p.ctx }

// answer ends the test if there is none, and notes its secrets.
func answer[A any](p Person, a *A, err error) *A {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%s: %v", p.Account, err)
	}
	switch a := any(a).(type) {
	case *wire.Answer:
		keep(a.Issued)
	case *wire.SignIn:
		keep(a.Issued)
	}
	return a
}

// Verify asks a node whether the person is the owner of the account.
func (p Person) Verify(node int, q wire.Verification) *wire.Answer {
	p.t.Helper()
	a, err := p.At(node).Verify(p.ctx, p.Account, q)
	return answer(p, a, err)
}

// Enter is Verify with a code, on its own or for a sign-in.
func (p Person) Enter(node int, code string, x ...*wire.SignIn) *wire.Answer {
	p.t.Helper()
	q := wire.Verification{Code: wire.NewSecret(code)}
	if len(x) > 0 {
		q.SignIn = x[0].ID
	}
	return p.Verify(node, q)
}

// NewMac is a sign-in on a new computer in Zürich.
var NewMac = wire.NewSignIn{
	Address: "203.0.113.7", Device: &wire.Device{
		Kind: "computer", Name: "Mac", Platform: "macOS",
		SystemVersion: "15.1",
	},
}

// Begin begins a sign-in.
func (p Person) Begin(node int, q wire.NewSignIn) *wire.SignIn {
	p.t.Helper()
	x, err := p.At(node).BeginSignIn(p.ctx, p.Account, q)
	return answer(p, x, err)
}

// Decide carries a device's decision about a sign-in.
func (p Person) Decide(node int, x *wire.SignIn, d wire.Decision) *wire.Answer {
	p.t.Helper()
	a, err := p.At(node).DecideSignIn(p.ctx, p.Account, x.ID, d)
	return answer(p, a, err)
}

// The Try methods send a request that may be refused, and return the name of the problem. It is empty if there is none.

// TryVerify is Verify that may be refused.
func (p Person) TryVerify(node int, q wire.Verification) string {
	return Problem(p.At(node).Verify(p.ctx, p.Account, q))
}

// TryDecide is Decide that may be refused.
func (p Person) TryDecide(node int, x *wire.SignIn, d wire.Decision) string {
	return Problem(p.At(node).DecideSignIn(p.ctx, p.Account, x.ID, d))
}

// TryAdd is Add that may be refused.
func (p Person) TryAdd(node int, c wire.NewCredential) string {
	return Problem(p.At(node).AddCredential(p.ctx, p.Account, c))
}

// TryProtect is Protect that may be refused.
func (p Person) TryProtect(node int, q wire.ProtectionChange) string {
	return Problem(p.At(node).PutProtection(p.ctx, p.Account, q))
}

// Read reads the account.
func (p Person) Read(node int) *wire.Account {
	p.t.Helper()
	a, err := p.At(node).GetAccount(p.ctx, p.Account)
	return answer(p, a, err)
}

// Credential is a credential of the account as a node has it. It is empty if there is none.
func (p Person) Credential(node int, id string) (c wire.Credential) {
	p.t.Helper()
	for _, c := range p.Read(node).Credentials {
		if c.ID == id {
			return c
		}
	}
	return c
}

// Add adds a credential.
func (p Person) Add(node int, c wire.NewCredential) *wire.Answer {
	p.t.Helper()
	a, err := p.At(node).AddCredential(p.ctx, p.Account, c)
	return answer(p, a, err)
}

// Remove removes a credential.
func (p Person) Remove(node int, id string) {
	p.t.Helper()
	a, err := p.At(node).RemoveCredential(p.ctx, p.Account, id, wire.Removal{})
	if answer(p, a, err).Outcome != wire.Done {
		p.t.Fatalf("removing a credential: %+v", a)
	}
}

// RemoveByOperators has the operators remove a factor, which needs no step-up.
func (p Person) RemoveByOperators(id string) {
	p.t.Helper()
	p.askOperators(wire.Resets{Remove: true}, id)
}

// ResumeByOperators has the operators lift the suspension of a credential, which needs no step-up.
func (p Person) ResumeByOperators(id string) {
	p.t.Helper()
	p.askOperators(wire.Resets{Resume: true}, id)
}

func (p Person) askOperators(act wire.Resets, credential string) {
	p.t.Helper()
	ctx := p.t.Context()
	act.Accounts = []wire.Reset{{Account: p.Account, Credentials: []string{credential}}}
	Check(p.t, p.Rack.Approved(ctx)(p.Rack.Operator.ResetAccounts(client.WithTenant(ctx, p.Name), act)))
}

// Delete deletes the account.
func (p Person) Delete(node int) {
	p.t.Helper()
	a, err := p.At(node).DeleteAccount(p.ctx, p.Account)
	if answer(p, a, err).Outcome != wire.Done {
		p.t.Fatalf("deleting an account: %+v", a)
	}
}

// Protect turns protection on or off.
func (p Person) Protect(node int, q wire.ProtectionChange) *wire.Answer {
	p.t.Helper()
	a, err := p.At(node).PutProtection(p.ctx, p.Account, q)
	return answer(p, a, err)
}

// Told waits for a notice about the account.
func (p Person) Told(kind string) wire.NoticeData {
	p.t.Helper()
	return p.ToldOf(func(n wire.Notice) bool { return n.Type == kind })
}

// ToldOf waits for the first notice about the account that fits.
func (p Person) ToldOf(fits func(wire.Notice) bool) wire.NoticeData {
	p.t.Helper()
	return p.Pushes.Await(func(n wire.Notice) bool { return n.Data.Account == p.Account && fits(n) }).Data
}

// Texted waits for the first message to a phone that tells about something, without a code.
func (p Person) Texted(phone, about string) wire.MessageData {
	p.t.Helper()
	return p.Messages.Await(func(m wire.Message) bool { return m.Data.Phone == phone && m.Data.About == about }).Data
}

// Phone adds a phone, and confirms it with the code that the telephone company was to send.
func (p Person) Phone(number string) (id string) {
	p.t.Helper()
	id, code := p.NewPhone(number, wire.ChannelText)
	a, err := p.At(2).ConfirmCredential(p.ctx, p.Account, id, wire.Confirmation{Code: wire.NewSecret(code)})
	if answer(p, a, err).Outcome != wire.Done {
		p.t.Fatalf("confirming a phone: %+v", a)
	}
	return id
}

// NewPhone adds a phone that isn't confirmed yet, and returns the code that confirms it.
func (p Person) NewPhone(number, channel string) (id, code string) {
	p.t.Helper()
	a := p.Add(1, wire.NewCredential{
		Name:  "mine",
		Phone: &wire.Phone{Number: wire.NewSecret(number), Channel: channel},
	})
	if a.Outcome != wire.Sent {
		p.t.Fatalf("adding a phone: %+v", a)
	}
	id = a.Issued.Credential
	return id, CodeIn(p.t, p.Messages.Await(func(m wire.Message) bool { return m.Data.Phone == id }))
}

// Send has a code sent, as soon as the last one is old enough, and returns it with its message.
func (p Person) Send(node int, q wire.CodeRequest) (string, wire.MessageData) {
	p.t.Helper()
	before := len(p.Messages.All())
	if a := p.TrySend(node, q); a.Outcome != wire.Sent {
		p.t.Fatalf("sending a code: %+v", a)
	}
	m := p.Messages.after(before, func(m wire.Message) bool {
		return m.Type == wire.NoticeCodeSend && m.Data.Account == p.Account
	})
	return CodeIn(p.t, m), m.Data
}

// TrySend asks for a code to be sent, as soon as the last one is old enough.
func (p Person) TrySend(node int, q wire.CodeRequest) *wire.Answer {
	p.t.Helper()
	for {
		a, err := p.At(node).SendCode(p.ctx, p.Account, q)
		wait := time.Until(answer(p, a, err).RetryAt)
		if a.Outcome != wire.TooSoon || wait > 5*time.Second {
			return a
		}
		time.Sleep(wait + 20*time.Millisecond) // the person waits as long as they were told
	}
}

// Import imports the seed of an authenticator, and returns it in base32.
func (p Person) Import() (seed string) {
	p.t.Helper()
	seed = (rand.Text() + rand.Text())[:32]
	uri := fmt.Sprintf("otpauth://totp/test:%s?issuer=test&secret=%s", p.Account, seed)
	p.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: wire.NewSecret(uri)}})
	return seed
}
