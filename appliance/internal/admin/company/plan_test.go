package company

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/cluster/account"
)

func newOfficer(t *testing.T, name string, seed byte) string {
	t.Helper()
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(slices.Repeat([]byte{seed}, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	return name + " account=none " + strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

func newGoalAndPresent() (goal, present) {
	return goal{
		keys:     []wire.SetupClient{{PublicKey: []byte("key"), Role: "frontend", Name: "portal-a"}},
		policy:   wire.Policy{Managed: true},
		frontend: webhookGoal{url: "https://2fa.acme.example/notices", secret: "whsec_x"},
	}, present{trustDomain: "test", level: account.LevelSafeDefaults, tenant: &wire.Tenant{Name: "acme"}}
}

func admittedAs(identity, state string) []wire.Client {
	return []wire.Client{{Identity: identity, Key: fmt.Sprintf("%x", sha256.Sum256([]byte("key"))), State: state, Suspended: state == "suspended"}}
}

func mustPlan(t *testing.T, want goal, has present) *plan {
	t.Helper()
	p, err := makePlan(want, has)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPlanLeavesASuspendedClientSuspended(t *testing.T) {
	want, has := newGoalAndPresent()
	has.clients = admittedAs("spiffe://test/tenant/globex/frontend/portal-a", "working")
	if _, err := makePlan(want, has); err == nil {
		t.Error("the key of another tenant's portal is taken")
	}
	has.clients = admittedAs("spiffe://test/tenant/acme/frontend/portal-a", "suspended")
	if p := mustPlan(t, want, has); len(p.change.Clients) > 0 || len(p.warnings) != 1 {
		t.Errorf("%q, %q", p.lines, p.warnings)
	}
	want.keys[0].PublicKey = []byte("another key")
	if p := mustPlan(t, want, has); !slices.Equal(p.doors, []string{"portal-a"}) {
		t.Errorf("a new key under its name opens %q", p.doors)
	}
}

// It takes something from each setting of a policy, and asks the state machine whether one operator may do that.
func TestPlanNamesEachDoorThatOneOperatorCanClose(t *testing.T) {
	want, has := newGoalAndPresent()
	want.policy = wire.Policy{
		Officers: []string{newOfficer(t, "olga", 1), newOfficer(t, "otto", 2), newOfficer(t, "omar", 3)}, BrowserDays: 3,
		PasskeyRPID: "acme.example", PasskeyOrigins: []string{"https://acme.example"}, OfficerOrigins: []string{"https://1.acme.example", "https://2.acme.example"},
		EnrolUntil: time.Unix(2e9, 0), EnrolApplications: []string{"vpn", "wiki"},
	}
	fields, doors := policyfile.Fields(reflect.TypeFor[wire.Policy]()), 0
	for _, field := range fields {
		if value := reflect.ValueOf(&want.policy).Elem().FieldByIndex(field.Index); value.Kind() == reflect.Bool {
			value.SetBool(true)
		}
	}
	want.policy.CaseSensitiveNames = false // it excludes fold_names
	for key, field := range fields {
		has.tenant.Policy = want.policy
		switch value := reflect.ValueOf(&has.tenant.Policy).Elem().FieldByIndex(field.Index); {
		case value.IsZero():
			continue
		case value.Kind() == reflect.Slice:
			value.SetLen(value.Len() - 1)
		default:
			value.SetZero()
		}
		opened := listOpenedDoors(has, want.policy)
		if doors += len(opened); canOneOperatorChange(want.policy, has.tenant.Policy) != (len(opened) == 1) {
			t.Errorf("putting %s back opens %q", key, opened)
		}
	}
	if doors < 13 {
		t.Errorf("only %d doors were found: %v", doors, checkPolicy(want.policy))
	}
}

func TestPlanSetsTheWebhookOnlyIfItMust(t *testing.T) {
	want, has := newGoalAndPresent()
	hook, other := want.frontend, "https://web.acme.example/hook"
	for name, c := range map[string]struct {
		present string
		change  func(*webhookGoal)
	}{
		"another secret":              {hook.urlWithDigest(), func(g *webhookGoal) { g.secret = "whsec_y" }},
		"set by hand, and a new one":  {hook.url, func(g *webhookGoal) { g.isInDoubt = true }},
		"--set-webhook":               {other, func(g *webhookGoal) { g.replacesOther = true }},
		"the portal's former address": {other, func(g *webhookGoal) { g.formerURL = other }},
	} {
		has.tenant.Frontend, want.frontend = &wire.Webhook{URL: c.present}, hook
		before := mustPlan(t, want, has)
		c.change(&want.frontend)
		if after := mustPlan(t, want, has); before.change.Frontend != nil || after.change.Frontend == nil {
			t.Errorf("%s: %q without, and %q with", name, before.summary, after.summary)
		}
	}
}

func TestPlanMatchesOnlyItsOwnText(t *testing.T) {
	want, has := newGoalAndPresent()
	p := mustPlan(t, want, has)
	text := "strongroom act v1\n" + strings.Join(p.lines, "\n") + "\nrenew until: 2030-01-01T00:00:00Z\n"
	if !p.matches(&wire.Proposal{Text: text}) {
		t.Errorf("it doesn't match\n%s", text)
	}
	for _, other := range []string{
		text + "part: admit-client\n", text + "key lifetime: 366 days\n",
		strings.Replace(text, "key: SHA-256 ", "key: SHA-256 0", 1),
		strings.Replace(text, "managed: ", "open_enrolment: none -> true\nmanaged: ", 1),
		strings.Replace(text, "/notices", ".other.example/notices", 1),
	} {
		if p.matches(&wire.Proposal{Text: other}) {
			t.Errorf("it matches\n%s", other)
		}
	}
}
