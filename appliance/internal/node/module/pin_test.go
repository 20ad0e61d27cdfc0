package module

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
)

// TestMain also acts as `strongroom module run`, which Await starts.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "module" {
		os.Exit(RunProgram("", os.Args[3:]))
	}
	os.Exit(softhsm.Run(m))
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// configureNode returns the configuration of a node with a new token.
func configureNode(t *testing.T, pin string) (_ *config.Config, countWrongPINs func() int) {
	t.Helper()
	token := softhsm.New(t)
	library, countWrongPINs := softhsm.CountWrongPINs(t)

	dir := t.TempDir()
	path, pinFile := filepath.Join(dir, "strongroom.toml"), filepath.Join(dir, "pin")
	writeFile(t, pinFile, pin)
	writeFile(t, path, fmt.Sprintf(`[node]
id = "n1"
data_dir = %q
[cluster]
listen = "127.0.0.1:7301"
[api]
listen = "127.0.0.1:7300"
[module]
path = %q
token_label = %q
pin_file = %q
`, dir, library, token.Label, pinFile))

	cfg, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, countWrongPINs
}

func TestWrongPINInTheModulesProcessIsRecognisedAndTriedOnce(t *testing.T) {
	cfg, countWrongPINs := configureNode(t, "not-the-pin")

	_, err := Await(t.Context(), cfg, hclog.NewNullLogger(), "", func(err error) {
		t.Fatalf("the node is going to try again after: %v", err)
	})
	if tries := countWrongPINs(); !errors.Is(err, hsm.ErrPIN) || tries != 1 {
		t.Errorf("%v after %d tries, want ErrPIN after 1", err, tries)
	}
}

// logLines is a log that a test can wait for.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestWrongPINAtARecoveryIsLoggedWithAdviceAndTriedOnce(t *testing.T) {
	cfg, countWrongPINs := configureNode(t, softhsm.UserPIN)
	fault := filepath.Join(t.TempDir(), "fault")
	t.Setenv("STRONGROOM_FAULT", fault)

	lines := make(logLines, 16)
	log := hclog.New(&hclog.LoggerOptions{Output: lines, Level: hclog.Error})
	client, err := Await(t.Context(), cfg, log, "", func(err error) { t.Fatal(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	writeFile(t, cfg.Module.PINFile, "not-the-pin")
	writeFile(t, fault, "removed")
	if line := <-lines; strings.Contains(line, "advice") {
		t.Errorf("a removed token gets advice: %s", line)
	}

	writeFile(t, fault, "")
	if line := <-lines; !strings.Contains(line, exit.Advice(hsm.ErrPIN)) {
		t.Errorf("a refused PIN gets no advice: %s", line)
	}

	_, err = client.KeyChecks(t.Context())
	if tries := countWrongPINs(); !errors.Is(err, hsm.ErrPIN) || tries != 1 {
		t.Errorf("%v after %d tries, want ErrPIN after 1", err, tries)
	}
}
