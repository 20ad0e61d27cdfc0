//go:build e2e || race

package pkcs11_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/need"
)

// vendors are modules that behave as the documents of their vendors say. One that can keep the promises passes the
// tests of all modules: here those that it takes another way in, and all of them in a long run.
var vendors = map[string]struct {
	parts  string   // of TestConformance
	only   string   // the test to run in the place of all
	ways   []string // that are found
	broken []string // promises
}{
	"luna": {
		parts: "Binding|SeedLengths|Reveal",
		ways:  []string{"mechanism 0x80000171", "generic secrets, imported encrypted", "with CKM_AES_CBC_ENCRYPT_DATA"},
	},
	"luna-as-delivered": {
		only: "TestOpening", broken: []string{"P-256 keys sealed by RFC 5649"},
		ways: []string{"the module doesn't wrap private keys", "partition policy 1", "erases the partition", "new, empty"},
	},
	"small":          {only: "TestColdSeedsMakeRoom"},
	"endless-search": {only: "TestSearchesEnd", ways: []string{"more than 65536 objects"}},
	"nshield": {
		parts: "Vectors",
		ways:  []string{"mechanism 0x210b", "a type for each hash (nShield)"},
	},
	"others": {
		parts: "Vectors|SeedLengths|Envelope|ClusterKeys|NodeKeys|DayKeys|Transfer|Concurrency",
		ways: []string{
			"a type for each hash (PKCS#11 v3.0)", "P-256 takes their place",
			"mechanism 0x80000171",
			"What:sealing a seed to a P-256 key For:trusted devices OK:true How:with CKD_SHA256_KDF",
			"What:agreeing on a secret (ECDH) For:settings that can be restored for some days OK:true How:with CKD_SHA256_KDF",
		},
	},
	"cloudhsm": {broken: []string{
		"an AES key with CKA_UNWRAP_TEMPLATE", "using a sealed seed", "CKA_SENSITIVE is enforced",
		"CKA_UNWRAP_TEMPLATE is enforced", "CKA_COPYABLE=false is enforced", "CKA_MODIFIABLE=false is enforced",
		"CKA_WRAP_WITH_TRUSTED is enforced", "P-256 signatures", "P-256 keys sealed by RFC 5649", "agreeing on a secret (ECDH)",
	}},
	"yubihsm": {broken: []string{
		"HMAC-SHA-1", "HMAC-SHA-256", "HMAC-SHA-512", "an AES key with CKA_UNWRAP_TEMPLATE",
		"RFC 5649 (AES key wrap with padding)", "using a sealed seed", "CKA_SENSITIVE is enforced",
		"CKA_UNWRAP_TEMPLATE is enforced", "CKA_COPYABLE=false is enforced", "CKA_MODIFIABLE=false is enforced",
		"CKA_WRAP_WITH_TRUSTED is enforced", "P-256 signatures", "P-256 keys sealed by RFC 5649",
		"sealing a seed to a P-256 key", "agreeing on a secret (ECDH)", "wrapping a key with RSA-OAEP",
	}},
}

// shim is built once, into the folder that softhsm.Run removes.
var shim = sync.OnceValues(func() (string, error) {
	return softhsm.BuildShim(context.Background(), filepath.Dir(softhsm.Folder()))
})

// onShim runs tests with the shim as their module. It takes a process of its own, because SoftHSM is loaded once.
func onShim(t *testing.T, tests string, env ...string) string {
	t.Helper()
	need.Installed(t, need.SoftHSM)
	library, err := shim()
	check(t, err)
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run", tests)
	cmd.Env = append(append(os.Environ(), softhsm.LibraryVariable+"="+library), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
	need.SkipIfChildSkipped(t, string(out))
	return string(out)
}

func TestVendors(t *testing.T) {
	for name, v := range vendors {
		t.Run(name, func(t *testing.T) {
			tests := "^TestPromises$"
			if v.only != "" {
				tests = "^" + v.only + "$"
			} else if v.broken == nil {
				tests = "^(TestPromises|TestAFullModuleMakesRoom|TestConformance)$"
				if !long.Run() {
					tests += "/^(" + v.parts + ")$"
				}
			}
			out := onShim(t, tests, "STRONGROOM_PROFILE="+name, "CKNFAST_ASSUME_SINGLE_PROCESS=0") // as a ceremony sets it
			for _, way := range v.ways {
				if !strings.Contains(out, way) {
					t.Errorf("it did not say %q: %s", way, out)
				}
			}
			if diff := cmp.Diff(v.broken, broken(out)); diff != "" {
				t.Errorf("want -, got +:\n%s%s", diff, out)
			}
		})
	}
}

func TestOnlyAModuleThatNeverWaitsIsSoftware(t *testing.T) {
	waits := os.Getenv("STRONGROOM_DELAY") != ""
	if got := softhsm.New(t).Open(t).Info().Software; got == waits {
		t.Errorf("its calls wait: %v, and it is software: %v", waits, got)
	}
	if !waits {
		onShim(t, "^"+t.Name()+"$", "STRONGROOM_DELAY=100")
	}
}

// TestPromises is for the modules of TestVendors.
func TestPromises(t *testing.T) {
	c := newToken(t).Config(softhsm.User)
	report, err := pkcs11.Check(t.Context(), c)
	if err != nil && !errors.Is(err, hsm.ErrUnfit) {
		t.Fatal(err)
	}
	for _, trial := range report.Trials {
		t.Logf("%+v", trial)
	}
	if err == nil && report.NotChecked != nil {
		t.Errorf("not checked: %q", report.NotChecked)
	}
	b, opening := pkcs11.Open(t.Context(), c)
	if opening == nil {
		check(t, b.Close())
	}
	if (opening == nil) != (err == nil) {
		t.Errorf("Open says %v, and Check %v", opening, err)
	}
	t.Log(opening)
}

// TestOpening is TestPromises without the RSA key.
func TestOpening(t *testing.T) {
	b, err := pkcs11.Open(t.Context(), newToken(t).Config(softhsm.User))
	if errors.Is(err, hsm.ErrUnfit) {
		t.Log(err)
		return
	}
	check(t, err)
	check(t, b.Close())
}

// TestSearchesEnd is for a module that always has one more object.
func TestSearchesEnd(t *testing.T) {
	b, err := pkcs11.Open(t.Context(), newToken(t).Config(softhsm.User))
	if err == nil {
		defer func() { check(t, b.Close()) }()
		var s hsm.Session
		s, err = b.OpenSession(t.Context())
		check(t, err)
		err = s.Ping()
	}
	if t.Log(err); (err != nil) != (os.Getenv("STRONGROOM_PROFILE") == "endless-search") {
		t.Error("a search must fail if it has no end, and only then")
	}
}

// TestColdSeedsMakeRoom is for a module that says in an unknown way that it is full.
func TestColdSeedsMakeRoom(t *testing.T) {
	m := newToken(t).start(t)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	var all []hsm.Evaluation
	for i := range 60 {
		place := hsm.Binding{Tenant: "t", Account: fmt.Sprint(i), Credential: "c", Version: 1}
		sealed, _, err := m.GenerateSeed(t.Context(), place, hsm.SHA1, nil)
		check(t, err)
		all = append(all, hsm.Evaluation{Binding: place, Seed: sealed, Messages: [][]byte{{1}}})
	}
	for i := range all {
		_, err := m.MAC(t.Context(), all[i:i+1])
		check(t, err)
	}
	_, _, err := m.GenerateSeed(t.Context(), all[0].Binding, hsm.SHA1, nil)
	check(t, err)
	if loaded := m.State().Resident; loaded < 20 {
		t.Errorf("only %d seeds stay loaded", loaded)
	}
}

// TestAFullModuleMakesRoom has more accounts than some modules can hold.
func TestAFullModuleMakesRoom(t *testing.T) {
	m := newToken(t).start(t)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	for i := range 100 {
		place := hsm.Binding{Tenant: "t", Account: fmt.Sprint(i), Credential: "c", Version: 1}
		sealed, _, err := m.GenerateSeed(t.Context(), place, hsm.SHA1, nil)
		check(t, err)
		_, err = m.MAC(t.Context(), []hsm.Evaluation{{Binding: place, Seed: sealed, Messages: [][]byte{{1}}}})
		check(t, err)
	}
}
