//go:build interop

package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestOperatorsSignWithSecurityKeys uses ssh-keygen and ssh-agent, with OpenSSH's security key in software.
func TestOperatorsSignWithSecurityKeys(t *testing.T) {
	r, dir := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1}), t.TempDir()
	provider, err := filepath.Abs("../../bin/sk-dummy.so") // .ci/install-debian unpacks it
	rig.Check(t, err)
	t.Setenv("SSH_SK_PROVIDER", provider)
	t.Setenv("SSH_AUTH_SOCK", dir+"/agent")
	rig.Start(t, "ssh-agent", "-D", "-P", provider, "-a", dir+"/agent").Await("Agent pid")
	as := func(c firmwaresim.Credentials, command string) string {
		return fmt.Sprintf("%s %s --client-config %s", rig.Binary(t), command, r.ClientConfig(t, c, ""))
	}
	for _, kind := range []string{"ed25519", "ecdsa"} {
		rig.Shell(t, dir, fmt.Sprintf("mkdir %s; cp %s %[1]s; ssh-keygen -q -t %[1]s-sk -N '' -f %[1]s/operator", kind, r.Rack.Operator().AuthorityFile()))
	}
	run := func(c firmwaresim.Credentials, command string, touches int, want string) string {
		t.Helper()
		said := rig.Shell(t, dir, as(c, command)+" || true")
		if strings.Count(said, "touch your security key") != touches || !strings.Contains(said, want) {
			t.Fatalf("%s: want %d touches and %q:\n%s", command, touches, want, said)
		}
		_, id, _ := strings.Cut(said, "\nid: ")
		id, _, _ = strings.Cut(id, "\n")
		return id
	}
	id := run(r.Rack.Operator(), "operators change --yes --operator dora=ed25519/operator.pub --operator emil=ecdsa/operator.pub", 0, "1 of 2")
	run(r.OperatorNamed(firmwaresim.Operators[1]), "proposal approve --yes "+id, 0, " done")

	dora, emil := firmwaresim.Credentials{Dir: dir + "/ed25519"}, firmwaresim.Credentials{Dir: dir + "/ecdsa"}
	run(dora, "operators list", 0, "add it with ssh-add")
	rig.Shell(t, dir, "ssh-add ed25519/operator ecdsa/operator; ssh-keygen -p -N 'a passphrase' -f ecdsa/operator")
	run(dora, "operators list", 1, "emil")
	run(dora, "node remove absent --yes", 1, "nothing was proposed") // it asks twice, in one session
	id = run(dora, "log set-retention 730 --yes", 2, "1 of 2")
	run(emil, "proposal approve --yes "+id, 2, " done")
}
