//go:build e2e

package audit

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// lifeBegins is so long ago that each life ends in the past. Programs compare the clock with the times of files,
// which are real.
const lifeBegins = "2023-01-02T08:00:00Z"

func TestAuditReportAgreesWithRandomYears(t *testing.T) {
	t.Parallel()
	for _, seed := range site.ListSeeds(t, long.Times(2, 24)) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { // SoftHSM takes no "=" in a path
			t.Parallel()
			rig.RunAt(t, lifeBegins, func() {
				l := startLife(t, seed)
				if seed%2 == 1 {
					l.startArchive()
				}
				l.liveForYears()
			})
		})
	}
}

// life is a company that lives under a shifted clock, and keeps a list of what it does. Nothing in the list comes
// from the log.
//
// Its time passes in slots. Whatever it does begins and ends in one slot, and each audited period is made of whole slots.
// So the speed of the machine doesn't change what a period has.
type life struct {
	*site.Site
	rack      *rig.Rack
	random    *rand.Rand
	dir       string
	fileCount int

	began, slot time.Time
	clients     []string // the names of those that renew their keys
	auditor     string   // the client of the present audit
	renewedAt   time.Time
	staff       []worker
	hireCount   int
	backups     []lifeBackup
	retention

	deeds  []deed
	losses []period // each from a backup to its restore
	story  []string // for people

	toldFaults []string // many reports have the same row, and one message about it is enough
}

const slotLength = 10 * time.Minute

// lifeStep is something that can happen on a day.
type lifeStep struct {
	name  string
	times int // in each life
	take  func(*life)
}

var lifeSteps = []lifeStep{
	{"a code", 4, (*life).useCode},
	{"a passkey", 2, (*life).usePasskey},
	{"a text message", 2, (*life).useText},
	{"a backup code", 2, (*life).useBackupCode},
	{"a temporary pass", 2, (*life).usePass},
	{"an app password", 1, (*life).useAppPassword},
	{"a trusted browser", 2, (*life).useTrustedBrowser},
	{"a trusted device", 2, (*life).useTrustedDevice},
	{"Allow on a device", 2, (*life).allowOnDevice},
	{"single sign-on", 2, (*life).useSingleSignOn},
	{"a waiver", 2, (*life).useWaiver},

	{"a denial on a device", 2, (*life).denyOnDevice},
	{"a wrong code", 2, (*life).mistypeCode},
	{"a repeated code", 2, (*life).repeatCode},
	{"a lock", 1, (*life).lockAccount},
	{"a suspension", 2, (*life).tryWhileSuspended},
	{"an access rule", 2, (*life).tryAgainstRule},
	{"an application for a group", 2, (*life).tryOutsideGroup},

	{"an imported token", 1, (*life).hireWithToken},
	{"a reset", 2, (*life).resetFactors},
	{"a leaver", 2, (*life).replaceLeaver},
	{"a rotation of keys", 1, (*life).rotateKey},
	{"a backup", 4, (*life).makeBackup},
	{"a restore", 2, (*life).restoreBackup},

	{"a busy day", 3, (*life).fillBundle},
	{"a deletion", 2, (*life).deleteOldEntries},
	{"an audit", 2, (*life).audit},
}

// startLife needs a test under rig.RunAt. clientTables gives the portal more OpenID clients.
func startLife(t *testing.T, seed uint64, clientTables ...string) *life {
	l := &life{random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), slot: time.Now().UTC().Truncate(slotLength)}
	t.Cleanup(func() {
		if t.Failed() || os.Getenv(site.SeedVariable) != "" {
			t.Logf("the life of %s=%d:\n%s", site.SeedVariable, seed, strings.Join(l.story, "\n"))
		}
	})
	l.startSite(t, lifeClientTables+strings.Join(clientTables, ""))
	l.admit("auditor/" + archiver)
	l.admitKeepers()
	l.fetchPolicy()

	l.renewedAt = l.slot
	l.wait(time.Hour)
	l.began = l.slot
	for range 3 {
		l.hire()
	}
	return l
}

// liveForYears takes all steps in a random order, over about two years. It ends with a deletion and an audit.
func (l *life) liveForYears() {
	var steps []lifeStep
	for _, step := range lifeSteps {
		steps = append(steps, slices.Repeat([]lifeStep{step}, step.times)...)
	}
	l.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })

	for _, step := range steps {
		l.wait(site.Day + time.Duration(l.random.Int64N(int64(24*site.Day))))
		l.tell("%s", step.name)
		step.take(l)
	}
	l.wait(site.Day)
	l.deleteOldEntries()
	l.audit()
}

// wait goes to a later slot.
func (l *life) wait(d time.Duration) {
	if l.isNodeOn() {
		l.noteFullBundles()
	}

	l.slot = l.slot.Add(d).Truncate(slotLength)
	l.stepClock(time.Until(l.slot.Add(10 * time.Second)))
	if l.isNodeOn() && l.slot.Sub(l.renewedAt) > 100*site.Day {
		l.renewClients()
	}
}

func choose[T any](l *life, from []T) T { return from[l.random.IntN(len(from))] }

func (l *life) tell(format string, args ...any) {
	l.story = append(l.story, formatSlot(l.slot)+" "+fmt.Sprintf(format, args...))
}

func formatSlot(slot time.Time) string { return slot.Format("2006-01-02 15:04") }
