//go:build e2e

package connect

import (
	"context"
	"os"
	"slices"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

func TestHealthChecksPassOnlyWithARoleThatCanDoTheWork(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	probes := map[string]struct {
		run   func(*client.Client, context.Context) error
		roles []string
	}{
		"RADIUS and PAM":      {(*client.Client).CanVerify, []string{"frontend", "verifier"}},
		"the portal":          {checkFrontEndRole, []string{"frontend"}},
		"the synchronisation": {checkEnrollerRole, []string{"frontend", "enroller"}},
		"the agent":           {probeAsFrontEnd, []string{"frontend", "verifier", "enroller"}},
	}

	for _, role := range []string{"frontend", "verifier", "enroller", "helpdesk"} {
		key, err := x.Rack.IssueClient(t.Context(), role, x.Name, "probing-"+role)
		rig.Check(t, err)
		cluster, err := x.Rack.Client(key)
		rig.Check(t, err)
		t.Cleanup(cluster.Close)

		for name, probe := range probes {
			if err := probe.run(cluster, t.Context()); (err == nil) != slices.Contains(probe.roles, role) {
				t.Errorf("with the role %s, the health check of %s returns %v", role, name, err)
			}
		}
	}
}
