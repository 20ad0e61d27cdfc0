package radius

import "testing"

func TestEncodingDecidesHowNamesAndPasswordsAreRead(t *testing.T) {
	encodings := []Encoding{"", Latin1, UTF8OrLatin1}
	for sent, want := range map[string][3]string{ // empty: the request is no attempt
		"plain":       {"plain", "plain", "plain"},
		"gr\xfcn\x80": {"", "grün€", "grün€"},
		"grün":        {"grün", "grÃ¼n", "grün"},
		"Gro\xdf\xa7": {"Gro\u07e7", "Groß§", "Gro\u07e7"},
		"\xfc\x01":    {},
		"\xfc\x81":    {},
	} {
		for i, encoding := range encodings {
			from := strict
			from.Encoding = encoding
			p, err := parseAndAuthenticate(newRequest(t, sent, sent, nil), from)
			if err != nil {
				t.Fatal(err)
			}
			a, err := parseAttempt(p, from)
			if (err != nil) != (want[i] == "") || err == nil && (a.name != want[i] || a.typed.Reveal() != want[i]) {
				t.Errorf("%q as %q: %q and %q, %v; want %q", sent, encoding, a.name, a.typed.Reveal(), err, want[i])
			}
		}
	}
}
