package bulk

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tabular"
)

// "Łódź" in Windows-1250, and "Иван" in Windows-1251.
const lodz, ivan = "\xa3\xf3d\x9f", "\xc8\xe2\xe0\xed"

const excelAdvice = `is not valid UTF-8; save the file as UTF-8 (in Excel, as "CSV UTF-8")`

func TestListWithAUsedValueInAnotherEncodingIsRefused(t *testing.T) {
	for file, line := range map[string]string{
		"ann\n" + lodz + "\n":                           "line 2",
		"account;town\nann;Bonn\n" + ivan + ";Omsk\n":   "line 3",
		"account;email\nann;" + lodz + "@example.org\n": "line 2",
		"dn: uid=a\nuid: " + ivan + "\n":                "line 1",

		// These columns decide who is disabled.
		"account;status\nann;aktiv\nben;gel\xf6scht\n":         "line 3",
		"account;Bemerkung\nann;\nben;gel\xf6scht\n":           "line 3",
		"account;fuera\nann;no\nben;s\xed\n":                   "line 3",
		"dn: uid=ben\nuid: ben\ndescription: gel\xf6scht\n":    "line 1",
		"account;Compte d\xe9sactiv\xe9\nann;oui\n":            "line 1",
		"account;\xd1\xf2\xe0\xf2\xf3\xf1\nann;" + ivan + "\n": "line 1", // Статус

		// These headings would be known in UTF-8.
		"anv\xe4ndarnamn;ort\nann;Lund\n":                       "line 1",
		"account;E-Mail gesch\xe4ftlich\nann;ann@example.org\n": "line 1",
	} {
		_, err := parseList([]byte(file), &tabular.AccountChoice{}, &tabular.StateChoice{})
		if got := fmt.Sprint(err); !strings.Contains(got, line) || !strings.HasSuffix(got, excelAdvice) {
			t.Errorf("%q: %s", file, got)
		}
	}
}

func TestListMayHaveAnyEncodingWhereItIsNotRead(t *testing.T) {
	for _, file := range []string{
		"# " + lodz + "\nann\n",
		"Staff of " + lodz + "\naccount;town\nann;" + lodz + "\n",
		"account;Stra\xdfe;\xc8\xec\xff\nann;Hauptstra\xdfe;\xd1\xe5\xf0\xe3\xe5\xe9\n",
		"account;" + ivan + ";\xc8\xec\xff\nann;" + ivan + ";\xcb\xe5\xe2\n",
		"# " + lodz + "\ndn: cn=" + ivan + "\nuid: ann\ncn: " + ivan + "\n",
	} {
		if invited, said := readForInvitation(t, file, tabular.StateChoice{}); invited != "ann" {
			t.Errorf("%q invites %q, and says %q", file, invited, said)
		}
	}
}

func TestStatusInAnotherEncodingDoesNoHarmWhereItDecidesNothing(t *testing.T) {
	const file = "account;status\nben;gel\xf6scht\n"
	for name, state := range map[string]*tabular.StateChoice{"suspend": nil, "--ignore-column": {Ignored: []string{"status"}}} {
		if _, err := parseList([]byte(file), &tabular.AccountChoice{}, state); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDisabledIfNamesTheEncodingOfItsColumn(t *testing.T) {
	state := &tabular.StateChoice{DisabledIf: []tabular.Condition{{Column: "town", Value: "Łódź"}}}
	_, err := parseList([]byte("account;town\nann;Bonn\nben;"+lodz+"\n"), &tabular.AccountChoice{}, state)
	if got := fmt.Sprint(err); got != `line 3: the value in the column "town" `+excelAdvice {
		t.Error(got)
	}
}

func TestPhoneLabelInAnotherEncodingIsRefused(t *testing.T) {
	file := "account,number,label,town\nann,+14155550161,," + lodz + "\nben,+14155550162," + ivan + ",\n"
	rows, err := ReadPhones(strings.NewReader(file), PhoneOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if rows[0].Outcome == Bad || rows[1].Reason != `line 3: the value in the column "label" `+excelAdvice {
		t.Errorf("%q, %q", rows[0].Reason, rows[1].Reason)
	}
}

func TestMappingChecksOnlyTheColumnThatFindsTokens(t *testing.T) {
	if _, err := ReadMapping(strings.NewReader("account,serial,label\nann,1,"+lodz+"\n"), nil, nil); err != nil {
		t.Errorf("a label that is left out: %v", err)
	}
	_, err := ReadMapping(strings.NewReader("account,label\nann,"+lodz+"\n"), nil, nil)
	if !strings.HasSuffix(fmt.Sprint(err), excelAdvice) {
		t.Errorf("a label that is read: %v", err)
	}
}
