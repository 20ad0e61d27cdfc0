package config

import (
	"fmt"
	"strings"
	"testing"
)

// "Łódź" in Windows-1250, and "Иван" in Windows-1251.
const lodz, ivan = "\xa3\xf3d\x9f", "\xc8\xe2\xe0\xed"

func TestTOMLCommentMayBeInAnyEncoding(t *testing.T) {
	file := "# " + lodz + "\n[t] # " + ivan + "\na = [ # " + lodz + "\n  'Łódź?', # " + ivan + "\n]\nb = 1 #\xfc"
	document, err := ParseWithLines([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(document.Values); got != "map[t:map[a:[Łódź?] b:1]]" {
		t.Errorf("got %s", got)
	}
	if line := document.lines["t: b: "]; line != 6 {
		t.Errorf("b is in line %d", line)
	}
}

func TestTOMLValueInAnotherEncodingIsRefusedWithItsLine(t *testing.T) {
	for _, rest := range []string{
		"\na = \"" + lodz + "\"",
		"\na = 'hunter2 # " + ivan + "'",
		"\na = { b = ['x', '" + lodz + "'] }",
		`a = """` + "\n# " + ivan + `"""`,
		"\n\"" + lodz + "\" = 1",
		"\n[t.'" + ivan + "']",
		"\n" + ivan + " = 1",
		"\na = \x93x\x94",
		"\na =\xa01",
	} {
		_, err := ParseTOML([]byte("# " + lodz + "\n" + rest + "\n"))
		if got := fmt.Sprint(err); got != "line 3 is not valid UTF-8; save the file as UTF-8" {
			t.Errorf("%q: %s", rest, got)
		}
	}
}

// pinFiles has each form of a PIN file, with the bytes that release 1.11.0 gives to the module, or "" if it refuses
// the file. Other bytes would cost a try, so a file must give the same, or be refused.
var pinFiles = []struct {
	file, pin string
	refusal   string // a part of the message, if the file is refused
}{
	{file: "1234", pin: "1234"},
	{file: "1234\n", pin: "1234"},
	{file: "1234\r\n", pin: "1234"},
	{file: "1234\r", pin: "1234"},
	{file: "1234\r\r\n", pin: "1234"},
	{file: "\r\n\n1234\n\n", pin: "1234"},
	{file: " \n 12 34\t\n\t \n", pin: " 12 34\t"},
	{file: "  \n", pin: "  "},
	{file: "1234\x1a", pin: "1234\x1a"},
	{file: "1234\u00a0\n", pin: "1234\u00a0"},
	{file: "grün\n", pin: "grün"},
	{file: "12\ufffd\n", pin: "12\ufffd"},

	{file: "gr\xfcn\r\n", pin: "gr\xfcn"},
	{file: lodz + "\n", pin: lodz},
	{file: ivan + "\n", pin: ivan},
	{file: "\xff", pin: "\xff"},
	{file: "\xef\xbb", pin: "\xef\xbb"},

	{file: "\ufeff1234\r\n", pin: "1234"},
	{file: "\ufeffgr\xfcn\n", pin: "gr\xfcn"},
	{file: "\ufeff\ufeff1234\n", pin: "1234"},
	{file: "\n\ufeff1234\n", pin: "1234"},
	{file: "12\ufeff34\n", pin: "12\ufeff34"},
	{file: "\ufeff\xff\xfe12", pin: "\xff\xfe12"},

	{file: "\xff\xfe1\x00\xfc\x00\r\x00\n\x00", pin: "1ü"},
	{file: "\xfe\xff\x001\x00\xfc\x00\r\x00\n", pin: "1ü"},
	{file: "\xff\xfe\xff\xfe1\x00", pin: "1"},
	{file: "\xff\xfe\x3d\xd8\x11\xdd", pin: "🔑"},
	{file: "\xff\xfe\xac\x20\xac\x20\xac\x20\xac\x20", pin: "€€€€"},
	{file: "\xff\xfe1\x00\xfd\xff", pin: "1\ufffd"},
	{file: "\xff\xfe1\x002", refusal: "cut off"},
	{file: "\xff\xfe1\x00\n", refusal: "cut off"},
	{file: "\xff\xfe1\x00\x3d\xd8", refusal: "cut off"},
	{file: "\xff\xfe\x11\xdd1\x00", refusal: "cut off"},
	{file: "\xff\xfe\x11\xdd\x11\xdd", refusal: "cut off"},
	{file: "\xfe\xff\xd8\x3d\x001", refusal: "cut off"},

	{file: "1\x002\x00\r\x00\n\x00", pin: "12", refusal: "UTF-16 without a byte-order mark"},
	{file: "\x001\x002\x00\n", pin: "12", refusal: "UTF-16 without a byte-order mark"},
	{file: "1\x00", pin: "1", refusal: "UTF-16 without a byte-order mark"},
	{file: "\x18\x04\x32\x04\n\x00", refusal: "UTF-16 without a byte-order mark"},
	{file: "\x18\x04\x32\x04", pin: "\x18\x04\x32\x04"}, // Cyrillic in UTF-16 has no zero byte
	{file: "\xff\xfe\x00\x001\x00\x00\x00", refusal: "UTF-32"},
	{file: "\x00\x00\xfe\xff\x00\x00\x001", refusal: "UTF-32"},
	{file: "1234\x00", refusal: "zero byte"},

	{file: "", refusal: "one line"},
	{file: "\ufeff\r\n", refusal: "one line"},
	{file: "\xff\xfe", refusal: "one line"},
	{file: "12\n34\n", refusal: "one line"},
	{file: "12\r34", refusal: "one line"},
	{file: strings.Repeat("1", MaxPIN+1), refusal: "one line"},
}

func TestPINFileGivesTheSameBytesOrIsRefused(t *testing.T) {
	for _, c := range pinFiles {
		writeInNewFolder(t, map[string]string{"pin": c.file})
		pin, err := (&Config{Module: Module{PINFile: "pin"}}).PIN()

		if c.refusal != "" {
			if !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%q: got %v, want a refusal with %q", c.file, err, c.refusal)
			}
			continue
		}
		if err != nil {
			t.Errorf("%q: %v", c.file, err)
		} else if got := string(pin.Reveal()); got != c.pin {
			t.Errorf("%q gives %q, want %q", c.file, got, c.pin)
		}
	}
}

func TestSecretEncodingsFailForEachPINFileThatIsNewlyRefused(t *testing.T) {
	for _, c := range pinFiles {
		writeInNewFolder(t, map[string]string{"pin": c.file})
		err := (&Config{Module: Module{PINFile: "pin"}}).CheckSecretEncodings()

		if isNewlyRefused := c.refusal != ""; c.pin != "" && isNewlyRefused != (err != nil) {
			t.Errorf("%q: %v", c.file, err)
		}
	}
}
