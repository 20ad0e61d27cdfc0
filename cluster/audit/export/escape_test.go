package export

import (
	"strings"
	"testing"
)

func TestEscapingDoesNotDependOnHowTextIsCut(t *testing.T) {
	const text, want = "Zürich\x1b[2K\r\u009b\u202e\x9b\U000e0001😀\n", `Zürich\u001b[2K\u000d\u009b\u202e` + "\ufffd" + `\udb40\udc01😀` + "\n"
	for cut := range len(text) {
		var got strings.Builder
		w := &escapingWriter{to: &got}
		_, _ = w.Write([]byte(text[:cut]))
		_, _ = w.Write([]byte(text[cut:]))
		if got.String() != want {
			t.Errorf("cut at %d: %q", cut, got.String())
		}
	}
}
