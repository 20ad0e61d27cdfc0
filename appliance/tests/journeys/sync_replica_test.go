package journeys

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// replicas are two servers that begin with the same entries and never replicate, and a sync for each.
type replicas struct {
	*site.Site
	first, stale *rig.Directory
	// Both list first and then stale, but onStale can't reach the first server.
	onFirst, onStale site.Synchroniser
}

func startReplicas(t *testing.T, people ...string) replicas {
	var entries strings.Builder
	for i, name := range people {
		fmt.Fprintf(&entries, "\ndn: uid=%s,%s\nobjectClass: inetOrgPerson\nuid: %[1]s\ncn: %[1]s\nsn: Example\n"+
			"userPassword: %[3]s\nentryUUID: 00000000-0000-1000-8000-%012[4]d\n", name, rig.People, rig.Password, i)
	}
	r := replicas{
		Site:  site.Start(t, site.Config{}),
		first: rig.StartOpenLDAPWith(t, rig.Slapd{Entries: entries.String()}),
		stale: rig.StartOpenLDAPWith(t, rig.Slapd{Entries: entries.String()}),
	}

	var certificates []byte
	for _, d := range []*rig.Directory{r.first, r.stale} {
		certificate, err := os.ReadFile(d.Authority)
		rig.Check(t, err)
		certificates = append(certificates, certificate...)
	}
	authorities := rig.Write(t, t.TempDir()+"/authorities.pem", string(certificates))
	newSync := func(firstURL string) site.Synchroniser {
		urls := fmt.Sprintf("%q, %q", firstURL, r.stale.LDAPS)
		settings := strings.NewReplacer(fmt.Sprintf("%q", r.first.LDAPS), urls, r.first.Authority, authorities)
		return r.NewSynchroniser(settings.Replace(r.first.Table()))
	}

	r.onFirst, r.onStale = newSync(r.first.LDAPS), newSync("ldaps://"+rig.FreeAddress(t))
	r.onFirst.RunOnce()
	return r
}

func (r replicas) expectSuspended(when string, want ...string) {
	r.T.Helper()
	if got := listSuspended(r.Site); !slices.Equal(got, want) {
		r.T.Errorf("%s, %q are suspended; want %q", when, got, want)
	}
}

func TestStaleReplicaUndoesNothingForSixHours(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, "ann", "ben")
	r.first.Disable("ann")
	r.first.Add("cem")

	for range 3 {
		r.onFirst.RunOnce()
		if report := r.onStale.RunOnce(); len(report.Steps) > 0 || len(report.Held) != 2 {
			t.Errorf("the run on the stale server takes %+v, and holds %+v", report.Steps, report.Held)
		}
		r.expectSuspended("after both runs", "ann")
		r.Clock.Advance(time.Hour)
	}

	r.Clock.Advance(3*time.Hour + time.Minute)
	r.onStale.RunOnce()
	r.expectSuspended("after six hours", "cem")
}

func TestFallbackServerSuspendsDisabledUsersAtOnce(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, "ann", "ben")
	r.stale.Disable("ben")

	r.onStale.RunOnce()
	r.expectSuspended("after a run on the fallback server", "ben")
	r.onFirst.RunOnce()
	r.expectSuspended("after a run on the first server")
}
