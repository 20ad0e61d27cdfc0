//go:build e2e || race

package pkcs11_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
)

func TestLibraryThatDoesNotLoadSaysWhy(t *testing.T) {
	dependency, library := filepath.Join(t.TempDir(), "libneeded.so"), filepath.Join(t.TempDir(), "libvendor.so")
	check(t, exec.Command("gcc", "-shared", "-o", dependency, "-xc", os.DevNull).Run())
	check(t, exec.Command("gcc", "-shared", "-o", library, "-Wl,--no-as-needed", dependency).Run())
	requireRefusal := func(path, want string) {
		t.Helper()
		if _, err := pkcs11.Tokens(path); err == nil || !strings.Contains(err.Error(), want) || pkcs11.MayBeUnreachable(err) {
			t.Errorf("%v, want %q, and no doubt about the network", err, want)
		}
	}

	other := filepath.Join(t.TempDir(), "libother.so")
	check(t, os.Rename(dependency, other))
	requireRefusal(library, "libneeded.so: cannot open shared object file")
	requireRefusal(other, "is not a PKCS#11 library")
}

func TestTokenThatAnswersIsNotUnreachable(t *testing.T) {
	if rerunWithFailures(t, "") {
		return
	}
	config := newToken(t).Config(softhsm.User)
	orderFault(t, "failing C_OpenSession %#x", raw.CKR_TOKEN_WRITE_PROTECTED)
	if _, err := pkcs11.Open(t.Context(), config); err == nil || pkcs11.MayBeUnreachable(err) {
		t.Errorf("a write-protected token: %v", err)
	}

	config.TokenLabel = "absent"
	if _, err := pkcs11.Open(t.Context(), config); !pkcs11.MayBeUnreachable(err) {
		t.Errorf("a token that isn't listed: %v", err)
	}
}
