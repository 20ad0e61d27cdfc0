//go:build e2e || race

package pkcs11_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/need"
)

// leakyProfiles has, for profiles of the shim, the leaks that a rehearsal must name, and parts of what it must say.
var leakyProfiles = map[string]struct {
	leaks string
	says  []string
	// The leak needs a key on the token, so a node with an empty token doesn't show it.
	needsStoredKey bool
}{
	"": {},
	"ignores-limits": {
		leaks: "other-mechanism", says: []string{"Switch CKM_AES_ECB, CKM_AES_CBC, CKM_AES_CBC_PAD", "CKM_RSA_PKCS"},
	},
	"no-limits":      {leaks: "other-mechanism", says: []string{"CKM_AES_CBC_PAD", "the safe's opener"}},
	"forgets-limits": {leaks: "other-mechanism", says: []string{"CKM_AES_CBC_PAD"}, needsStoredKey: true},
	"ignores-rsa-limits": {
		leaks: "other-mechanism, omitted-attribute", says: []string{"Switch CKM_RSA_PKCS off"}, needsStoredKey: true,
	},
	"decrypts": {leaks: "other-mechanism, decryption", says: []string{"CKM_AES_CTR", "CKM_AES_CMAC"}},
	"appends-any-key": {
		leaks: "second-key",
		says:  []string{"Switch CKM_CONCATENATE_BASE_AND_KEY off", "a seed", "wrapping", "binding", "signing"},
	},
	"extracts-from-any-key": {leaks: "derivation", says: []string{"Switch CKM_EXTRACT_KEY_FROM_KEY off"}},
	"unwraps-extractable": {
		leaks: "extractable-key, weakened-key, omitted-attribute",
		says:  []string{"a key of the user can wrap a seed", "CKM_RSA_PKCS_OAEP"},
	},
	"only-refuses-conflicts": {leaks: "weakened-key, omitted-attribute", says: []string{"CKA_SENSITIVE"}},
	"unwraps-parts":          {leaks: "short-key", says: []string{"a part of a seed (CKA_VALUE_LEN, CKM_AES_ECB)"}},
	"modifiable-pairs":       {leaks: "weakened-key", says: []string{"C_CopyObject with", "C_SetAttributeValue with"}},
	"readable-pairs":         {leaks: "readable-key, extractable-key", says: []string{"the transport key", "a day"}},
	"hides-mechanisms":       {leaks: "untried", says: []string{"the list of mechanisms (CKR_FUNCTION_FAILED)"}},
	"unclear": {
		says: []string{
			"0x80001234 (unknown", "CKM_XOR_BASE_AND_DATA (no clear refusal: CKR_MECHANISM_PARAM_INVALID)",
			"CKM_EXTRACT_KEY_FROM_KEY (no clear refusal: CKR_DEVICE_ERROR)",
		},
	},
}

func TestRehearsalNamesEachLeak(t *testing.T) {
	profile, isOnShim := os.LookupEnv("STRONGROOM_PROFILE")
	if !isOnShim {
		for name := range leakyProfiles {
			t.Run(name, func(t *testing.T) { onShim(t, "^TestRehearsalNamesEachLeak$", "STRONGROOM_PROFILE="+name) })
		}
		return
	}

	want, k := leakyProfiles[profile], newToken(t)
	var part pkcs11.Rehearsal
	if profile == "no-limits" || profile == "" {
		part.Trust = func(pkix []byte) error { k.Trust(t, pkix); return nil }
	}
	report, err := pkcs11.Rehearse(t.Context(), k.Config(softhsm.User), part)
	if report == nil || errors.Is(err, hsm.ErrUnfit) != (want.leaks != "") {
		t.Fatalf("the rehearsal ends with %v", err)
	}

	var leaks []string
	for _, trial := range report.Trials {
		if !trial.OK {
			leaks = append(leaks, trial.Leak)
		}
	}
	if got := strings.Join(leaks, ", "); got != want.leaks {
		t.Errorf("the leaks are %q, want %q: %v", got, want.leaks, err)
	}
	wantParts(t, fmt.Sprint(err, report.NotChecked), want.says...)
	if profile == "" && report.NotChecked != nil {
		t.Errorf("not checked on SoftHSM: %q", report.NotChecked)
	}

	if want.needsStoredKey {
		want.leaks = ""
	}
	if info := k.start(t).Info(); info.Leaks != want.leaks || (info.Warning == "") != (want.leaks == "") {
		t.Errorf("a node starts with %+v, want the leaks %q", info, want.leaks)
	}
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in: %s", part, text)
		}
	}
}

// rerunOnProfile runs the calling test on a profile of the shim. It returns false in the process that has the shim.
func rerunOnProfile(t *testing.T, profile string) bool {
	t.Helper()
	if os.Getenv("STRONGROOM_PROFILE") != "" {
		return false
	}
	onShim(t, "^"+t.Name()+"$", "STRONGROOM_PROFILE="+profile)
	return true
}

func TestModuleWithoutLimitsPassesOnceMechanismsAreOff(t *testing.T) {
	if rerunOnProfile(t, "no-limits-no-cbc") {
		return
	}
	c := newToken(t).Config(softhsm.User)
	_, err := pkcs11.Check(t.Context(), c)
	_, advice, _ := strings.Cut(fmt.Sprint(err), "Switch ")
	names, _, found := strings.Cut(advice, " off")
	if !found {
		t.Fatalf("nothing is to be switched off: %v", err)
	}

	conf := "directories.tokendir = " + softhsm.Folder() + "\n" +
		strings.TrimSpace(pkcs11.SoftHSMMechanisms) + "," + strings.ReplaceAll(names, " ", "") + "\n"
	check(t, os.WriteFile(os.Getenv("SOFTHSM2_CONF"), []byte(conf), 0o600))
	_, err = pkcs11.Check(t.Context(), c)
	check(t, err)
}

func TestCheckNeedsRoomForEightObjects(t *testing.T) {
	if !rerunOnProfile(t, "eight-objects") {
		_, err := pkcs11.Check(t.Context(), newToken(t).Config(softhsm.User))
		check(t, err)
	}
}

func TestRealTransportKeyIsTried(t *testing.T) {
	if rerunOnProfile(t, "ignores-rsa-limits") {
		return
	}
	k := newToken(t)
	m := k.start(t)
	_, err := m.CreateTransportKey(t.Context())
	check(t, err)

	wantParts(t, m.Info().Leaks, "other-mechanism")
	wantParts(t, k.start(t).Info().Warning, "the transport key (CKM_RSA_PKCS)")
}

// Luna and nShield unwrap with CBC, so a key of an earlier release is a padding oracle on them.
func TestOldWrappingKeyIsNamedUntilItIsRetired(t *testing.T) {
	need.Installed(t, need.SoftHSM)
	if rerunOnProfile(t, "luna") && rerunOnProfile(t, "nshield") {
		return
	}
	check(t, os.CopyFS(filepath.Join(softhsm.Folder(), "token-v1"), os.DirFS("testdata/token-v1")))
	objects, err := filepath.Glob(filepath.Join(softhsm.Folder(), "token-v1", "*.object"))
	check(t, err)
	for _, object := range objects { // SoftHSM destroys no key without its lock file, which testdata lacks
		check(t, os.WriteFile(strings.TrimSuffix(object, "object")+"lock", nil, 0o600))
	}

	k := token{softhsm.Token{Label: earlierLabel}}
	m := k.start(t)
	check(t, m.CreateWrappingKey(t.Context(), 2))

	wantParts(t, m.Info().Warning, "Version 1", "CKM_AES_CBC_PAD", "strongroom key rotate", "No rotation protects")
	if leaks := m.Info().Leaks; leaks != "" {
		t.Errorf("the module itself is blamed for %s", leaks)
	}

	m.SealUnder(2)
	check(t, m.DestroyWrappingKey(t.Context(), 1))
	if warning := m.Info().Warning + k.start(t).Info().Warning; warning != "" {
		t.Errorf("after the rotation: %s", warning)
	}
}

func TestKeysSignOnlyWithTheirOwnMechanism(t *testing.T) {
	f := newThief(t, newVictim(t).token)
	if err := f.p.SignInit(f.session, mechanism(raw.CKM_SHA_1_HMAC, nil), f.labelled("strongroom-binding")); err == nil {
		t.Fatal("the binding key computes HMAC-SHA-1")
	}

	signers := 0
	for name, key := range f.keys() {
		if f.weakens(key, a(raw.CKA_CLASS, raw.CKO_PRIVATE_KEY)) {
			continue
		}
		signers++
		values, err := f.p.GetAttributeValue(f.session, key, []*raw.Attribute{a(raw.CKA_ALLOWED_MECHANISMS, nil)})
		check(t, err)
		if one := a(0, raw.CKM_ECDSA).Value; len(values[0].Value) != len(one) {
			t.Errorf("%s allows the mechanisms %x", name, values[0].Value)
		}
	}
	if signers != 3 { // identity, log and authority
		t.Errorf("%d signing keys were found", signers)
	}
}

func TestSeedsOutliveANewNumberOfRFC5649(t *testing.T) {
	if rerunOnProfile(t, "vendors-kwp") {
		return
	}
	k, place := newToken(t), hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}
	m := k.start(t)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	sealed, _, err := m.GenerateSeed(t.Context(), place, hsm.SHA1, nil)
	check(t, errors.Join(err, m.Close()))

	for _, updated := range []string{"both-kwps", "standard-kwp"} {
		t.Setenv("STRONGROOM_PROFILE", updated) // the shim reads it when it is loaded again
		m := k.start(t)
		_, err := m.MAC(t.Context(), []hsm.Evaluation{{Binding: place, Seed: sealed, Messages: [][]byte{{1}}}})
		if warning := m.Info().Warning; errors.Join(err, m.Close()) != nil || warning != "" {
			t.Errorf("%s: %v %s", updated, err, warning)
		}
	}
}
