package directory

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// openBehindRelay opens a directory whose first URL is a relay to the server, followed by any other URLs.
func openBehindRelay(t *testing.T, server *rig.Directory, others ...string) (*Directory, *rig.Relay) {
	t.Helper()
	relay := rig.StartRelay(t, strings.TrimPrefix(server.LDAPS, "ldaps://"))
	d := open(t, server, func(c *Config) {
		c.URLs, c.Kind, c.Filter = append([]string{"ldaps://" + relay.Address}, others...), OpenLDAP, "(uid={name})"
	})
	return d, relay
}

func skipSlowProbes(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for a slow server")
	}
	t.Parallel()
}

func TestWorkloadsMatchRealOperations(t *testing.T) {
	server := rig.StartDirectory(t, "ann", "ben")
	authenticate := func(d *Directory) error { return errorOf(d.Authenticate(t.Context(), "ben", password)) }
	find := func(d *Directory) error { return errorOf(d.Find(t.Context(), "ben")) }

	for name, c := range map[string]struct {
		filter       string
		defersGroups bool
		ask          func(*Directory) error
		want         workload
	}{
		"probe":             {"", false, func(d *Directory) error { return d.Ready(t.Context()) }, cheapestLookup},
		"cheapest lookup":   {"(uid={name})", true, find, cheapestLookup},
		"cheapest password": {"(uid={name})", true, authenticate, cheapestPasswordSignIn},
		"default settings":  {"", false, authenticate, typicalPasswordSignIn},
	} {
		d := open(t, server, func(config *Config) { config.Kind, config.Filter = OpenLDAP, c.filter })
		d.defersGroups = c.defersGroups

		log := server.RecordOperations(func() { rig.Check(t, c.ask(d)) })
		binds := strings.Count(log, " method=128") - 1 // RecordOperations binds once
		got := workload{binds: binds, searches: strings.Count(log, " SRCH base=")}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func errorOf(_ Person, err error) error { return err }

func TestSignInsLeaveASlowServer(t *testing.T) {
	skipSlowProbes(t)
	server := rig.StartDirectory(t, "ann")
	d, relay := openBehindRelay(t, server, server.LDAPS)
	var prober sync.WaitGroup
	prober.Go(func() { d.KeepProbing(t.Context()) })
	t.Cleanup(prober.Wait)
	awaitRank := func(want rank) {
		t.Helper()
		began := time.Now()
		rig.Eventually(t, func(ctx context.Context) error {
			if _, err := d.Authenticate(ctx, "ann", password); err != nil {
				return err
			}
			if h := d.tracker.snapshot()[0]; h.probedAt.IsZero() || h.rankAt(time.Now()) != want {
				return fmt.Errorf("the first server has rank %d, not %d", h.rankAt(time.Now()), want)
			}
			return nil
		})
		t.Logf("rank %d after %v", want, time.Since(began))
	}
	awaitRank(rankHealthy)

	relay.SetDelay(slowTrip)
	awaitRank(rankSlow)
	if order := orderServers(d.tracker.snapshot(), time.Now()); order[0] != 1 {
		t.Errorf("the order is %v", order)
	}

	relay.SetDelay(0)
	awaitRank(rankRecovering)
}

func TestCheckNamesASlowServer(t *testing.T) {
	skipSlowProbes(t)
	server := rig.StartDirectory(t, "ann")
	d, relay := openBehindRelay(t, server, server.LDAPS)
	relay.SetDelay(slowTrip)

	statuses := d.CheckServers(t.Context())
	slow, fast := statuses[0], statuses[1]
	if slow.Err != nil || slow.Slowness == nil || fast.Err != nil || fast.Slowness != nil {
		t.Errorf("the statuses are %+v", statuses)
	}
	t.Log(slow.Slowness)
}

func TestOnlyServerStaysInUseWhileSlow(t *testing.T) {
	skipSlowProbes(t)
	d, relay := openBehindRelay(t, rig.StartDirectory(t, "ann"))
	d.DeferGroups()
	d.ExpectPasswords()
	relay.SetDelay(450 * time.Millisecond)

	for range 2 {
		rig.Check(t, d.Ready(t.Context()))
	}
	_, err := d.Authenticate(t.Context(), "ann", password)
	if h := d.tracker.snapshot()[0]; err != nil || !h.speed.isSlow() {
		t.Errorf("signing in: %v, at %+v", err, h.speed)
	}
}

func TestReadyDependsOnTheCheapestSignIn(t *testing.T) {
	skipSlowProbes(t)
	d, relay := openBehindRelay(t, rig.StartDirectory(t, "ann"))
	d.DeferGroups()
	relay.SetDelay(650 * time.Millisecond)

	for range 2 {
		rig.Check(t, d.Ready(t.Context()))
	}
	rig.Check(t, errorOf(d.Find(t.Context(), "ann")))

	d.ExpectPasswords()
	if err := d.Ready(t.Context()); !strings.Contains(fmt.Sprint(err), "too slow") {
		t.Errorf("ready for passwords: %v", err)
	}
	if _, err := d.Authenticate(t.Context(), "ann", password); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a password sign-in: %v", err)
	}
}
