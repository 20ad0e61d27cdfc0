//go:build e2e

package overload

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base32"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/url"
	"os/exec"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// flood makes work until its context ends, and returns when all of that is over.
type flood func(context.Context)

// arriveAtRandom is a flood of callers that don't wait for each other.
func arriveAtRandom(perSecond float64, arrive func(ctx context.Context, n int)) flood {
	return func(ctx context.Context) {
		var calls sync.WaitGroup
		defer calls.Wait()
		random, next := mathrand.New(mathrand.NewPCG(1, 2)), time.Now()
		for n := 0; ; n++ {
			next = next.Add(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
			select {
			case <-time.After(time.Until(next)):
				calls.Go(func() { arrive(ctx, n) })
			case <-ctx.Done():
				return
			}
		}
	}
}

// repeatInLoops is a flood of callers that each begin again when they have an answer.
func repeatInLoops(loops int, call func(ctx context.Context)) flood {
	const shortestRound = 100 * time.Millisecond // otherwise, refusals would take this machine's CPU from the nodes
	return func(ctx context.Context) {
		var callers sync.WaitGroup
		defer callers.Wait()
		for range loops {
			callers.Go(func() {
				for pace := time.Tick(shortestRound); ctx.Err() == nil; <-pace {
					call(ctx)
				}
			})
		}
	}
}

// start runs a flood until stop is called.
func (f flood) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func sendWrongCodes(c *client.Client, perSecond float64, names int) flood {
	prefix := strings.ToLower(rand.Text()[:8])
	return arriveAtRandom(perSecond, func(ctx context.Context, n int) {
		_, _ = c.Verify(ctx, fmt.Sprint(prefix, n%names), wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", n))})
	})
}

func repeatOneCode(c *client.Client) flood {
	return repeatInLoops(16, func(ctx context.Context) {
		_, _ = c.Verify(ctx, "saved", wire.Verification{Code: wire.NewSecret("123456")})
	})
}

func checkBrowsers(c *client.Client) flood {
	return repeatInLoops(16, func(ctx context.Context) {
		proof := wire.Verification{Browser: wire.NewSecret(rand.Text()), BrowserToken: wire.NewSecret("made-up")}
		_, _ = c.Verify(ctx, "somebody", proof)
	})
}

func enrolInLoops(c *client.Client, loops int) flood {
	return repeatInLoops(loops, func(ctx context.Context) {
		app := wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "ACME"}, CreateAccount: true}
		_, _ = c.AddCredential(ctx, strings.ToLower(rand.Text()), app)
	})
}

func inventLinkToken() string { return strings.ToLower(rand.Text() + rand.Text())[:32] }

func sendVetoes(c *client.Client, perSecond float64) flood {
	return arriveAtRandom(perSecond, func(ctx context.Context, n int) {
		_, _ = c.Veto(ctx, fmt.Sprint("invented", n), wire.Veto{LinkToken: wire.NewSecret(inventLinkToken())})
	})
}

// postVetoForms is a stranger at a portal.
func (s *site) postVetoForms(portal string, hangsUpAfter time.Duration) flood {
	stranger := newBrowser(portal, s.newTransport(strangersAddress))
	stranger.open("/veto")
	stranger.web.Timeout = hangsUpAfter
	return arriveAtRandom(15, func(_ context.Context, n int) {
		tab := *stranger
		tab.submit("/veto/text", url.Values{"user": {fmt.Sprint("invented", n)}, "token": {inventLinkToken()}})
	})
}

// openConnection has a node sign a handshake for a stranger. It offers no post-quantum key exchange. Under the race
// detector, that would take all the processor time of this process, which also imitates the TPMs' timings.
func openConnection(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: strangersAddress}},
		Config:    &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}},
	}
	if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
		_ = conn.Close()
	}
}

// openConnections opens 20 connections a second to a port of each node.
func openConnections(nodes []*firmwaresim.Chassis, port func(*firmwaresim.Chassis) string) flood {
	return arriveAtRandom(20*float64(len(nodes)), func(ctx context.Context, n int) {
		openConnection(ctx, port(nodes[n%len(nodes)]))
	})
}

func reconnectInLoops(node *firmwaresim.Chassis) flood {
	return repeatInLoops(32, func(ctx context.Context) { openConnection(ctx, node.APIAddr()) })
}

// restartVPN has 2,000 clients of one gateway send their saved codes within ten seconds, and then again.
func restartVPN(gateway *path) flood {
	return arriveAtRandom(200, func(_ context.Context, n int) {
		gateway.signIn(&user{name: fmt.Sprint("stale", n%2000), seed: []byte("saved")})
	})
}

// importTokens runs the program's import with its default flags, and reports how it has ended if that is too early.
func (s *site) importTokens(nodes []*firmwaresim.Chassis) flood {
	config := s.writeConfig(s.issueKey(fmt.Sprint("import", time.Now().Unix())), nodes, "")
	return func(ctx context.Context) {
		var uris strings.Builder
		run := time.Now().Unix() % 10_000
		for n := range 5000 {
			u := newUser(fmt.Sprintf("imported.%d.%d", run, n))
			fmt.Fprintf(&uris, "otpauth://totp/%s?secret=%s\n", u.name, base32.StdEncoding.EncodeToString(u.seed))
		}
		file := rig.Write(s.t, s.t.TempDir()+"/tokens.txt", uris.String())

		program := exec.CommandContext(ctx, s.connectorProgram(),
			"account", "import", file, "--create-accounts", "--client-config", config)
		if said, err := program.CombinedOutput(); ctx.Err() == nil {
			s.t.Errorf("the import has ended early: %v\n%s", err, said[max(0, len(said)-1000):])
		}
	}
}
