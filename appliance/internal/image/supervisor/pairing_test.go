package supervisor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func endedPairing(result error) *pairingRun {
	p := &pairingRun{job: startJob(func(context.Context) error { return result })}
	p.stop()
	return p
}

func TestFailedPairingIsTriedAgainAFewTimes(t *testing.T) {
	failed, done := endedPairing(errors.New("the module is gone")), endedPairing(nil)
	later := done.endedAt.Add(retryAfter)
	if failed.isDueForRetry(failed.endedAt) || !failed.isDueForRetry(later) {
		t.Error("a failed run must be tried again after the pause, and no earlier")
	}
	if done.isDueForRetry(later) {
		t.Error("a run that has succeeded is tried again")
	}
	failed.retries = maxPairingRetries
	if failed.isDueForRetry(later) {
		t.Error("the retries don't end")
	}
}

// The script tpm.txtar checks that the real program ends in this way.
func TestPairingIsNotTriedAgainOnATPMWithAnotherPIN(t *testing.T) {
	const script = "#!/bin/sh\n[ -z \"$STRONGROOM_PIN_EXIT_CODES\" ] || exit 81\nexit 1\n"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "strongroom"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)

	err := new(pairingRun).runCommand(t.Context(), "config", "check")
	if !errors.Is(err, errKeysOfOtherDisk) {
		t.Errorf("the error is %v", err)
	}
	if failed := endedPairing(err); failed.isDueForRetry(failed.endedAt.Add(retryAfter)) {
		t.Error("the run is tried again")
	}
}

func TestConsoleShowsTheErrorOfAPairingAndNotItsAdvice(t *testing.T) {
	var p pairingRun
	p.takeLine("strongroom: making the log key: the module is gone")
	p.takeLine("  Is the token there? `pkcs11-tool --module PATH -L` lists tokens.")
	if got := p.view().progress; got != "making the log key: the module is gone" {
		t.Errorf("the console shows %q", got)
	}
}

func TestConsoleShowsTheResultOfTheTPMsTest(t *testing.T) {
	var p pairingRun
	p.takeLine("strongroom: warning: the TPM has little room")
	p.takeLine("strongroom: opening the module")
	view := screen{pairing: p.view()}
	if shown := view.text(); !strings.Contains(shown, "the TPM has little room") {
		t.Errorf("the console shows %q", shown)
	}

	refusal := explainPairingFailure(nil, "testing the module: the module is not fit for use: only 5 fit").Error()
	if !strings.Contains(refusal, "only 5 fit") || strings.Contains(refusal, "erase") {
		t.Errorf("the refusal is %q", refusal)
	}
}
