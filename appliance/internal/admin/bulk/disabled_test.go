package bulk

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/internal/admin/tabular"
)

// extraColumn is a column of a list of two people.
type extraColumn struct{ name, ann, ben string }

func (c extraColumn) format() string {
	return fmt.Sprintf("account;%s\nann;%s\nben;%s\n", c.name, c.ann, c.ben)
}

func TestKnownColumnLeavesTheDisabledOut(t *testing.T) {
	for _, c := range []extraColumn{
		{"state", "STAGED", "SUSPENDED"},
		{"Estado", "Activo", "Baja"},
		{"Kontostatus", "aktiv", "ausgetreten"},
		{"Compte désactivé", "non", "oui"},
		{"Is user active?", "Y", "N"},
		{"Sign-in blocked", "False", "True"},
		{"sambaAcctFlags", "[U  ]", "[DU ]"},
		{"accountExpires", "9223372036854775807", "132000000000000000"},
		{"Termination Date", "0000-00-00", "3/4/2020 12:00:00 AM"},
		{"Exit date", "never", "Mar 4, 2020"},
		{"Austrittsdatum", time.Now().AddDate(0, 0, 2).Format("02.01.2006"), "31.12.2020"},
	} {
		if invited, said := readForInvitation(t, c.format(), tabular.StateChoice{}); invited != "ann" {
			t.Errorf("%v invites %q, and says %q", c, invited, said)
		}
	}
}

func TestUnclearColumnStopsTheListUntilAFlagExplainsIt(t *testing.T) {
	for _, c := range []extraColumn{
		{"gone", "no", "yes"},
		{"on payroll", "TRUE", "FALSE"},
		{"käytössä", "1", "0"},
		{"weg", "", "x"},
		{"active", "x", ""},
		{"disabled_by_admin", "f", "t"},
		{"status", "0", "1"},
		{"status", "Active", "Garden leave"},
		{"EMPL_ST", "A", "T"},
		{"phase", "Active", "Alumni"},
		{"区分", "在職", "退職"},
		{"Org Unit Path", "/Sales", "/Former staff"},
		{"note", "", "left in May"},
		{"shell", "/bin/sh", "/sbin/nologin"},
		{"deleted_at", "NULL", "2020-03-04 10:00:00"},
		{"bis", "", "31.12.2020"},
		{"End date", "", "last spring"},
		{"", "", "disabled"},
	} {
		name := c.name
		if name == "" {
			name = "column 2"
		}
		if invited, said := readForInvitation(t, c.format(), tabular.StateChoice{}); invited != "" ||
			!strings.Contains(said, fmt.Sprintf("%q may say who is disabled", name)) {
			t.Errorf("%v invites %q, and says %q", c, invited, said)
		}

		for flags, want := range map[*tabular.StateChoice]string{
			{DisabledIf: []tabular.Condition{{Column: name, Value: c.ben}}}:                "ann",
			{ActiveIf: []tabular.Condition{{Column: name, Value: c.ann}}}:                  "ann",
			{Ignored: []string{name}}:                                                      "ann ben",
			{DisabledIf: []tabular.Condition{{Column: name, Value: "misspelt"}}}:           "",
			{Ignored: []string{name}, ActiveIf: []tabular.Condition{{Column: "misspelt"}}}: "",
		} {
			if invited, said := readForInvitation(t, c.format(), *flags); invited != want {
				t.Errorf("%v with %+v invites %q, and says %q; want %q", c, flags, invited, said, want)
			}
		}
	}
}

func TestOrdinaryColumnNeedsNoFlag(t *testing.T) {
	for _, c := range []extraColumn{
		{"State", "OK", "ON"},
		{"Country", "NO", "SI"},
		{"Gender", "F", "X"},
		{"Last name", "Berg", "Left"},
		{"MFA status", "Enabled", "Disabled"},
		{"2sv Enrolled [READ ONLY]", "True", "False"},
		{"PasswordExpired", "True", "False"},
		{"LockedOut", "True", "False"},
		{"is_admin", "1", "0"},
		{"Last active", "", "2020-03-04"},
		{"gone", "no", "no"},
		{"Team", "Sales", ""},
	} {
		if invited, said := readForInvitation(t, c.format(), tabular.StateChoice{}); invited != "ann ben" {
			t.Errorf("%v invites %q, and says %q", c, invited, said)
		}
	}
}

func TestUnclearColumnIsFoundWhereverItIs(t *testing.T) {
	for _, file := range []string{
		"dn: uid=ann\nuid: ann\n\ndn: uid=ben\nuid: ben\nacmeGone: TRUE\n",
		"account,state\n" + strings.Repeat("ann,active\n", 1500) + "ben,suspended\n",
		"account,enabled,gone\nann,true,no\nben,true,yes\n",
		"account,status\nann,GEZDGNBVGY3TQOJQ\n",
	} {
		_, said := readForInvitation(t, file, tabular.StateChoice{})
		if !strings.Contains(said, "--disabled-if") || strings.Contains(said, "GEZD") {
			t.Errorf("%.80q says %q", file, said)
		}
	}
}
