package setup

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// Ctrl-C comes just after the state key was shown, while swtpm runs.
func TestInterruptedSafeIsRemovedWithoutBlamingTheTPM(t *testing.T) {
	need.Installed(t, "swtpm")
	dir := t.TempDir()
	rig.Shell(t, dir, "ssh-keygen -q -t ecdsa -N '' -f approval")
	var shown strings.Builder
	terminal := &term.Terminal{Out: io.Discard, Err: &shown, SecretsDir: t.TempDir()}
	s := &safe.Safe{Terminal: terminal, Path: filepath.Join(dir, safe.ConfigFile)}

	n := NewSafe{ModuleKind: config.TPM, Kind: SafeInSoftware}
	err := WithSafe(t.Context(), s, n, func() error { return context.Canceled })
	said := term.Explain(errors.Join(err, s.Close())) // as each command ends

	if !strings.Contains(said, "interrupted") || strings.Contains(said, "TPM") {
		t.Errorf("the command ends with: %s", said)
	}
	if pathExists(filepath.Join(dir, "state")) || !strings.Contains(shown.String(), "state key opens nothing") {
		t.Error("the state is left, or the person isn't told to discard its key")
	}
}
