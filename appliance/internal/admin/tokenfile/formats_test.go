package tokenfile

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
)

const (
	usersOATH = "# type user pin seed\nHOTP/T60/8\tann\t-\t" + twentyHex + "\nHOTP ben 4711 " + twentyHex + " 41 123456 2026-01-05T09:00:00L\n" +
		"HOTP/E/7 cy + " + twentyHex + " 9\nMOTP dee - " + twentyHex + "\n"
	googlePAM = twenty32 + "\n\" RATE_LIMIT 3 30\n\" TOTP_AUTH\n\" STEP_SIZE 60\n11112222\n"
	keycloak  = `{"realm": "x", "roles": {"realm": []}, "users": [
{"username": "ann", "credentials": [{"type": "password"}, {"type": "webauthn"}, {"type": "otp", "userLabel": "phone",
 "secretData": "{\"value\":\"` + twenty + `\"}",
 "credentialData": "{\"subType\":\"hotp\",\"digits\":8,\"counter\":5,\"period\":30,\"algorithm\":\"HmacSHA256\"}"}]},
{"username": "ben"},
{"username": "cy", "credentials": [{"type": "otp", "secretData": "{\"value\":\"` + twenty32 + `\"}",
 "credentialData": "{\"subType\":\"totp\",\"digits\":6,\"period\":30,\"algorithm\":\"HmacSHA1\",\"secretEncoding\":\"BASE32\"}"}]}]}`
)

func TestExportsAreRecognisedAndRead(t *testing.T) {
	for _, c := range []struct {
		format Format
		file   string
		want   []string // line, owner, parameters and counter
		note   string
	}{
		{UsersOATH, usersOATH, []string{"2 ann {totp SHA1 8 60} 0", "3 ben {hotp SHA1 6 0} 42", "4 cy {hotp SHA1 7 0} 9", "bad"}, "PIN is not imported"},
		{GooglePAM, googlePAM, []string{"1  {totp SHA1 6 60} 0"}, "scratch codes"},
		{
			Keycloak, strings.NewReplacer(`"users"`, `"federatedUsers"`, `"username": "`, `"id": "f:7:x:`).Replace(keycloak),
			[]string{"2 x:ann {hotp SHA256 8 0} 5", "6 x:cy {totp SHA1 6 30} 0"},
			"the last part of their id",
		},
		{Keycloak, keycloak, []string{"2 ann {hotp SHA256 8 0} 5", "6 cy {totp SHA1 6 30} 0"}, "without an OTP credential are left out: 1"},
		{Entra, "upn,serial number,secret key,timeinterval,model\no''h@x,1," + twenty32 + ",60,Fob\n", []string{"2 o'h@x {totp SHA1 6 60} 0"}, `"model"`},
		{Authelia, "issuer,username,algorithm,digits,period,secret\nx,ann,SHA512,8,30," + twenty32 + "\n", []string{"2 ann {totp SHA512 8 30} 0"}, ""},
		{OTPAuth, "QR-Code:otpauth://totp/A:ann?issuer=B&secret=" + twenty32, []string{"1  {totp SHA1 6 30} 0"}, "different issuers"},
		{CSV, "serial;seed\n2,60012E+12;" + twenty32 + "\n", []string{"bad"}, ""},
	} {
		format, err := Detect([]byte(c.file))
		if format != c.format {
			t.Errorf("%s is taken for %q: %v", c.format, format, err)
		}
		tokens, err := readAll(Read(c.format, strings.NewReader(c.file), Options{}))
		var got, notes []string
		for _, s := range tokens {
			line := "bad"
			if s.Secret == twenty {
				line = fmt.Sprint(s.Line, " ", s.Owner, " ", s.Params, " ", s.Counter)
			}
			got, notes = append(got, line), append(notes, s.Notes...)
		}
		if err != nil || !slices.Equal(got, c.want) || !strings.Contains(strings.Join(notes, "\n"), c.note) {
			t.Errorf("%s gives %q with the notes %q, %v", c.format, got, notes, err)
		}
	}
}

func TestTableWithoutHeaderMayHaveATitleAndSemicolons(t *testing.T) {
	got, err := readAll(ReadLinOTP(strings.NewReader("sep=;\nTokens of March;;\nSerial;Seed;Type\n\"S1\";" + twentyHex + ";totp\n")))
	if err != nil || len(got) != 1 || got[0].Serial != "S1" || got[0].Secret != twenty || len(got[0].Notes) != 4 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestDetectNamesWhatItCannotRead(t *testing.T) {
	for file, want := range map[string]string{
		"PK\x03\x04\x14\x00": ".xlsx",
		`{"version": 1, "header": {"slots": null}, "db": {}}`: "Aegis",
		"totp_configurations:\n  - username: ann\n":           "Authelia",
		"S1;ACME;TOTP;" + twentyHex + ";6;30\n":               "multiOTP",
		"S1, " + twentyHex + ", totp\n":                       "linotp",
		"account,secret" + strings.Repeat(",", maxHead):       "limit of 64 KiB",
	} {
		if _, err := Detect([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", file, err, want)
		}
	}
}

// save writes a table in one of the ways of spreadsheets and shells.
func save(random *rand.Rand, table [][]string) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	separator, end, space := pick(",", ";", "\t"), pick("\n", "\r\n", "\r"), pick("", " ")
	left, right, quote := pick("", separator), pick("", separator+separator), random.IntN(2) == 0
	order := random.Perm(len(table[0]))
	file := pick("", "#TYPE System.Object"+end, "sep="+separator+end, "Tokens of the plant, March"+right+end+end)
	for i, row := range table {
		var cells []string
		for _, column := range order {
			cell := row[column]
			if i == 0 {
				cell = pick(cell, strings.ToUpper(cell))
			}
			if quote || strings.ContainsAny(cell, separator+"\"\n") {
				cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
			cells = append(cells, cell+space)
		}
		file += left + strings.Join(cells, separator+space) + right + end + pick("", "", end, separator+separator+end)
	}
	switch encoding := pick("UTF-8", "mark", "LE", "BE"); encoding {
	case "mark":
		return "\ufeff" + file
	case "LE", "BE":
		var b []byte
		for _, u := range utf16.Encode([]rune("\ufeff" + file)) {
			if b = append(b, byte(u), byte(u>>8)); encoding == "BE" {
				slices.Reverse(b[len(b)-2:])
			}
		}
		return string(b)
	}
	return file
}

func TestTableGivesTheSameTokensHoweverItIsSaved(t *testing.T) {
	table := [][]string{
		{"account", "label", "secret", "mode", "counter", "serial", "remark"},
		{"jürgen", `Weiß; "the", first`, twenty32, "totp", "", "007", "two\nlines"},
		{"ben", "", "gezd gnbv gy3t qojq gezd gnbv gy3t qojq", "hotp", "42", "H 1", ""},
	}
	want := []seen{
		{Row: 1, Owner: "jürgen", Label: `Weiß; "the", first`, Serial: "007", Params: totp6, Secret: twenty},
		{Row: 2, Owner: "ben", Label: "H 1", Serial: "H 1", Params: hotp6, Counter: 42, Secret: twenty},
	}
	random := rand.New(rand.NewPCG(24, 1))
	for range 500 {
		file := save(random, table)
		format, err := Detect([]byte(file))
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		got, err := readAll(Read(format, strings.NewReader(file), Options{}))
		if len(got) == 0 || !strings.Contains(strings.ToLower(strings.Join(got[0].Notes, "")), `left out: "remark"`) {
			t.Fatalf("%q has no note on its unknown column: %+v, %v", file, got, err)
		}
		for i := range got {
			got[i].Line, got[i].Notes = 0, nil
		}
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Fatalf("%q: %v (-want +got):\n%s", file, err, diff)
		}
	}
}

func FuzzUsersOATH(f *testing.F) {
	f.Add([]byte(usersOATH))
	fuzz(f, UsersOATH)
}

func FuzzGooglePAM(f *testing.F) {
	f.Add([]byte(googlePAM))
	fuzz(f, GooglePAM)
}

func FuzzKeycloak(f *testing.F) {
	f.Add([]byte(keycloak))
	f.Add([]byte("[" + keycloak[:90]))
	fuzz(f, Keycloak)
}

func FuzzDetect(f *testing.F) {
	for _, file := range []string{usersOATH, googlePAM, keycloak, "\xff\xfea\x00;\x00", "t\nsecret;\"a\nb\";c\n"} {
		f.Add([]byte(file))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if format, err := Detect(file); (err == nil) != slices.Contains(Formats(), format) {
			t.Errorf("%q, %v", format, err)
		}
	})
}
