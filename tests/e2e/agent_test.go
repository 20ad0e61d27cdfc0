//go:build e2e

package e2e

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

func TestAgentVerifiesACodeAsItsGuideSays(t *testing.T) {
	need.Installed(t, "curl", "jq")
	x, socket := tenant(t), rig.NewAgentSocket(t)
	agent := x.StartAgent(socket, "listen = '127.0.0.1:0'\ntoken_file = 'secret'")
	code := rig.TOTP(t, x.Named("u-1042").Import(), time.Now())

	here := strings.NewReplacer("/run/strongroom-agent/agent.sock", string(socket), "123456", code)
	guide := here.Replace(strings.Join(codeblock.Commands(t, "block:agent-curl"), "\n"))
	if out := rig.Shell(t, ".", guide); !strings.Contains(out, `"outcome":"accepted"`) {
		t.Errorf("the guide's sign-in prints %s", out)
	}

	rig.Shell(t, ".", "curl -fsS --oauth2-bearer "+rig.Secret+" http://"+agent.Address()+"/v1/accounts/u-1042")
	if strings.Contains(agent.Said(), "u-1042") || strings.Contains(agent.Said(), rig.Secret) {
		t.Error("the agent has logged a name or its token")
	}
}

func TestAgentKeepsItsSocketAndEndsStreamsWhenItStops(t *testing.T) {
	x, socket := tenant(t), rig.NewAgentSocket(t)
	agent := x.StartAgent(socket, "")
	if info, err := os.Stat(string(socket)); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	config := x.Rack.ClientConfig(t, x.Frontend, "socket = '"+string(socket)+"'")
	out, _ := exec.CommandContext(rig.Deadline(t, rig.Patience), rig.Binary(t), "connect", "agent", "--config", config).CombinedOutput()
	if !strings.Contains(string(out), "another program has the socket") {
		t.Errorf("a second agent says: %s", out)
	}
	agent.Shows("/readyz", "ready")
	agent.Shows("/metrics", "# TYPE strongroom_connector_admission_expiry_timestamp_seconds gauge")
	stream, err := socket.Client().Get("http://agent/v1/notices")
	rig.Check(t, err)
	defer stream.Body.Close()
	agent.Stop()
	if _, err := io.ReadAll(stream.Body); err != nil {
		t.Errorf("the stream was cut off: %v", err)
	}
}
