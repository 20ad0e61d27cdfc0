package pskc

import (
	"strings"
	"testing"
)

// python-pskc (IntegerDataType._to_bin) and multiOTP encrypt a number in as few bytes as it needs. ykman names no key.
func TestNumbersOfOneToEightBytesUnderAKeyWithoutAName(t *testing.T) {
	k := make([]byte, 16)
	for size := 1; size <= 8; size++ {
		c := &container{t: t, key: k, macKey: k, cipher: nsXenc + "aes128-cbc", mac: nsDS + "hmac-sha1", encryptionKey: " "}
		counter := append(make([]byte, size-1), 200)
		c.packages = token("hotp", plainSecret+"<Counter>"+c.encrypted(counter, "EncryptedValue")+"</Counter>")
		file := strings.Replace(c.String(), "pskc:hotp", "pskc#hotp", 1)
		if got := one(t, file, Options{Key: key(k)}); got.Err != "" || got.Counter != 200 {
			t.Errorf("%d bytes: %+v", size, got)
		}
	}
}

// privacyIDEA formats what get_tokeninfo returns, which is None for a token that has never been used.
func TestPrivacyIDEAWritesNone(t *testing.T) {
	c := &container{t: t, packages: token("totp", plainSecret+plainValue("TimeInterval", "None")+plainValue("TimeDrift", "None"))}
	if got := one(t, c.String(), Options{}); got.Err != "" || got.Params.Period != 30 || len(got.Notes) != 1 {
		t.Errorf("%+v", got)
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	for file, want := range map[string]string{
		`<Tokens><Token serial="1"/></Tokens>`:                                 "SafeNet",
		`<KeyContainer xmlns="urn:ietf:params:xml:ns:keyprov:container:1.0"/>`: "draft",
		`<KeyContainer ` + strings.Repeat(`a="" `, maxMarkup):                  "limit of 64 KiB",
	} {
		if _, _, err := readAll(strings.NewReader(file), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", file, err, want)
		}
	}
}
