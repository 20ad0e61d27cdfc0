package safe

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
)

const wrongPIN = "not-the-pin"

// newSafeOnToken returns a safe whose PIN file has userPIN, and whose security officer types a wrong PIN.
func newSafeOnToken(t *testing.T, library, label, userPIN string) *Safe {
	t.Helper()
	dir := t.TempDir()
	s := &Safe{
		Terminal: &term.Terminal{In: strings.NewReader(wrongPIN + "\n"), Err: t.Output()},
		Path:     filepath.Join(dir, "safe.toml"),
	}

	settings := fmt.Appendf(nil, "[module]\npath = %q\ntoken_label = %q\npin_file = \"pin\"\n", library, label)
	if err := errors.Join(
		os.WriteFile(s.Path, settings, 0o600),
		os.WriteFile(filepath.Join(dir, "pin"), []byte(userPIN), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return s
}

func newTransportKey(t *testing.T) (pkix []byte) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 3072)
	if err == nil {
		pkix, err = x509.MarshalPKIXPublicKey(key.Public())
	}
	if err != nil {
		t.Fatal(err)
	}
	return pkix
}

func TestWrongPINInASubprocessIsRecognisedAndTriedOnce(t *testing.T) {
	token := softhsm.New(t)
	library, countWrongPINs := softhsm.CountWrongPINs(t)
	other := newSafeOnToken(t, library, softhsm.New(t).Label, softhsm.UserPIN)

	checkSafe := func(ctx context.Context, s *Safe) error {
		_, err := s.CheckFor(ctx, &config.Config{Module: config.Module{Kind: config.PKCS11}})
		return err
	}
	for _, c := range []struct {
		name, userPIN string
		run           func(context.Context, *Safe) error
	}{
		{"as-officer", softhsm.UserPIN, func(ctx context.Context, s *Safe) error {
			_, err := s.AsOfficer(ctx, newTransportKey(t), giveNothing)
			return err
		}},
		{"check-safe with the officer's PIN", softhsm.UserPIN, checkSafe},
		{"check-safe with the user's PIN", wrongPIN, checkSafe},
		{"identify-module for the safe", wrongPIN, func(ctx context.Context, s *Safe) error {
			return s.CheckApartBeforeTrials(ctx, other.Path)
		}},
		{"identify-module for the node", wrongPIN, func(ctx context.Context, node *Safe) error {
			return other.CheckApartBeforeTrials(ctx, node.Path)
		}},
		{"ask-safe", wrongPIN, func(ctx context.Context, s *Safe) error {
			_, err := s.RehearseApart(ctx, RehearsalRequest{})
			return err
		}},
		{"take-keys", wrongPIN, func(ctx context.Context, second *Safe) error {
			return other.copyKeysTo(ctx, second, nil)
		}},
	} {
		before := countWrongPINs()
		err := c.run(t.Context(), newSafeOnToken(t, library, token.Label, c.userPIN))

		if !errors.Is(err, hsm.ErrPIN) {
			t.Errorf("%s: %v, want ErrPIN", c.name, err)
		}
		if tries := countWrongPINs() - before; tries != 1 {
			t.Errorf("%s: the wrong PIN was tried %d times", c.name, tries)
		}
		if code := exit.Code(err); code != exit.Failure {
			t.Errorf("%s: the exit code is %d", c.name, code)
		}
	}
}

func TestErrorThatQuotesARefusalIsNoWrongPIN(t *testing.T) {
	softhsm.New(t)
	s := newSafeOnToken(t, softhsm.Library, hsm.ErrPIN.Error(), softhsm.UserPIN) // no token has that label

	_, err := s.identifyInProcess()(t.Context(), false)
	if err == nil || !strings.Contains(err.Error(), hsm.ErrPIN.Error()) {
		t.Fatalf("the error doesn't quote the label: %v", err)
	}
	if errors.Is(err, hsm.ErrPIN) {
		t.Errorf("a missing token counts as a wrong PIN: %v", err)
	}
}

func TestWrongPINEndsACommandWithTheDocumentedExitCode(t *testing.T) {
	token := softhsm.New(t)
	library, countWrongPINs := softhsm.CountWrongPINs(t)
	node := newSafeOnToken(t, library, softhsm.New(t).Label, softhsm.UserPIN)
	s := newSafeOnToken(t, library, token.Label, wrongPIN)

	command := exec.CommandContext(t.Context(), os.Args[0], "module", "check", "--config", node.Path, "--safe", s.Path)
	output, _ := command.CombinedOutput()

	if code, tries := command.ProcessState.ExitCode(), countWrongPINs(); code != exit.Failure || tries != 1 {
		t.Errorf("exit code %d after %d wrong PINs: %s", code, tries, output)
	}
}
