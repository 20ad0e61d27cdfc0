package boot_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/need"
)

var vendor, stranger = key(), key()

func key() *rsa.PrivateKey {
	k, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return k
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// machine has a TPM, and firmware that measures what it starts.
type machine struct {
	memory []byte // of the TPM when it was made; nil: none
	chip   *swtpm.TPM
	transport.TPM
}

// image is what is measured, by register.
type image map[uint]string

func (m *machine) start(t testing.TB, i image) {
	t.Helper()
	if m.chip == nil {
		m.chip = swtpm.NewWith(t, m.memory)
	} else {
		m.chip.PullPower(t)
		m.chip.PowerUp(t)
	}
	way, err := linuxudstpm.Open(m.chip.Path)
	check(t, err)
	m.TPM = way
	for register, what := range i {
		check(t, boot.Measure(m, register, []byte(what)))
	}
}

// approve signs an image before any machine has started it.
func approve(t testing.TB, by *rsa.PrivateKey, name string, i image) boot.Approvals {
	t.Helper()
	values := make(boot.Registers)
	for register, what := range i {
		values.Extend(register, []byte(what))
	}
	a, err := boot.Approve(by, name, values)
	check(t, err)
	file, err := boot.File(a)
	check(t, err)
	read, err := boot.ParseApprovals(file)
	check(t, err)
	return read
}

func fixedKey(t *testing.T) *rsa.PrivateKey {
	t.Helper()
	private, err := os.ReadFile("testdata/image-key.pem")
	check(t, err)
	block, _ := pem.Decode(private)
	key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
	check(t, err)
	return key
}

// testdata has what `systemd-measure sign` of systemd 252 wrote for a unified kernel image. Approve writes the same,
// and a TPM accepts it in each phase of the boot.
func TestAnImageThatSystemdHasSigned(t *testing.T) {
	need.Installed(t, "openssl")
	file, err := os.ReadFile("testdata/tpm2-pcr-signature.json")
	check(t, err)
	approvals, err := boot.ParseApprovals(file)
	check(t, err)
	key := fixedKey(t)
	m := new(machine)
	m.start(t, nil)
	values := make(boot.Registers)
	for _, what := range []string{
		".linux\x00", "a kernel", ".osrel\x00", "ID=strongroom\nVERSION_ID=1.4\n", ".cmdline\x00", "console=ttyS0",
	} {
		check(t, boot.Measure(m, 11, []byte(what)))
		values.Extend(11, []byte(what))
	}
	if _, err := boot.Seal(m, &key.PublicKey, approvals, true, []byte("1234")); !errors.Is(err, boot.ErrOther) {
		t.Errorf("sealing before the first phase: %v", err)
	}
	var sealed *boot.Sealed
	for i, phase := range []string{"enter-initrd", "leave-initrd", "sysinit", "ready"} {
		check(t, boot.Measure(m, 11, []byte(phase)))
		values.Extend(11, []byte(phase))
		if i == 0 {
			if _, err := boot.Seal(m, &key.PublicKey, approvals, false, []byte("1234")); !errors.Is(err, boot.ErrAny) {
				t.Errorf("without Secure Boot: %v", err)
			}
			sealed, err = boot.Seal(m, &key.PublicKey, approvals, true, []byte("1234"))
			check(t, err)
		}
		if pin, err := sealed.Open(m, approvals); err != nil || string(pin) != "1234" {
			t.Errorf("in phase %s: %q, %v", phase, pin, err)
		}
		ours, err := boot.Approve(key, "1.4", values)
		check(t, err)
		ours.Image, ours.ImageSignature, ours.Values = "", nil, nil
		if diff := cmp.Diff(approvals["sha256"][i], ours); diff != "" {
			t.Errorf("phase %s, systemd and ours:\n%s", phase, diff)
		}
	}
	// As appliance/docs/operate/manual-setup.md explains it.
	ready := &approvals["sha256"][3]
	text := fmt.Sprintf("strongroom boot image v1\nimage: \"Strongroom 1.4\"\npolicy: %x\n", []byte(ready.Policy))
	c := exec.Command("openssl", "dgst", "-sha256", "-sign", "testdata/image-key.pem")
	c.Stdin = strings.NewReader(text)
	ready.ImageSignature, err = c.Output()
	if err != nil {
		t.Fatalf("openssl: %v", err)
	}
	ready.Image = "Strongroom 1.4"
	proof, err := boot.Prove(m, []byte("request"), &key.PublicKey, approvals)
	check(t, err)
	image, err := proof.Verify([]byte("request"), &key.PublicKey)
	if want := `approved image "Strongroom 1.4", if Secure Boot keeps other images out`; err != nil || image != want {
		t.Errorf("%s, %v", image, err)
	}
	// Another system could have filled register 11 in the same way. But Secure Boot would have other keys for it.
	check(t, boot.Measure(m, 7, []byte("mine")))
	_, err = sealed.Open(m, approvals)
	if err == nil || !strings.Contains(err.Error(), "register 7 (Secure Boot) has changed") {
		t.Errorf("with other keys of Secure Boot: %v", err)
	}
}

// Later releases must read these files. If this test fails, change the code and not the files.
func TestFilesOfAnEarlierRelease(t *testing.T) {
	m, _ := endorsed(t)
	key := fixedKey(t)
	approvals, request := approve(t, key, "Strongroom 1.4", first), []byte("request")
	files := make(map[string][]byte)
	for _, name := range []string{"sealed-v1.pem", "proof-v1", "locked-v1"} {
		content, err := os.ReadFile(filepath.Join("testdata", name))
		check(t, err)
		files[name] = content
	}
	sealed, err := boot.ParseSealed(files["sealed-v1.pem"])
	check(t, err)
	if pin, err := sealed.Open(m, approvals); err != nil || string(pin) != "1234" {
		t.Errorf("a sealed PIN: %q, %v", pin, err)
	}
	proof, err := boot.ParseProof(files["proof-v1"])
	check(t, err)
	if image, err := proof.Verify(request, &key.PublicKey); err != nil || image != `approved image "Strongroom 1.4"` {
		t.Errorf("a proof: %q, %v", image, err)
	}
	keys := files["locked-v1"]
	if err := boot.Unlock(m, nil, &keys); err != nil || string(keys) != "keys" {
		t.Errorf("what was locked: %q, %v", keys, err)
	}
}

var (
	first  = image{4: "loader 1", 11: "kernel 1"}
	second = image{4: "loader 1", 11: "kernel 2"}
)

func TestOnlyAnApprovedBootOpensASecret(t *testing.T) {
	m := new(machine)
	m.start(t, first)
	one, two := approve(t, vendor, "1", first), approve(t, vendor, "2", second)
	sealed, err := boot.Seal(m, &vendor.PublicKey, one, false, []byte("1234"))
	check(t, err)
	file := sealed.PEM()
	for _, c := range []struct {
		name      string
		boots     image
		approvals boot.Approvals
		refused   string // empty: opens
	}{
		{"as it was sealed", first, one, ""},
		{"a signed update", second, two, ""},
		{"another kernel", image{4: "loader 1", 11: "mine"}, one, `11 (kernel image) differs from approved image "1"`},
		{"another loader", image{4: "mine", 11: "kernel 1"}, one, "register 4 (boot loader) differs"},
		{"an update by another key", second, approve(t, stranger, "2", second), "no approval by the key"},
	} {
		m.start(t, c.boots)
		parsed, err := boot.ParseSealed(file)
		check(t, err)
		pin, err := parsed.Open(m, c.approvals)
		if c.refused == "" && (err != nil || string(pin) != "1234") {
			t.Errorf("%s: %q, %v", c.name, pin, err)
		}
		if c.refused != "" && (!errors.Is(err, boot.ErrOther) || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("%s: %q, %v; want %s", c.name, pin, err, c.refused)
		}
	}
}

// TestAPINIsSealedOnlyToKnownPrograms: any system can fill register 11 as an image does. So an approval without register 4 is good only
// with Secure Boot, and never next to one with register 4.
func TestAPINIsSealedOnlyToKnownPrograms(t *testing.T) {
	m := new(machine)
	m.start(t, first)
	whole, part := approve(t, vendor, "1", first), approve(t, vendor, "2", image{11: "kernel 1"})
	both := boot.Approvals{"sha256": slices.Concat(whole["sha256"], part["sha256"])}
	for _, c := range []struct {
		name       string
		approvals  boot.Approvals
		secureBoot bool
		refused    string
	}{
		{"with register 4", whole, false, ""},
		{"without, and Secure Boot is on", part, true, ""},
		{"without, and Secure Boot is off", part, false, "Secure Boot is off"},
		{"both", both, true, `"2" is approved without register 4`},
	} {
		sealed, err := boot.Seal(m, &vendor.PublicKey, c.approvals, c.secureBoot, []byte("1234"))
		if c.refused != "" {
			if !errors.Is(err, boot.ErrAny) || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%s: %v; want %s", c.name, err, c.refused)
			}
			continue
		}
		check(t, err)
		if pin, err := sealed.Open(m, c.approvals); err != nil || string(pin) != "1234" {
			t.Errorf("%s: %q, %v", c.name, pin, err)
		}
	}
	sealed, err := boot.Seal(m, &vendor.PublicKey, whole, false, []byte("1234"))
	check(t, err)
	if _, err := sealed.Open(m, part); !errors.Is(err, boot.ErrAny) {
		t.Errorf("opened with an approval without register 4: %v", err)
	}
}
