//go:build e2e || race

package pkcs11_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/long"
)

// TestCheck rehearses on a token that is in use, and that has a key of a rehearsal that was killed.
func TestCheck(t *testing.T) {
	v := newVictim(t)
	_, err := v.pool.CreateTransportKey(t.Context()) // which a new login would end if it were left over
	check(t, err)
	before := newThief(t, v.token).onToken()
	f := newThief(t, v.token)
	_, err = f.p.GenerateKey(f.session, mechanism(raw.CKM_AES_KEY_GEN, nil), []*raw.Attribute{
		a(raw.CKA_TOKEN, true), a(raw.CKA_VALUE_LEN, 32), a(raw.CKA_LABEL, "strongroom-check"), a(raw.CKA_ID, "strongroom-check/\x00\x00\x00\x01"),
	})
	check(t, err)
	asked := 0
	report, err := pkcs11.Rehearse(t.Context(), v.Config(func() (*hsm.Secret, error) { asked++; return softhsm.User() }), pkcs11.Rehearsal{})
	check(t, err)
	for _, trial := range report.Trials {
		t.Logf("%+v", trial)
		if !trial.OK {
			t.Errorf("%s: %s", trial.What, trial.How)
		}
	}
	speeds, err := pkcs11.Measure(t.Context(), v.Config(softhsm.User))
	check(t, err)
	for _, s := range speeds {
		t.Logf("%+v", s)
		if s.One <= 0 || s.All <= 0 {
			t.Errorf("%s: %d and %d", s.What, s.One, s.All)
		}
	}
	if report.Token != v.Label || len(speeds) == 0 || asked != 2 { // before and after the restart
		t.Errorf("%+v, after the PIN was asked for %d times", report, asked)
	}
	if long.Run() {
		_, err := pkcs11.Rehearse(t.Context(), v.Config(softhsm.User), pkcs11.Rehearsal{OAEPHash: "SHA-256"}) // SoftHSM has only SHA-1
		if !errors.Is(err, hsm.ErrUnfit) || !strings.Contains(err.Error(), "Use the same product") {
			t.Errorf("with a safe that wraps in another way: %v", err)
		}
		_, err = pkcs11.Check(t.Context(), v.Config(softhsm.User))
		check(t, err)
	}
	if after := newThief(t, v.token).onToken(); !maps.Equal(after, before) {
		t.Errorf("the token had %v, and has %v", before, after)
	}
}

func TestCheckTriesThePINOnce(t *testing.T) {
	asked := 0
	_, err := pkcs11.Check(t.Context(), newToken(t).Config(func() (*hsm.Secret, error) {
		asked++
		return hsm.NewSecret([]byte(wrongPIN)), nil
	}))
	if !errors.Is(err, hsm.ErrPIN) || asked != 1 {
		t.Errorf("%v, after %d tries", err, asked)
	}
}

// onToken gives the labels of the keys on the token by class and CKA_ID, of which no two may be the same: NSS replaces
// a key when another one comes with its CKA_ID.
func (f thief) onToken() map[string]string {
	f.Helper()
	check(f, f.p.FindObjectsInit(f.session, []*raw.Attribute{a(raw.CKA_TOKEN, true)}))
	found, _, err := f.p.FindObjects(f.session, 100)
	check(f, errors.Join(err, f.p.FindObjectsFinal(f.session)))
	keys := map[string]string{}
	for _, key := range found {
		values, err := f.p.GetAttributeValue(f.session, key, []*raw.Attribute{
			a(raw.CKA_CLASS, nil), a(raw.CKA_ID, nil), a(raw.CKA_LABEL, nil),
		})
		check(f, err)
		id, label := fmt.Sprintf("class %x, ID %x", values[0].Value, values[1].Value), string(values[2].Value)
		if other, taken := keys[id]; taken {
			f.Errorf("%s and %s have one CKA_ID", other, label)
		}
		keys[id] = label
	}
	return keys
}

func TestNoTwoKeysHaveOneID(t *testing.T) {
	v := newVictim(t)
	check(t, v.pool.CreateWrappingKey(t.Context(), 2))
	for _, day := range []uint32{1, 2} {
		_, err := v.pool.CreateDayKey(t.Context(), day)
		check(t, err)
	}
	keys := newThief(t, v.token).onToken()
	if len(keys) != 11 { // three secret keys, and both halves of identity, log and two days
		t.Errorf("the token has %v", keys)
	}
}

// Vendors give tokens the same label, or the same serial.
func TestTokensWithOneLabel(t *testing.T) {
	k := newToken(t)
	pin := func(s string) *hsm.Secret { return hsm.NewSecret([]byte(s)) }
	check(t, pkcs11.InitToken(t.Context(), softhsm.Library, k.Label, pin(softhsm.OfficerPIN), pin(softhsm.UserPIN)))
	if _, err := pkcs11.Open(t.Context(), k.Config(softhsm.User)); err == nil {
		t.Fatal("one of two tokens with the same label was opened")
	}
	p, _ := k.raw(t)
	slots, err := p.GetSlotList(true)
	check(t, err)
	found := 0
	for _, slot := range slots {
		info, err := p.GetTokenInfo(slot)
		check(t, err)
		if info.Label != k.Label {
			continue
		}
		found++
		c := k.Config(softhsm.User)
		c.TokenSerial = info.SerialNumber
		b, err := pkcs11.Open(t.Context(), c)
		check(t, err)
		defer func() { check(t, b.Close()) }()
		if b.Info().Serial != info.SerialNumber {
			t.Errorf("opened %s, want %s", b.Info().Serial, info.SerialNumber)
		}
		c.TokenLabel = "another"
		if _, err := pkcs11.Open(t.Context(), c); !errors.Is(err, hsm.ErrGone) {
			t.Errorf("with the right serial and another label: %v", err)
		}
	}
	if found != 2 {
		t.Errorf("%d tokens have the label", found)
	}
}
