//go:build e2e && interop

package faults

import (
	"context"
	"crypto/rand"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// users are people who sign in again and again during an upgrade. Each has an account, and one way in.
type users struct {
	t       *testing.T
	turns   map[string]*atomic.Int64 // how often each has signed in
	stopped atomic.Bool
	group   sync.WaitGroup
}

// signIn is one turn of a user. It ends the user's subtest if something is wrong. Turns count from 0.
type signIn func(t *testing.T, turn int)

// Users rest longer after a slow turn, so that they leave a small machine enough CPU time for the upgrade.
const minRest, maxRest = 200 * time.Millisecond, 1500 * time.Millisecond

// startUsers starts the connectors of the earlier program and of this one, and their users. Call stop before the test returns.
func startUsers(t *testing.T, x *rig.Tenant, earlier string) *users {
	t.Helper()
	directory := rig.StartCompany(t)
	ways := map[string]signIn{"API": verifyAndRetry(x), "another front-end": verifyAndRetry(x)}
	for release, program := range map[string]string{"earlier": earlier, "new": rig.Binary(t)} {
		c := connectors{x, directory, program}
		ways[release+" portal"] = c.signInAtPortal()
		ways[release+" help desk"] = c.suspendAtDesk()
		ways[release+" RADIUS"] = c.answerChallenge()
		ways[release+" RADIUS with a saved code"] = c.repeatSavedCode()
		ways[release+" single sign-on"] = c.signInToApplication(program != earlier)
		ways[release+" agent"] = c.verifyAtAgent()
		ways[release+" PAM"] = c.answerPAM()
		ways[release+" privacyIDEA"] = c.verifyAsPlugin()
		ways[release+" SIEM"] = c.followLog()
	}
	u := &users{t: t, turns: map[string]*atomic.Int64{}}
	for name, way := range ways {
		turns := new(atomic.Int64)
		u.turns[name] = turns
		u.group.Go(func() {
			t.Run(name, func(t *testing.T) {
				for ; !u.stopped.Load(); turns.Add(1) {
					began := time.Now()
					way(t, int(turns.Load()))
					time.Sleep(min(minRest+8*time.Since(began), maxRest))
				}
				t.Logf("%d turns", turns.Load())
			})
		})
	}
	return u
}

// awaitTurns returns when each user has had n more turns.
func (u *users) awaitTurns(n int64) {
	u.t.Helper()
	goals := map[string]int64{}
	for name, turns := range u.turns {
		goals[name] = turns.Load() + n
	}
	rig.Eventually(u.t, func(context.Context) error {
		for name, goal := range goals {
			if turns := u.turns[name].Load(); turns < goal {
				return fmt.Errorf("%s stands still after %d turns", name, turns)
			}
		}
		return nil
	})
}

func (u *users) stop() {
	u.stopped.Store(true)
	u.group.Wait()
}

// verifyAndRetry sends a new code, and then the request of the turn before once more. So some retry crosses each step of the upgrade.
func verifyAndRetry(x *rig.Tenant) signIn {
	p, code := hotp(x)
	everywhere, prefix := x.Client(x.T()), rand.Text()
	verify := func(t *testing.T, turn int) *wire.Answer {
		ctx := client.WithIdempotencyKey(t.Context(), fmt.Sprint(prefix, turn))
		answer, err := everywhere.Verify(ctx, p.Account, wire.Verification{Code: secret(code(turn))})
		rig.Check(t, err)
		if answer.Outcome != wire.Accepted {
			t.Fatalf("code %d: %+v", turn, answer)
		}
		return answer
	}
	var entryBefore int64
	return func(t *testing.T, turn int) {
		entry := verify(t, turn).Entry
		if turn > 0 {
			if again := verify(t, turn-1); !again.Replayed || again.Entry != entryBefore {
				t.Fatalf("the retry of code %d, which has entry %d: %+v", turn-1, entryBefore, again)
			}
		}
		entryBefore = entry
	}
}

// connectors starts the connectors of one release.
type connectors struct {
	tenant    *rig.Tenant
	directory *rig.Directory
	program   string
}

func (c connectors) startConnector(name string, key firmwaresim.Credentials, settings string) (address string) {
	t := c.tenant.T()
	config := c.tenant.Rack.ClientConfig(t, key, settings)
	return rig.Start(t, c.program, "connect", name, "--config", config).Await(`listening: address="?([0-9.:]+)"?\n`)
}

func (c connectors) startRADIUS(accepts string) (address string) {
	return c.startConnector("radius", c.tenant.Frontend, fmt.Sprintf(`listen = "127.0.0.1:0"
%s[[clients]]
network = "127.0.0.1/32"
secret_file = "secret"
service = "vpn"
accepts = [%q]
gateway_checks_password = %t`, c.directory.Table(), accepts, accepts == "code"))
}

// addPerson makes somebody with an entry in the directory, and an HOTP token.
func (c connectors) addPerson() (rig.Person, func(counter int) string) {
	p, code := hotp(c.tenant)
	c.directory.Add(p.Account)
	return p, code
}

func (c connectors) answerChallenge() signIn {
	p, code := c.addPerson()
	server := c.startRADIUS("challenge")
	return func(t *testing.T, turn int) {
		gateway := rig.NewGateway(t, server)
		kind, state := gateway.Ask(p.Account, rig.Password)
		if kind != "Access-Challenge" {
			t.Fatalf("the password before code %d: %s", turn, kind)
		}
		if kind, _ := gateway.Ask(p.Account, code(turn), "State = "+state); kind != "Access-Accept" {
			t.Fatalf("code %d: %s", turn, kind)
		}
	}
}

// repeatSavedCode is a VPN client that sends the same wrong code all the time.
func (c connectors) repeatSavedCode() signIn {
	p, code := c.addPerson()
	server, everywhere, saved := c.startRADIUS("code"), c.tenant.Client(c.tenant.T()), rig.Other(code(0))
	return func(t *testing.T, turn int) {
		kind, _ := rig.NewGateway(t, server).Ask(p.Account, saved)
		account, err := everywhere.GetAccount(t.Context(), p.Account)
		rig.Check(t, err)
		if kind != "Access-Reject" || account.Failures != 1 {
			t.Fatalf("turn %d: %s, and the code has counted %d times", turn, kind, account.Failures)
		}
	}
}

// startPortal returns the portal's URL. tables is the end of its configuration.
func (c connectors) startPortal(tables string) string {
	address := rig.FreeAddress(c.tenant.T())
	c.startConnector("portal", c.tenant.Frontend, fmt.Sprintf(`listen = %q
url = "http://%[1]s"
company = "ACME"
help = "us"
secret_file = "secret"
%s`, address, c.directory.Table()+tables))
	return "http://" + address
}

func (c connectors) signInAtPortal() signIn {
	p, code := c.addPerson()
	portal := c.startPortal("")
	return func(t *testing.T, turn int) {
		b := openSite(t, portal)
		b.submitForm("/", url.Values{"user": {p.Account}, "password": {rig.Password}})
		b.submitForm("/step/code", url.Values{"code": {code(turn)}})
		if !b.isSignedIn() {
			t.Fatalf("code %d doesn't open the account: %s", turn, b.page)
		}
	}
}

// browser sends the forms of a portal or a help desk. Any status but 200 ends the test.
type browser struct {
	t      *testing.T
	site   string
	client *http.Client
	page   string // the last one

	takesRefusals bool // a status other than 200 does not end the test
}

// openSite shows the first page in a new browser.
func openSite(t *testing.T, site string) *browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	rig.Check(t, err)
	b := &browser{t: t, site: site, client: &http.Client{Jar: jar}}
	b.readPage(b.client.Get(site))
	return b
}

func (b *browser) isSignedIn() bool { return strings.Contains(b.page, `id="sign-out"`) }

var hiddenFieldPattern = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)

func (b *browser) submitForm(path string, fields url.Values) {
	b.t.Helper()
	_, form, _ := strings.Cut(b.page, `action="`+path+`"`)
	form, _, _ = strings.Cut(form, "</form>")
	for _, field := range hiddenFieldPattern.FindAllStringSubmatch(form, -1) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	b.readPage(b.client.PostForm(b.site+path, fields))
}

func (b *browser) readPage(response *http.Response, err error) {
	b.t.Helper()
	rig.Check(b.t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	rig.Check(b.t, err)
	if b.page = string(page); response.StatusCode != http.StatusOK && !b.takesRefusals {
		b.t.Fatalf("%s answers %s: %s", response.Request.URL.Path, response.Status, page)
	}

	if onward, isRedirect := strings.CutPrefix(response.Header.Get("Refresh"), "0; url="); isRedirect {
		b.readPage(b.client.Get(onward))
	}
}
