package boot_test

import (
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

// madeAs returns a machine whose chip has a certificate, the maker's root, and the chip's certificate.
func madeAs(t *testing.T, kind swtpm.Certificate) (m *machine, maker, own []byte) {
	t.Helper()
	m = new(machine)
	m.start(t, first)
	maker, own, err := swtpm.Chip{Manufacturer: "IFX", Certificate: kind}.Endorse(m.chip.Path)
	check(t, err)
	return m, maker, own
}

func opens(t *testing.T, m *machine, p *boot.Proof) {
	t.Helper()
	locked, err := p.Lock([]byte("keys"))
	check(t, err)
	if err := boot.Unlock(m, nil, &locked); err != nil || string(locked) != "keys" {
		t.Errorf("opened %q, %v", locked, err)
	}
}

func TestCertificatesOfRealMakersAreRead(t *testing.T) {
	stranger, _, err := swtpm.Chip{Manufacturer: "IFX", Certificate: swtpm.OnlyECC}.Endorse(swtpm.New(t).Path)
	check(t, err)
	for kind, issuer := range map[swtpm.Certificate]string{
		swtpm.PaddedSerial: "CN=IFX root", swtpm.WithChain: "CN=IFX intermediate 2", swtpm.OnlyECC: "CN=IFX root",
	} {
		m, maker, _ := madeAs(t, kind)
		made, err := boot.Prove(m, []byte("request"), &vendor.PublicKey, approve(t, vendor, "1", first))
		check(t, err)
		p, err := boot.ParseProof(made.Bytes())
		check(t, err)
		if who, err := p.Maker(maker); err != nil || who != issuer || p.Omitted(m) != nil {
			t.Errorf("kind %d: made by %q, %v; omitted: %v", kind, who, err, p.Omitted(m))
		}
		if who, err := p.Maker(stranger); err == nil {
			t.Errorf("kind %d: with another root, it is made by %q", kind, who)
		}
		opens(t, m, p)
	}
}

func TestCertificateOfAP384KeyIsCalledUnsupported(t *testing.T) {
	m, _, _ := madeAs(t, swtpm.OnTheWeb)
	_, err := tpm2.NVDefineSpace{AuthHandle: tpm2.TPMRHOwner, PublicInfo: tpm2.New2B(tpm2.TPMSNVPublic{
		NVIndex: 0x01C00016, NameAlg: tpm2.TPMAlgSHA256, DataSize: 800,
		Attributes: tpm2.TPMANV{OwnerWrite: true, OwnerRead: true},
	})}.Execute(m)
	check(t, err)

	if why := new(boot.Proof).Omitted(m); why == nil || !strings.Contains(why.Error(), "0x1c00016 is unsupported") {
		t.Errorf("the reason is: %v", why)
	}
}

func TestACertificateComesFromAFile(t *testing.T) {
	m, maker, own := madeAs(t, swtpm.OnTheWeb)
	p, err := boot.Prove(m, []byte("request"), &vendor.PublicKey, nil)
	check(t, err)
	if why := p.Omitted(m); p.Certificate != nil || why == nil {
		t.Fatalf("a TPM without a certificate: %v", why)
	}
	use := func(file []byte) error {
		if err := p.SetCertificate(file); err != nil {
			return err
		}
		return p.TryUnlock(m, nil)
	}

	_, _, another := madeAs(t, swtpm.OnlyECC)
	for want, file := range map[string][]byte{
		"has none": []byte("{}"), "another TPM": another, "over the limit of 6144": slices.Concat(own, slices.Repeat(maker, 20)),
	} {
		if err := use(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	der, _ := pem.Decode(own)
	check(t, use(der.Bytes))
	if _, err := p.Maker(maker); err != nil {
		t.Error(err)
	}
}

// A chip needs up to two minutes to make the key.
func TestAStoredEndorsementKeyIsNotMadeAgain(t *testing.T) {
	m, _ := endorsed(t) // swtpm_setup has stored it
	p, err := boot.Prove(m, []byte("request"), &vendor.PublicKey, nil)
	check(t, err)
	counted := m.chip.As(t, swtpm.Chip{})
	m.TPM, err = linuxudstpm.Open(counted.Path)
	check(t, err)
	opens(t, m, p)
	others := func(c tpm2.TPMCC) bool { return c != tpm2.TPMCCCreatePrimary }
	if n := len(slices.DeleteFunc(counted.Commands(), others)); n != 1 {
		t.Errorf("%d primary keys were made, want only the one that signs proofs", n)
	}
}
