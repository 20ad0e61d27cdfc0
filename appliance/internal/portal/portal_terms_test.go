package portal

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/appliance/internal/portal/oidc"
)

// termsCase is a step, and all that its purpose says about it.
type termsCase struct {
	purpose, carry string
	want           terms
}

func listTermsCases() map[string]termsCase {
	named := oidc.Request{Client: "vpn", State: "s", Nonce: "n", Challenge: "c", Person: oidc.Person{Proof: "p"}}
	ordinary := oidc.Request{Client: "wiki", AskPassword: true}
	inSession := oidc.Request{Client: "wiki", AskPassword: true, Session: oidc.Session{ID: "i"}}
	removed := oidc.Request{Client: "removed"}
	carry := func(q oidc.Request) string { return newPromptStep(q).Carry }

	return map[string]termsCase{
		"My account": {"account", "do=add-app", terms{
			followsPassword: true, takesCodeForFirstPasskey: true,
			opens: sessionWish{account: true, servesDetour: true},
			page:  pageTerms{addsFactors: true, endsAtHome: true},
		}},
		"a client that names the user, with allow_my_account": {"prompt", carry(named), terms{
			client: "vpn", ifNotAdmitted: "not admitted",
			rechecksRules: true, isNamedByClient: true, followsPassword: true, canReopen: true,
			opens: sessionWish{tokensFor: &named}, identity: requestIdentity{"vpn", "p", "s", "n", "c", ""},
			page: pageTerms{offersDetour: true, endsAtApplication: true},
		}},
		"a client that is no longer configured": {"prompt", carry(removed), terms{
			client: "removed", ifNotAdmitted: "not admitted",
			rechecksRules: true, isNamedByClient: true, followsPassword: true, canReopen: true,
			opens: sessionWish{tokensFor: &removed}, identity: requestIdentity{"removed"},
			page: pageTerms{endsAtApplication: true},
		}},
		"single sign-on after the password": {"prompt", carry(ordinary), terms{
			client: "wiki", ifNotAdmitted: "not admitted",
			rechecksRules: true, isNamedByClient: true, followsPassword: true,
			opens: sessionWish{tokensFor: &ordinary}, identity: requestIdentity{"wiki"},
			page: pageTerms{endsAtApplication: true},
		}},
		"a further proof in single sign-on": {"prompt", carry(inSession), terms{
			client: "wiki", ifNotAdmitted: "not admitted",
			rechecksRules: true, isNamedByClient: true,
			opens: sessionWish{tokensFor: &inSession}, identity: requestIdentity{"wiki", "", "", "", "", "i"},
			page: pageTerms{endsAtApplication: true},
		}},
		"an expired password on My account": {"password renewal", "", terms{
			changesAccount: true, followsPassword: true,
			opens: sessionWish{account: true},
			page:  pageTerms{whyFactor: "new-password.needs-factor"},
		}},
		"an expired password at an application": {"password renewal", carry(ordinary), terms{
			client: "wiki", loggedAs: "Wiki", ifNotAdmitted: "not admitted",
			changesAccount: true, followsPassword: true,
			opens: sessionWish{tokensFor: &ordinary}, identity: requestIdentity{"wiki"},
			page: pageTerms{whyFactor: "new-password.needs-factor"},
		}},
		"the first proof of a passkey": {"first-key", "", terms{
			skipsRules: true,
			opens:      sessionWish{accountIfSignedIn: true, servesDetour: true},
			page:       pageTerms{title: "step.title.first-key", lead: "step.first-key", hidesLostWay: true},
		}},
		"a passkey after an app": {"next-key", `{"Response":"r"}`, terms{skipsRules: true}},

		"the way back to an untried passkey": {"untried-key", "", terms{}},
		"the way back from the rules":        {"not admitted", carry(named), terms{}},
		"the way back from a bad request":    {"bad request", carry(named), terms{}},
	}
}

// One wrong term drops a check, so each is pinned for each purpose.
func TestPurposesHaveTheirTerms(t *testing.T) {
	registered := newFlowsWithRoutes(t).secondFactor.purposes
	for name, c := range listTermsCases() {
		got := registered.findTerms(stepRequest{For: c.purpose, Carry: c.carry})
		if diff := cmp.Diff(c.want, got, cmp.AllowUnexported(terms{}, pageTerms{}, sessionWish{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestEachPurposeHasItsTermsPinned(t *testing.T) {
	pinned := map[string]bool{}
	for _, c := range listTermsCases() {
		pinned[c.purpose] = true
	}

	registered := newFlowsWithRoutes(t).secondFactor.purposes
	if diff := cmp.Diff(slices.Sorted(maps.Keys(pinned)), slices.Sorted(maps.Keys(registered))); diff != "" {
		t.Errorf("the purposes differ (-pinned +registered):\n%s", diff)
	}
}

func TestPurposesHaveTheirHooks(t *testing.T) {
	type hooks struct{ describe, onProved, onLeft, offerInstead, reopen bool }
	enrolling, leadingBack := hooks{describe: true, onProved: true, onLeft: true}, hooks{onLeft: true}
	want := map[string]hooks{
		"account":          {describe: true, onProved: true, onLeft: true, offerInstead: true},
		"password renewal": {describe: true, onProved: true, onLeft: true, offerInstead: true},
		"prompt":           {describe: true, onProved: true, onLeft: true, offerInstead: true, reopen: true},
		"first-key":        enrolling,
		"next-key":         enrolling,
		"untried-key":      leadingBack,
		"not admitted":     leadingBack,
		"bad request":      leadingBack,
	}

	for name, p := range newFlowsWithRoutes(t).secondFactor.purposes {
		got := hooks{p.describe != nil, p.onProved != nil, p.onLeft != nil, p.offerInstead != nil, p.reopen != nil}
		if got != want[name] {
			t.Errorf("%s has the hooks %+v, want %+v", name, got, want[name])
		}
	}
}
