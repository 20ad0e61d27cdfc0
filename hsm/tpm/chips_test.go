package tpm_test

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// quick is a chip that makes RSA keys at once.
func quick(name string, changes ...func(*swtpm.Chip)) swtpm.Chip {
	c := swtpm.Chips[name]
	c.RSA = 0
	for _, change := range changes {
		change(&c)
	}
	return c
}

// startNode opens a TPM with a PIN. Tests share the TPM without a resource manager, so there are no pings.
func startNode(t *testing.T, k *swtpm.TPM) (hsmtest.Module, tpm.Config, error) {
	t.Helper()
	c := configOf(k)
	c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte("0123456789abcdef")), nil }
	b, err := tpm.Open(t.Context(), c)
	if err != nil {
		return hsmtest.Module{}, c, err
	}
	return hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{PingEvery: time.Hour}), c, nil
}

const firstDay = 20_800

// live does to a TPM all that a node does: it joins with a boot proof, signs, computes a code, keeps the keys of some days,
// and gets a new wrapping key.
func live(t *testing.T, k *swtpm.TPM, days uint32) error {
	t.Helper()
	ctx := t.Context()
	safe, _ := newVictim(t)
	node, config, err := startNode(t, k)
	if err != nil {
		return err
	}
	for _, name := range []hsm.KeyName{hsm.KeyIdentity, hsm.KeyLog} {
		if _, err := node.CreateNodeKey(ctx, name); err != nil {
			return err
		}
		signer, err := node.Signer(ctx, name)
		check(t, err)
		if _, err := signer.Sign(nil, make([]byte, 32), crypto.SHA256); err != nil {
			return err
		}
	}
	transport, err := node.CreateTransportKey(ctx)
	if err != nil {
		return err
	}
	if err := unlocks(t, config, transport); err != nil {
		return err
	}
	for version := uint32(1); version <= 2; version++ {
		which := hsm.AllKeys
		if version > 1 {
			which = version
			check(t, safe.CreateWrappingKey(ctx, version))
		}
		safe.Trust(t, transport)
		pack, err := safe.ExportTo(ctx, transport, which)
		check(t, err)
		if err := node.ImportFrom(ctx, pack); err != nil {
			return err
		}
		node.SealUnder(version)
		sealed, _, err := node.GenerateSeed(ctx, home, hsm.SHA1, nil)
		if err == nil {
			_, err = node.MAC(ctx, []hsm.Evaluation{{Binding: home, Seed: sealed, Messages: [][]byte{{1}}}})
		}
		if err != nil {
			return err
		}
	}
	if err := node.DestroyWrappingKey(ctx, 1); err != nil {
		return err
	}
	return keepDays(t, node, days)
}

// unlocks locks something to a TPM that has a certificate, as the safe does, and has the TPM open it.
func unlocks(t *testing.T, c tpm.Config, transport []byte) error {
	t.Helper()
	way, err := tpm.Dial(c.Path)
	check(t, err)
	defer way.Close()
	proof, err := boot.ProveTPM(way, []byte("request"))
	if err != nil || proof.Certificate == nil {
		return err
	}
	name, err := tpm.TransportName(transport)
	check(t, err)
	locked, err := proof.Lock([]byte("keys"), *name)
	if err != nil {
		return err
	}
	own, err := tpm.TransportKey(c)
	if err != nil {
		return err
	}
	if proof.TryUnlock(way, own) != nil {
		return nil // the node shows no certificate
	}
	return boot.Unlock(way, own, &locked)
}

// keepDays has up to 16 keys at a time. Each opens on its last day what was sealed on its first.
func keepDays(t *testing.T, m hsmtest.Module, days uint32) error {
	t.Helper()
	sealed := map[uint32][]byte{}
	for day := uint32(firstDay); day < firstDay+days; day++ {
		key, err := m.CreateDayKey(t.Context(), day)
		if err != nil {
			return fmt.Errorf("day %d: %w", day-firstDay+1, err)
		}
		sealed[day], err = key.Seal([]byte("settings"))
		check(t, err)
		have, err := m.DayKeys(t.Context())
		check(t, err)
		for _, old := range have {
			if old > day-15 {
				continue
			}
			if sealed[old] != nil {
				_, err = m.OpenDay(t.Context(), old, sealed[old])
			}
			if err := errors.Join(err, m.DestroyDayKey(t.Context(), old)); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestCheckPassesExactlyTheChipsThatRunANode(t *testing.T) {
	type variant struct {
		chip    swtpm.Chip
		prepare func(thief)
		fails   string // the trial
	}
	password := func(h tpm2.TPMHandle) func(thief) {
		return func(f thief) {
			_, err := tpm2.HierarchyChangeAuth{AuthHandle: h, NewAuth: tpm2.TPM2BAuth{Buffer: []byte("password")}}.Execute(f.tpm)
			check(f, err)
		}
	}
	variants := map[string]variant{
		"checks parameters first": {chip: quick("AMD", func(c *swtpm.Chip) { c.ParametersFirst = true })},
		"just enough room":        {chip: quick("AMD", func(c *swtpm.Chip) { c.Counters, c.Handles = 1, 6 })},
		"no SHA-1":                {chip: quick("AMD", func(c *swtpm.Chip) { c.NoSHA1 = true }), fails: "HMAC-SHA-1"},
		"no null signer":          {chip: quick("AMD", func(c *swtpm.Chip) { c.NoNullSigner, c.ParametersFirst = true, true })},
		"no way to try a PIN": {
			chip: quick("AMD", func(c *swtpm.Chip) { c.NoNullSigner, c.ParentFirst = true, true }), fails: "recognising the PIN",
		},
		"TPM-FAIL": {
			chip: quick("STMicro", func(c *swtpm.Chip) { c.Firmware = [4]uint16{73, 4, 17568, 4452} }), fails: "firmware without a known leak",
		},
		"two keys of others": {quick("AMD"), func(f thief) { f.plantKey(0x81000001); f.plantKey(0x81000002) }, "room for 6 persistent keys"},
		"a key in our place": {quick("Intel"), func(f thief) { f.plantKey(tpm.BindingAt) }, "room for 6 persistent keys"},
		"an owner password":  {quick("AMD"), password(tpm2.TPMRHOwner), "access to the owner hierarchy"},
		"an endorsement password": {
			quick("Infineon", func(c *swtpm.Chip) { c.Certificate = swtpm.OnlyECC }), password(tpm2.TPMRHEndorsement), "",
		},
	}
	for name := range swtpm.Chips {
		variants[name] = variant{chip: quick(name)}
	}
	for name, v := range variants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			raw, days := swtpm.New(t), uint32(1)
			if _, real := swtpm.Chips[name]; real {
				days = 17
			}
			if days > 1 || v.chip.Certificate == swtpm.OnlyECC {
				_, _, err := v.chip.Endorse(raw.Path)
				check(t, err)
			}
			f, k := thiefAt(t, raw), raw.As(t, v.chip)
			if v.prepare != nil {
				v.prepare(f)
			}
			before := f.contents()
			_, trials, err := tpm.Check(t.Context(), configOf(k))
			var failed string
			for _, trial := range trials {
				if !trial.OK && trial.Cure != "" {
					failed += trial.What
				}
			}
			if failed != v.fails || (err == nil) != (failed == "") || err != nil && !errors.Is(err, hsm.ErrUnfit) {
				t.Errorf("the trial %q fails, want %q: %v", failed, v.fails, err)
			}
			if after := f.contents(); !slices.Equal(before, after) {
				t.Errorf("the TPM had %v, and has %v after the check", before, after)
			}
			if err := live(t, k, days); (err == nil) != (v.fails == "") {
				t.Errorf("the life of a node: %v", err)
			}
		})
	}
}

// plantKey is another program that keeps a key.
func (f thief) plantKey(at tpm2.TPMHandle) {
	f.Helper()
	r, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(f.tpm)
	check(f, err)
	defer f.flush(r.ObjectHandle)
	_, err = tpm2.EvictControl{
		Auth: tpm2.TPMRHOwner, ObjectHandle: tpm2.NamedHandle{Handle: r.ObjectHandle, Name: r.Name}, PersistentHandle: at,
	}.Execute(f.tpm)
	check(f, err)
}

// plantIndex is another program that defines an NV index of 8 bytes.
func (f thief) plantIndex(at tpm2.TPMHandle, kind tpm2.TPMNT) tpm2.NamedHandle {
	f.Helper()
	public := tpm2.TPMSNVPublic{
		NVIndex: at, NameAlg: tpm2.TPMAlgSHA256, DataSize: 8, Attributes: tpm2.TPMANV{NT: kind, OwnerWrite: true, OwnerRead: true, NoDA: true},
	}
	_, err := tpm2.NVDefineSpace{AuthHandle: tpm2.TPMRHOwner, PublicInfo: tpm2.New2B(public)}.Execute(f.tpm)
	check(f, err)
	name, err := tpm2.NVName(&public)
	check(f, err)
	return tpm2.NamedHandle{Handle: at, Name: *name}
}

// contents lists the handles and names of all indexes, persistent keys and loaded objects.
func (f thief) contents() (all []string) {
	f.Helper()
	for _, from := range []uint32{0x01000000, 0x80000000, 0x81000000} {
		r, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: from, PropertyCount: 200}.Execute(f.tpm)
		check(f, err)
		list, err := r.CapabilityData.Data.Handles()
		check(f, err)
		for _, h := range list.Handle {
			if from != 0x01000000 {
				all = append(all, fmt.Sprintf("%#x %x", uint32(h), f.at(h).Name.Buffer[:6]))
				continue
			}
			index, err := tpm2.NVReadPublic{NVIndex: h}.Execute(f.tpm)
			check(f, err)
			all = append(all, fmt.Sprintf("%#x %x", uint32(h), index.NVName.Buffer[:6]))
		}
	}
	return all
}

func (f thief) stillHas(planted []string) {
	f.Helper()
	now := f.contents()
	for _, p := range planted {
		if !slices.Contains(now, p) {
			f.Errorf("another program's %s is gone", p)
		}
	}
}

func TestANodeLeavesWhatIsForeign(t *testing.T) {
	k := swtpm.New(t)
	f := thiefAt(t, k)
	f.plantIndex(0x01900100, tpm2.TPMNTOrdinary)
	f.plantIndex(0x01900101, tpm2.TPMNTCounter)
	f.plantIndex(0x01900000+firstDay, tpm2.TPMNTOrdinary)
	for i := range tpm2.TPMHandle(70) { // more than one answer lists
		f.plantIndex(0x01530001+i, tpm2.TPMNTOrdinary)
	}
	f.plantKey(0x81000001)
	f.plantKey(tpm.BindingAt + 0x100)
	planted := f.contents()
	if err := live(t, k, 17); err != nil {
		t.Error(err)
	}
	f.stillHas(planted)
}

func TestWhatIsForeignInOurPlaceIsNamed(t *testing.T) {
	k := swtpm.New(t)
	f := thiefAt(t, k)
	f.plantIndex(0x01530000, tpm2.TPMNTOrdinary)
	for _, at := range []tpm2.TPMHandle{tpm.BindingAt, tpm.IdentityAt, tpm.TransportAt, tpm.BindingAt + 2} {
		f.plantKey(at)
	}
	planted := f.contents()
	m, _, err := startNode(t, k)
	check(t, err)
	_, identity := m.CreateNodeKey(t.Context(), hsm.KeyIdentity)
	_, transport := m.CreateTransportKey(t.Context())
	safe, _ := newVictim(t)
	pkix, err := safe.CreateTransportKey(t.Context())
	check(t, err)
	for handle, err := range map[string]error{
		"0x81530000": m.CreateWrappingKey(t.Context(), 1), "0x81540001": identity, "0x81540003": transport,
		"0x1530000": tpm.TrustTransportKey(t.Context(), configOf(k), officer, pkix),
	} {
		if text := []byte(fmt.Sprint(err)); !bytes.Contains(text, []byte(handle)) || !bytes.Contains(text, []byte("another program")) {
			t.Errorf("%s: %v", handle, err)
		}
	}
	check(t, m.DestroyWrappingKey(t.Context(), 2))
	f.stillHas(planted)
}
