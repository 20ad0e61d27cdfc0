//go:build e2e || race

package models

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
)

func TestRandomHistoriesLetOnlyTheRightPersonIn(t *testing.T) {
	for _, seed := range chooseSeeds(t) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			h := startHistory(t, seed)
			for range countSteps() {
				h.takeStep()
			}
			h.site.CheckTokensHaveProofs()
		})
	}
}

func chooseSeeds(t *testing.T) []uint64 { return site.ListSeeds(t, long.Times(defaultHistories, 12)) }

// countSteps gives a single seed the steps of a long run, so that it reaches a failure of either run.
func countSteps() int {
	if long.Run() || os.Getenv(site.SeedVariable) != "" {
		return 50
	}
	return 30
}

// The person whose history it is, and a colleague who has an app and does nothing.
const (
	person    = "ann"
	colleague = "bob"
)

// history is one person's account on a site of its own, with all that has happened to it.
type history struct {
	t      *testing.T
	random *rand.Rand
	site   *site.Site
	oracle *oracle

	artefacts          []*artefact
	colleagueApp       *credential
	typedCodes         []string       // of all apps
	wrongCodes         int            // since the last right one; see makeRoomForWrongCode
	actionCounts       map[string]int // by name
	stepCount          int
	waitingSignIn      *wire.SignIn // of the prompt that a device answers; see showSignInToDevice
	isSignInSurelyOpen bool
	lines              []string // for the report
}

func startHistory(t *testing.T, seed uint64) *history {
	h := &history{t: t, random: rand.New(rand.NewPCG(seed, 0)), actionCounts: map[string]int{}}
	t.Cleanup(func() {
		if t.Failed() || os.Getenv(site.SeedVariable) != "" {
			t.Logf("the history:\n%s\nTo run it alone: %s=%d go test -tags e2e ./appliance/tests/models -run RandomHistories",
				strings.Join(h.lines, "\n"), site.SeedVariable, seed)
		}
	})

	config := chooseConfig(seed)
	h.site = site.Start(t, config)
	h.site.StartAgent()
	h.oracle = &oracle{clock: h.site.Clock, config: config, foldNames: h.site.Policy.FoldNames}
	h.note("enrol_with_password %t, account_attribute %t, a filter with mail %t, fold_names %t, lower_case %t, in %s",
		config.EnrolWithPassword, !config.NoAccountAttribute, !config.FilterByUIDOnly,
		h.oracle.foldNames, config.LowerCase, config.Language)
	colleagueApp, _ := h.site.EnrolApp(h.site.Invite(colleague))
	h.colleagueApp = &credential{kind: wire.KindAuthenticator, app: colleagueApp}
	return h
}

// chooseConfig gives any eight seeds in a row all combinations of enrol_with_password, account_attribute and fold_names, and
// each language.
func chooseConfig(seed uint64) site.Config {
	return site.Config{
		People:             []string{person, colleague},
		EnrolWithPassword:  seed&1 != 0,
		NoAccountAttribute: seed&2 != 0,
		Policy: func(p *wire.Policy) {
			p.FoldNames, p.AllowRecovery, p.OfficerOrigins = seed&4 != 0, true, []string{deskOrigin}
		},
		FilterByUIDOnly: seed%3 != 1,
		PortalTables:    site.OrdinaryClientTables,
		LowerCase:       seed%5 < 2,
		Language:        site.Languages[(seed+seed/4)%4],
	}
}

// takeStep does one action, and then all checks.
func (h *history) takeStep() {
	h.stepCount++
	h.passNearDeadlines()
	a := h.chooseAction()
	h.actionCounts[a.name]++
	h.lines = append(h.lines, fmt.Sprintf("%2d. %s", h.stepCount, a.name))
	a.run(h)
	for _, check := range checks {
		check(h)
	}
}

// chooseAction prefers the actions that the history has had least often.
func (h *history) chooseAction() action {
	var chosen action
	var total float64
	for _, a := range actions {
		if !a.isPossible(h) {
			continue
		}
		weight := a.weight / float64(1+h.actionCounts[a.name])
		total += weight
		if h.random.Float64()*total < weight {
			chosen = a
		}
	}
	return chosen
}

// note adds a detail to the current step of the report.
func (h *history) note(format string, arguments ...any) {
	h.lines = append(h.lines, "      "+fmt.Sprintf(format, arguments...))
}

func (h *history) fail(format string, arguments ...any) {
	h.t.Helper()
	h.t.Fatalf("step %d: %s", h.stepCount, fmt.Sprintf(format, arguments...))
}

// outcome is what came of a try.
type outcome struct {
	opened bool
	answer fmt.Stringer // for the report
}

// compare ends the history if the product contradicts the oracle.
func (h *history) compare(subject string, want expectation, got outcome) {
	h.t.Helper()
	switch {
	case got.opened && want.verdict == mustRefuse:
		h.fail("%s is accepted, although %s. The answer is %v", subject, want.reason, got.answer)
	case !got.opened && want.verdict == mustOpen:
		h.fail("%s is refused, although it has to work. The answer is %v", subject, got.answer)
	}
}

func (h *history) isOneIn(n int) bool { return h.random.IntN(n) == 0 }

// pick returns a random element of a list that isn't empty.
func pick[T any](h *history, list []T) T { return list[h.random.IntN(len(list))] }
