//go:build e2e

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// products are profiles of hsm/hsmtest/softhsm/shim/profiles.h.
var products = []struct {
	name, profile string
	confined      bool   // module.network is false
	refusal       string // what `module check` says; empty if it passes
}{
	{name: "nshield", profile: "nshield"},
	{name: "luna without module.network", profile: "luna", confined: true, refusal: "set module.network = true"},
	// For `make long`.
	{name: "luna", profile: "luna"},
	{name: "others", profile: "others"},
	{name: "luna as delivered", profile: "luna-as-delivered", refusal: "partition policy 1 (private key wrapping) to 1"},
	{name: "no officer", profile: "no-officer", refusal: "the safe: the security officer marks a key trusted (for"},
	{name: "no keys on the token", profile: "no-token-keys", refusal: "\n  keys on the token (for"},
	{name: "cloudhsm", profile: "cloudhsm", refusal: "an AES key with CKA_UNWRAP_TEMPLATE (for"},
	{name: "yubihsm", profile: "yubihsm", refusal: "HMAC-SHA-1 (for"},
}

// TestModuleCheckSaysWhetherAClusterRuns compares the verdict with what a cluster on the same tokens does. Only a long run
// has the clusters.
func TestModuleCheckSaysWhetherAClusterRuns(t *testing.T) {
	library, err := softhsm.BuildShim(t.Context(), t.TempDir())
	rig.Check(t, err)
	for _, p := range products[:long.Times(2, len(products))] {
		t.Run(p.name, func(t *testing.T) {
			t.Setenv("STRONGROOM_PROFILE", p.profile)
			config := firmwaresim.Config{Dir: t.TempDir(), Binary: rig.Binary(t), Nodes: long.Times(1, 3)}
			r, err := firmwaresim.Create(t.Context(), config)
			rig.Check(t, err)
			tokens := []firmwaresim.Token{r.Safe}
			for _, c := range r.Chassis {
				tokens = append(tokens, c.Token)
			}
			for _, token := range tokens {
				text, err := os.ReadFile(token.ConfigFile())
				rig.Check(t, err)
				text = bytes.Replace(text, []byte(strconv.Quote(softhsm.Library)), fmt.Appendf(nil, "%q\nnetwork = %t", library, !p.confined), 1)
				rig.Check(t, os.WriteFile(token.ConfigFile(), text, 0o600))
			}
			checks(t, r, !p.confined, p.refusal)
			if long.Run() && p.refusal != "" {
				err := r.Up(rig.Deadline(t, rig.Patience/2)) // a node waits for a module that is gone
				if t.Logf("the cluster: %v", err); err == nil {
					t.Error("a cluster runs all the same")
				}
			}
			rig.Check(t, r.Close())
			if long.Run() && p.refusal == "" {
				changesItsKey(t, rig.Open(t, config))
			}
		})
	}
}

// checks runs `module check` on the first node, and perhaps on the safe.
func checks(t *testing.T, r *firmwaresim.Rack, safe bool, refusal string) {
	t.Helper()
	pin, err := os.ReadFile(r.Safe.SOPINFile())
	rig.Check(t, err)
	args := []string{"module", "check", "--config", r.Chassis[0].ConfigFile(), "--output", "json"}
	if safe {
		args = append(args, "--safe", r.Safe.ConfigFile())
	}
	ctx := rig.Deadline(t, 3*rig.Patience)
	if long.Run() && refusal == "" {
		if out, err := r.Run(ctx, "not-the-pin", args...); err == nil || !strings.Contains(err.Error(), "refused the PIN") || out != "" {
			t.Errorf("with a wrong PIN of the officer: %v, and the report %q", err, out)
		}
	}
	out, err := r.Run(ctx, string(pin), args...)
	if refusal != "" {
		if err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("module check: %v, want %q", err, refusal)
		}
		return
	}
	rig.Check(t, err)
	var report struct {
		Verdict string `json:"runs_a_cluster"`
	}
	rig.Check(t, json.Unmarshal([]byte(out), &report))
	if report.Verdict != "yes" || !strings.Contains(out, "re-wrapping seeds and keys") {
		t.Errorf("module check says: %s", out)
	}
	for _, token := range []firmwaresim.Token{r.Safe, r.Chassis[0].Token} {
		user, err := os.ReadFile(token.PINFile())
		rig.Check(t, err)
		if strings.Contains(out, strings.TrimSpace(string(user))) || strings.Contains(out, strings.TrimSpace(string(pin))) {
			t.Error("the report has a PIN")
		}
		objects, err := filepath.Glob(filepath.Join(token.Dir(), "token", "*", "*.object"))
		if err != nil || len(objects) != 1 { // token.object
			t.Errorf("the check has left %v: %v", objects, err)
		}
	}
}

// changesItsKey uses a cluster of three nodes before and after a change of the wrapping key.
func changesItsKey(t *testing.T, r *rig.Rack) {
	x := r.Tenant(t)
	ann, code := hotp(x)
	counter := 0
	use := func() {
		t.Helper()
		for node := range r.Chassis {
			if got := ann.Enter(node, code(counter)); got.Outcome != wire.Accepted {
				t.Errorf("an imported token's code at node %d: %s", node, got.Outcome)
			}
			counter++
			bob := x.Person()
			phone := bob.Device()
			if got := bob.Enter(node, phone.WrongCode()); got.Outcome != wire.Wrong {
				t.Errorf("a wrong code at node %d: %s", node, got.Outcome)
			}
			if got := bob.Enter(node, phone.Code()); got.Outcome != wire.Accepted {
				t.Errorf("a device's code at node %d: %s", node, got.Outcome)
			}
		}
	}
	use()
	ctx := rig.Deadline(t, 4*rig.Patience)
	rig.Check(t, r.RotateKey(ctx))
	rig.Check(t, r.Ceremony(ctx))
	rig.Eventually(t, func(ctx context.Context) error { // a node may still have to open its keys under the new version
		return r.Approved(ctx)(r.Operator.RetireKey(ctx, "1", wire.Retirement{}))
	})
	rig.Check(t, backUpAndDrill(t, r)) // or the safe keeps the version
	rig.Check(t, r.Ceremony(ctx))
	if got := wrappingKey(t, r); got.Active != 2 || len(got.Old) > 0 || got.SeedsDamaged > 0 {
		t.Errorf("after the change: %+v", got)
	}
	use()
}
