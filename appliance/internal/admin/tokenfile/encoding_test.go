package tokenfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tabular"
)

// inCodePages has "Łódź" in Windows-1250, and "Иван" in Windows-1251.
var inCodePages = []string{"\xa3\xf3d\x9f", "\xc8\xe2\xe0\xed"}

// formatKeycloakUser returns an export with one user, whose fields replace the usual ones.
func formatKeycloakUser(username, firstName, secret string) string {
	return `{"realm": "x", "displayName": "` + firstName + `", "users": [` + "\n" +
		`{"username": "` + username + `", "firstName": "` + firstName + `", "credentials": [{"type": "otp", ` +
		`"secretData": "{\"value\":\"` + secret + `\"}", "credentialData": "{\"digits\":6,\"period\":30}"}]}]}`
}

// formatPSKC returns a container with one token, in its second line.
func formatPSKC(declaration, owner, model string) string {
	return declaration + `<KeyContainer Version="1.0" xmlns="urn:ietf:params:xml:ns:keyprov:pskc"><!-- ` + model + " -->\n" +
		`<KeyPackage><DeviceInfo><Model>` + model + `</Model></DeviceInfo>` +
		`<Key Id="1" Algorithm="urn:ietf:params:xml:ns:keyprov:pskc:hotp"><UserId>` + owner + `</UserId>` +
		`<AlgorithmParameters><ResponseFormat Length="6" Encoding="DECIMAL"/></AlgorithmParameters>` +
		`<Data><Secret><PlainValue>MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=</PlainValue></Secret></Data></Key></KeyPackage></KeyContainer>`
}

// readOne returns the only token of a file, as an import reads it.
func readOne(t *testing.T, file string) seen {
	t.Helper()
	format, err := Detect([]byte(file))
	if err != nil {
		format = LinOTP
	}
	got, err := readAll(Read(format, strings.NewReader(file), Options{State: &tabular.StateChoice{}}))
	if err != nil {
		t.Fatalf("%q: %v", file, err)
	}
	if len(got) != 1 {
		t.Fatalf("%q: %+v", file, got)
	}
	return got[0]
}

func TestUsedValueInAnotherEncodingIsRefused(t *testing.T) {
	for _, value := range inCodePages {
		for _, file := range []string{
			"account,secret\n" + value + "," + twenty32 + "\n",
			"account,secret\nann," + twenty32 + value + "\n",
			withColumn("label", value),
			withColumn("issuer", value),
			withColumn("serial", value),
			withColumn("status", value),
			autheliaHeader + "Acme, " + value + ",ann,SHA1,6,30," + twenty32 + "\n",
			"\n" + value + "," + twentyHex + ",totp\n",
			"\nt1," + twentyHex + value + ",totp\n",
			"\nHOTP/T30 " + value + " - " + twentyHex + "\n",
			"\notpauth://totp/" + value + "?secret=" + twenty32,
			"\n" + annURI + "&issuer=" + value,
			"\n" + freeIPATOTP + "ipatokenSerial: " + value + "\n",
			"\n" + strings.Replace(freeIPATOTP, "key:: ", "key: "+value, 1),
			formatKeycloakUser(value, "Ann", twenty),
			formatKeycloakUser("ann", "Ann", twenty+value),
			formatPSKC("", value, "A"),
			formatPSKC(`<?xml version="1.0" encoding="UTF-8"?>`, value, "A"),
			formatPSKC(`<?xml version="1.0" encoding="us-ascii"?>`, value, "A"),
			formatPSKC(`<?xml version="1.0" encoding="ISO-8859-1"?>`, value, "A"),
		} {
			got := readOne(t, file)
			if got.Line != 2 || !strings.Contains(got.Err, "not valid UTF-8; save the file as UTF-8") {
				t.Errorf("%q: %+v", file, got)
			}
		}
	}
}

func TestUnusedValueMayBeInAnyEncoding(t *testing.T) {
	for _, value := range inCodePages {
		for _, file := range []string{
			withColumn("town", value),
			withColumn(value, value),
			"# " + value + "\n" + withColumn("town", "Bonn"),
			"# " + value + "\nt1," + twentyHex + ",totp,6,30,sha1," + value + "\n",
			"# " + value + "\nHOTP/T30 ann - " + twentyHex + " # " + value + "\n",
			"# " + value + "\n" + annURI + "&image=" + value,
			"# " + value + "\n" + freeIPATOTP + "description: " + value + "\n",
			formatKeycloakUser("ann", value, twenty),
			formatPSKC("", "ann", value),
		} {
			if got := readOne(t, file); got.Secret != twenty {
				t.Errorf("%q: %+v", file, got)
			}
		}
	}
}

func TestPSKCThatWasSavedAgainAsUTF8IsRead(t *testing.T) {
	for _, declared := range []string{"ISO-8859-1", "utf-16"} {
		file := formatPSKC(fmt.Sprintf(`<?xml version="1.0" encoding="%s"?>`, declared), "jürgen", "\xa9 Vendor")
		if got := readOne(t, file); got.Owner != "jürgen" {
			t.Errorf("%s: %+v", declared, got)
		}
	}
}

func TestPSKCInAnotherCodePageIsRefused(t *testing.T) {
	file := formatPSKC(`<?xml version="1.0" encoding="windows-1250"?>`, "P\xd3\xa3TORAK", "A") // by chance valid UTF-8
	got, err := readAll(Read(PSKC, strings.NewReader(file), Options{}))
	if err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestUTF16WithoutAMarkIsNamed(t *testing.T) {
	file := strings.Join(strings.Split(withColumn("town", "Bonn"), ""), "\x00") + "\x00"
	_, err := Detect([]byte(file))
	if !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), "UTF-16 without a byte-order mark") {
		t.Error(err)
	}
}
