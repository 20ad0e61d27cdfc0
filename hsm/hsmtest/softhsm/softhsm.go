// Package softhsm makes SoftHSM tokens for tests. SoftHSM is a PKCS#11 module in software. A package that needs tokens
// has
//
//	func TestMain(m *testing.M) { os.Exit(softhsm.Run(m)) }
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package softhsm

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/need"
)

// LibraryVariable is the environment variable that selects a different PKCS#11 library. That library must use SoftHSM's
// tokens.
const LibraryVariable = "STRONGROOM_TEST_PKCS11"

// Library is where Debian's package softhsm2 has the module.
var Library = cmp.Or(os.Getenv(LibraryVariable), need.SoftHSM)

const (
	// UserPIN and OfficerPIN are those of every token.
	UserPIN    = "1234"
	OfficerPIN = "56789"
)

// officerTask is the environment variable that makes the test program act as a token's security officer. Its value is
// the token's label, and then the key to trust in base64.
const officerTask = "STRONGROOM_TEST_OFFICER"

// Run runs a package's tests with a folder of tokens that is removed afterwards.
func Run(m *testing.M) int {
	if task := os.Getenv(officerTask); task != "" {
		if err := runOfficerTask(task); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return 0
	}

	dir, err := os.MkdirTemp("", "strongroom-softhsm")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := Use(dir); err != nil {
		panic(err)
	}

	code := m.Run()
	afterTests.Lock()
	defer afterTests.Unlock()
	for _, stop := range slices.Backward(afterTests.stops) {
		if err := stop(); err != nil {
			fmt.Fprintln(os.Stderr, "stopping what the tests have shared:", err)
			code = 1
		}
	}
	return code
}

var afterTests struct {
	sync.Mutex
	stops []func() error
}

// StopAfterTests has Run stop something that tests share, such as a node, before the folders are removed. A node that loses its
// files ends the process with an error.
func StopAfterTests(stop func() error) {
	afterTests.Lock()
	defer afterTests.Unlock()
	afterTests.stops = append(afterTests.stops, stop)
}

// BuildShim builds a module that has SoftHSM's tokens, behaves like those of vendors, and breaks when it is told to:
// shim/module.c says how.
func BuildShim(ctx context.Context, dir string) (string, error) {
	folders, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", "strongroom.internal/hsm/hsmtest/softhsm",
		"github.com/miekg/pkcs11").Output()
	if err != nil {
		return "", fmt.Errorf("looking for the shim's source: %w", err)
	}
	ours, headers, _ := strings.Cut(strings.TrimSpace(string(folders)), "\n")
	// Go's test cache doesn't see what gcc reads, but it records this look at the sources.
	if _, err := os.ReadDir(filepath.Join(ours, "shim")); err != nil {
		return "", fmt.Errorf("looking for the shim's source: %w", err)
	}

	library := filepath.Join(dir, "shim.so")
	out, err := exec.CommandContext(ctx, "gcc", "-O1", "-Wall", "-Wno-parentheses", "-shared", "-fPIC", "-I", headers,
		"-o", library, filepath.Join(ours, "shim", "module.c"), "-ldl").CombinedOutput()
	if err != nil || len(out) > 0 {
		return "", fmt.Errorf("building the shim: %w: %s", err, out)
	}
	return library, nil
}

// CountWrongPINs returns the path of a module that has SoftHSM's tokens, and a function that says how many logins with
// a wrong PIN it has seen, in all processes that the test starts.
func CountWrongPINs(t testing.TB) (library string, count func() int) {
	t.Helper()
	library, err := BuildShim(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	tally := filepath.Join(t.TempDir(), "wrong-pins")
	if err := os.WriteFile(tally, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("STRONGROOM_WRONG_PINS", tally)

	return library, func() int {
		marks, err := os.ReadFile(tally)
		if err != nil {
			t.Fatal(err)
		}
		return len(marks)
	}
}

// Use has SoftHSM keep this process's tokens under dir. It must come before the first token: SoftHSM reads its
// configuration once, when it is loaded.
func Use(dir string) error {
	conf := filepath.Join(dir, "softhsm2.conf")
	return errors.Join(
		os.Mkdir(filepath.Join(dir, "tokens"), 0o700),
		os.WriteFile(conf, fmt.Appendf(nil, "directories.tokendir = %s\nobjectstore.backend = file\nlog.level = ERROR\n%s",
			filepath.Join(dir, "tokens"), pkcs11.SoftHSMMechanisms), 0o600),
		os.Setenv("SOFTHSM2_CONF", conf),
	)
}

// Folder is where the tokens are, a folder for each.
func Folder() string { return filepath.Join(filepath.Dir(os.Getenv("SOFTHSM2_CONF")), "tokens") }

// Token identifies a SoftHSM token by its label.
type Token struct{ Label string }

// New makes an empty token. It skips the test if SoftHSM isn't installed.
func New(t testing.TB) Token {
	t.Helper()
	if Library == need.SoftHSM {
		need.Installed(t, Library)
	}

	k, err := Make(t.Context())
	if err != nil {
		t.Fatalf("making a token: %v", err)
	}
	return k
}

// Make creates an empty token, like New, for callers that aren't tests.
func Make(ctx context.Context) (Token, error) {
	k := Token{Label: rand.Text()}
	return k, pkcs11.InitToken(ctx, Library, k.Label, hsm.NewSecret([]byte(OfficerPIN)), hsm.NewSecret([]byte(UserPIN)))
}

// Config is what opens the token. A PIN is asked for at each login.
func (k Token) Config(pin func() (*hsm.Secret, error)) pkcs11.Config {
	return pkcs11.Config{Module: Library, TokenLabel: k.Label, PIN: pin}
}

// User returns the user's PIN. Pass it to Token.Config.
func User() (*hsm.Secret, error) { return hsm.NewSecret([]byte(UserPIN)), nil }

// Officer returns the security officer's PIN. Pass it to Token.Config.
func Officer() (*hsm.Secret, error) { return hsm.NewSecret([]byte(OfficerPIN)), nil }

// Open logs in to the token as its user.
func (k Token) Open(t testing.TB) *pkcs11.Backend {
	t.Helper()
	b, err := pkcs11.Open(t.Context(), k.Config(User))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Trust logs in as the security officer and marks a transport key as trusted, so that this token may export the
// wrapping key to it. It uses a child process, so that this one keeps its user's sessions.
func (k Token) Trust(t testing.TB, pkix []byte) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0",
		officerTask+"="+k.Label+" "+base64.StdEncoding.EncodeToString(pkix))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the officer's process: %v: %s", err, out)
	}
}

func runOfficerTask(task string) error {
	label, encoded, _ := strings.Cut(task, " ")
	pkix, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return err
	}
	return pkcs11.TrustTransportKey(context.Background(), Token{Label: label}.Config(Officer), pkix)
}
