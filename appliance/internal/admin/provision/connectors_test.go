//go:build e2e

package provision_test

import (
	"context"
	"fmt"
	"regexp"
	"syscall"
	"testing"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/tests/rig"
)

const radiusSettings = `nodes = [%q]
credentials = "vpn"
listen = "127.0.0.1:0"

[[clients]]
network = "127.0.0.1/32"
secret_file = "secret"
service = "vpn"
accepts = ["challenge"]
gateway_checks_password = true
`

func TestStatusFailsWhileTheOnlyRADIUSServerIsBlocked(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	x.servers[0].writeConfig(startBucket(t))
	x.pairServers()
	x.createCluster()
	x.alice.run(x.safeAnswers(), "backup", "verify", "--safe", "safe").succeeds()
	awaitExit := func(code int, pattern string) {
		t.Helper()
		rig.Eventually(t, func(context.Context) error {
			status := x.alice.run("", "cluster", "status")
			if status.exitCode() != code || !regexp.MustCompile(pattern).MatchString(status.said()) {
				return fmt.Errorf("want %d and %q, and got %d:\n%s", code, pattern, status.exitCode(), status.said())
			}
			return nil
		})
	}

	x.approve(x.bob, "client", "admit", "--role", "verifier", "--tenant", "staff", "--name", "vpn-1", "--out", "vpn")
	rig.Write(t, x.alice.home+"/secret", "a secret of the gateway 0123456789\n")
	rig.Write(t, x.alice.home+"/radius.toml", fmt.Sprintf(radiusSettings, x.servers[0].api))
	radius := start(t, x.alice.home, "", nil, rig.Binary(t), "connect", "radius", "--config", "radius.toml")
	awaitExit(0, "users can sign in")

	rig.Check(t, radius.cmd.Process.Signal(syscall.SIGSTOP))
	defer radius.stop(syscall.SIGKILL)
	awaitExit(exit.Problems, "a critical problem needs attention: radius .*vpn-1 is silent")

	rig.Check(t, radius.cmd.Process.Signal(syscall.SIGCONT))
	awaitExit(0, "users can sign in")
}
