package rig

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/need"
)

// Gateway is a VPN gateway with a RADIUS server of its own. FreeRADIUS's radclient asks, and checks the answers.
type Gateway struct {
	Server string // the address of `strongroom connect radius`
	t      testing.TB
}

// NewGateway is a gateway for a RADIUS server that runs already, and shares Secret with 127.0.0.1.
func NewGateway(t testing.TB, server string) Gateway { return Gateway{server, t} }

// Gateway runs `strongroom connect radius` for the tenant until the test ends. accepts is what people may type as their
// password, as in its configuration.
func (x *Tenant) Gateway(accepts ...string) Gateway {
	x.t.Helper()
	return Gateway{x.Connect("radius", fmt.Sprintf(`[[clients]]
network = "127.0.0.1/32"
secret_file = "secret"
service = "vpn"
gateway_checks_password = true
accepts = ["%s"]`, strings.Join(accepts, `", "`))), x.t}
}

var (
	radiusKind  = regexp.MustCompile(`Received (Access-\w+)`)
	radiusState = regexp.MustCompile(`State = (0x[0-9a-f]+)`)
)

// Try sends one request of the kind auth or status, and waits for so many seconds. It returns the kind of the answer, or "none".
func (g Gateway) Try(kind string, seconds float64, attributes ...string) string {
	g.t.Helper()
	need.Installed(g.t, "radclient")
	client := exec.CommandContext(Deadline(g.t, Patience), "radclient", "-x", "-r", "1", "-t", fmt.Sprint(seconds), g.Server, kind, Secret)
	client.Stdin = strings.NewReader(strings.Join(append(attributes, "Message-Authenticator = 0x00"), ", "))
	out, err := client.CombinedOutput()
	if found := radiusKind.FindSubmatch(out); found != nil {
		return string(found[1])
	}
	// Now and then, radclient 3.2.7 ends with success and says nothing when no answer comes.
	isSilent := err == nil && strings.HasPrefix(string(out), "Sent ")
	if !isSilent && !strings.Contains(string(out), "No reply from server") {
		g.t.Fatalf("radclient: %v: %s", err, out)
	}
	return "none"
}

// Ask sends what somebody typed, with more attributes if there are any. It returns the kind of the answer, "none" if
// there was none, and the State to send with the next request.
func (g Gateway) Ask(account, typed string, attributes ...string) (kind, state string) {
	g.t.Helper()
	need.Installed(g.t, "radclient")
	attributes = append(attributes, fmt.Sprintf("User-Name = %q", account), fmt.Sprintf("User-Password = %q", typed))
	if !strings.Contains(strings.Join(attributes, " "), "Message-Authenticator") {
		attributes = append(attributes, "Message-Authenticator = 0x00") // radclient computes it
	}
	client := exec.CommandContext(Deadline(g.t, Patience),
		"radclient", "-x", "-r", "10", "-t", "2", g.Server, "auth", Secret)
	client.Stdin = strings.NewReader(strings.Join(attributes, ", "))
	out, err := client.CombinedOutput() // it fails if the answer isn't Access-Accept
	if found := radiusKind.FindSubmatch(out); found != nil {
		if s := radiusState.FindSubmatch(out); s != nil {
			state = string(s[1])
		}
		return string(found[1]), state
	}
	g.t.Fatalf("radclient: %v: %s", err, out)
	return "", ""
}
