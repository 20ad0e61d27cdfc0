package tabular

import (
	"encoding/base64"
	"testing"
)

// Any value comes back as it was written, wherever its line is folded. No other text makes an entry without a dn.
func FuzzEntries(f *testing.F) {
	f.Add([]byte("version: 1\n# a\n b\ndn: uid=a\nuid;lang-de: a\n\nsearch: 2\nresult: 0 Success\n"), uint8(3))
	f.Fuzz(func(t *testing.T, value []byte, width uint8) {
		for entry, err := range Entries(value) {
			if err == nil && (entry.Line < 1 || len(entry.Attributes["dn"]) != 1) {
				t.Errorf("%+v", entry)
			}
		}
		file, line := "dn: uid=a\n", "Key:: "+base64.StdEncoding.EncodeToString(value)
		for n := 1 + int(width); len(line) > n; line = line[n:] {
			file += line[:n] + "\n "
		}
		count := 0
		for entry, err := range Entries([]byte(file + line)) {
			if count++; err != nil || entry.Get("key") != string(value) {
				t.Errorf("%+v, %v", entry, err)
			}
		}
		if count != 1 {
			t.Errorf("%d entries", count)
		}
	})
}

func TestOnlyALockForGoodEndsAPersonsUse(t *testing.T) {
	for value, want := range map[string]bool{"000001010000Z": false, "00000101000000Z": false, "20260101000000Z": true} {
		if isInUse, isKnown := lockedTime.interpret(value, People); isInUse != want || !isKnown {
			t.Errorf("%s: in use %v, known %v; want %v", value, isInUse, isKnown, want)
		}
	}
}
