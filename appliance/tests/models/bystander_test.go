//go:build e2e && !race

package models

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

const (
	// bystanderStart is the first day of each history. It is earlier than the times of files, which aren't shifted.
	bystanderStart = "2022-03-07T08:00:00Z"
	// eventVariable narrows a history to the events and exceptions whose names contain its value.
	eventVariable = "STRONGROOM_EVENT"
	// sambaVariable has rig.StartCompany run Samba, and names the folder for its domain.
	sambaVariable = "STRONGROOM_SAMBA"
)

// TestBystandersSignInDespiteDirectoryChangesAndOutages checks that no routine event locks out an uninvolved user, or
// lets a denied one in. Each history has all events in a random order, and then all lockoutExceptions.
//
// The word "Directory" in its name has `make interop` repeat it with Samba, where an empty group looks like one with
// hidden members.
func TestBystandersSignInDespiteDirectoryChangesAndOutages(t *testing.T) {
	t.Parallel()
	inputs.AddFiles(alertsFile)
	for _, seed := range site.ListSeeds(t, long.Times(1, 8)) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { // SoftHSM takes no "=" in a path
			t.Parallel()
			rig.RunAt(t, bystanderStart, func() { startBystanderHistory(t, seed).runEvents() })
		})
	}
}

// bystanderHistory is a company's installation, its users, and all that has happened around them.
type bystanderHistory struct {
	*history
	*deployment

	users     []*user
	nameCount int
	isSMSDown bool
}

func startBystanderHistory(t *testing.T, seed uint64) *bystanderHistory {
	h := &bystanderHistory{history: &history{t: t, random: rand.New(rand.NewPCG(seed, 0))}}
	t.Cleanup(func() {
		if t.Failed() || os.Getenv(site.SeedVariable) != "" {
			t.Logf("the history of %s=%d:\n%s", site.SeedVariable, seed, strings.Join(h.lines, "\n"))
		}
	})

	h.deployment = startDeployment(t)
	h.site = h.Site
	h.hireFirstUsers()
	h.checkSignIns()
	return h
}

func (h *bystanderHistory) runEvents() {
	events := slices.Concat(directoryEvents, routineEvents)
	h.random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })

	for _, event := range events {
		h.runStep(event.name, func() {
			event.run(h)
			h.checkSignIns()
		})
	}
	for _, exception := range lockoutExceptions {
		h.runStep("exception: "+exception.name, func() { h.checkException(exception) })
	}
}

func (h *bystanderHistory) runStep(name string, run func()) {
	if !strings.Contains(name, os.Getenv(eventVariable)) {
		return
	}

	h.stepCount++
	h.lines = append(h.lines, fmt.Sprintf("%2d. %s: %s", h.stepCount, time.Now().UTC().Format(time.DateTime), name))
	began := time.Now()
	h.advanceClocks(time.Hour) // so that nobody reaches the hourly limit for SMS
	run()
	h.note("took %v", time.Since(began).Round(time.Millisecond))
}

// makeName returns a name that nothing has had.
func (h *bystanderHistory) makeName(prefix string) string {
	h.nameCount++
	return fmt.Sprint(prefix, h.nameCount)
}
