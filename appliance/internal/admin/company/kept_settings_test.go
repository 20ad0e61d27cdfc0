package company

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

func newFileWithPolicy(settings table) companyFile {
	f := newFileWithout("switches", "vpn", "wiki")
	f.More = table{"policy": settings}
	return f
}

func (s *site) readPolicy() wire.Policy {
	tenant, err := s.operators["alice"].Cluster.GetTenant(s.t.Context(), "acme")
	rig.Check(s.t, err)
	return tenant.Policy
}

func (s *site) requireSecondFactor(want string) {
	s.t.Helper()
	if got := s.readPolicy().SecondFactor; got != want {
		s.t.Fatalf("second_factor is %q, want %q", got, want)
	}
}

func (s *site) requireNothingToChange(f companyFile) {
	s.t.Helper()
	if changes := s.mustRun(f, dryRun).Changes; len(changes) > 0 {
		s.t.Errorf("with %v, the plan has %q", f.More, changes)
	}
}

func TestApplyKeepsWhatAnUpgradedTenantDoesNotName(t *testing.T) {
	t.Parallel()
	n, raiseLevel := nodetest.NewAtEarlierLevel(t)
	withBoth := table{"enforce_step_ups": true, "signed_step_ups": true}
	s := startSiteOn(startClusterOn(t, n), newFileWithPolicy(table{"signed_step_ups": true}), "")

	s.requireNothingToChange(newFileWithPolicy(table{}))
	s.applyWhole(newFileWithPolicy(table{"browser_days": int64(3)}))
	if got := s.readPolicy(); !got.SignedStepUps || got.BrowserDays != 3 {
		t.Fatalf("during the upgrade, the policy is %+v", got)
	}

	raiseLevel()
	s.applyWhole(newFileWithPolicy(table{}))
	s.requireSecondFactor("optional")
	for _, settings := range []table{{}, withBoth, {"second_factor": "optional"}} {
		s.requireNothingToChange(newFileWithPolicy(settings))
	}
	s.mustFail(newFileWithPolicy(table{"enforce_step_ups": false}), dryRun, "enforce_step_ups: can't be false")

	grace := newFileWithPolicy(table{
		"enrol_until": time.Now().AddDate(0, 0, 9).Format(time.DateOnly), "enrol_applications": newList("vpn"),
	})
	s.mustRun(grace, Apply{Open: []string{waiverDoor}}, "second_factor becomes required")
	s.approveAll()
	s.applyWhole(newFileWithPolicy(table{}))
	s.requireSecondFactor("required")

	s.mustRun(newFileWithPolicy(table{"second_factor": "optional"}), Apply{}, "second_factor from required to optional")
	s.requireSecondFactor("required")
	s.approveAll()
	s.requireSecondFactor("optional")
}

func TestNewCompanyRequiresASecondFactor(t *testing.T) {
	s := startSite(t, newFileWithPolicy(table{}), "")
	s.requireSecondFactor("required")
	s.requireNothingToChange(newFileWithPolicy(table{}))
}

func TestOnlyAnOptionalSecondFactorMayOpenApplications(t *testing.T) {
	required, optional := wire.Policy{SecondFactor: "required"}, wire.Policy{SecondFactor: "optional"}
	if (policyChange{old: optional, next: required}).mayOpenAnything() {
		t.Error("requiring it opens something")
	}
	if !(policyChange{old: required, next: optional}).mayOpenAnything() {
		t.Error("making it optional opens nothing")
	}
}

func TestPlanWarnsOfEndingAGracePeriodOnlyDuringAnUpgrade(t *testing.T) {
	for secondFactor, want := range map[string]bool{"": true, "required": false} {
		goal, has := newGoalAndPresent()
		goal.policy = wire.Policy{SecondFactor: secondFactor, Managed: true, FoldNames: true, EnrolApplications: []string{"vpn"}}
		has.tenant.Policy = goal.policy
		has.tenant.Policy.EnrolUntil = time.Now()

		got := strings.Join(mustPlan(t, goal, has).warnings, "\n")
		if strings.Contains(got, "set enrol_until to a past day") != want {
			t.Errorf("with second_factor %q, the warnings are %q", secondFactor, got)
		}
	}
}
