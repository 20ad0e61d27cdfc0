//go:build e2e

package overload

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"time"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// outcome is what a user sees of a sign-in.
type outcome int

const (
	accepted outcome = iota
	busy             // the code is still good
	rejected         // or in doubt: the user waits for the next code
)

// path is one way in, with the users who aren't signing in just now.
type path struct {
	name   string
	cost   string // a key of swtpm.SignInCommands
	signIn func(*user) outcome
	// prepare brings a user to the point at which they type a code; nil: there is nothing to do.
	prepare func(*user)
	idle    chan *user
}

func (p *path) addUsers(users []*user) {
	p.idle = make(chan *user, len(users))
	for _, u := range users {
		p.idle <- u
	}
}

// signInNextUser returns how a sign-in has ended, and how long its user has waited for that.
func (p *path) signInNextUser(report func(outcome, time.Duration)) {
	u := <-p.idle
	defer func() { p.idle <- u }()
	if p.prepare != nil {
		p.prepare(u)
	}

	began := time.Now()
	result := p.signIn(u)
	report(result, time.Since(began))
	if result != busy {
		u.counter++
		u.browser = nil
	}
}

// The addresses of other machines. Linux has all of 127.0.0.0/8 on loopback.
var (
	usersAddress     = net.IPv4(127, 0, 0, 1)
	strangersAddress = net.IPv4(127, 0, 0, 2)
)

func (s *site) startConnector(name, keyName string, nodes []*firmwaresim.Chassis, settings string) *rig.Program {
	config := s.writeConfig(s.issueKey(keyName), nodes, settings)
	connector := rig.Start(s.t, s.connectorProgram(), "connect", name, "--config", config)
	connector.Await("listening")
	return connector
}

func (s *site) startAgent(keyName string, nodes []*firmwaresim.Chassis) *path {
	socket := rig.NewAgentSocket(s.t)
	s.startConnector("agent", keyName, nodes, fmt.Sprintf("socket = %q", socket))

	return &path{name: "agent", cost: "code", signIn: func(u *user) outcome {
		answer, err := socket.Verify(rig.Attempt{Account: u.name, Code: u.readCode()})
		switch {
		case answer.Outcome == wire.Accepted:
			return accepted
		case err != nil && strings.Contains(err.Error(), `"effect":"none"`):
			return busy
		}
		return rejected
	}}
}

const gatewaySettings = `
[[clients]]
network = "%s/32"
secret_file = "secret"
service = "vpn"
accepts = ["code"]
require_message_authenticator = false
`

// startRADIUS returns the paths through two gateways of one connector.
func (s *site) startRADIUS(keyName string, nodes []*firmwaresim.Chassis) (first, second *path) {
	address := rig.FreeAddress(s.t)
	gateways := fmt.Sprintf(gatewaySettings, usersAddress) + fmt.Sprintf(gatewaySettings, strangersAddress)
	s.startConnector("radius", keyName, nodes, fmt.Sprintf("listen = %q\n%s", address, gateways))

	fromGateway := func(gateway net.IP) *path {
		return &path{name: "RADIUS", cost: "code", signIn: func(u *user) outcome { return askRADIUS(address, gateway, u) }}
	}
	return fromGateway(usersAddress), fromGateway(strangersAddress)
}

// askRADIUS repeats its request every three seconds, and gives up after ten.
func askRADIUS(server string, gateway net.IP, u *user) outcome {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	request := layeh.New(layeh.CodeAccessRequest, []byte(rig.Secret))
	_ = rfc2865.UserName_SetString(request, u.name) // both are short enough
	_ = rfc2865.UserPassword_SetString(request, u.readCode())

	asker := layeh.Client{Retry: 3 * time.Second, Dialer: net.Dialer{LocalAddr: &net.UDPAddr{IP: gateway}}}
	answer, err := asker.Exchange(ctx, request, server)
	switch {
	case err != nil:
		return busy
	case answer.Code == layeh.CodeAccessAccept:
		return accepted
	}
	return rejected
}

func (s *site) describePAM(keyName string, nodes []*firmwaresim.Chassis) *path {
	config, program := s.writeConfig(s.issueKey(keyName), nodes, ""), s.connectorProgram()

	return &path{name: "PAM", cost: "pam", signIn: func(u *user) outcome {
		login := exec.Command(program, "connect", "pam", "--client-config", config, "--account", u.name, "--accepts", "code")
		login.Stdin = strings.NewReader(u.readCode())
		said, err := login.Output()
		switch {
		case err == nil:
			return accepted
		case strings.Contains(string(said), "unavailable") && !strings.Contains(describeFailure(err), "outcome is unknown"):
			return busy
		}
		return rejected
	}}
}

// imitatePAM connects for each login as the program of PAM does, but from this process. Starting that program takes
// about 40 ms of CPU time, so a small machine can't start enough for a tenfold load.
func (s *site) imitatePAM(keyName string, nodes []*firmwaresim.Chassis) *path {
	key := s.issueKey(keyName)

	return &path{name: "PAM", cost: "pam", signIn: func(u *user) outcome {
		c, err := s.Rack.Rack.Client(key, nodes...)
		if err != nil {
			return rejected
		}
		defer c.Close()

		proof := wire.Verification{Code: wire.NewSecret(u.readCode())}
		answer, err := c.Verify(client.WithOneRound(context.Background()), u.name, proof)
		switch {
		case err == nil && answer.Outcome == wire.Accepted:
			return accepted
		case errors.Is(err, client.ErrUnavailable):
			return busy
		}
		return rejected
	}}
}

func describeFailure(err error) string {
	if exit, hasEnded := err.(*exec.ExitError); hasEnded {
		return string(exit.Stderr)
	}
	return err.Error()
}

const portalSettings = `listen = %q
url = "http://%[1]s"
company = "ACME"
help = "the help desk"
secret_file = "secret"
webhook_secret_file = %q
%s
[[oidc.clients]]
id = "wiki"
ask_password = true
secret_file = "secret"
redirect_uris = [%q]
`

const redirectURI = "https://wiki.acme.example/back" // nothing is sent there

var webhookSecret = "whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text()))

// sendNoticesTo points the front-end's webhook at a portal, as `connect apply` does.
func (s *site) sendNoticesTo(portal string) {
	ctx, hook := rig.Deadline(s.t, rig.Patience), wire.Webhook{URL: portal + "/notices", Secret: wire.NewSecret(webhookSecret)}
	rig.Check(s.t, s.Approved(ctx)(s.Operator.PutWebhook(ctx, s.tenant.Name, "frontend", hook)))
}

// startPortal returns the path through a portal, and its URL. tables has [ldap] and [smtp]. Only the step with the code is timed.
func (s *site) startPortal(keyName string, nodes []*firmwaresim.Chassis, tables string) (_ *path, portal string) {
	address, secretFile := rig.FreeAddress(s.t), rig.Write(s.t, s.t.TempDir()+"/webhook", webhookSecret)
	s.startConnector("portal", keyName, nodes, fmt.Sprintf(portalSettings, address, secretFile, tables+rig.OIDC(s.t), redirectURI))
	portal = "http://" + address
	transport := s.newTransport(usersAddress)

	prepare := func(u *user) {
		if u.browser != nil && u.browser.portal == portal {
			return
		}
		u.browser = newBrowser(portal, transport)
		request := url.Values{"client_id": {"wiki"}, "response_type": {"code"}, "scope": {"openid"}, "redirect_uri": {redirectURI}}
		u.browser.open("/oidc/authorize?" + request.Encode())
		u.browser.submit("/oidc/password", url.Values{"user": {u.name}, "password": {rig.Password}})
	}
	signIn := func(u *user) outcome {
		u.browser.submit("/step/code", url.Values{"code": {u.readCode()}})
		switch page := u.browser.page; {
		case strings.Contains(page, redirectURI+"?code="):
			return accepted
		case strings.Contains(page, "try again in a moment"):
			return busy
		}
		return rejected
	}
	return &path{name: "portal", cost: "code", signIn: signIn, prepare: prepare}, portal
}

func (s *site) newTransport(from net.IP) *http.Transport {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 64}
	s.t.Cleanup(transport.CloseIdleConnections)
	return transport
}

type browser struct {
	portal string
	web    *http.Client
	page   string // the last one, or the error
}

func newBrowser(portal string, transport http.RoundTripper) *browser {
	jar, _ := cookiejar.New(nil) // it fails only with options
	stayAtPortal := func(next *http.Request, _ []*http.Request) error {
		if !strings.HasPrefix(next.URL.String(), portal) {
			return fmt.Errorf("a redirect to %s", next.URL)
		}
		return nil
	}
	web := &http.Client{Transport: transport, Jar: jar, Timeout: rig.Patience, CheckRedirect: stayAtPortal}
	return &browser{portal: portal, web: web}
}

func (b *browser) open(path string) { b.readPage(b.web.Get(b.portal + path)) }

var hiddenFieldPattern = regexp.MustCompile(`name="(csrf|flow)" value="([^"]*)"`)

// submit sends the page's form for a path.
func (b *browser) submit(path string, fields url.Values) {
	_, form, _ := strings.Cut(b.page, `action="`+path+`"`)
	for _, field := range hiddenFieldPattern.FindAllStringSubmatch(cmp.Or(form, b.page), 2) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	b.readPage(b.web.PostForm(b.portal+path, fields))
}

func (b *browser) readPage(response *http.Response, err error) {
	var body []byte
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}

	b.page = string(body)
	if err != nil {
		b.page = err.Error()
	}
}
