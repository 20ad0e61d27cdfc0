package portal

import "testing"

func TestPhoneNumbersAreReadAsPeopleWriteThem(t *testing.T) {
	for typed, want := range map[string]string{
		"0041 79 555 01 68":            "+41795550168",
		"\u202a+41 79 555 01 70\u202c": "+41795550170",
		"\u202d+41 79 555 01 70\u202c": "+41795550170",
		"+41 (0)79 555 01 68":          "+41795550168",
		"+41 079 555 01 68":            "+41795550168",
		"tel:+41-79-555-01-68":         "+41795550168",
		"＋４１ 79 555 01 68":             "+41795550168",
		"+39 02 1234 5678":             "+390212345678", // Italy keeps its 0
		"079 555 01 68":                "0795550168",    // no country is guessed
		"+1 800 FLOWERS":               "+1800FLOWERS",
	} {
		if got := normalisePhoneNumber(typed); got != want {
			t.Errorf("%q is read as %q, want %q", typed, got, want)
		}
	}
}
