package tokenfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestRefusalSaysWhatTheFileHasButNoSecret(t *testing.T) {
	const seed, lettersOnly, password = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "mfrggzdfmztwqzlk", "swordfish"
	for _, c := range []struct{ file, want string }{
		{"Staff\nusername;Team;pager1\nann;x;1\n", `3 columns between semicolons, which line 2 names "username", "Team", "pager1"`},
		{"Kennung\tGeheimnis\nann\t" + seed + "\n", `2 columns between tabs, which line 1 names "Kennung", "Geheimnis"`},
		{"user|x|" + lettersOnly + "\nben|x|y\n", `names "user", "x", (not shown)`},
		{"user,x," + seed + "\nben,x," + seed + "\n", "3 columns between commas, and line 1 isn't shown"},
		{"ann," + password + "\nben,p4ss!\n", "line 1 isn't shown"},
		{password + "\n", "1 column, without commas"},
		{`"7001,` + seed + `"`, "each row is in quotes"},
		{"# " + password, "no row that can be read"},
		{"keys:\n- owner: ann\n  rp_id: acme.example\n", "it has passkeys"},
		{`{"value": [{"displayName": "Key", "aaGuid": "0"}]}`, "account invite"},
		{`[{"factorType": "webauthn"}]`, "it has passkeys"},
		{"user,credential,sign_count\nann," + seed + ",3\n", "it has passkeys"},
		{`[{"name": "my passkeys"}]`, "it is JSON"},
	} {
		_, err := Detect([]byte(c.file))
		said := fmt.Sprint(err)
		if !strings.Contains(said, c.want) || strings.Contains(said, seed[:8]) || strings.Contains(said, lettersOnly) || strings.Contains(said, password) {
			t.Errorf("%q: %s; want %q", c.file, said, c.want)
		}
	}
}

func TestRowsInQuotesAreSplitIntoTheirColumns(t *testing.T) {
	const header, row = `"account,issuer,secret,period"`, `"ann,""ACME, Inc."",GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ,60"`
	for _, file := range []string{
		header + "\n" + row,
		header + ";;\r\n" + row + ";;\r\n",
		strings.ReplaceAll(header+"\n"+row+"\n", ",", ";"),
	} {
		format, err := Detect([]byte(file))
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		var got string
		for r, err := range Read(format, strings.NewReader(file), Options{}) {
			if err != nil || r.Err != nil {
				t.Fatalf("%q: %v, %v", file, err, r.Err)
			}
			got += fmt.Sprintf("%d %s %s %d", r.Line, r.Owner, r.URI.Secret.Reveal(), r.URI.Params.Period)
		}
		if want := "2 ann 12345678901234567890 60"; got != want {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
}
