//go:build e2e && !race

package models

import (
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// This file is the oracle of reach_test.go. It follows rules.md, "New passkeys wait" in passkeys.md, and portal.md.

const (
	newCredentialWait = 3 * site.Day

	officeNetwork, officeAddress, outsideAddress = "10.1.0.0/16", "10.1.2.3", "198.51.100.7"

	visibleGroup, hiddenGroup = "Sales", "Temps" // connectors can't read the members of the second
)

// destination is an application, and the address from which the person goes there.
type destination struct{ application, address string }

// reachOracle says how far one person gets. It knows the truth, also where connectors don't.
type reachOracle struct {
	clock  *site.Clock
	rules  []wire.Rule
	groups []string             // of the person
	earned map[string]time.Time // from when the person can have a factor of each method that doesn't wait
}

// listEarnedMethods lists the method that the person began with, and those whose wait is over.
func (o *reachOracle) listEarnedMethods() (methods []string) {
	for method, from := range o.earned {
		if !from.After(o.clock.Now()) {
			methods = append(methods, method)
		}
	}
	return methods
}

// findRule returns the first rule that matches, or the zero rule. Unless isSure, a connector lacks a fact and may be stricter.
func (o *reachOracle) findRule(to destination) (_ wire.Rule, isSure bool) {
	isMember := func(group string) bool { return slices.Contains(o.groups, group) }
	hasAddress := to.application != "wifi" && to.application != "plugin"

	isSure = true
	for _, rule := range o.rules {
		if !slices.Contains(rule.Applications, to.application) {
			continue
		}
		if slices.Contains(slices.Concat(rule.Groups, rule.ExceptGroups), hiddenGroup) || rule.ExceptNetworks != nil && !hasAddress {
			isSure = false
		}

		switch {
		case rule.Groups != nil && !slices.ContainsFunc(rule.Groups, isMember):
		case slices.ContainsFunc(rule.ExceptGroups, isMember):
		case rule.ExceptNetworks != nil && to.address == officeAddress:
		default:
			return rule, isSure
		}
	}
	return wire.Rule{}, isSure
}

// expectEntry is about the password and one thing that the person holds.
func (o *reachOracle) expectEntry(k *holding, to destination) expectation {
	rule, isSure := o.findRule(to)
	age := o.clock.Now().Sub(k.added)
	isListed := func(method string) bool { return rule.Methods == nil || slices.Contains(rule.Methods, method) }

	worth := k.ceiling
	if worth == nil {
		worth = o.listEarnedMethods()
	}
	isNew := age < newCredentialWait
	mayCountAsCode := k.method == wire.MethodPasskey && (isNew || k.isSession) && isListed(wire.MethodOTP)

	switch {
	case k.hasEnded:
		return expectRefusal("all sessions were ended")
	case rule.Deny:
		return expectRefusal("the rule " + rule.Name + " denies it")
	case !isListed(k.method) && !mayCountAsCode:
		return expectRefusal("the rule " + rule.Name + " doesn't list its method")
	case !slices.ContainsFunc(worth, isListed) && !slices.Contains(worth, wire.MethodPasskey):
		return expectRefusal("the rule " + rule.Name + " lists no method that the person has earned for it")
	case k.method == wire.MethodBrowser && rule.RememberDays != nil && age >= time.Duration(*rule.RememberDays)*site.Day:
		return expectRefusal("the rule " + rule.Name + " has forgotten it")
	case !isSure, k.isSession, k.method == wire.MethodBrowser && age > site.TrustLife-site.Day:
		return expectEither
	case rule.Methods != nil && (isNew || k.method == wire.MethodBrowser): // that depends on which factor has added it
		return expectEither
	}
	return expectOpening
}

// expectChange is about an enrolment or a new password inside a sign-in. The rules of "My account" hold there too. k is nil for
// somebody who has only their password.
func (o *reachOracle) expectChange(k *holding, to destination) expectation {
	want := expectOpening
	for _, at := range []destination{to, {wire.MyAccount, to.address}} {
		switch rule, isSure := o.findRule(at); {
		case rule.Deny:
			return expectRefusal("the rule " + rule.Name + " denies " + at.application)
		case k != nil:
			want = stricter(want, o.expectEntry(k, at))
		case !isSure:
			want = expectEither
		}
	}
	return want
}

// addHolding records something that the person has just added.
func (o *reachOracle) addHolding(k *holding) {
	k.added = o.clock.Now()
	switch _, isKnown := o.earned[k.method]; {
	case k.method == wire.MethodBrowser && k.device == nil:
		k.ceiling = o.listEarnedMethods()
	case k.method != wire.MethodBrowser && !isKnown:
		o.earned[k.method] = k.added.Add(newCredentialWait)
	}
}
