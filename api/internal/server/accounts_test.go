package server

import (
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

func TestAnAccountKeepsItsClassUntilAnotherIsGiven(t *testing.T) {
	c, _ := newRig(t).tenant(t, wire.Policy{})
	child, none := "child", ""
	for i, step := range []struct {
		class *string
		want  string
	}{{&child, "child"}, {nil, "child"}, {&none, ""}, {&child, "child"}} {
		a, err := c.PutAccount(t.Context(), "bob", wire.NewAccount{Class: step.class})
		if err != nil || a.Class != step.want || a.Account != "bob" || a.CreatedAt.IsZero() {
			t.Errorf("step %d: %+v, %v; want the class %q", i, a, err, step.want)
		}
	}
	expect(t, wire.Done)(c.DeleteAccount(t.Context(), "bob"))
	_, err := c.GetAccount(t.Context(), "bob")
	problem(t, err, "not-found")
	problem(t, errorOf(c.DeleteAccount(t.Context(), "bob")), "not-found")
}

func TestTheHelpDeskSeesOnlyTheEndsOfSerialNumbers(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	desk := &owner{Client: o.rig.client(t, "tenant/"+o.tenant+"/helpdesk/desk"), name: o.name}
	if got := desk.credential(t, o.device).Device.Serial; got != "…CD12" {
		t.Errorf("the help desk sees %q", got)
	}
	if got := o.credential(t, o.device).Device.Serial; got != "F2LXK0ABCD12" {
		t.Errorf("a front-end sees %q", got)
	}
	if maskSerial("CD12") != "" {
		t.Error("the help desk sees the whole of a short serial number")
	}
}

func TestAnAccountListsItsOpenSignIns(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
	if err != nil {
		t.Fatal(err)
	}
	if list := o.account(t).SignIns; len(list) != 1 || list[0].ID != bareID(x.ID) || list[0].State != wire.SignInOpen {
		t.Errorf("while it is open: %+v", list)
	}
	if err := o.CancelSignIn(t.Context(), o.name, x.ID); err != nil {
		t.Fatal(err)
	}
	if list := o.account(t).SignIns; len(list) != 0 {
		t.Errorf("after its end: %+v", list)
	}
}

func TestEligibilityIsOfADeviceAnAccountOrBoth(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{
		ListedOnly: true, MinimumVersions: map[string]string{"iOS": "18", "tvOS": "9"}, NoCodes: []string{"tvOS"},
		ExcludedClasses: []string{"child"},
	})
	child := "child"
	if _, err := o.PutAccount(t.Context(), "bob", wire.NewAccount{Class: &child}); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		query wire.EligibilityQuery
		want  wire.Eligibility
	}{
		{
			wire.EligibilityQuery{Platform: "ios", Version: "18.0"},
			wire.Eligibility{Eligible: true, ShowsCodes: true, Minimum: "18"},
		},
		{
			wire.EligibilityQuery{Platform: "iOS", Version: "9.3"},
			wire.Eligibility{Reasons: []string{"version_below_minimum"}, Minimum: "18"},
		},
		{wire.EligibilityQuery{Platform: "tvOS", Version: "9"}, wire.Eligibility{Eligible: true, Minimum: "9"}},
		{wire.EligibilityQuery{Platform: "BeOS"}, wire.Eligibility{Reasons: []string{"platform_not_listed"}}},
		{wire.EligibilityQuery{Account: o.name}, wire.Eligibility{Eligible: true, ShowsCodes: true}},
		{wire.EligibilityQuery{Account: "bob"}, wire.Eligibility{Reasons: []string{"class_excluded", "no_eligible_device"}}},
		{
			wire.EligibilityQuery{Account: "bob", Platform: "iOS", Version: "18"},
			wire.Eligibility{ShowsCodes: true, Reasons: []string{"class_excluded"}, Minimum: "18"},
		},
	} {
		got, err := o.GetEligibility(t.Context(), x.query)
		if err != nil || got.Eligible != x.want.Eligible || got.ShowsCodes != x.want.ShowsCodes ||
			got.Minimum != x.want.Minimum || !slices.Equal(got.Reasons, x.want.Reasons) {
			t.Errorf("%+v: %+v, %v; want %+v", x.query, got, err, x.want)
		}
	}
	_, err := o.GetEligibility(t.Context(), wire.EligibilityQuery{Version: "18"})
	problem(t, err, "invalid")
	_, err = o.GetEligibility(t.Context(), wire.EligibilityQuery{Account: "nobody"})
	problem(t, err, "not-found")
}

func TestAdviceSaysWhatIsMissing(t *testing.T) {
	const now = 2 * checkPhoneAfter
	old, recent := account.Phone{Verified: 1}, account.Phone{Verified: now - 1}
	device, app := account.Credential{Kind: account.Device}, account.Credential{Kind: account.Authenticator}
	for want, state := range map[string]*account.State{
		"add_phone add_device":   {Phones: []account.Phone{{}}},
		"add_phone":              {Credentials: []account.Credential{device}},
		"":                       {Credentials: []account.Credential{device}, Phones: []account.Phone{old}},
		"add_device":             {Phones: []account.Phone{recent}},
		"add_device check_phone": {Phones: []account.Phone{old}},
	} {
		if got := strings.Join(securityAdviceFor(account.Policy{}, state, now), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, state := range []*account.State{
		{Phones: []account.Phone{old, old}}, {Phones: []account.Phone{old}, Credentials: []account.Credential{app}},
	} {
		if got := securityAdviceFor(account.Policy{}, state, now); !slices.Equal(got, []string{"add_device"}) {
			t.Errorf("with another way to get a code: %q", got)
		}
	}
}

// A retry after a lost answer must not count as another request, and another code must not get the answer of the first.
func TestAnIdempotencyKeyIsForOneCode(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	ctx := client.WithIdempotencyKey(t.Context(), "once")
	right := o.code(0)
	first, err := o.Verify(ctx, o.name, wire.Verification{Code: right})
	if err != nil || first.Outcome != wire.Accepted || first.Replayed {
		t.Fatalf("the code: %+v, %v", first, err)
	}
	again, err := o.Verify(ctx, o.name, wire.Verification{Code: right})
	if err != nil || again.Outcome != wire.Accepted || !again.Replayed || again.Entry != first.Entry {
		t.Errorf("the same request: %+v, %v", again, err)
	}
	_, err = o.Verify(ctx, o.name, wire.Verification{Code: wrong(right)})
	problem(t, err, "idempotency-key-reused")
}
