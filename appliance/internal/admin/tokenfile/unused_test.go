package tokenfile

import (
	"io"
	"iter"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/hsm/otp"
)

type reader func(io.Reader) iter.Seq2[tokenrecord.Record, error]

func readOnlyToken(t *testing.T, read reader, text string) seen {
	t.Helper()
	all, err := readAll(read(strings.NewReader(text)))
	if err != nil || len(all) != 1 {
		t.Fatalf("%q gives %+v, %v", text, all, err)
	}
	return all[0]
}

func TestTokenThatIsMarkedAsDisabledIsRefused(t *testing.T) {
	const google, uri = twenty32 + "\n\" TOTP_AUTH\n", "otpauth://totp/ann?secret=" + twenty32
	for _, c := range []struct {
		read       reader
		text       string
		isDisabled bool
	}{
		{readGooglePAM, google + "\" OTP_DISABLED\n", true},
		{readGooglePAM, google + "\" DISABLED 0\n", false},
		{readGooglePAM, google + "\" DISALLOW_REUSE 57000000\n", false},
		{ReadURIs, uri + "&disabled=true", true},
		{ReadURIs, uri + "&status=revoked", true},
		{ReadURIs, uri + "&disabled=false&issuer=Lost", false},
		{ReadLinOTP, "0001," + twentyHex + ",totp,6,30,sha1,revoked\n", true},
	} {
		if got := readOnlyToken(t, c.read, c.text); strings.Contains(got.Err, "disabled") != c.isDisabled {
			t.Errorf("%q: %+v", c.text, got)
		}
	}
}

func TestUsersFileGivesTheNextCounterOfEachProgram(t *testing.T) {
	for rest, want := range map[string]otp.Step{
		"20 836485 2026-06-12T17:52:32L":             21, // pam_oath
		"21 0 836485 2026-06-12T17:52:32Z 192.0.2.7": 21,
		"21 836485 2026-06-12T17:52:32Z":             21,
		"21 2":                                       21,
	} {
		got := readOnlyToken(t, readUsersOATH, "HOTP ann - "+twentyHex+" "+rest+"\n")
		if got.Counter != want || got.Params != hotp6 {
			t.Errorf("%s: %+v", rest, got)
		}
	}
}

func TestSerialLosesTheFractionOfATableTool(t *testing.T) {
	for written, want := range map[string]string{"7000101.0": "7000101", "007.0": "007", "A1.0": "A1.0", "1.05": "1.05"} {
		if got := readOnlyToken(t, ReadCSV, "serial,secret\n"+written+","+twenty32+"\n"); got.Serial != want {
			t.Errorf("%s: %+v", written, got)
		}
	}
}

func TestPlaceholderIsNoSeed(t *testing.T) {
	for secret, isSeed := range map[string]bool{
		strings.Repeat("X", 32): false, strings.Repeat("A", 32): false, "REDACTED REDACTED": false,
		"token was returned to stock": false, "SECRETREMOVEDBYEXPORTTOOLVERSION": false,
		twenty32: true, "jbsw ydpe hpkp xpqr stuv wxyz ab": true,
	} {
		if got := readOnlyToken(t, ReadCSV, "account,secret\nann,"+secret+"\n"); (got.Err == "") != isSeed {
			t.Errorf("%s: %+v", secret, got)
		}
	}
}

func TestRowThatDisablesATokenOrItsOwnerCountsForTheOthers(t *testing.T) {
	const other = "JBSWY3DPEHPK3PXPMFRGGZDFMZTWQ2LK"
	for _, c := range []struct {
		column, secondRow string
		isRefused         bool
	}{
		{"status", "bob," + strings.ToLower(twenty32) + ",2,stolen", true},
		{"status", "ann,,1,stolen", true},
		{"status", "ann," + other + ",2,terminated", true},
		{"account status", "ann," + other + ",2,disabled", true},
		{"label", "ann," + twenty32 + ",1,LOST do not use", true},
		{"status", "ann," + other + ",2,stolen", false},
		{"status", "ann," + other + ",1,revoked", false},
		{"label", "ann," + other + ",2,Don't use", false},
	} {
		file := "account,secret,serial," + c.column + "\nann," + twenty32 + ",1,active\n" + c.secondRow + "\n"
		all, err := readAll(ReadCSV(strings.NewReader(file)))
		if err != nil || len(all) != 2 || strings.Contains(all[0].Err, "line 3 says") != c.isRefused || all[1].Err == "" {
			t.Errorf("%+v: %+v, %v", c, all, err)
		}
	}
}
