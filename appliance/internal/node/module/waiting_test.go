package module

import (
	"strings"
	"testing"
	"time"
)

func TestCommandShowsProgressUntilItsLimit(t *testing.T) {
	var screen strings.Builder
	silence := time.Second
	for !printWait(&screen, silence) && silence < time.Hour {
		silence += time.Second
	}

	lines := strings.Split(strings.TrimSpace(screen.String()), "\n")
	if silence != 10*time.Minute || len(lines) != 21 {
		t.Fatalf("the command gave up after %v, and printed:\n%s", silence, &screen)
	}
	if want := "waiting for the TPM or HSM: no answer for 5s; the limit is 10 minutes"; lines[0] != want {
		t.Errorf("the first line is %q, want %q", lines[0], want)
	}
	if !strings.Contains(lines[20], "run this command again") {
		t.Errorf("the last line gives no advice: %s", lines[20])
	}
}
