//go:build e2e

package faults

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// TestNoSeedIsInReachOfTheHost: not in a core dump of the process that works with it. The devices, which have the
// seeds, say what to look for. The disks are searched after all tests, for the secrets of all of them.
func TestNoSeedIsInReachOfTheHost(t *testing.T) {
	need.Root(t) // to read the memory of a process
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	phone := alice.Device()
	node := r.Follower(t)
	rig.SteadyStep()
	for i := range 3 {
		if v := alice.Enter(node, phone.Code(i-1)); v.Outcome != wire.Accepted {
			t.Errorf("%+v", v)
		}
	}
	secrets := rig.Issued("seed")
	const control = "an account's name, which must be there"
	secrets[control] = []byte(alice.Account)
	found, err := secrets.InFile(coreDump(t, r.Chassis[node], r.Chassis[node].ModulePID()))
	rig.Check(t, err)
	if !slices.Contains(found, control) {
		t.Errorf("the core dump doesn't have %s", control)
	}
	for _, what := range found {
		if what != control {
			t.Errorf("the core dump has %s", what)
		}
	}
}

// object is what pkcs11-tool says of one object on a token.
var object = regexp.MustCompile(`(?m)^(\S.*) Object; .*\n(?:\s+.*\n)*?\s+label:\s*(\S+)\n(?:\s+.*\n)*?\s+Access:\s*(.*)$`)

// TestTheTokenLetsNothingOut asks OpenSC's pkcs11-tool, not us, what is on the token of a node.
func TestTheTokenLetsNothingOut(t *testing.T) {
	need.Installed(t, "pkcs11-tool")
	r := rig.Power(t)
	if r.Hardware() == firmwaresim.TPM {
		t.Skip("this is about tokens: run `make e2e` without HARDWARE=tpm")
	}
	c := r.Chassis[1]
	pin, err := os.ReadFile(c.PINFile())
	rig.Check(t, err)
	command := exec.Command("pkcs11-tool", "--module", "/usr/lib/softhsm/libsofthsm2.so", "--token-label",
		c.TokenLabel(), "--login", "--pin", "env:TOKEN_PIN", "--list-objects")
	command.Env = append(append(os.Environ(), c.ModuleEnv()...), "TOKEN_PIN="+strings.TrimSpace(string(pin)))
	var warnings strings.Builder // apart from the list, or they land in the middle of its lines
	command.Stderr = &warnings
	list, err := command.Output()
	if err != nil {
		t.Fatalf("running pkcs11-tool: %v\n%s", err, &warnings)
	}
	var labels []string
	for _, o := range object.FindAllStringSubmatch(string(list), -1) {
		kind, label, access := o[1], o[2], o[3]
		if kind == "Public Key" {
			continue
		}
		labels = append(labels, label)
		// Only the safe can pass the wrapping key on. The attack tests of hsm/pkcs11 try all other ways.
		leaves := strings.Contains(strings.ReplaceAll(access, "never extractable", ""), "extractable")
		if !strings.Contains(access, "sensitive") || leaves {
			t.Errorf("%s is %s", label, access)
		}
	}
	slices.Sort(labels)
	want := []string{
		"strongroom-binding", "strongroom-day", "strongroom-identity", "strongroom-log",
		"strongroom-wrapping",
	}
	if got := slices.Compact(labels); !slices.Equal(got, want) {
		t.Errorf("the token has %v, want %v:\n%s", got, want, list)
	}
}
