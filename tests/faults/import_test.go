//go:build e2e

package faults

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestAnImportGoesOnAfterItWasCutOff: the leader is killed in the middle of a file, and the program with it. Nothing is
// there by halves. The same command goes on with the rest, while a node is missing, and each token is there once.
func TestAnImportGoesOnAfterItWasCutOff(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	people := []rig.Person{x.Person(), x.Person(), x.Person(), x.Person()}
	const each = 15
	var file strings.Builder
	var seeds []string
	for i := range each * len(people) {
		seeds = append(seeds, (rand.Text() + rand.Text())[:32])
		fmt.Fprintf(&file, "%s,T%d,base32,%s,hotp,0\n", people[i/each].Account, i, seeds[i])
	}
	dir := t.TempDir()
	tokens, journal, report := filepath.Join(dir, "tokens.csv"), filepath.Join(dir, "journal"),
		filepath.Join(dir, "report")
	rig.Check(t, os.WriteFile(tokens, []byte("account,serial,encoding,secret,mode,counter\n"+file.String()), 0o600))
	run := func(ctx context.Context) error {
		_, err := r.RunAs(ctx, x.Frontend, "", "account", "import", tokens, "--journal", journal, "--concurrency", "1",
			"--report", report)
		return err
	}
	done := func() int {
		raw, _ := os.ReadFile(journal)
		return bytes.Count(raw, []byte(`"done"`))
	}

	ctx, cut := context.WithCancel(rig.Deadline(t, rig.Patience))
	defer cut()
	dead := r.Leader(t) // finding it can take as long as the import
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	rig.Eventually(t, func(context.Context) error {
		select {
		case err := <-ended:
			t.Fatalf("it ended before it was cut off: %v", err)
		default:
		}
		if n := done(); n < len(seeds)/4 {
			return fmt.Errorf("%d tokens are imported", n)
		}
		return nil
	})
	rig.Check(t, r.Chassis[dead].Kill())
	cut()
	<-ended
	sure := done()
	if sure >= len(seeds) {
		t.Fatal("nothing was left to do: this shows nothing")
	}
	rig.Check(t, run(rig.Deadline(t, rig.Patience)))
	outcomes := map[string]int{}
	raw, err := os.ReadFile(report)
	rig.Check(t, err)
	for line := range bytes.Lines(raw) {
		var row struct{ Outcome string }
		rig.Check(t, json.Unmarshal(line, &row))
		outcomes[row.Outcome]++
	}
	if want := map[string]int{"imported": len(seeds) - sure, "imported-before": sure}; !maps.Equal(outcomes, want) {
		t.Errorf("the second run says %v, want %v", outcomes, want)
	}
	r.Heal(t)
	for i, p := range people {
		if n := len(p.Read(dead).Credentials); n != each {
			t.Errorf("%s has %d tokens, want %d", p.Account, n, each)
		}
		if v := p.Enter(dead, rig.Oathtool(t, seeds[i*each], "--hotp", "--counter=1")); v.Outcome != wire.Accepted {
			t.Errorf("the code of an imported token: %+v", v)
		}
	}
}
