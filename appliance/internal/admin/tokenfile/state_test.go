package tokenfile

import (
	"strings"
	"testing"
)

func only(t *testing.T, file string) seen {
	t.Helper()
	format, err := Detect([]byte(file))
	if err != nil {
		t.Fatalf("%q: %v", file, err)
	}
	got, err := readAll(Read(format, strings.NewReader(file), Options{}))
	if err != nil || len(got) != 1 {
		t.Fatalf("%q: %+v, %v", file, got, err)
	}
	return got[0]
}

func withColumn(name, value string) string {
	return "account,secret," + name + "\nann," + twenty32 + "," + value + "\n"
}

const annURI = "otpauth://totp/ann?secret=" + twenty32

func TestTokensThatMustNotOrCannotWorkAreBad(t *testing.T) {
	for file, want := range map[string]string{
		withColumn("Enabled", "FALSE"):      "not in use",
		withColumn("is_active", "0"):        "not in use",
		withColumn("active,revoked", "1,t"): "revoked",
		withColumn("status", "Lost"):        "not in use",
		withColumn("enabled", "perhaps"):    "true or false",
		`{"realm": "x", "users": [{"username": "ann", "enabled": false, "credentials": [{"type": "otp"}]}]}`: "disabled",
		"ann@acme, OATH1, " + twentyHex + ", hotp, 6\n":                                                      "pskc",
		annURI + "&2step_salt=10":                                  "two-step",
		annURI + "&encoder=steam":                                  "Steam",
		annURI + "&encoding=hex":                                   "base32",
		annURI + "&Period=60":                                      "lower case",
		autheliaHeader + "x,ann,SHA1,6,30," + twenty32 + ",more\n": "more values",
	} {
		if got := only(t, file); !strings.Contains(got.Err, want) {
			t.Errorf("%q: %+v, want %q", file, got, want)
		}
	}
}

func TestGuessesAreNotedAndFactsAreNot(t *testing.T) {
	for file, want := range map[string]string{
		"ann@acme, TOTP1, " + twentyHex + ", totp, 6\n":                         noteNoPeriod,
		"ann@acme, TOTP1, " + twentyHex + ", totp, 6, 60\n":                     "--active True",
		"upn,serial number,secret key,time interval\na@x,1," + twenty32 + ",\n": noteNoPeriod,
		withColumn("status", "shipped"):                                         "taken as active",
		withColumn("period,enabled,locked", "30,True,no"):                       "",
		twenty32 + "\n\" TOTP_AUTH\n":                                           "",
		annURI + "&image=x\n\nSuccessfully exported 1 TOTP configurations as TOTP URI's and printed them to the console\n": "",
	} {
		got := only(t, file)
		if notes := strings.Join(got.Notes, "\n"); got.Secret != twenty || !strings.Contains(notes, want) || want == "" && notes != "" {
			t.Errorf("%q: %+v, want the note %q", file, got, want)
		}
	}
}

func TestAutheliaIssuerMayHaveCommas(t *testing.T) {
	got := only(t, autheliaHeader+"Acme, Inc.,ann,SHA1,6,30,"+twenty32+"\n")
	if got.Issuer != "Acme, Inc." || got.Owner != "ann" || got.Secret != twenty || got.Params != totp6 {
		t.Errorf("%+v", got)
	}
}
