//go:build e2e

package faults

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

func wrappingKey(t *testing.T, r *rig.Rack) wire.WrappingKey {
	t.Helper()
	seen, err := r.Operator.GetCluster(rig.Deadline(t, rig.Patience))
	rig.Check(t, err)
	return seen.WrappingKey
}

// dying has each node die at its point while something is done, and heals the rack when they have.
func dying(t *testing.T, r *rig.Rack, points map[int]string, do func() error) {
	t.Helper()
	for node, point := range points {
		rig.Check(t, os.WriteFile(rig.FailpointFile(r.Chassis[node]), []byte(point), 0o600))
	}
	done := make(chan error, 1)
	go func() { done <- do() }()
	for node, point := range points {
		c := r.Chassis[node]
		if err := c.AwaitEnd(rig.Deadline(t, rig.Patience)); err == nil || !strings.Contains(err.Error(), "killed") {
			t.Fatalf("node %d at %s: %v, want it killed", node, point, err)
		}
	}
	r.Heal(t) // which removes the points
	rig.Check(t, <-done)
}

// TestTheWrappingKeyChangesThoughProcessesDie: the safe's program and nodes, at each step from the approval to the end of the old
// version. Codes are verified all the time, and in the end everybody has the new version alone.
func TestTheWrappingKeyChangesThoughProcessesDie(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	from := r.Head(t)
	load := busy(t, x, counter(x), owner(x), guesser(x))
	old := wrappingKey(t, r).Active
	ceremony := func(dies string) func() error { return holdCeremony(t, r, dies) }
	dying(t, r, map[int]string{r.Follower(t): "key-asked"}, func() error { return r.RotateKey(rig.Deadline(t, rig.Patience)) })
	rig.Check(t, ceremony("safe-made")())
	rig.Check(t, ceremony("safe-wrapped")())
	importer, holder := 1, 2
	if r.Leader(t) == importer { // its death could hide a commit from the holder, which would then miss its point
		importer, holder = holder, importer
	}
	dying(t, r, map[int]string{importer: "key-imported", holder: "key-held"}, ceremony("safe-resealed"))
	r.KillFirstNodeAt(t, []string{"seeds-compared", "seeds-replaced"}, ceremony(""))
	load.await(20)
	if got := wrappingKey(t, r); got.Active != old+1 || got.Next != 0 || len(got.Old) != 1 {
		t.Fatalf("after the ceremony: %+v", got)
	}
	dying(t, r, map[int]string{r.Follower(t): "key-destroyed"}, func() error {
		ctx := rig.Deadline(t, rig.Patience)
		return r.Approved(ctx)(r.Operator.RetireKey(ctx, strconv.Itoa(int(old)), wire.Retirement{}))
	})
	rig.Check(t, ceremony("")())
	load.await(20)
	answers := load.end()
	accountFor(t, r.Since(t, 0, 0), from, answers)
	holders := map[string]string{}
	rig.Eventually(t, func(context.Context) error {
		for _, e := range r.Since(t, 0, from).Entries {
			if e.Operation == "hold-keys" {
				holders[e.Subject] = e.Detail
			}
		}
		for _, c := range r.Chassis {
			if want := fmt.Sprint("versions ", old+1); holders[c.ID()] != want {
				return fmt.Errorf("node %s has %q, want %q", c.ID(), holders[c.ID()], want)
			}
		}
		return nil
	})
}

// TestCodesAreVerifiedWhileSeedsAreSealedAgain reports both rates.
func TestCodesAreVerifiedWhileSeedsAreSealedAgain(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	seeds := long.Times(100, 100_000)
	if rig.HasRaceDetector(t) {
		seeds = min(seeds, 3000) // more would take an hour
	}
	web := x.Client(t)
	var making errgroup.Group
	making.SetLimit(32)
	for i := range seeds {
		making.Go(func() error {
			name := "sealed-" + strconv.Itoa(i)
			if _, err := web.PutAccount(t.Context(), name, wire.NewAccount{}); err != nil {
				return err
			}
			uri := "otpauth://totp/test:" + name + "?issuer=test&secret=" + rig.Base32([]byte(rand.Text()[:20]))
			_, err := web.AddCredential(t.Context(), name, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret(uri)}})
			return err
		})
	}
	rig.Check(t, making.Wait())
	load := busy(t, x, counter(x), counter(x), counter(x), counter(x), counter(x), counter(x), counter(x), counter(x))
	load.await(100)
	began := time.Now()
	load.await(400)
	alone := 400 / time.Since(began).Seconds()
	old := wrappingKey(t, r).Active
	rig.Check(t, r.RotateKey(rig.Deadline(t, rig.Patience)))
	began = time.Now()
	ended := make(chan error, 1)
	go func() { ended <- r.Ceremony(rig.Deadline(t, time.Duration(4+seeds/100)*rig.Patience)) }()
	for wrappingKey(t, r).Active == old {
		select {
		case err := <-ended:
			t.Fatalf("the ceremony has ended, and the new version is not active: %v", err)
		case <-time.After(20 * time.Millisecond): // between two looks
		}
	}
	active, before := time.Now(), len(load.answers)
	rig.Check(t, <-ended)
	meanwhile := float64(len(load.answers)-before) / time.Since(active).Seconds()
	t.Logf("the new version was active after %v; then %.0f seeds/s were sealed again, and %.0f codes/s verified (%.0f before)",
		active.Sub(began).Round(time.Millisecond), float64(seeds)/time.Since(active).Seconds(), meanwhile, alone)
	for _, a := range load.end() {
		if a.Outcome != wire.Accepted && a.Outcome != wire.Wrong {
			t.Errorf("%+v", a)
		}
	}
	rig.Check(t, r.Approved(t.Context())(r.Operator.RetireKey(t.Context(), strconv.Itoa(int(old)), wire.Retirement{})))
	rig.Check(t, r.Ceremony(rig.Deadline(t, rig.Patience)))
}

// TestSeedsAreSealedAgainAtASlowModule has more seeds than the module compares within the time of one request.
func TestSeedsAreSealedAgainAtASlowModule(t *testing.T) {
	t.Parallel() // it has a rack of its own, and mostly waits
	r := rig.OpenCopy(t)
	loadFaultyLibrary(t, r)
	x := r.Tenant(t)
	for range 30 {
		x.Person().Import()
	}
	ctx := rig.Deadline(t, 4*rig.Patience)
	rig.Check(t, r.RotateKey(ctx))
	rig.Write(t, faultFile(r.Chassis[0]), "slow")
	rig.Check(t, r.Ceremony(ctx))
	if got := wrappingKey(t, r); len(got.Retirable) != 1 {
		t.Errorf("after the ceremony, the old version is still needed: %+v", got)
	}
}

// TestADamagedSeedDoesNotKeepAVersionAlive: the other seeds are sealed again, and operators can give the damaged one up.
func TestADamagedSeedDoesNotKeepAVersionAlive(t *testing.T) {
	t.Parallel() // it has a rack of its own
	r := rig.OpenCopy(t)
	x := r.Tenant(t)
	ann, bob := x.Named("ann"), x.Named("bob")
	ann.Device()
	phone := bob.Device()
	change(t, r.Chassis[0], "s/a/"+ann.Name+"\x00"+ann.Account, func(record []byte) []byte {
		state, err := account.DecodeState(record)
		rig.Check(t, err)
		state.Credentials[0].Seed = []byte("nonsense")
		return account.EncodeState(state)
	})
	r.Heal(t)
	ctx := rig.Deadline(t, 4*rig.Patience)
	rig.Check(t, r.RotateKey(ctx))
	rig.Check(t, r.Ceremony(ctx))
	if got := wrappingKey(t, r); got.SeedsDamaged != 1 {
		t.Fatalf("after the ceremony: %+v", got)
	}
	if err := backUpAndDrill(t, r); !strings.Contains(fmt.Sprint(err), "1 of the 2 that it has tried") {
		t.Errorf("the drill with a damaged seed: %v", err)
	}
	if got := rig.Problem(r.Operator.RetireKey(ctx, "1", wire.Retirement{})); got != "sealed" {
		t.Errorf("retiring it without giving the seed up: %q", got)
	}
	rig.Eventually(t, func(ctx context.Context) error { // the node may still have to open its keys under the new version
		answer, err := r.RunAs(ctx, r.Rack.Operator(), "", "key", "retire", "1", "--lose", "1", "--yes", "--output", "json")
		if err != nil {
			return err
		}
		var p wire.Proposal
		return r.Approved(ctx)(&p, wire.UnmarshalStrict([]byte(answer), &p))
	})
	rig.Check(t, backUpAndDrill(t, r))
	rig.Check(t, r.Ceremony(ctx))
	if got := wrappingKey(t, r); len(got.Old) > 0 || got.SeedsDamaged > 0 {
		t.Errorf("in the end: %+v", got)
	}
	if got := bob.Enter(0, phone.Code()); got.Outcome != wire.Accepted {
		t.Errorf("the code of a good seed: %v", got.Outcome)
	}
}

// backUpAndDrill returns the failure of a drill with a new backup.
func backUpAndDrill(t *testing.T, r *rig.Rack) error {
	ctx, file := rig.Deadline(t, rig.Patience), filepath.Join(t.TempDir(), "backup")
	pin, err := os.ReadFile(r.Safe.SOPINFile())
	rig.Check(t, err)
	_, err = r.RunAs(ctx, r.Rack.Operator(), "", "backup", "make", file)
	rig.Check(t, err)

	_, err = r.RunAs(ctx, r.Rack.Operator(), string(pin), "backup", "verify", file, "--safe", r.Safe.ConfigFile())
	return err
}
