package tpm_test

import (
	"crypto"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// A thief at the TPM of a node uses no seed without the PIN, which is sealed to the boot.
func TestTheWrappingKeyNeedsThePIN(t *testing.T) {
	safe, _ := newVictim(t)
	k := swtpm.New(t)
	with := func(pin string) (*tpm.Backend, error) {
		c := configOf(k)
		if pin != "" {
			c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte(pin)), nil }
		}
		return tpm.Open(t.Context(), c)
	}
	const pin = "0123456789abcd09" // its SHA-256 has a zero byte
	b, err := with(pin)
	check(t, err)
	node := hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{})
	transport, err := node.CreateTransportKey(t.Context())
	check(t, err)
	safe.Trust(t, transport)
	pack, err := safe.ExportTo(t.Context(), transport, hsm.AllKeys)
	check(t, err)
	check(t, node.ImportFrom(t.Context(), pack))
	sealed, _, err := node.GenerateSeed(t.Context(), home, hsm.SHA1, nil)
	check(t, err)
	use := func(m hsmtest.Module) error {
		_, err := m.MAC(t.Context(), []hsm.Evaluation{{Binding: home, Seed: sealed, Messages: [][]byte{{1}}}})
		return err
	}
	check(t, errors.Join(use(node), use(safe)))
	_, err = node.CreateNodeKey(t.Context(), hsm.KeyIdentity)
	check(t, err)
	signer, err := node.Signer(t.Context(), hsm.KeyIdentity)
	check(t, err)
	digest := make([]byte, 32)
	_, err = signer.Sign(nil, digest, crypto.SHA256)
	check(t, err)

	f := thiefAt(t, k)
	seed, err := tpm.Parse(sealed.Blob)
	check(t, err)
	key := f.at(tpm.BindingAt + 1)
	_, err = tpm2.Load{
		ParentHandle: tpm2.AuthHandle{Handle: key.Handle, Name: key.Name, Auth: tpm2.PasswordAuth(nil)},
		InPrivate:    tpm2.TPM2BPrivate{Buffer: seed.Private}, InPublic: tpm2.BytesAs2B[tpm2.TPMTPublic](seed.Public),
	}.Execute(f.tpm)
	if !errors.Is(err, tpm2.TPMRCBadAuth) {
		t.Errorf("loading a seed without the PIN: %v", err)
	}
	// The transport key stays, and so may what was sent to it.
	sent, err := tpm.Parse(pack.Wrapping[0].Blob)
	check(t, err)
	public, err := tpm2.Unmarshal[tpm2.TPMTPublic](sent.Public)
	check(t, err)
	if _, err := f.takesIn(f.at(tpm.TransportAt), *public, sent); !errors.Is(err, tpm2.TPMRCBadAuth) {
		t.Errorf("taking the wrapping key in again without the PIN: %v", err)
	}
	own := f.at(tpm.IdentityAt)
	_, err = tpm2.Sign{
		KeyHandle: tpm2.AuthHandle{Handle: own.Handle, Name: own.Name, Auth: tpm2.PasswordAuth(nil)},
		Digest:    tpm2.TPM2BDigest{Buffer: digest}, Validation: tpm2.TPMTTKHashCheck{Tag: tpm2.TPMSTHashCheck},
	}.Execute(f.tpm)
	if !errors.Is(err, tpm2.TPMRCBadAuth) {
		t.Errorf("signing as the node without the PIN: %v", err)
	}
	for _, other := range []string{"", "0123456789abcdeX"} {
		if _, err := with(other); !errors.Is(err, hsm.ErrAnotherPIN) {
			t.Errorf("opening with the PIN %q: %v, want ErrAnotherPIN", other, err)
		}
	}
	if _, err := with("1234"); err == nil {
		t.Error("a short PIN was taken")
	}
	k.PullPower(t)
	k.PowerUp(t)
	b, err = with(pin)
	check(t, err)
	check(t, use(hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{})))
}

func TestAChipWithoutANullSignerRecognisesThePIN(t *testing.T) {
	raw := swtpm.New(t)
	check(t, live(t, raw, 0))
	k := raw.As(t, quick("AMD", func(c *swtpm.Chip) { c.NoNullSigner = true }))
	for pin, want := range map[string]error{"0123456789abcdef": nil, "0123456789abcdeX": hsm.ErrPIN, "": hsm.ErrPIN} {
		c := configOf(k)
		if pin != "" {
			c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte(pin)), nil }
		}
		b, err := tpm.Open(t.Context(), c)
		if !errors.Is(err, want) {
			t.Errorf("opening with the PIN %q: %v, want %v", pin, err, want)
		}
		if err == nil {
			node := hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{})
			_, _, err = node.GenerateSeed(t.Context(), home, hsm.SHA1, nil)
			check(t, errors.Join(err, node.Close()))
		}
	}
}

func TestAKeyOfAnEarlierReleaseTakesItsPIN(t *testing.T) {
	k := swtpm.New(t)
	c := configOf(k)
	c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte("0123456789abcd09")), nil }
	for _, earlier := range []bool{true, false} {
		b, err := tpm.Open(t.Context(), c)
		check(t, err)
		if earlier {
			b.UseFormerPIN()
		}
		node := hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{})
		_, err = node.CreateNodeKey(t.Context(), hsm.KeyIdentity) // the second time, it is there
		check(t, err)
		signer, err := node.Signer(t.Context(), hsm.KeyIdentity)
		check(t, err)
		_, err = signer.Sign(nil, make([]byte, 32), crypto.SHA256)
		check(t, errors.Join(err, node.Close()))
	}
}

// A safe makes its wrapping key without a PIN. A node that is started on the same TPM must not look protected.
func TestAWrappingKeyWithoutTheConfiguredPINIsAWarning(t *testing.T) {
	k := swtpm.New(t)
	withPIN := configOf(k)
	withPIN.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte("0123456789abcdef")), nil }
	expectWarning := func(c tpm.Config, want bool) {
		t.Helper()
		b, err := tpm.Open(t.Context(), c)
		check(t, err)
		if warning := b.Info().Warning; strings.Contains(warning, "works without the PIN") != want {
			t.Errorf("the warning is %q", warning)
		}
		check(t, b.Close())
	}
	expectWarning(withPIN, false)
	safe, err := tpm.Open(t.Context(), configOf(k))
	check(t, err)
	session, err := safe.OpenSession(t.Context())
	check(t, err)
	check(t, errors.Join(session.CreateWrappingKey(1), session.Close(), safe.Close()))
	expectWarning(configOf(k), false)
	expectWarning(withPIN, true)
}

func TestKeysOfAnAbandonedInstallationAreReplaced(t *testing.T) {
	k := swtpm.New(t)
	makeKeys := func(pin string) ([]byte, error) {
		c := configOf(k)
		if pin != "" {
			c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte(pin)), nil }
		}
		b, err := tpm.Open(t.Context(), c)
		check(t, err)
		defer b.Close()
		s, err := b.OpenSession(t.Context())
		check(t, err)
		if _, err := s.CreateNodeKey(hsm.KeyIdentity); err != nil {
			return nil, err
		}
		return s.CreateTransportKey()
	}
	first, err := makeKeys("0123456789abcdef")
	check(t, err)
	if _, err := makeKeys(""); !errors.Is(err, hsm.ErrPIN) {
		t.Errorf("without a PIN: %v, want ErrPIN", err)
	}
	if again, err := makeKeys("0123456789abcdef"); err != nil || string(again) != string(first) {
		t.Errorf("the same PIN doesn't find its keys again: %v", err)
	}
	if next, err := makeKeys("fedcba9876543210"); err != nil || string(next) == string(first) {
		t.Errorf("a new installation gets no keys of its own: %v", err)
	}
}
