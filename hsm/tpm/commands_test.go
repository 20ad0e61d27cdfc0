package tpm_test

import (
	"crypto"
	"crypto/ecdh"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/otp"
)

// With -v, this prints the figures of "TPM chips" in performance.md and in tests/bench/README.md.
func TestCommandsOfEachOperation(t *testing.T) {
	ctx, k := t.Context(), swtpm.New(t).As(t, quick("Infineon"))
	m := hsmtest.Start(t, rigOf(k), open(t, k), hsm.PoolConfig{PingEvery: time.Hour})
	check(t, m.CreateWrappingKey(ctx, 1))
	pepper, err := m.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
	check(t, err)
	codeKey, err := m.GenerateClusterKey(ctx, hsm.KeyCode, 1)
	check(t, err)
	check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{pepper, codeKey}))
	sendCode := func() error {
		_, err := m.TextSent(ctx, hsm.SentCode{Message: []byte("a sign-in"), Digits: 6})
		return err
	}
	check(t, sendCode()) // learns the answer of the self-test
	webhook := hsm.WebhookBinding("tenant", "frontend", 1)
	webhookSecret, err := m.ImportSeed(ctx, webhook, hsm.SHA256, hsm.NewSecret(make([]byte, 32)))
	check(t, err)
	var records []hsm.RecordWindow
	for i, seed := range []string{"12345678901234567890", "another seed", "a third seed"} {
		b := hsm.Binding{Tenant: "tenant", Account: "ann", Credential: fmt.Sprint(i), Version: 1}
		sealed, err := m.ImportSeed(ctx, b, hsm.SHA1, hsm.NewSecret([]byte(seed)))
		check(t, err)
		records = append(records, hsm.RecordWindow{
			Credential: b.Credential, Version: 1, Seed: sealed, Steps: []otp.Step{4, 5, 6},
			Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
		})
	}
	const pepperKey, fingerprintKey = 0, 1
	match := func(digits string, credentials int, key uint32) func() error {
		code, err := otp.ParseCode(digits)
		check(t, err)
		return func() error {
			matched, err := m.Match(ctx, &hsm.Attempt{
				Tenant: "tenant", Account: "ann", Codes: []otp.Code{code}, Records: records[:credentials], Typed: []byte("request"), TypedKey: key,
			})
			if err == nil && len(matched.Records) == 0 { // as a node does, to remember a wrong code
				_, err = m.Match(ctx, &hsm.Attempt{Typed: []byte("wrong code"), TypedKey: key})
			}
			return err
		}
	}
	check(t, match("254676", 1, fingerprintKey)()) // derives the key
	_, err = m.CreateNodeKey(ctx, hsm.KeyIdentity)
	check(t, err)
	signer, err := m.Signer(ctx, hsm.KeyIdentity)
	check(t, err)
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	check(t, err)
	_, err = m.CreateDayKey(ctx, firstDay)
	check(t, err)
	sent := map[string][]tpm2.TPMCC{}
	for _, o := range []struct {
		name string
		want int
		do   func() error
	}{
		{"right code", 3, match("254676", 3, fingerprintKey)}, // RFC 4226, step 5
		{"right code, with a fingerprint under the pepper", 6, match("254676", 3, pepperKey)},
		{"right code of the step before", 4, match("338314", 3, fingerprintKey)},
		{"wrong code", 5, match("000000", 1, fingerprintKey)},
		{"wrong code, 3 credentials", 15, match("000000", 3, fingerprintKey)},
		{"code to send", 4, sendCode},
		{"notice", 3, func() error { _, err := m.SignNotice(ctx, webhook, webhookSecret, []byte("notice")); return err }},
		{"new device", 12, func() error { _, _, err := m.GenerateSeed(ctx, home, hsm.SHA1, device.PublicKey()); return err }},
		{"signature", 1, func() error { _, err := signer.Sign(nil, make([]byte, 32), crypto.SHA256); return err }},
		{"listing the keys of days", 1, func() error { _, err := m.DayKeys(ctx); return err }},
	} {
		k.Commands()
		check(t, o.do())
		sent[o.name] = k.Commands()
		if t.Logf("%s: %d commands", o.name, len(sent[o.name])); len(sent[o.name]) != o.want {
			t.Errorf("%s: want %d", o.name, o.want)
		}
	}
	for _, s := range slices.Concat(swtpm.Speeds, swtpm.SlowSpeeds) {
		rate := func(operation string, managed bool) float64 { return s.CodesPerSecond(sent[operation], managed) }
		t.Logf("%s: %.1f right and %.1f wrong codes a second; %.1f right ones without borrowing; a signature takes %v", s.Chip,
			rate("right code", false), rate("wrong code", false), rate("right code", true), s.Takes(sent["signature"], true))
	}
}

// Codes and health checks wait for the call that has the TPM. With -v, this prints the longest wait on each chip.
func TestKeysOfDaysLeaveTimeForAHealthCheck(t *testing.T) {
	const days, longestCall = 16, time.Second
	ctx, k := t.Context(), swtpm.New(t).As(t, quick("Infineon"))
	m, _, err := startNode(t, k)
	check(t, err)
	sent := map[string][]tpm2.TPMCC{}
	record := func(call string, err error) {
		t.Helper()
		check(t, err)
		sent[call] = k.Commands()
	}
	k.Commands()
	var key hsm.DayKey
	for day := range uint32(days) {
		key, err = m.CreateDayKey(ctx, firstDay+day)
		record(fmt.Sprint("making key ", day), err)
	}
	sealed, err := key.Seal([]byte("settings"))
	check(t, err)
	_, err = m.OpenDay(ctx, key.Day, sealed)
	record("opening settings", err)

	check(t, m.Backend.Recover(ctx)) // forgets which days there are, as a restart does
	k.Commands()
	_, err = m.DayKeys(ctx)
	record("the first listing", err)
	for day := range uint32(days) {
		record(fmt.Sprint("destroying key ", day), m.DestroyDayKey(ctx, firstDay+day))
	}
	for _, s := range swtpm.Speeds {
		var longest time.Duration
		for call, commands := range sent {
			took := s.Takes(commands, true)
			if took > longestCall {
				t.Errorf("%s: %s takes %v for %d commands, want at most %v", s.Chip, call, took, len(commands), longestCall)
			}
			longest = max(longest, took)
		}
		t.Logf("%s: at most %v", s.Chip, longest)
	}
}
