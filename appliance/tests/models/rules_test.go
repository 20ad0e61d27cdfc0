//go:build e2e && !race

package models

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

var (
	ruledApplications = []string{"vpn", "wifi", wire.MyAccount, site.OIDCClientID, site.ChatClient, site.TicketsClient}
	ruledGroups       = []string{"Sales", "Admins", "Staff"} // Sales is in Staff
	ruledNetworks     = []string{"10.1.0.0/16", "10.0.0.0/8", "2001:db8::/32"}
	ruledAddresses    = []string{"10.1.2.3", "10.2.0.1", "2001:db8::7", "198.51.100.7", ""}
)

// ruledPerson is what the oracle knows of somebody.
type ruledPerson struct {
	name                  string
	app                   *site.App
	passkey               *passkeytest.Key
	groups                map[string]bool // their own
	isListed, isSuspended bool
	wasReset              bool
	addedWith             map[string]string // by the method of a credential that waits

	session       *site.Browser // with single sign-on; nil: they have none
	sessionMethod string
}

// ruledCase is one sign-in with the right password.
type ruledCase struct {
	who                          *ruledPerson
	application, address, method string
}

func (c ruledCase) isRADIUS() bool { return c.application == "vpn" || c.application == "wifi" }

func (c ruledCase) isOrdinary() bool {
	return c.application == site.ChatClient || c.application == site.TicketsClient
}

// ruledHistory changes the rules, the groups and the waiver of a company at random.
type ruledHistory struct {
	*history
	people         []*ruledPerson // the third and the fourth are newcomers
	radius, portal *connect.Explainer
	plan           ruledPlan
}

func TestRandomRulesAgreeWithTheOracleAndWithExplain(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	h := &ruledHistory{
		history: &history{t: t, site: s, random: rand.New(rand.NewPCG(chooseSeeds(t)[0], 0))},
		radius:  s.OpenExplainer(connect.RADIUS), portal: s.OpenExplainer(connect.Portal),
	}
	for _, group := range ruledGroups {
		s.Directory.AddGroup(group)
	}
	s.Directory.AddMember("Staff", "Sales")
	s.NameGroups(ruledGroups...)
	h.people = []*ruledPerson{h.hire(), h.hire(), h.hire(), h.hire()}
	for _, p := range h.people[:2] {
		p.app, _ = s.EnrolApp(s.Invite(p.name))
	}
	h.people[1].passkey = s.AddInvitedPasskey(h.people[1].name)
	h.hirePeopleWithLimitedFactors()

	tally := map[string]int{}
	for i := range long.Times(300, 1000) {
		if i%10 == 0 {
			s.Policy.PasskeyRequired, s.Policy.PasskeyUserVerification, s.Policy.PasskeyDeviceBound = false, false, false
			h.drawRules()
			h.changeCompany()
			h.planAndDrawSettings()
		}
		c := h.drawCase()
		want, explained, got := h.expectEntry(c), h.explain(c), h.signIn(c)
		if got != want || explained != want {
			t.Fatalf("case %d: %+v of %+v opens: %t, explain says %t, and the oracle %t. The policy: %+v",
				i, c, *c.who, got, explained, want, s.Policy)
		}
		h.compareForecasts(c, got)
		tally[fmt.Sprint(c.method, " ", got)]++
		h.trySession(c)
	}
	if t.Log(tally); len(tally) != 6 {
		t.Error("each method must have opened, and been refused")
	}
}

func (h *ruledHistory) hire() *ruledPerson {
	h.stepCount++
	p := &ruledPerson{name: fmt.Sprint("person", h.stepCount), groups: map[string]bool{}}
	h.site.Directory.Add(p.name)
	h.site.InviteWithID(p.name)
	return p
}

// drawSome returns nil but for one time in so many.
func (h *ruledHistory) drawSome(oneIn int, all ...string) []string {
	if !h.isOneIn(oneIn) {
		return nil
	}
	return site.Filter(all, func(string) bool { return h.isOneIn(2) })
}

func (h *ruledHistory) drawRules() {
	var rules []wire.Rule
	for i := range h.random.IntN(6) {
		rule := wire.Rule{
			Name: fmt.Sprint("rule-", i), Applications: h.drawSome(2, ruledApplications...),
			Groups: h.drawSome(2, ruledGroups...), ExceptGroups: h.drawSome(4, ruledGroups...),
			Networks: h.drawSome(3, ruledNetworks...), ExceptNetworks: h.drawSome(4, ruledNetworks...),
			Deny: h.isOneIn(3), ReportOnly: h.isOneIn(6),
		}
		if !rule.Deny {
			rule.Methods = h.drawSome(1, wire.MethodOTP, wire.MethodPasskey, wire.MethodBackupCode)
		}
		rules = append(rules, rule)
	}
	h.site.SetRules(rules...)
}

func (h *ruledHistory) changeCompany() {
	s, p, group := h.site, pick(h.history, h.people), pick(h.history, ruledGroups)
	if p.groups[group] = !p.groups[group]; p.groups[group] {
		s.Directory.AddMember(group, p.name)
	} else {
		s.Directory.RemoveMember(group, p.name)
	}
	for _, p := range site.Filter(h.people, func(p *ruledPerson) bool { return p.isSuspended }) {
		s.ResumeAccount(p.name)
		p.isSuspended = false
	}
	place := 2 + h.random.IntN(2)
	switch newcomer, event := h.people[place], h.random.IntN(12); {
	case event < 3:
		h.people[place] = h.hire()
	case event == 3:
		s.SuspendAccount(p.name)
		p.isSuspended, p.session = true, nil
	case event == 4:
		s.ChangePolicy(func(p *wire.Policy) { p.EnrolUntil = time.Time{} })
	case event == 5 && newcomer.app == nil:
		s.ResetAccount(newcomer.name)
		newcomer.wasReset = true
	case event == 6 && newcomer.app == nil:
		newcomer.app, _ = s.EnrolApp(s.Invite(newcomer.name))
	default:
		s.WaiveAll(append(h.drawSome(1, "vpn", "wifi", site.TicketsClient, site.OIDCClientID), site.ChatClient)...)
		for _, p := range h.people {
			p.isListed = true
		}
	}
}

func (h *ruledHistory) drawCase() ruledCase {
	c := ruledCase{pick(h.history, h.people), pick(h.history, ruledApplications), pick(h.history, ruledAddresses), wire.MethodOTP}
	switch {
	case c.who.app == nil || h.isOneIn(10) && c.application != "wifi":
		c.method = wire.Waived
	case c.who.passkey != nil && !c.isRADIUS() && h.isOneIn(2):
		c.method = wire.MethodPasskey
	}
	return c
}

// expectEntry is the oracle. It follows rules.md.
func (h *ruledHistory) expectEntry(c ruledCase) bool {
	p, policy := c.who, h.site.Policy
	isWaived := p.isListed && p.app == nil && !p.wasReset && !policy.EnrolUntil.IsZero() &&
		slices.Contains(policy.EnrolApplications, c.application) && (c.isRADIUS() || c.isOrdinary())
	if p.isSuspended || c.method == wire.Waived && !isWaived || !h.isAllowedBySettings(c) {
		return false
	}
	isIn := func(group string) bool { return p.groups[group] || group == "Staff" && p.groups["Sales"] }
	isFrom := func(network string) bool {
		return netip.MustParsePrefix(network).Contains(netip.MustParseAddr(c.address))
	}
	isAddressKnown := c.address != "" && c.application != "wifi"
	for _, rule := range policy.Rules {
		switch {
		case rule.ReportOnly, rule.Applications != nil && !slices.Contains(rule.Applications, c.application):
		case rule.Groups != nil && !slices.ContainsFunc(rule.Groups, isIn), slices.ContainsFunc(rule.ExceptGroups, isIn):
		case isAddressKnown && (rule.Networks != nil && !slices.ContainsFunc(rule.Networks, isFrom) || slices.ContainsFunc(rule.ExceptNetworks, isFrom)):
		case rule.Deny, rule.Methods != nil && !slices.Contains(rule.Methods, c.method):
			return false
		case rule.Methods != nil && p.addedWith[c.method] != "" && !slices.Contains(rule.Methods, p.addedWith[c.method]):
			return false
		case isAddressKnown || rule.Networks == nil && rule.ExceptNetworks == nil:
			return true
		}
	}
	return true
}

func (h *ruledHistory) explain(c ruledCase) bool {
	explainer := h.portal
	if c.isRADIUS() {
		explainer = h.radius
	}
	address, _ := netip.ParseAddr(c.address)
	e, err := explainer.Explain(h.t.Context(), connect.Question{Name: c.who.name, Application: c.application, Address: address})
	rig.Check(h.t, err)
	return e.GetsIn && slices.Contains(e.Methods, c.method)
}

func (h *ruledHistory) signIn(c ruledCase) bool {
	name := pick(h.history, []string{c.who.name, strings.ToUpper(c.who.name), c.who.name + "@mail.example"})
	if !c.isRADIUS() {
		return h.signInAtPortal(c, name)
	}
	request := site.RADIUSRequest{Gateway: site.VPNGateway, Name: name, Typed: rig.Password, Address: c.address}
	if c.application == "wifi" {
		if request.Gateway = site.WiFiGateway; c.method == wire.MethodOTP {
			request.Typed += "," + c.who.app.NextCode()
		}
	}
	reply := h.site.AskRADIUS(request)
	if reply.IsChallenge() && c.method == wire.MethodOTP {
		reply = reply.EnterCode(c.who.app.NextCode())
	}
	return reply.IsAccept()
}

func (h *ruledHistory) signInAtPortal(c ruledCase, name string) bool {
	var p *site.Page
	b := h.site.NewBrowser()
	switch b.Address = c.address; c.application {
	case wire.MyAccount:
		p = b.EnterPassword(name)
	case site.OIDCClientID:
		p = b.OpenPrompt(name)
	default:
		p = b.Authorise(c.application).EnterSSOPassword(name)
	}
	switch {
	case p.HasForm("/waiver", site.EnrolLater):
		p = p.Submit("/waiver", site.EnrolLater)
	case c.method == wire.MethodPasskey && p.HasForm("/step/passkey", nil):
		p = p.UsePasskey(c.who.passkey)
	case c.method == wire.MethodOTP && p.HasForm("/step/code", nil): // also into the field for backup codes
		p = p.EnterCode(c.who.app.NextCode())
	}
	if p.Status >= http.StatusTooManyRequests {
		h.t.Fatalf("the portal doesn't decide %+v: %v", c, p)
	}
	opens := p.Name() == "account" || p.ReadRedirect().Has("code")
	if opens && c.application != wire.MyAccount && !p.GivesToken(c.application) {
		h.t.Fatalf("the code of %+v gives no token", c)
	}
	if opens && c.isOrdinary() && c.who.addedWith == nil {
		c.who.session, c.who.sessionMethod = b, c.method
	}
	return opens
}

// trySession takes a browser that has signed in under other rules to the case's application and address.
func (h *ruledHistory) trySession(c ruledCase) {
	b := c.who.session
	if b == nil || !c.isOrdinary() {
		return
	}
	b.Address, c.method = c.address, c.who.sessionMethod
	want := c.method != wire.Waived && h.expectEntry(c)
	if p := b.Authorise(c.application, site.Fields{"prompt": "none"}); p.ReadRedirect().Has("code") != want {
		h.t.Fatalf("the session for %+v gets %v under %+v", c, p.ReadRedirect(), h.site.Policy.Rules)
	}
}
