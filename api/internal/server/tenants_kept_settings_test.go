package server

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node/nodetest"
)

// policyRig is the tenant acme in a cluster that is held at the last release's feature level.
type policyRig struct {
	*rig
	t          *testing.T
	raiseLevel func()
}

func newPolicyRig(t *testing.T) policyRig {
	n, raiseLevel := nodetest.NewAtEarlierLevel(t, withBodies)
	return policyRig{(&rig{Node: n}).over(t), t, raiseLevel}
}

func (r policyRig) put(policy wire.Policy) error {
	return errorOf(r.client(r.t, "operator/test").PutPolicy(r.t.Context(), "acme", policy))
}

// putAndRead returns the policy that an operator reads afterwards.
func (r policyRig) putAndRead(policy wire.Policy) wire.Policy {
	r.t.Helper()
	if err := r.put(policy); err != nil {
		r.t.Fatal(err)
	}
	tenant, err := r.client(r.t, "operator/test").GetTenant(r.t.Context(), "acme")
	if err != nil {
		r.t.Fatal(err)
	}
	return tenant.Policy
}

// expectPasswordIsEnough signs in a user who has no account.
func (r policyRig) expectPasswordIsEnough(want bool) {
	r.t.Helper()
	frontEnd := r.client(r.t, "tenant/acme/frontend/web")
	signIn, err := frontEnd.BeginSignIn(r.t.Context(), "ann", wire.NewSignIn{Mark: new("")})
	if !want {
		problem(r.t, err, "enrolment-needed")
	} else if err != nil || signIn.Permit.IsZero() {
		r.t.Errorf("got %+v, %v; want a permit", signIn, err)
	}
}

func TestUpgradedTenantKeepsItsPasswordOnlyUsersUntilItSaysOtherwise(t *testing.T) {
	r := newPolicyRig(t)
	if got := r.putAndRead(wire.Policy{Managed: true}); got.SecondFactor != "" || got.EnforceStepUps {
		t.Errorf("before the upgrade, the policy is %+v", got)
	}
	problem(t, r.put(wire.Policy{SecondFactor: "optional"}), "feature-level")
	problem(t, r.put(wire.Policy{CaseSensitiveNames: true}), "feature-level")

	r.raiseLevel()
	if got := r.putAndRead(wire.Policy{Managed: true, BrowserDays: 3}); got.SecondFactor != "optional" || !got.EnforceStepUps {
		t.Errorf("after the upgrade, the policy is %+v", got)
	}
	r.expectPasswordIsEnough(true)

	r.putAndRead(wire.Policy{SecondFactor: "required"})
	r.putAndRead(wire.Policy{})
	r.expectPasswordIsEnough(false)
}

func TestEndOfAGracePeriodOpensNoDoor(t *testing.T) {
	r := newPolicyRig(t)
	policy := wire.Policy{Managed: true, FoldNames: true, EnrolApplications: []string{"vpn"}}
	policy.EnrolUntil = time.Now().Add(time.Hour)
	r.putAndRead(policy)
	r.raiseLevel()

	policy.SecondFactor = "optional"
	problem(t, r.put(policy), "invalid")

	policy.SecondFactor, policy.EnrolUntil = "", time.Time{}
	r.putAndRead(policy)
	r.expectPasswordIsEnough(false)

	policy.SecondFactor = "optional"
	r.putAndRead(policy)
	r.expectPasswordIsEnough(true)
}

func TestStepUpSettingsStayOnDuringAnUpgrade(t *testing.T) {
	r := newPolicyRig(t)
	r.putAndRead(wire.Policy{EnforceStepUps: true, SignedStepUps: true})
	if got := r.putAndRead(wire.Policy{}); !got.EnforceStepUps || !got.SignedStepUps {
		t.Errorf("the policy is %+v", got)
	}
}

func TestStepUpSettingCanBeTrueButNotFalse(t *testing.T) {
	r := newRig(t)
	_, tenant := r.tenant(t, wire.Policy{})
	send := func(method, path, body string) (status int, answer string) {
		request, err := http.NewRequestWithContext(t.Context(), method, "https://"+r.addr+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := r.raw(t, "operator/test").Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // a part of it fails the test
		return response.StatusCode, string(text)
	}

	for _, setting := range []string{"enforce_step_ups", "signed_step_ups"} {
		for _, value := range []string{"true", "false"} {
			policy := `{"` + setting + `":` + value + "}"
			for _, q := range [][3]string{
				{"PUT", "/v1/tenants/" + tenant + "/policy", policy},
				{"POST", "/v1/clients", `{"tenant":"` + tenant + `","setup":{"policy":` + policy + "}}"},
			} {
				status, answer := send(q[0], q[1], q[2])
				if (status < 300) != (value == "true") || strings.Contains(answer, "can't be false") != (value == "false") {
					t.Errorf("%s gives %d %s", q[2], status, answer)
				}
			}
		}
	}
}

func TestCaseSensitiveNamesComeBackAndExcludeFoldedOnes(t *testing.T) {
	r := newPolicyRig(t)
	r.raiseLevel()
	if got := r.putAndRead(wire.Policy{CaseSensitiveNames: true}); !got.CaseSensitiveNames {
		t.Errorf("the policy is %+v", got)
	}
	problem(t, r.put(wire.Policy{CaseSensitiveNames: true, FoldNames: true}), "invalid")
}
