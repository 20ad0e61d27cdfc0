//go:build e2e && !race

package models

import (
	"net/netip"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// This file adds the policy's settings and waits to rules_test.go, and compares its sign-ins with what plan, check and
// the enrolment pages predict.

// ruledPlan is what plan has learnt before the present settings were in force.
type ruledPlan struct {
	survey   connect.Survey
	cohorts  []*connect.Cohort
	accounts []connect.AccountKind
}

// hirePeopleWithLimitedFactors adds those whose credentials wait, or meet only some policies.
func (h *ruledHistory) hirePeopleWithLimitedFactors() {
	s, newApp, newPasskey := h.site, h.hire(), h.hire()
	h.people = append(h.people, newApp, newPasskey)

	var backupCodes []string
	newApp.passkey, backupCodes = s.EnrolPasskey(s.Invite(newApp.name))
	qrCode := s.SignInWithCode(newApp.name, backupCodes[0]).ChangeAccount(site.Fields{"do": "add-app"})
	newApp.app, newApp.addedWith = qrCode.ScanSeed(), map[string]string{wire.MethodOTP: wire.MethodBackupCode}
	qrCode.EnterFirstCode(newApp.app)
	newApp.passkey.Flags = passkeytest.Present
	s.SignInWithPasskey(newApp.name, newApp.passkey)

	newPasskey.app, _ = s.EnrolApp(s.Invite(newPasskey.name))
	newPasskey.passkey = s.SignInWithCode(newPasskey.name, newPasskey.app.NextCode()).AddPasskey()
	newPasskey.addedWith = map[string]string{wire.MethodPasskey: wire.MethodOTP}
	newPasskey.passkey.Flags |= passkeytest.Eligible
	s.SignInWithPasskey(newPasskey.name, newPasskey.passkey)
}

// planAndDrawSettings asks the servers as plan does, and then tightens the policy at random.
func (h *ruledHistory) planAndDrawSettings() {
	s, ctx := h.site, h.t.Context()
	list, err := (&access.Gate{Cluster: s.Frontend}).FetchRules(ctx)
	rig.Check(h.t, err)
	h.plan = ruledPlan{survey: connect.Survey{Rules: *list}}
	for _, text := range ruledAddresses {
		h.plan.survey.Addresses = append(h.plan.survey.Addresses, access.ParseAddress(text))
	}

	for _, k := range []connect.Connector{connect.RADIUS, connect.Portal} {
		cohorts, err := k.TakeSurvey(ctx, s.FindConfig(k), h.plan.survey)
		rig.Check(h.t, err)
		h.plan.cohorts = append(h.plan.cohorts, cohorts...)
	}
	h.plan.accounts, err = connect.SurveyAccounts(ctx, s.Frontend)
	rig.Check(h.t, err)

	if h.isOneIn(2) {
		return
	}
	s.ChangePolicy(func(p *wire.Policy) {
		p.PasskeyRequired, p.PasskeyUserVerification, p.PasskeyDeviceBound = h.isOneIn(2), h.isOneIn(2), h.isOneIn(2)
	})
	for _, p := range h.people {
		p.session = nil // which a stricter policy may end
	}
}

// isAllowedBySettings is the oracle of the policy's settings. It follows passkeys.md.
func (h *ruledHistory) isAllowedBySettings(c ruledCase) bool {
	policy, key := h.site.Policy, c.who.passkey
	hasPasskey := key != nil && !(policy.PasskeyDeviceBound && key.Flags&passkeytest.Eligible != 0)
	if c.method == wire.MethodPasskey {
		return hasPasskey && (!policy.PasskeyUserVerification || key.Flags&passkeytest.Verified != 0)
	}
	return !policy.PasskeyRequired || c.application == wire.MyAccount && !hasPasskey
}

// compareForecasts fails if plan, check or an enrolment page contradicts the outcome of a sign-in.
func (h *ruledHistory) compareForecasts(c ruledCase, opened bool) {
	fail := func(who string, says any) {
		h.t.Fatalf("%+v of %+v opens: %t, but %s says %+v. The policy: %+v", c, *c.who, opened, who, says, h.site.Policy)
	}

	planned := h.findPlannedCase(c)
	if forecast := planned.Forecast(); slices.Contains(forecast.Methods, c.method) != opened {
		fail("plan", forecast)
	}
	closures := access.ListClosures(&h.plan.survey.Rules, planned.Policy, []access.Application{planned.Application})
	if opened && closures != nil {
		fail("check", closures)
	}
	if !c.isRADIUS() || c.method != wire.MethodOTP {
		return
	}

	client := radius.Client{Service: c.application, Accepts: []radius.Form{radius.Code}}
	gateway := access.Gateway{Application: connect.DescribeGateway(client, true)}
	gateway.Inputs = []access.Input{access.InputCode}
	gateway.IgnoresAddress = c.application == "wifi"
	outlook := (&access.Gate{Cluster: h.site.Frontend}).ReadOutlook(h.t.Context(), []access.Gateway{gateway}, c.who.name)
	wait := slices.IndexFunc(outlook.Waits, func(w access.Wait) bool { return w.Application == c.application })

	afterWait := c
	afterWait.who = new(*c.who)
	afterWait.who.addedWith = nil
	isDiscouraged := len(outlook.Gateways) == 0 || wait >= 0 && outlook.Waits[wait].IsCertain
	if opened && isDiscouraged || !opened && h.expectEntry(afterWait) && wait < 0 {
		fail("the enrolment page", outlook)
	}
}

// findPlannedCase returns a case without an application if the survey hasn't admitted the person.
func (h *ruledHistory) findPlannedCase(c ruledCase) (planned access.Case) {
	var account connect.AccountKind
	for _, kind := range h.plan.accounts {
		if _, has := kind.WaiverIDs[c.who.name]; has {
			account = kind
		}
	}
	isListed := slices.Contains(h.site.Policy.EnrolAccounts, account.WaiverIDs[c.who.name])

	address, _ := netip.ParseAddr(c.address)
	for _, cohort := range h.plan.cohorts {
		for _, admission := range cohort.Admissions {
			isThere := admission.Application.Name == c.application && slices.Contains(admission.Addresses, address)
			if isThere && slices.Contains(cohort.Logins, c.who.name) {
				planned = admission.DescribeCase(&h.plan.survey.Rules, isListed)
			}
		}
	}

	planned.Policy, planned.Account = access.DescribeDraft(h.site.Policy, true), account.Summary
	return planned
}
