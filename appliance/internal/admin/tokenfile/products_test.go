package tokenfile

import (
	"fmt"
	"strings"
	"testing"
)

// describeTokens returns what decides the codes of each token, or why it or the file is refused. The empty format is detected.
func describeTokens(format Format, file string) string {
	var err error
	if format == "" {
		if format, err = Detect([]byte(file)); err != nil {
			return err.Error()
		}
	}
	tokens, err := readAll(Read(format, strings.NewReader(file), Options{}))
	got := ""
	for _, s := range tokens {
		if got += s.Err; s.Secret == twenty {
			got += fmt.Sprint(s.Owner, s.Params, s.Counter, " ", s.Notes)
		}
	}
	return fmt.Sprint(got, err)
}

const freeIPAToken = `dn: ipatokenUniqueID=1,cn=otp,dc=x
ipatokenOwner: uid=ann,cn=users,cn=accounts,
 dc=x
ipatokenOTPkey:: MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=
ipatokenOTPdigits: 8
ipatokenOTPalgorithm: sha256
`

const (
	freeIPATOTP = freeIPAToken + "objectClass: ipatokentotp\nipatokenTOTPtimeStep: 60\n"
	aesKey      = "00112233445566778899aabbccddeeff"
)

func TestValueThatChangesCodesIsUsedOrRefused(t *testing.T) {
	for _, c := range []struct {
		format     Format
		file, want string
	}{
		{PrivacyIDEA, "t1," + twentyHex + ",totp,8,60,sha512", "{totp SHA512 8 60}"},
		{PrivacyIDEA, "t1," + twentyHex + ",hotp,6,30,sha256", "period or a counter"},
		{PrivacyIDEA, "t1," + twentyHex + ",totp,6,30,,sha256", "column 7"},
		{PrivacyIDEA, "t1," + twentyHex + ",totp,6,30,spare", "after column 5 are left out"},
		{PrivacyIDEA, "ann,260012345678," + aesKey + ",totp,6,30", "<nil>"},
		{LinOTP, "t1," + twentyHex + ",hotp,6,42", "looks like a counter"},
		{LinOTP, "t1," + twentyHex + ",hotp,6,,sha1,42", "column 7"},
		{"", "HOTP ann - " + twentyHex + " 7 12345678 2026-01-05T09:00:00L", "ann{hotp SHA1 8 0} 8"},
		{"", "HOTP/T30 ann - " + twentyHex, "if pam_oath has digits=8"},
		{"", twenty32 + "\n\" TOTP_AUTH\n\" DIGITS 8\n", "line 3 has an option"},
		{"", withColumn("HMAC", "SHA-256"), "a different hash"},
		{"", withColumn("HMAC", "SHA-1"), "ann{totp SHA1 6 30}"},
		{"", withColumn("", "sha512"), "a different hash"},
		{"", withColumn("Number of digits", "8"), "a different number of digits"},
		{"", withColumn("Key length", "20"), "ann{totp SHA1 6 30}"},
		{"", withColumn("period,interval", "30,60"), "a different period"},
		{"", withColumn("Event counter", "5"), "a different mode"},
		{"", withColumn("T0", "1000"), "a different start of time"},
		{"", withColumn("mode,algorithm", "totp,HOTP"), "says hotp"},
		{"", withColumn("secret hex", aesKey), "different seeds"},
		{"", withColumn("secret hex", twentyHex), "ann{totp"},
		{"", annURI + "&hash=SHA256", "a different hash"},
		{"", "abcdefghijklmnopqrstuvwxyzabcdef,x\nsecret,account\n" + twenty32 + ",ann\n", "line 1 could be data"},

		{"", "t1," + twentyHex + ",60", "--format duo-totp6"},
		{LinOTP, "t1," + twentyHex + ",60", "--format duo-totp6"},
		{DuoTOTP8, "t1," + twentyHex + ",60", "{totp SHA1 8 60} 0"},
		{DuoTOTP6, "t1," + twentyHex, "{totp SHA1 6 30} 0"},
		{DuoHOTP6, "t1," + twentyHex + ",60", "{hotp SHA1 6 0} 60"},
		{DuoHOTP8, "t1," + twentyHex + ",0,8", "column 4"},

		{"", freeIPATOTP, "ann{totp SHA256 8 60} 0"},
		{"", freeIPAToken + "objectClass: ipatokenHOTP\nipatokenHOTPcounter: 9\n", "ann{hotp SHA256 8 0} 9"},
		{"", strings.ReplaceAll(freeIPAToken+"objectClass: ipatokentotp \n", "sha256", "sha256 "), "ann{totp SHA256 8 30}"},
		{"", freeIPAToken, "export all attributes"},
		{"", freeIPATOTP + "ipatokenDisabled: TRUE\n", "it is disabled"},
		{"", freeIPATOTP + "ipatokenNotAfter: soon\n", "is not a time"},
		{"", freeIPATOTP + "\ndn: uid=ann,cn=users,cn=accounts,dc=x\nnsAccountLock: TRUE\n", "owner is disabled"},
		{"", "dn: ipatokenUniqueID=1,cn=otp\nobjectClass: ipatokentotp\n", "Directory Manager"},
	} {
		if got := describeTokens(c.format, c.file); !strings.Contains(got, c.want) || c.want == "<nil>" && got != c.want {
			t.Errorf("%q as %q gives %q; want %q", c.file, c.format, got, c.want)
		}
	}
}

func TestForeignKeysAreNamedWithTheirOwners(t *testing.T) {
	passkey := `"credentials": [{"type": "webauthn-passwordless"}, {"type": "webauthn"}]`
	for _, c := range []struct{ file, refusal, keys string }{
		{`{"realm": "x", "users": [{"username": "ann", ` + passkey + `}, {"username": "ben", "enabled": false, ` + passkey + `}]}`, "only passkeys", "1 ann;"},
		{keycloak, "", "2 ann;"},
		{"# keys\nann:*," + strings.Repeat("Ab+/", 22) + ",es256,+presence\n", "pam_u2f", "2 ann;"},
		{"ann:cccccccbdefg:cccccccbdefh\n", "pam_yubico", "1 ann;"},
		{"7001,vvcccccbdefg,0123456789ab," + aesKey + ",,2026-03-02T10:11:12,\n", "Yubico OTP", "1 7001;"},
		{"7002,0123456789ab," + aesKey + "\n", "Yubico OTP", "1 7002;"},
		{"Yubico OTP,1.2.26 10:00,1,vvcccccbdefg,0123456789ab," + aesKey + "\n", "Yubico OTP", "1 vvcccccbdefg;"},
		{"account,secret,type\nann,,WebAuthn\nben," + twenty32 + ",totp\n", "passkey", "2 ann;"},
		{"# version: 2\nann, ldap, acme, W1, " + twentyHex + ", webauthn\n", "passkey", "2 ann@acmeW1;"},
		{"dn: uid=ann,dc=x\nuid: ann\nipaPasskey: passkey:a,b\n\n" + freeIPATOTP, "", "1 ann;"},
	} {
		keys := ""
		for _, key := range FindForeignKeys([]byte(c.file)) {
			keys += fmt.Sprintf("%d %s%s;", key.Line, key.Owner, key.Serial)
		}
		if got := describeTokens("", c.file); keys != c.keys || !strings.Contains(got, c.refusal) {
			t.Errorf("%q gives %q and %q; want %q and %q", c.file, got, keys, c.refusal, c.keys)
		}
	}
}

func FuzzFreeIPA(f *testing.F) {
	f.Add([]byte(freeIPATOTP + "ipatokenTOTPclockOffset: 120\nipatokenNotAfter: 20300101000000Z\n\nsearch: 2\nresult: 0 Success\n"))
	fuzz(f, FreeIPA)
}

func FuzzDuo(f *testing.F) {
	f.Add([]byte("t1," + twentyHex + ",60\n"))
	fuzz(f, DuoHOTP6)
}

func FuzzForeignKeys(f *testing.F) {
	for _, file := range []string{keycloak, freeIPATOTP, "ann:cccccccbdefg\n", "7,0123456789ab," + aesKey, "secret,type\n,u2f\n"} {
		f.Add([]byte(file))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, key := range FindForeignKeys(file) {
			if key.Line < 1 || key.Kind.refusal() == nil {
				t.Errorf("%+v", key)
			}
		}
	})
}
