package bulk

import (
	"bytes"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/term"
)

func TestWorkAddressIsTheAccountUnlessThereIsALogin(t *testing.T) {
	for _, heading := range []string{
		"Work Email", "Email - Primary Work", "primaryWorkEmail", "Work Contact: Work Email", "Email (business)",
		"PrimarySmtpAddress", "user.email", "Employee's e-mail address", "E-Mail (geschäftlich)",
		"Dienstliche E-Mail-Adresse", "Adresse e-mail professionnelle", "Correo electrónico del trabajo",
		"Indirizzo email aziendale", "Zakelijk e-mailadres", "E-postadress", "Työsähköposti", "メールアドレス",
	} {
		for file, want := range map[string]string{
			"Manager Email;Address;%;Home Email\nm@x;1 Elm St;a@x;a@home\nn@x;;b@x;\n": "a@x/a@x b@x/b@x",

			"%\na@x\nb@x\n":                          "a@x/a@x b@x/b@x",
			"# %;\n%;Status\na@x;Active\nb@x;Left\n": "a@x/a@x",
			"%;Login\na@x;ann\n":                     "ann/a@x",
			"%;User ID\na@x;4711\n":                  "4711/a@x",
			"%;Email\na@x;ann@y\n":                   "ann@y/ann@y",
			"Team;%\nIT;yes\n":                       "",
			"Name;%\nAnn;info@x\nBen;info@x\n":       "",
			"Ann;a@x\nName;%\nZoe;z@x\n":             "",
			"Company mail;%\nann@y;a@x\nben@y;b@x\n": "",
		} {
			file = strings.ReplaceAll(file, "%", heading)
			if invited, said := readForInvitation(t, file, tabular.StateChoice{}); invited != want {
				t.Errorf("%q invites %q, and says %q; want %q", file, invited, said, want)
			}
		}
	}
}

func TestPrivateAndOtherPeoplesAddressesAreNeverChosen(t *testing.T) {
	for _, heading := range []string{
		"Manager Work Email", "Supervisor email", "Reports to", "Home Email", "Email - Primary Home", "Recovery Email",
		"secondEmail", "ForwardingSmtpAddress", "Emergency Contact Email", "Primary Contact Email", "E-Mail (privat)",
		"E-Mail Vorgesetzter", "E-mail du responsable", "Correo personal",
	} {
		invited, said := readForInvitation(t, "Name,"+heading+"\nAnn,m@x\n", tabular.StateChoice{})
		if invited != "" || !strings.Contains(said, "--account-column") {
			t.Errorf("%q invites %q, and says %q", heading, invited, said)
		}
		if invited, _ := readForInvitation(t, "login,"+heading+"\nann,m@x\n", tabular.StateChoice{}); invited != "ann" {
			t.Errorf("%q beside a login invites %q", heading, invited)
		}
	}
}

func TestColumnsOfExportsAreJudgedByTheirValues(t *testing.T) {
	for _, c := range []struct{ file, invited, said string }{
		{file: "User name,mail\nAnn Berg,a@x\n", said: "--account-column"},
		{file: "Benutzername,Firmen-E-Mail\nAnn Berg,a@x\n", said: `could be in ["Firmen-E-Mail"]`},
		{file: "Nombre de usuario,Correo\nAna Ruiz,a@x\n", said: "--account-column"},
		{file: "User name,Login\nAnn Berg,ann\n", invited: "ann"},
		{file: "User name,mail\n4711,a@x\n", invited: "4711/a@x"},
		{file: "User name,Team\nAnn Berg,IT\n", invited: "Ann Berg"},
		{file: "sAMAccountName,mail\nAnn Berg,a@x\n", invited: "Ann Berg/a@x"},
		{file: "Anzeigename,Benutzerprinzipalname\nAnn Berg,a@x\n", invited: "a@x"},
		{file: "Nom d’utilisateur,Courriel\nann,a@x\n", invited: "ann/a@x"},
		{file: "Nom d’utilisateur,Email\nann,a@x\n", invited: "a@x/a@x"},
		{file: "PrimarySmtpAddress\n", said: "there is no account"},
		{file: "Name,Work Email\n", said: "there is no account"},
		{file: "```csv\nWork Email\na@x\n```\n", invited: "a@x/a@x"},
		{file: "氏名,メール（会社）\n田中,a@x\n", invited: "a@x/a@x"},
		{file: "login,Employment Status\nann,Full-Time\nben,Contractor\ncy,Terminated\n", invited: "ann ben"},
		{file: "login,enabled\nann,yes\nAnn,no\n", said: `line 2, "ann" is left out as disabled: line 3 has the same`},
	} {
		invited, said := readForInvitation(t, c.file, tabular.StateChoice{})
		if invited != c.invited || !strings.Contains(said, c.said) {
			t.Errorf("%q invites %q, and says %q; want %q and %q", c.file, invited, said, c.invited, c.said)
		}
	}
}

func TestImportsFindTheWorkAddress(t *testing.T) {
	const file = "Manager Email,Work Email,serial,mobile,secret\n" +
		"m@x,a@x,71,+14155550161,GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ\n"

	if owners, err := ReadMapping(strings.NewReader(file), nil, nil); err != nil || owners.To["71"] != "a@x" {
		t.Errorf("owners: %v, %v", owners, err)
	}
	if rows, err := ReadPhones(strings.NewReader(file), PhoneOptions{}); err != nil || rows[0].Account != "a@x" {
		t.Errorf("phones: %v, %v", rows, err)
	}
	if rows, err := plan("csv", file, &Mapping{}); err != nil || rows[0].Account != "a@x" {
		t.Errorf("tokens: %v, %v", rows, err)
	}
}

func TestOwnCSVGivesTheSameAccount(t *testing.T) {
	for _, name := range []string{
		"ann", "=1+1", "'=1+1", "@ann", "+41", "#7", "#N/A", "1e+5", " ann", "ann ", "007 ", "'007", "'t Hart", "a;=b",
		"a;'=b", `"=a"`, `'"a"`, `="a"`, "ann\u200b", "\u200bann", "---",
	} {
		var file bytes.Buffer
		out := &term.Terminal{Out: &file}
		if err := out.WriteCSV([]string{"account", "class"}, []string{name, "staff"}); err != nil {
			t.Fatal(err)
		}

		list, err := parseList(file.Bytes(), &tabular.AccountChoice{}, nil)
		if err != nil || list.Names[0].Account != name {
			t.Errorf("%q is written as %q, and read as %+v, %v", name, &file, list, err)
		}
	}
}
