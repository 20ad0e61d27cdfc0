//go:build e2e && !race

package company

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/tests/long"
)

var pairSeed = flag.Uint64("pairs.seed", 1, "the seed of the random company files")

// history takes a site from one random file to the next.
type history struct {
	*site
	random     *rand.Rand
	old, next  companyFile
	isInOffice bool // where people try from
	checks     int
}

func TestApplyAdmitsOnlyWhomTheOldOrTheNewFileAdmits(t *testing.T) {
	h := &history{old: newGuardedFile(), random: rand.New(rand.NewPCG(*pairSeed, 0))}
	h.site = startSite(t, h.old, "")
	pairs := 25
	if long.Run() {
		pairs = 200
	}

	for pair := range pairs {
		h.next, h.isInOffice = h.drawFile(), h.random.IntN(3) == 0
		if pair%4 == 3 {
			h.limitAdmission(portalPart, 20)
		}
		h.applyWithStops(h.next)
		if h.random.IntN(5) == 0 && h.isProposalOpen() { // it was a mistake
			h.old, h.next = h.next, h.old
			h.applyWithStops(h.next)
		}

		for h.approveAll() > 0 {
			h.checkNobodyElseGetsIn("the approval")
			h.applyWithStops(h.next)
		}
		h.checkFileHolds()
		h.requireEndDates()
		h.old = h.next
	}
	t.Logf("%d pairs, checked at %d moments", pairs, h.checks)
}

func pickOne[T any](h *history, items ...T) T { return items[h.random.IntN(len(items))] }

func (h *history) drawGroups() []string {
	return pickOne(h, nil, nil, []string{"Admins"}, []string{"Staff"}, []string{"Lab"}, []string{"Admins", "Lab"})
}

// drawFile keeps about half of the old file.
func (h *history) drawFile() companyFile {
	f := companyFile{
		Applications:  maps.Clone(h.old.Applications),
		RADIUSServers: pickOne(h, []string{"a"}, []string{"a", "b"}, []string{"b"}),
		Accounts:      pickOne(h, h.old.Accounts, "All", "All", "All", "Staff", "Lab"),
		Filtered:      pickOne(h, "", "", "", "", "ben"),
	}
	for _, name := range slices.Concat(gatewayNames, clientNames) {
		switch h.random.IntN(4) {
		case 0:
			delete(f.Applications, name)
		case 1, 2:
			f.Applications[name] = h.drawGroups()
		}
	}

	f.Rules = slices.DeleteFunc(slices.Clone(h.old.Rules), func(wire.Rule) bool { return h.random.IntN(3) > 0 })
	for range h.random.IntN(4) {
		rule := pickOne(h, wire.Rule{Deny: true}, wire.Rule{Deny: true}, wire.Rule{Deny: true, ReportOnly: true},
			wire.Rule{Methods: []string{"passkey"}}, wire.Rule{Methods: []string{"otp"}})
		rule.Name, rule.ExceptNetworks = fmt.Sprint("r", h.random.Uint32()), pickOne(h, nil, nil, []string{office})
		*pickOne(h, &rule.Groups, &rule.ExceptGroups) = h.drawGroups()
		if name := pickOne(h, append(sortedKeys(f.Applications), "")...); name != "" {
			rule.Applications = []string{name}
		}
		f.Rules = slices.Insert(f.Rules, h.random.IntN(len(f.Rules)+1), rule)
	}
	for _, idle := range slices.Backward(access.ListIdleRules(f.Rules)) { // apply would refuse them
		f.Rules = slices.Delete(f.Rules, idle.Index, idle.Index+1)
	}
	return f
}

// applyWithStops checks access after each step that changes something. Apply is also ended after some of them, or
// before a restart, and some restarts fail. Then it runs again, as its operator would.
func (h *history) applyWithStops(f companyFile) {
	defer h.clearFaults()
	faults := 2
	drawFault := func(odds int, err error) error {
		if faults == 0 || h.random.IntN(odds) > 0 {
			return nil
		}
		faults--
		return err
	}
	h.beforeRestart = func() error {
		return drawFault(5, pickOne(h, errStopped, errors.New("it fails: "+errStopped.Error())))
	}
	h.afterStep = func(at server, q *request) error {
		if slices.Contains([]step{stepInspect, stepTry, stepLookUp, stepReveal}, q.Step) {
			return nil
		}
		if h.random.IntN(3) == 0 {
			h.synchronise()
		}
		h.checkNobodyElseGetsIn(fmt.Sprintf("%s of %s on %s", q.Step, q.Connector, at))
		return drawFault(10, errStopped)
	}

	h.runUntilDone(f)
}

// runUntilDone follows apply's advice: it suspends a server that has left the file, and opens one that is back in it.
func (h *history) runUntilDone(f companyFile) {
	a := Apply{AllowPause: true}
	if gateways, _ := f.listClients(); gateways != nil {
		for _, name := range f.RADIUSServers {
			a.Open = append(a.Open, "radius-"+name)
		}
	}

	for {
		_, printed, err := h.runAs("alice", f, a)
		if strings.Contains(printed, "radius-b. Stop its service") {
			h.checkNobodyElseGetsIn("the suspension of b")
			h.scrapServerB()
		}

		switch {
		case err == nil:
			return
		case strings.Contains(err.Error(), "add --open radius-b"):
			h.scrapServerB()
		case !strings.Contains(err.Error(), errStopped.Error()):
			h.t.Fatalf("%v\n%s\n%s", err, printed, h.describePair())
		}
	}
}

// scrapServerB does what its operator has to, once the file no longer leads apply there.
func (h *history) scrapServerB() {
	h.suspendClient("verifier/radius-b")
	_, err := h.runUnit("b", &request{Connector: radiusPart.Name}, "disable")
	if err := errors.Join(err, os.RemoveAll(h.pathOf("b", ""))); err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) isProposalOpen() bool {
	all, err := h.operators["bob"].Cluster.GetProposals(h.t.Context())
	return err == nil && slices.ContainsFunc(all.Proposals, func(p wire.Proposal) bool { return isOpen(&p) })
}

func (h *history) listAttempts() (all []attempt) {
	for _, person := range people {
		for _, application := range slices.Concat(gatewayNames, clientNames, []string{wire.MyAccount}) {
			all = append(all, attempt{person: person, application: application, isInOffice: h.isInOffice})
		}
	}
	return all
}

func (h *history) describePair() string {
	return "old: " + formatValue(h.old) + "\nnew: " + formatValue(h.next)
}

func (h *history) checkNobodyElseGetsIn(moment string) {
	h.checks++
	for _, a := range h.listAttempts() {
		if !h.old.allows(a) && !h.next.allows(a) && h.getsIn(a) {
			h.t.Fatalf("after %s, %+v gets in, which neither file allows\n%s", moment, a, h.describePair())
		}
	}
}

// checkFileHolds comes at the end: nobody is locked out, and nothing of the old file is left.
func (h *history) checkFileHolds() {
	h.synchronise()
	h.checkNobodyElseGetsIn("the synchronisation")
	result, printed, err := h.runAs("alice", h.next, Apply{IsDryRun: true})
	if err != nil || len(result.Changes) > 0 {
		h.t.Fatalf("the last plan: %v\n%s\n%s", err, printed, h.describePair())
	}

	for _, a := range h.listAttempts() {
		if got := h.getsIn(a); got != h.next.allows(a) {
			h.t.Fatalf("at the end, %+v gets in: %t\n%s", a, got, h.describePair())
		}
		_, isListed := h.next.Applications[a.application]
		if _, err := os.Stat(h.pathOf("a", a.application+".secret")); err == nil && !isListed {
			h.t.Fatalf("the secret of %s is left\n%s", a.application, h.describePair())
		}
	}

	gateways, _ := h.next.listClients()
	isBInFile := gateways != nil && slices.Contains(h.next.RADIUSServers, "b")
	if _, err := os.Stat(h.pathOf("b", "")); err == nil && !isBInFile {
		h.scrapServerB()
	}
}
