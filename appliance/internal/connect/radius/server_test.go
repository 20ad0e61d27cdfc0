package radius

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm"
)

// node answers as a node does, and keeps what it was asked.
type node struct {
	*httptest.Server
	mu     sync.Mutex
	asked  []question
	answer func(http.ResponseWriter)
}

type question struct{ method, path, key, body string }

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{answer: says(wire.Answer{Outcome: wire.Wrong})}
	n.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/v1/accounts/alice" { // read for the log, after a wrong proof
			says(wire.Account{Credentials: make([]wire.Credential, 1)})(w)
			return
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		key := r.Header.Get("Idempotency-Key")
		n.asked = append(n.asked, question{r.Method, r.URL.Path, key, strings.TrimSpace(string(body))})
		n.answer(w)
	}))
	t.Cleanup(n.Close)
	return n
}

// will sets the answers from now on. It returns what was asked until now, and forgets that.
func (n *node) will(answer func(http.ResponseWriter)) []question {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.asked
	n.asked, n.answer = nil, answer
	return before
}

func says(answer any) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { _ = json.NewEncoder(w).Encode(answer) }
}

func problem(status int, name, effect string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.WriteHeader(status)
		says(wire.Problem{Type: wire.ProblemPrefix + name, Title: name, Status: status, Effect: effect})(w)
	}
}

// rig is a server with one gateway on loopback.
type rig struct {
	node   *node
	server *Server
	log    *bytes.Buffer // to be read after stop
	conn   net.Conn
	stop   func()
}

func newRig(t *testing.T, n *node, accepts ...Form) *rig {
	t.Helper()
	r := &rig{node: n, log: &bytes.Buffer{}}
	roots := x509.NewCertPool()
	roots.AddCert(n.Certificate())
	cluster, err := client.New(client.Config{
		Nodes: []string{strings.TrimPrefix(n.URL, "https://")}, TLS: &tls.Config{RootCAs: roots},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.server, err = New(Config{
		Cluster: cluster, Log: hclog.New(&hclog.LoggerOptions{Output: r.log}),
		Clients: []Client{{
			Network: netip.MustParsePrefix("127.0.0.0/8"), Secret: strict.Secret, Service: "vpn", Accepts: accepts,
			ChecksPassword: true,
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.server.Serve(ctx, conn) }()
	r.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("serving: %v", err)
		}
		cluster.Close()
	})
	t.Cleanup(r.stop)
	if r.conn, err = net.Dial("udp", conn.LocalAddr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.conn.Close() })
	return r
}

func (r *rig) send(t *testing.T, b []byte) {
	t.Helper()
	if _, err := r.conn.Write(b); err != nil {
		t.Fatal(err)
	}
}

// ask sends a request and waits for its answer.
func (r *rig) ask(t *testing.T, b []byte) []byte {
	t.Helper()
	r.send(t, b)
	_ = r.conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	buffer := make([]byte, layeh.MaxPacketLength)
	n, err := r.conn.Read(buffer)
	if err != nil {
		t.Fatal(err)
	}
	if !layeh.IsAuthenticResponse(buffer[:n], b, []byte(testSecret)) {
		t.Fatal("the answer is not to this request")
	}
	return buffer[:n]
}

// Only an accepted proof is an Access-Accept. No answer says why, and the log has no name and no secret.
func TestDecisions(t *testing.T) {
	n := newNode(t)
	r := newRig(t, n, Code, AppPassword)
	const password = "abcd-efgh-ijkm-npqr"
	const hint = "Type a new code by itself. Or an app password. " +
		"Setup not finished? Use your invitation, or ask your help desk."
	for _, c := range []struct {
		name   string
		answer func(http.ResponseWriter)
		want   layeh.Code
	}{
		{"accepted", says(wire.Answer{Outcome: wire.Accepted, Entry: 4711}), layeh.CodeAccessAccept},
		{"wrong", says(wire.Answer{Outcome: wire.Wrong, Entry: 4712}), layeh.CodeAccessReject},
		{"soon after a restore", says(wire.Answer{Outcome: wire.TooSoon, RetryAt: time.Now().Add(time.Minute)}), layeh.CodeAccessReject},
		{"done", says(wire.Answer{Outcome: wire.Done}), layeh.CodeAccessReject},
		{"an outcome of a later version", says(wire.Answer{Outcome: "nearly"}), layeh.CodeAccessReject},
		{"no outcome", says(wire.Answer{}), layeh.CodeAccessReject},
		{"invalid", problem(422, "invalid", ""), layeh.CodeAccessReject},
		{"a suspended account", problem(403, "not-eligible", ""), layeh.CodeAccessReject},
	} {
		n.will(c.answer)
		b := r.ask(t, newRequest(t, "alice", password, nil))
		var rest string
		if c.want == layeh.CodeAccessReject {
			rest = string([]byte{byte(rfc2865.ReplyMessage_Type), byte(2 + len(hint))}) + hint
		}
		if layeh.Code(b[0]) != c.want || b[20] != byte(rfc2869.MessageAuthenticator_Type) || string(b[20+18:]) != rest {
			t.Errorf("%s: %q; want code %d, Message-Authenticator and %q", c.name, b, c.want, rest)
		}
		asked := n.will(nil)
		if len(asked) != 1 || asked[0].method != "POST" || asked[0].path != "/v1/accounts/alice/verifications" ||
			asked[0].body != `{"app_password":"`+password+`","service":"vpn"}` {
			t.Errorf("%s: asked %+v", c.name, asked)
		}
	}
	b := r.ask(t, newRequest(t, "", password, nil))
	if asked := n.will(nil); layeh.Code(b[0]) != layeh.CodeAccessReject || asked != nil {
		t.Errorf("without a name: code %d, asked %+v; want a reject without asking", b[0], asked)
	}
	r.stop()
	log := r.log.String()
	for _, want := range []string{
		"Access-Accept: service=vpn entry=4711", "Access-Reject: service=vpn why=wrong entry=4712 gateway=127.0.0.1", "why=not-eligible",
		"why=too_soon",
	} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %s: %s", want, log)
		}
	}
	for _, secret := range []string{password, "alice", testSecret} {
		if strings.Contains(log, secret) {
			t.Errorf("the log has %s: %s", secret, log)
		}
	}
}

// A person who typed only the password is asked for the code. The devices are told, or a phone gets a message.
func TestChallenge(t *testing.T) {
	n := newNode(t)
	r := newRig(t, n, Challenge)
	begin := question{"POST", "/v1/accounts/alice/sign-ins", "", `{"purpose":"legacy","device":{"name":"vpn"}}`}
	send := question{"POST", "/v1/accounts/alice/codes", "", `{"phone":"p","sign_in":"x"}`}
	verify := question{"POST", "/v1/accounts/alice/verifications", "", `{"code":"123456","sign_in":"x"}`}
	ask := func(what, password, state string, answer any, code layeh.Code, want ...question) *layeh.Packet {
		t.Helper()
		n.will(says(answer))
		b := r.ask(t, newRequest(t, "alice", password, func(p *layeh.Packet) {
			if state != "" {
				p.Add(rfc2865.State_Type, layeh.Attribute(state))
			}
		}))
		p, err := layeh.Parse(b, []byte(testSecret))
		if err != nil || p.Code != code {
			t.Fatalf("%s: %v, %v; want %v", what, p, err, code)
		}
		asked := n.will(nil)
		keys := map[string]bool{}
		for i := range asked {
			keys[asked[i].key], asked[i].key = true, ""
		}
		if !slices.Equal(asked, want) || len(keys) != len(want) || keys[""] {
			t.Errorf("%s: asked %+v with %d keys; want %+v", what, asked, len(keys), want)
		}
		return p
	}
	phones := []wire.PhoneChoice{{ID: "p"}}
	x := wire.SignIn{ID: "x", Phones: phones}
	ask("with a phone", "correct horse", "", x, layeh.CodeAccessChallenge, begin, send)
	x.Devices = true
	p := ask("with a device", "correct horse", "", x, layeh.CodeAccessChallenge, begin)
	state, prompt := rfc2865.State_GetString(p), rfc2865.ReplyMessage_GetString(p)
	if state == "" || !strings.HasPrefix(prompt, "Choose Allow") {
		t.Errorf("State %q, Reply-Message %q", state, prompt)
	}
	p = ask("wrong code", "123456", state, wire.Answer{Outcome: wire.Wrong}, layeh.CodeAccessChallenge, verify)
	if again := rfc2865.State_GetString(p); again != state {
		t.Errorf("after a wrong code the State is %q, and was %q", again, state)
	}
	ask("locked", "123456", state, wire.Answer{Outcome: wire.Locked}, layeh.CodeAccessReject, verify)
	forChange := wire.Answer{Outcome: wire.Accepted, Proof: &wire.Proof{Purpose: wire.PurposeChange}}
	ask("right code in a sign-in for a change", "123456", state, forChange, layeh.CodeAccessReject, verify)
	ask("right code", "123456", state, wire.Answer{Outcome: wire.Accepted}, layeh.CodeAccessAccept, verify)
}

// Status-Server is answered only while the cluster can be asked.
func TestStatusServer(t *testing.T) {
	n := newNode(t)
	r := newRig(t, n, Code, AppPassword)
	status := func(p *layeh.Packet) {
		p.Code = layeh.CodeStatusServer
		p.Del(rfc2865.UserName_Type)
		p.Del(rfc2865.UserPassword_Type)
	}
	n.will(says(struct{}{}))
	if b := r.ask(t, newRequest(t, "", "", status)); layeh.Code(b[0]) != layeh.CodeAccessAccept {
		t.Errorf("code %d", b[0])
	}
	if asked := n.will(problem(500, "internal", "unknown")); len(asked) != 4 || asked[3].path != "/readyz" {
		t.Errorf("asked %+v", asked)
	}
	r.send(t, newRequest(t, "", "", status))
	r.stop() // it finishes what it has begun, so an answer would be here already
	_ = r.conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	if _, err := r.conn.Read(make([]byte, 1)); err == nil {
		t.Error("there is an answer without a cluster")
	}
}

// A repeated request gets the same answer. A server that was started again asks with the same key.
func TestRepeatedRequest(t *testing.T) {
	n := newNode(t)
	n.will(says(wire.Answer{Outcome: wire.Accepted}))
	r := newRig(t, n, Code, AppPassword)
	b := newRequest(t, "alice", "123456", nil)
	first := r.ask(t, b)
	if again := r.ask(t, b); !bytes.Equal(first, again) {
		t.Error("the same request has another answer")
	}
	asked := n.will(says(wire.Answer{Outcome: wire.Wrong}))
	if len(asked) != 1 {
		t.Fatalf("asked %+v, want one question", asked)
	}
	if other := r.ask(t, newRequest(t, "alice", "123456", nil)); layeh.Code(other[0]) != layeh.CodeAccessReject {
		t.Errorf("another request has the answer of the first: %d", other[0])
	}
	r.server.answers.forget()
	r.ask(t, b)
	key := asked[0].key
	if later := n.will(nil); len(later) != 2 || later[0].key == key || later[1].key != key || len(key) > 128 {
		t.Errorf("asked %+v, then %+v", asked, later)
	}
}

// Somebody who has seen a packet can send it from other ports, without the secret. Its code is spent, so each new attempt
// would be charged until the account is locked.
func TestARequestFromAnotherPortIsTheSameAttempt(t *testing.T) {
	n := newNode(t)
	n.will(says(wire.Answer{Outcome: wire.Accepted}))
	r := newRig(t, n, Code)
	b := newRequest(t, "alice", "123456", nil)
	r.ask(t, b)
	other, err := net.Dial("udp", r.conn.RemoteAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	(&rig{conn: other}).ask(t, b)
	if asked := n.will(nil); len(asked) != 1 {
		t.Errorf("asked %+v, want one question", asked)
	}
}

// Without a decision there is no answer, and the repeated request asks again with the same key. Unsigned requests get
// none.
func TestNoAnswer(t *testing.T) {
	n := newNode(t)
	failed := make(chan struct{})
	once := sync.OnceFunc(func() { close(failed) })
	n.will(func(w http.ResponseWriter) { problem(500, "internal", "unknown")(w); once() })
	r := newRig(t, n, Code, AppPassword)
	r.send(t, newRequest(t, "alice", "123456", func(p *layeh.Packet) { p.Del(rfc2869.MessageAuthenticator_Type) }))
	b := newRequest(t, "alice", "123456", nil)
	r.send(t, b)
	<-failed
	asked := n.will(says(wire.Answer{Outcome: wire.Accepted}))
	// If this comes before the first one is over, it is dropped. So send it again, as gateways do.
	var answer []byte
	for range 100 {
		r.send(t, b)
		_ = r.conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		buffer := make([]byte, layeh.MaxPacketLength)
		if k, err := r.conn.Read(buffer); err == nil {
			answer = buffer[:k]
			break
		}
	}
	if !layeh.IsAuthenticResponse(answer, b, []byte(testSecret)) || layeh.Code(answer[0]) != layeh.CodeAccessAccept {
		t.Fatalf("the first answer is %x, want an accept of the signed request", answer)
	}
	if again := n.will(nil); len(asked) != 1 || len(again) != 1 || asked[0] != again[0] {
		t.Errorf("asked %+v, then %+v", asked, again)
	}
	r.stop()
	if s := r.log.String(); strings.Count(s, "\n") > 4 || !strings.Contains(s, "from 127.0.0.1, "+errUnsigned.Error()) ||
		!strings.Contains(s, "could not be asked") || strings.Contains(s, "alice") {
		t.Errorf("the log says %s", s)
	}
}

// forget is what a new start does.
func (r *answerCache) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.seen)
}

func TestRecent(t *testing.T) {
	r, network := newAnswerCache(), netip.MustParsePrefix("192.0.2.0/24")
	now, accept := time.Unix(1e9, 0), []byte{2}
	a := requestID{1}
	if _, isKnown := r.lookUp(a, now); isKnown || !r.reserve(a, network, now) {
		t.Error("the first request is not fresh")
	}
	if answer, isKnown := r.lookUp(a, now.Add(time.Second)); !isKnown || answer != nil || r.reserve(a, network, now) {
		t.Error("a second one begins before the first has its answer")
	}
	r.storeAnswer(a, nil)
	if !r.reserve(a, network, now.Add(2*time.Second)) {
		t.Error("after no answer, a repeated request is not fresh")
	}
	r.storeAnswer(a, accept)
	if answer, _ := r.lookUp(a, now.Add(retransmissionWindow+time.Second)); !bytes.Equal(answer, accept) {
		t.Errorf("29 s later: %v; want the answer", answer)
	}
	if _, isKnown := r.lookUp(a, now.Add(retransmissionWindow+2*time.Second)); isKnown {
		t.Error("30 s later it is still remembered")
	}
}

func TestOneNetworkCantFillTheAnswerCache(t *testing.T) {
	r, now := newAnswerCache(), time.Unix(1e9, 0)
	noisy, quiet := netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24")
	for i := range maxRecent + 10 {
		r.reserve(requestID{2, byte(i), byte(i >> 8), byte(i >> 16)}, noisy, now)
	}

	if len(r.order) != maxRecent {
		t.Errorf("%d are remembered, want %d", len(r.order), maxRecent)
	}
	if !r.reserve(requestID{3}, quiet, now) {
		t.Error("another network has no room")
	}
}

func TestClients(t *testing.T) {
	secret := func() *hsm.Secret { return hsm.NewSecret([]byte(testSecret)) }
	gateway := func(network netip.Prefix, secret *hsm.Secret, service string, accepts []Form) Client {
		return Client{Network: network, Secret: secret, Service: service, Accepts: accepts}
	}
	wide := gateway(netip.MustParsePrefix("192.0.2.0/24"), secret(), "wide", []Form{Code})
	narrow := gateway(netip.MustParsePrefix("192.0.2.16/28"), secret(), "narrow", []Form{Code})
	l := clients{wide, narrow}
	if err := l.validate(); err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]string{
		"192.0.2.1": "wide", "192.0.2.17": "narrow", "::ffff:192.0.2.17": "narrow",
		"198.51.100.1": "", "2001:db8::1": "",
	} {
		if c, ok := l.findByAddress(netip.MustParseAddr(address)); c.Service != want || ok != (want != "") {
			t.Errorf("%s is %q, want %q", address, c.Service, want)
		}
	}
	for name, bad := range map[string]clients{
		"none":                              {},
		"twice":                             {wide, wide},
		"no network":                        {{Secret: secret(), Service: "x", Accepts: []Form{Code}}},
		"host bits set":                     {gateway(netip.MustParsePrefix("192.0.2.1/24"), secret(), "x", []Form{Code})},
		"mapped":                            {gateway(netip.MustParsePrefix("::ffff:192.0.2.0/120"), secret(), "x", []Form{Code})},
		"no secret":                         {{Network: wide.Network, Service: "x"}},
		"short secret":                      {gateway(wide.Network, hsm.NewSecret([]byte("fifteen bytes..")), "x", []Form{Code})},
		"no service":                        {{Network: wide.Network, Secret: secret(), Accepts: []Form{Code}}},
		"no form":                           {gateway(wide.Network, secret(), "x", nil)},
		"unknown form":                      {gateway(wide.Network, secret(), "x", []Form{"password"})},
		"a password that looks like a code": {gateway(wide.Network, secret(), "x", []Form{Code, Challenge})},
		"a code that looks like both":       {gateway(wide.Network, secret(), "x", []Form{Code, PasswordAndCode})},
	} {
		if bad.validate() == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestDropsNameALimitedNumberOfSenders(t *testing.T) {
	var log bytes.Buffer
	d := dropLog{log: hclog.New(&hclog.LoggerOptions{Output: &log}), loggedAt: time.Now()}
	for i := range 200 {
		d.add(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), "malformed", nil)
	}
	d.flush()
	if s := log.String(); strings.Count(s, "from 192.0.2.") != maxSenders || !strings.Contains(s, "from others, malformed:184") {
		t.Errorf("the log says %s", s)
	}
}
