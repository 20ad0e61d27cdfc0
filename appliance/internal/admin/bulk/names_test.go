package bulk

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/term"
)

// describeInvited returns whom `account invite` would create and invite, and all that it would say.
func describeInvited(list *List, err error) (invited, said string) {
	if err != nil {
		return "", err.Error()
	}
	list.RemoveDisabled()
	var names []string
	for _, name := range list.Names {
		if why := name.WhyNotCreated(); why != "" {
			said += name.Describe() + ": " + why + "\n"
		} else {
			names = append(names, strings.TrimSuffix(name.Account+"/"+name.Address, "/"))
		}
	}
	return strings.Join(names, " "), fmt.Sprint(said, list.Notes, " without account: ", list.WithoutAccount)
}

const adLDIF = `dn: CN=Ann,DC=x
changetype: add
objectClass: user
objectGUID:: MyIRAFVEd2aImaq7zN3u/w==
sAMAccountName:: asO8cmdlbg==
userAccountControl: 512
mail: j@x.
 example

dn: CN=Ben,DC=x
objectClass: user
sAMAccountName: ben
userAccountControl: 514

dn: CN=PC,DC=x
objectClass: user
objectClass: computer
sAMAccountName: PC$

dn: CN=Staff,DC=x
objectClass: group
sAMAccountName: Staff
`

func TestListGivesItsPeopleAndSaysWhatItLeavesOut(t *testing.T) {
	for _, c := range []struct{ file, column, invited, said string }{
		{file: "\ufeffmail\r\n\r\n ann \r\nmail\r\n", invited: "mail ann", said: "repeat an earlier one"},
		{file: "user,mail\nann,a@x\nann,a@x\nben,b@x\nben,c@x\n", invited: "ann/a@x ben/b@x or c@x"},
		{file: "Ann Berg\nBen Roth\n", said: "it has a space"},
		{file: "account\nAnn Berg\nben\ncy\nDee Roth\n", invited: "Ann Berg ben cy Dee Roth"},
		{file: "ann,ben\n", said: "--account-column"},
		{file: "ann\n2.6E+12\n", said: "line 2: its account's name is damaged"},
		{file: "# nobody\n", said: "no account"},

		// Titles, and data above the header.
		{file: "Leavers in May\nAccount\nann\n", invited: "ann", said: "header is in line 2"},
		{file: "Leavers\naccount,team\nann,x\n", invited: "ann"},
		{file: "Exported by:,olga\naccount,team\nann,x\n", invited: "ann"},
		{file: "ann,\nusername,team\nzoe,x\n", said: "line 1 could be data"},
		{file: "Ann Berg,\naccount,team\nZoe Roth,x\n", said: "line 1 could be data"},
		{file: "ann\nusername\nzoe\n", said: "line 1 could be data"},
		{file: "a@x\nEmail\nz@x\n", said: "line 1 could be data"},
		{file: "ann,User\nben,User\nlogin,Role\n", said: "may be data"},

		// Several columns that could have the account.
		{file: "SamAccountName,UserPrincipalName\nann,a@x\n", invited: "a@x", said: `could also be in ["SamAccountName"]`},
		{file: "SamAccountName,UserPrincipalName\nann,a@x\n", column: "samaccountname", invited: "ann"},
		{file: "User,Login\nAnn Berg,a@x\n", invited: "a@x", said: `"User" seems to have no logins`},
		{file: "User Id,Login\n00u1abcdefghijklmnop,a@x\n", invited: "a@x"},
		{file: "User,Email\nAnn Berg,a@x\n", said: "--account-column"},
		{file: "Login;User ID\nann;4711\n", said: `"User ID" and "Login" could both have the account, and they differ; choose one with --account-column`},
		{file: "Login;User ID\nann;4711\n", column: "Login", invited: "ann"},
		{file: "Login;User ID\nann;ann\n", invited: "ann"},
		{file: "username,upn\nann,a@x\n", said: `"username" and "upn" could both`},
		{file: "User ID,Email\n4711,a@x\n", said: `"User ID" and "Email" could both`},
		{file: "User,Login,uid\nAnn Berg,ann,aberg\n", said: `"Login" and "uid" could both`},
		{file: "User,Login,Email\nAnn Berg,ann,a@x\n", invited: "ann/a@x"},
		{file: "Username,Owner\nann,Ann Berg\n", invited: "ann"},
		{file: "uid,mail\n4711,a@x\n", invited: "4711/a@x"},
		{file: "Kennung,Team\nann,x\n", column: "Kennung", invited: "ann"},
		{file: "account\nann\n", column: "Kennung", said: `"Kennung", which --account-column names`},

		// Lines that are no names.
		{file: "\nSamAccountName\n--------------\nann   \n\n", invited: "ann", said: "line 3 is a rule"},
		{file: " username | email\n----------+------\n ann | a@x\n(1 row)\n", invited: "ann/a@x", said: `line 4, "(1 row)": it is a count`},
		{file: "SamAccountName mail\n-------------- ----\nann            a@x\n", said: "Export-Csv"},
		{file: "\nSamAccountName : ann\n", said: "line 2 is a property"},
		{file: "\"Length\"\n\"3\"\n", said: "only the lengths"},
		{file: "\"account,email\"\n\"ann,a@x\"\n", invited: "ann/a@x", said: "each row is in one cell"},
		{file: "\"login,email\"\n\"ann,a@x\"\n", said: "several columns in one cell"},
		{file: "account,team\nann,x\n\"ben,\"\"Sales, North\"\"\"\n", said: "line 3: it is in quotes as a whole"},
		{file: "username,email,enabled\nann,a@x,true\nemail,username,enabled\nb@x,ben,true\n", said: "line 3 is a second header"},
		{file: "username,email\nann,a@x\nAccount,E-Mail,Team\nben,b@x,North\n", said: "line 3 is a second header"},
		{file: "username,email\nann,a@x\nlogin,mail\nben,b@x\n", said: "line 3 is a second header"},
		{file: "username,email\nann,a@x\nBenutzername,Work Email\nben,b@x\n", said: "line 3 is a second header"},
		{file: "username,email,team,site\nann,a@x,North,1\nuid,full name,unit,place\n", said: "line 3 is a second header"},
		{file: "username,email,team\nann,a@x,North\nmail,m@x,team\n", invited: "ann/a@x mail/m@x"},
		{file: "people:\n  - username: ann\n", said: "YAML"},
		{file: `["ann"]`, said: "JSON"},
		{file: "```text\nann\n```\n", invited: "ann"},
		{file: "E-Mail\na@x\n", invited: "a@x/a@x"},
		{file: "ObjectGUID\n{00112233-AAAA-6677-8899-AABBCCDDEEFF}\n", invited: "00112233-aaaa-6677-8899-aabbccddeeff"},
		{file: "Name\nann\n", invited: "ann", said: `line 1, "Name": it looks like a header`},
		{file: "Who leaves in May\nann\nben\ncy\nPrinted on Monday\n", invited: "ann ben cy", said: "line 5"},
		{file: "Empfänger\na@x\nb@x\n", invited: "a@x b@x", said: "line 1"},
		{file: "ann\nben\n2\n", invited: "ann ben", said: "line 3"},
		{file: "account\nj?rgen\nann\n2026-03-01\nlongna...\n@{Name=b}\nTotal\ntotal.eclipse\n", invited: "ann total.eclipse", said: "question mark"},

		// Disabled people, and the exports of directories.
		{file: "account,Enabled\nann,True\nben,False\ncy,\ndee,perhaps\n", invited: "ann cy", said: `line 3, "ben" is left out as disabled`},
		{file: "account,enabled\nann,1\nann,0\nben,1\n", invited: "ben"},
		{file: "Login,Status\na,LOCKED_OUT\nb,DEPROVISIONED\nc,Password expired\nd,SUSPENDED\ne,new\n", invited: "a c e"},
		{file: "Email Address [Required],Status [READ ONLY]\na@x,Active\nb@x,Suspended\nc@x,Archived\n", invited: "a@x/a@x"},
		{file: "userPrincipalName,mail,accountEnabled,state\na@x,,True,Lost\nb@x,,False,\n", invited: "a@x"},
		{file: "version:v1.0,\nUser name [userPrincipalName] Required,Block sign in (Yes/No) [accountEnabled] Required\nExample: c@x,No\na@x,No\nb@x,Yes\n", invited: "a@x"},
		{file: "Name,UserPrincipalName\nGuest,\nAnn,a@x\n", invited: "a@x", said: "without account: [2]"},
		{file: adLDIF, invited: "jürgen/j@x.example", said: "groups and computers, are left out: 2"},
		{file: adLDIF, column: "objectGUID", invited: "00112233-4455-6677-8899-aabbccddeeff/j@x.example"},
		{file: "# extended LDIF\n\ndn: ou=p\n\ndn: uid=ann,ou=p\nuid: a2\nuid: ann\n\ndn: uid=b\nuid: b\nnsAccountLock: TRUE\n\nsearch: 2\nresult: 0 Success\n", invited: "ann"},
		{file: "dn: uid=ann\nuid: ann\n\nsearch: 2\nresult: 4 Size limit exceeded\n", said: "line 5 of the LDIF: the search has failed"},
		{file: "dn: dc=x\nentryUUID: 1\n\ndn: uid=ann,dc=x\nuid: ann\nentryUUID: 2\n", invited: "ann", said: "without account: []"},
		{file: "dn: uid=ann\nuid:< file:///x\n", said: "in another file"},
	} {
		invited, said := describeInvited(parseList([]byte(c.file), &tabular.AccountChoice{Column: c.column}, &tabular.StateChoice{}))
		if invited != c.invited || !strings.Contains(said, c.said) {
			t.Errorf("%q invites %q, and says %q; want %q and %q", c.file, invited, said, c.invited, c.said)
		}
	}
}

func TestPersonIsAskedOnlyAboutColumnsThatDiffer(t *testing.T) {
	for file, want := range map[string]string{
		"upn,uid,mail\na@x,ann,b@x\n": "[upn uid] ann/b@x",
		"upn,uid\nann,ann\n":          "[] ann",
		"account,uid\nann,a1\n":       "[] ann",
	} {
		var offered []string
		ask := func(columns []string) (string, error) { offered = columns; return "uid", nil }
		invited, _ := describeInvited(parseList([]byte(file), &tabular.AccountChoice{Ask: ask}, &tabular.StateChoice{}))
		if got := fmt.Sprint(offered, " ", invited); got != want {
			t.Errorf("%q: %q; want %q", file, got, want)
		}
	}
}

func TestWorkbookGivesTheSamePeopleAndTokensAsItsCSV(t *testing.T) {
	for _, path := range []string{"../workbook/testdata/staff.xlsx", "../workbook/testdata/staff.csv"} {
		invited, said := describeInvited(ReadList(&term.Terminal{}, path, TableOptions{State: &tabular.StateChoice{}}))
		if invited != "jürgen/j2600123456789@acme.example 004711 00815" || !strings.Contains(said, "line 7") {
			t.Errorf("%s invites %q, and says %q", path, invited, said)
		}
		content, _ := os.ReadFile(path)
		content, _, _ = convertWorkbook(content, TableOptions{}.Workbook)
		rows, err := plan("csv", string(content), &Mapping{})
		got := fmt.Sprint(err)
		for _, r := range rows {
			got += fmt.Sprintf(" %s:%.2x:%s", r.Serial, r.record.URI.Secret.Reveal(), r.Outcome)
		}
		if want := "<nil> 2600123456789:3132: 123456789012345:0032: (hidden):1e32: 7::bad"; got != want {
			t.Errorf("%s has the tokens %q; want %q", path, got, want)
		}
	}
}

func TestDisabledOwnersGetNeitherTokenNorPhone(t *testing.T) {
	owners, err := ReadMapping(strings.NewReader("serial,account,enabled\n1,ann,no\n"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	tokens, _ := plan("csv", "serial,secret\n1,GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ\n", owners)
	phones, _ := ReadPhones(strings.NewReader("account,mobile,userAccountControl\nann,+14155550161,66050\n"), PhoneOptions{})
	for _, r := range []*Row{tokens[0], phones[0]} {
		if r.Outcome != Bad || !strings.Contains(r.Reason, "not in use") {
			t.Errorf("%+v", r)
		}
	}
}

func TestSortedPhonesAreKnownAsPhonesAndRefused(t *testing.T) {
	const file = "ann,0151 12345678\nlogin,mobile\n"
	_, err := ReadPhones(strings.NewReader(file), PhoneOptions{Country: "DE"})
	if !HasPhones([]byte(file), "") || !errors.Is(err, tabular.ErrAboveHeader) {
		t.Error(err)
	}
}

func TestNationalNumbersNeedTheirCountry(t *testing.T) {
	for _, c := range [][3]string{
		{"", "0151 12345678", "--country"},
		{"DE", "0151 12345678", "+4915112345678"},
		{"DE", "+1 415 555 0161", "+14155550161"},
		{"DE", "001 415 555 0161", "+14155550161"},
		{"DE", "15112345678", "drops a first 0"},
		{"DE", "4915112345678", "--country"},
		{"US", "(415) 555-0161", "+14155550161"},
		{"US", "1-415-555-0161", "+14155550161"},
		{"US", "011 49 151 12345678", "+4915112345678"},
		{"AU", "0011 49 151 12345678", "+4915112345678"},
		{"IT", "06 1234 5678", "+390612345678"},
		{"GB", "0151", "no such number"},
	} {
		number, err := parsePhoneNumber(c[1], c[0], &Row{})
		if got := fmt.Sprint(number, err); !strings.Contains(got, c[2]) {
			t.Errorf("%q gives %s", c, got)
		}
	}
}

func FuzzTablesOfAccounts(f *testing.F) {
	f.Add("serial;account\n1;\"a\"\n")
	f.Add("Title of it\nUser,Login,Status\n---\na b,c,Active\n")
	f.Add(adLDIF)
	f.Fuzz(func(t *testing.T, file string) {
		var names []Name
		if list, err := parseList([]byte(file), &tabular.AccountChoice{}, &tabular.StateChoice{}); err == nil {
			names = list.Names
		}
		if m, err := ReadMapping(strings.NewReader(file), &tabular.AccountChoice{}, &tabular.StateChoice{}); err == nil {
			for _, to := range m.To {
				names = append(names, Name{Account: to})
			}
		}
		for _, name := range names {
			if name.Account != "" && checkAccountName(name.Account) != nil {
				t.Errorf("%q gives %q", file, name.Account)
			}
		}
	})
}
