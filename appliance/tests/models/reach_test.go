//go:build e2e && !race

package models

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// detourClient leads to "My account" and back.
const detourClient = "vault"

var (
	reachClients      = []string{site.ChatClient, detourClient}
	reachPages        = []string{site.ChatClient, detourClient, wire.MyAccount, site.OIDCClientID}
	reachApplications = append([]string{"vpn", "wifi", "plugin"}, reachPages...)
	reachFactors      = []string{wire.MethodOTP, wire.MethodBackupCode, wire.MethodPhone, wire.MethodPasskey}
)

// holding is a credential or a cookie that the person has. Which fields are set depends on its method.
type holding struct {
	method    string // as rules name it
	added     time.Time
	ceiling   []string // of a trusted browser: the methods that the person had earned then
	isSession bool
	hasEnded  bool

	app         *site.App
	backupCodes []string
	phone       string
	passkey     *passkeytest.Key
	appPassword string
	browser     *site.Browser
	device      *site.TrustedDevice // in browser
}

// reachHistory is a person who holds their password and at most one factor, and tries to get further.
type reachHistory struct {
	*history
	model     *reachOracle
	name      string
	held      []*holding
	textCount int // since the last wait
	tally     map[string]int
}

func TestRandomWaysReachNoMoreThanRulesAndDirectoryAllow(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{
		EnrolWithPassword: true,
		PortalKeys:        "change_expired_passwords = true",
		PortalTables: func(*rig.Directory) string {
			return site.RuledClientTable(detourClient, "trusted_browsers = true\nallow_my_account = true")
		},
	})
	s.Directory.AddGroup(visibleGroup, colleague)
	s.Directory.AddGroup(hiddenGroup, colleague)
	s.NameGroups(visibleGroup, hiddenGroup)
	s.Directory.HideMembers(hiddenGroup)

	tally := map[string]int{}
	for i := range long.Times(10, 100) {
		t.Run(fmt.Sprint("person", i), func(t *testing.T) {
			s.T = t
			random := rand.New(rand.NewPCG(chooseSeeds(t)[0], uint64(i)))
			h := &reachHistory{history: &history{t: t, site: s, random: random}, tally: tally}
			h.followPerson(i)
		})
		s.T = t
	}
	if t.Log(tally); len(tally) != 12 {
		t.Error("each of the six methods must have opened, and been refused")
	}
}

func (h *reachHistory) followPerson(number int) {
	h.t.Cleanup(func() {
		if h.t.Failed() {
			h.t.Logf("the history:\n%s", strings.Join(h.lines, "\n"))
		}
	})

	h.hirePerson(number)
	for h.stepCount = 1; h.stepCount <= 12; h.stepCount++ {
		h.takeRandomStep()
	}
	h.tryPasswordChange()
	h.tryExpiredPassword()
}

// hirePerson gives the factors out in turn. Every fifth person is a newcomer.
func (h *reachHistory) hirePerson(number int) {
	s := h.site
	h.name = fmt.Sprint("person", number)
	h.model = &reachOracle{clock: s.Clock, earned: map[string]time.Time{}}
	s.Directory.Add(h.name)
	for _, group := range []string{visibleGroup, hiddenGroup} {
		if h.isOneIn(2) {
			s.Directory.AddMember(group, h.name)
			h.model.groups = append(h.model.groups, group)
		}
	}
	h.note("is in %v", h.model.groups)

	if turn := number % 5; turn < len(reachFactors) {
		h.handOverFactor(reachFactors[turn])
	}
	h.drawRules()
}

// handOverFactor sets up an account. The person gets only one of its factors.
func (h *reachHistory) handOverFactor(method string) {
	s, k := h.site, &holding{method: method}
	s.SetRules()
	ownersApp, backupCodes := s.EnrolApp(s.InviteWithID(h.name))

	switch method {
	case wire.MethodOTP:
		k.app = ownersApp
	case wire.MethodBackupCode:
		k.backupCodes = backupCodes
	case wire.MethodPhone:
		k.phone = reachPhone
		s.SignInWithCode(h.name, ownersApp.NextCode()).AddPhone(k.phone)
	case wire.MethodPasskey:
		k.passkey = s.AddInvitedPasskey(h.name)
	}

	h.addHolding(k)
	h.waitDays(3)
}

func (h *reachHistory) addHolding(k *holding) {
	h.note("gets a %s", k.method)
	h.model.addHolding(k)
	h.held = append(h.held, k)
}

// waitDays adds an hour to each, so that no try falls on a deadline.
func (h *reachHistory) waitDays(days time.Duration) {
	h.note("waits for %d days", days)
	h.site.Clock.Advance(days * (site.Day + time.Hour))
	h.textCount = 0
}

// drawRules mostly leaves "My account" open from the office, so that the person can add credentials.
func (h *reachHistory) drawRules() {
	var denials, others []wire.Rule
	for _, application := range reachApplications {
		group := []string{pick(h.history, []string{visibleGroup, hiddenGroup})}
		denial := wire.Rule{Name: "closed-" + application, Applications: []string{application}, Deny: true}
		switch condition := h.random.IntN(4); {
		case condition == 0, application == wire.MyAccount:
			denial.ExceptNetworks = []string{officeNetwork}
		case condition == 1:
			denial.ExceptGroups = group
		default:
			denial.Groups = group
		}
		if h.isOneIn(3) || application == wire.MyAccount && h.isOneIn(2) {
			denials = append(denials, denial)
		}

		rule := wire.Rule{Name: "methods-" + application, Applications: []string{application}}
		if application != wire.MyAccount && !h.isOneIn(4) || h.isOneIn(6) {
			first := pick(h.history, reachFactors)
			more := site.Filter(reachFactors, func(method string) bool { return method != first && h.isOneIn(3) })
			rule.Methods = append(more, first, wire.MethodBrowser, wire.MethodAppPassword)
		}
		if rule.Methods == nil || h.isOneIn(3) {
			rule.RememberDays = new(1 + h.random.IntN(3))
		}
		others = append(others, rule)
	}

	h.model.rules = slices.Concat(denials, others)
	h.site.SetRules(h.model.rules...)
	text, _ := json.Marshal(h.model.rules)
	h.note("the rules are %s", text)
}

func (h *reachHistory) drawDestination(applications ...string) destination {
	return destination{pick(h.history, applications), pick(h.history, []string{officeAddress, officeAddress, outsideAddress})}
}

func (h *reachHistory) listFactors() []*holding {
	return site.Filter(h.held, func(k *holding) bool { return k.browser == nil && k.appPassword == "" && !k.isUsedUp() })
}

func (h *reachHistory) takeRandomStep() {
	if h.held == nil {
		h.enrolAsNewcomer()
		return
	}
	if h.textCount > site.SendsPerPhone/2 {
		h.waitDays(1)
	}

	signers := h.listFactors()
	switch event := h.random.IntN(14); {
	case event == 0:
		h.drawRules()
	case event == 1:
		h.waitDays(pick(h.history, []time.Duration{1, 3}))
	case event < 4 || signers == nil:
		h.endAllSessions()
	case event < 7:
		h.trustNewBrowser(pick(h.history, signers))
	default:
		h.addRandomCredential(pick(h.history, signers))
	}

	for range 2 {
		k := pick(h.history, h.held)
		h.tryHolding(k, h.drawDestination(k.listApplications()...))
	}
}

func (h *reachHistory) endAllSessions() {
	h.note("staff end all sessions")
	h.site.RequireDone(h.site.Frontend.EndSession(h.t.Context(), h.name, wire.AllSessions))

	for _, k := range h.held {
		if k.hasEnded = k.browser != nil && k.device == nil; k.hasEnded {
			h.tryHolding(k, destination{wire.MyAccount, officeAddress})
			h.tryHolding(k, destination{site.ChatClient, officeAddress})
		}
	}
	h.held = site.Filter(h.held, func(k *holding) bool { return !k.hasEnded })
}
