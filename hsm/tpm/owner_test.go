package tpm_test

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

func (f thief) changeOwnerPassword(from, to string) {
	_, err := tpm2.HierarchyChangeAuth{
		AuthHandle: tpm2.AuthHandle{Handle: tpm2.TPMRHOwner, Auth: tpm2.PasswordAuth([]byte(from))}, NewAuth: tpm2.TPM2BAuth{Buffer: []byte(to)},
	}.Execute(f.tpm)
	check(f, err)
}

func configWithOwnerPassword(k *swtpm.TPM, password *string) tpm.Config {
	c := configOf(k)
	c.OwnerPassword = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte(*password)), nil }
	return c
}

func TestOwnerPasswordIsUsedEverywhere(t *testing.T) {
	ctx, k, password := t.Context(), swtpm.New(t), "zero\x00byte"
	_, _, err := swtpm.Chip{Certificate: swtpm.OnlyECC}.Endorse(k.Path)
	check(t, err)
	thiefAt(t, k).changeOwnerPassword("", password)
	for _, c := range []tpm.Config{configOf(k), configWithOwnerPassword(k, new("wrong"))} {
		if _, err := tpm.Open(ctx, c); !errors.Is(err, hsm.ErrUnfit) || !strings.Contains(err.Error(), "module.owner_password_file") {
			t.Errorf("without the password: %v", err)
		}
	}
	c := configWithOwnerPassword(k, &password)
	_, _, err = tpm.Check(ctx, c)
	check(t, err)
	b, err := tpm.Open(ctx, c)
	check(t, err)
	m := hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{PingEvery: time.Hour})
	check(t, errors.Join(m.CreateWrappingKey(ctx, 1), m.CreateWrappingKey(ctx, 2), m.DestroyWrappingKey(ctx, 2), keepDays(t, m, 17)))
	recipient, err := m.CreateTransportKey(ctx)
	check(t, errors.Join(err, tpm.TrustTransportKey(ctx, c, officer, recipient)))
	_, err = m.ExportTo(ctx, recipient, hsm.AllKeys)
	check(t, err)

	way, err := tpm.DialAsOwner(k.Path, c.OwnerPassword)
	check(t, err)
	defer way.Close()
	proof, err := boot.ProveTPM(way, []byte("request"))
	check(t, err)
	check(t, proof.TryUnlock(way, nil))
}

func TestOwnerPasswordThatChangesIsAWarningUntilItIsKnown(t *testing.T) {
	raw, password := swtpm.New(t), "first"
	f, k := thiefAt(t, raw), raw.As(t, quick("AMD"))
	b, err := tpm.Open(t.Context(), configWithOwnerPassword(k, &password))
	check(t, err)
	defer b.Close()
	s, err := b.OpenSession(t.Context())
	check(t, err)
	f.changeOwnerPassword("", "first")
	k.Commands()
	check(t, s.Ping())
	if sent := k.Commands(); !slices.Equal(sent, []tpm2.TPMCC{tpm2.TPMCCGetCapability}) {
		t.Errorf("between two checks, a ping sends %v", sent)
	}

	tpm.SkipWaits(t)
	expectWarning := func(want bool) {
		t.Helper()
		check(t, s.Ping())
		if warning := b.Info().Warning; strings.Contains(warning, "module.owner_password_file") != want {
			t.Fatalf("the warning is %q", warning)
		}
		if _, err := s.CreateDayKey(firstDay); (err != nil) != want {
			t.Fatalf("the key of a day: %v", err)
		}
	}
	expectWarning(false)
	f.changeOwnerPassword("first", "second")
	for range 5 { // swtpm locks after 3 tries that count
		expectWarning(true)
	}
	r, err := tpm2.GetCapability{Capability: tpm2.TPMCapTPMProperties, Property: uint32(tpm2.TPMPTLockoutCounter), PropertyCount: 1}.Execute(f.tpm)
	check(t, err)
	counted, err := r.CapabilityData.Data.TPMProperties()
	if err != nil || counted.TPMProperty[0].Value != 0 {
		t.Errorf("the TPM has counted wrong tries: %v, %v", counted, err)
	}
	password = "second"
	expectWarning(false)
	f.changeOwnerPassword("second", "second\n")
	expectWarning(false)
	f.changeOwnerPassword("second\n", "")
	expectWarning(false)
}

func TestStorageHierarchyThatIsOffNamesTheFirmwaresMenu(t *testing.T) {
	k := swtpm.New(t)
	// go-tpm lacks TPM2_HierarchyControl. The platform, with its empty password, switches the owner's hierarchy off.
	command, err := hex.DecodeString("80020000002000000121" + "4000000c" + "00000009400000090000000000" + "4000000100")
	check(t, err)
	_, err = thiefAt(t, k).tpm.Send(command)
	check(t, err)

	if _, _, err := tpm.Check(t.Context(), configOf(k)); err == nil || !strings.Contains(err.Error(), "firmware's menu") {
		t.Errorf("the check says: %v", err)
	}
}
