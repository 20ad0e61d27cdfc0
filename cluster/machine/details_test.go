package machine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// expectAuditDetails checks whether the entries of an act name its proposal and each changed setting.
func expectAuditDetails(t *testing.T, level uint32, want bool) {
	m, council := foundedAtLevel(t, level)
	p := m.propose(t, "one", Command{SetUpTenant: exampleSetup()})
	entries := m.approveAndListEntries(t, council, p)

	for _, entry := range entries {
		hasAuthority := strings.HasSuffix(entry, "proposal "+p.ID+", proposed by "+p.By+", approved by alice bob")
		isJSON := strings.HasPrefix(entry, "set-policy")
		if hasAuthority != (want && !isJSON) {
			t.Errorf("level %d: %s", level, entry)
		}
	}
	if slices.ContainsFunc(entries, func(e string) bool { return strings.HasPrefix(e, audit.OpChangePolicy) }) != want {
		t.Errorf("level %d: %q", level, entries)
	}
}

func TestActsNameTheirAuthorityAndChanges(t *testing.T) {
	expectAuditDetails(t, account.NewestLevel, true)
}

// logLongRemark returns how many entries a remark leaves that is twice as long as a detail may be.
func logLongRemark(t *testing.T, level uint32) string {
	m, _ := foundedAtLevel(t, level)
	long := Command{Remark: &Remark{Text: strings.Repeat("x", 2*audit.MaxDetail)}}
	return fmt.Sprint(len(must(new(Machine).Apply(m, long.Encode())).Entries))
}

// The rule is the same for all commands, so any one shows it.
func TestLongDetailsContinue(t *testing.T) {
	if got := logLongRemark(t, account.NewestLevel); got != "3" {
		t.Errorf("%s entries, want 3", got)
	}
}

func TestStepUpIsLoggedOnlyIfVerified(t *testing.T) {
	state := &account.State{SignIns: []account.SignIn{{ID: "verified", End: account.Verified}, {ID: "open"}}}
	done := &account.Decision{Result: account.Result{Outcome: account.Done}}
	for id, want := range map[string]string{"verified": "step-up verified", "open": "", "ann, approved by bob": "", "": ""} {
		if got := describeCircumstances(account.LogPolicy{}, state, &account.Command{Remove: &account.Remove{SignIn: id}}, done); got != want {
			t.Errorf("%q: %q, want %q", id, got, want)
		}
	}
}

func TestCountryIsLoggedOnlyByPolicy(t *testing.T) {
	begin := &account.Begin{Purpose: account.ForChange, Place: account.Place{Label: "Washington, D.C., United States"}}
	for isOn, want := range map[bool]string{false: "purpose change", true: "purpose change, country United States"} {
		if got := describeSignIn(account.LogPolicy{LogCountries: isOn}, begin); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestKeptNamesEndOnTime(t *testing.T) {
	m, _ := founded(t)
	erased := 30_000 * dayLength
	for tenant, days := range map[string]uint16{"acme": 10, "acme-2": 20, "forgets": 0} {
		m[policyPrefix+tenant] = Encode(account.Policy{LogPolicy: account.LogPolicy{KeepNamesDays: days}})
		for day := range account.Time(2) {
			keep, err := prepareKeptName(m, Listed{tenant, fmt.Sprint("ann", day), &account.State{}}, erased+day*dayLength)
			if err != nil {
				t.Fatal(err)
			}
			keep()
		}
	}
	for _, step := range []struct {
		now             account.Time
		listed, records int
		due             []string
	}{
		{erased + 10*dayLength - 1, 2, 4, nil},
		{erased + 10*dayLength, 1, 3, []string{"acme"}},
		{erased + 21*dayLength, 0, 2, []string{"acme", "acme-2"}},
	} {
		names, _, errNames := State{m}.KeptNames(KeptNameQuery{Tenant: "acme", Now: step.now})
		due, errDue := State{m}.TenantsWithExpiredNames(step.now)
		forget := Command{Time: step.now, ForgetNames: &ForgetNames{Tenant: "acme"}}
		applied, err := (&Machine{}).Apply(m, forget.Encode())
		if err := errors.Join(errNames, errDue, err); err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
		if len(names) != step.listed || !slices.Equal(due, step.due) || m.count(keptNamePrefix) != step.records || len(applied.Erases) == 0 {
			t.Errorf("%+v: names %v, due %q, %d records", step, names, due, m.count(keptNamePrefix))
		}
	}
}
