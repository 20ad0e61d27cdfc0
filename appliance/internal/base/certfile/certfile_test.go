package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/need"
)

// makeChain has OpenSSL make root.pem, issuer.pem and leaf.pem with their keys. `issue NAME KEY OPTION...` makes another leaf.
const makeChain = `set -e
for name in root issuer leaf; do openssl ecparam -name prime256v1 -genkey -out $name.key; done
openssl req -x509 -key root.key -subj /CN=root -days 900 -out root.pem
openssl req -x509 -key issuer.key -subj /CN=issuer -days 200 -CA root.pem -CAkey root.key -out issuer.pem
san='-addext subjectAltName=DNS:2fa.acme.example'
issue() {
	name=$1 key=$2; shift 2
	openssl req -x509 -key $key -subj /CN=leaf -days 100 -CA issuer.pem -CAkey issuer.key "$@" | cat - issuer.pem >$name
}
issue chain.pem leaf.key $san
openssl x509 -in chain.pem -out leaf.pem
`

// prepare runs makeChain and a script in a new folder, which becomes the current one.
func prepare(t *testing.T, script string) {
	t.Helper()
	need.Installed(t, "openssl")
	t.Chdir(t.TempDir())
	if out, err := exec.Command("bash", "-c", makeChain+script).CombinedOutput(); err != nil {
		t.Fatalf("the script: %v: %s", err, out)
	}
}

func TestPairIsReadInEveryForm(t *testing.T) {
	prepare(t, `cat root.pem leaf.pem issuer.pem >mixed.pem
cat root.pem leaf.key issuer.pem leaf.pem >all.pem
sed 's/$/\r/' mixed.pem | iconv -t UTF-16 >utf16.pem
sed 's/^/    /' mixed.pem >indented.pem
for f in issuer leaf root; do printf '\xef\xbb\xbf%s' "$(cat $f.pem)"; done >joined.pem
for f in issuer leaf root; do openssl x509 -in $f.pem -outform der; done >chain.der
openssl crl2pkcs7 -nocrl -certfile mixed.pem -out pem.p7b
openssl crl2pkcs7 -nocrl -certfile mixed.pem -outform der -out der.p7b
sed s/PKCS7/CERTIFICATE/ pem.p7b >windows.p7b
base64 der.p7b >bare.txt
openssl pkey -in leaf.key -outform der -out key.der
openssl pkey -in leaf.key | iconv -t UTF-16 >utf16.key`)
	for _, certificates := range strings.Fields("mixed.pem all.pem utf16.pem indented.pem joined.pem chain.der pem.p7b der.p7b windows.p7b bare.txt") {
		for _, key := range []string{"leaf.key", "all.pem", "key.der", "utf16.key"} {
			pair, err := PairFiles{certificates, key}.Read()
			if err != nil {
				t.Errorf("%s with %s: %v", certificates, key, err)
				continue
			}
			var names []string
			for _, der := range pair.TLS().Certificate {
				c, _ := x509.ParseCertificate(der)
				names = append(names, c.Subject.CommonName)
			}
			warnings := pair.ServerWarnings("2fa.acme.example", time.Now())
			isWarningRight := (warnings != nil) == (certificates == "joined.pem")
			hasKey := bytes.Contains(pair.PEM(), []byte("PRIVATE KEY"))
			if !slices.Equal(names, []string{"leaf", "issuer", "root"}) || !isWarningRight || hasKey {
				t.Errorf("%s with %s gives %v, %q", certificates, key, names, warnings)
			}
		}
	}
}

func TestWrongFileIsNamed(t *testing.T) {
	need.Installed(t, "ssh-keygen")
	prepare(t, `openssl pkcs12 -export -in chain.pem -inkey leaf.key -passout pass:x -out both.pfx
openssl pkey -in leaf.key -aes256 -passout pass:x -out locked.key
openssl pkcs8 -topk8 -in leaf.key -passout pass:x -outform der -out locked.der
openssl ec -in leaf.key -aes256 -passout pass:x -out old.key
openssl req -new -key leaf.key -subj /CN=leaf -out leaf.csr
ssh-keygen -q -t ed25519 -N '' -f ssh.key
sed 3,4d leaf.pem >cut.pem
: >empty`)
	for files, want := range map[PairFiles]string{
		{"both.pfx", "leaf.key"}: "openssl pkcs12", {"chain.pem", "both.pfx"}: "openssl pkcs12",
		{"chain.pem", "locked.key"}: "passphrase", {"chain.pem", "locked.der"}: "passphrase", {"chain.pem", "old.key"}: "passphrase",
		{"leaf.csr", "leaf.key"}: "signing request", {"chain.pem", "ssh.key"}: "SSH key", {"chain.pem", "root.key"}: "does not match",
		{"leaf.key", "chain.pem"}: "has a private key, but no certificate", {"chain.pem", "chain.pem"}: "has a certificate, but no private key",
		{"cut.pem", "leaf.key"}: "damaged", {"empty", "leaf.key"}: "has no certificate", {"chain.pem", "empty"}: "has no private key",
	} {
		if _, err := files.Read(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: %v, want %q", files, err, want)
		}
	}
}

func TestServerWarningsSayWhatBrowsersRefuse(t *testing.T) {
	prepare(t, `issue no-san.pem leaf.key
issue other.pem leaf.key -addext subjectAltName=DNS:www.acme.example
issue wildcard.pem leaf.key -addext 'subjectAltName=DNS:*.acme.example'
issue sha1.pem leaf.key $san -sha1
issue client.pem leaf.key $san -addext extendedKeyUsage=clientAuth
issue long.pem leaf.key $san -days 826
issue outlives.pem leaf.key $san -days 800
issue negative.pem leaf.key $san -set_serial -5
openssl genrsa -out weak.key 1024 && issue weak.pem weak.key $san
openssl genpkey -algorithm ed25519 -out ed.key && issue ed.pem ed.key $san
openssl req -x509 -key leaf.key -subj /CN=leaf $san -out self.pem
cat leaf.pem root.pem >gap.pem
printf %s "$(cat chain.pem)" | cat - root.pem >joined.pem
sed '$d' root.pem | cat - chain.pem >no-end.pem
sed 1d root.pem | cat chain.pem - >no-begin.pem
sed '3s/./*/' root.pem | cat chain.pem - >no-base64.pem
sed 3,4d root.pem | cat chain.pem - >damaged.pem`)
	for _, c := range []struct {
		certificates, key string
		days              time.Duration // from now
		want              string        // in the only warning; empty: there is none
	}{
		{"wildcard.pem", "leaf.key", 0, ""},
		{"negative.pem", "leaf.key", 0, ""},
		{"chain.pem", "leaf.key", 90, `"CN=leaf" expires at`},
		{"chain.pem", "leaf.key", 101, `"CN=leaf" expired at`},
		{"outlives.pem", "leaf.key", 201, `"CN=issuer" expired at`},
		{"no-san.pem", "leaf.key", 0, "no subject alternative name"},
		{"other.pem", "leaf.key", 0, `but for ["www.acme.example"]`},
		{"leaf.pem", "leaf.key", 0, `without its chain; append the certificate of its issuer "CN=issuer"`},
		{"gap.pem", "leaf.key", 0, "intermediate certificate missing"},
		{"self.pem", "leaf.key", 0, "self-signed"},
		{"sha1.pem", "leaf.key", 0, "weak signature"},
		{"weak.pem", "weak.key", 0, "weak key of 1024 bits"},
		{"ed.pem", "ed.key", 0, "browsers don't support"},
		{"client.pem", "leaf.key", 0, "serverAuth"},
		{"long.pem", "leaf.key", 0, "826 days"},
		{"joined.pem", "leaf.key", 0, "a line end is missing"},
		{"no-end.pem", "leaf.key", 0, "damaged certificates are left out: 1"},
		{"no-begin.pem", "leaf.key", 0, "damaged certificates are left out: 1"},
		{"no-base64.pem", "leaf.key", 0, "damaged certificates are left out: 1"},
		{"damaged.pem", "leaf.key", 0, "damaged certificates are left out: 1"},
	} {
		pair, err := PairFiles{c.certificates, c.key}.Read()
		if err != nil {
			t.Errorf("%s: %v", c.certificates, err)
			continue
		}
		got := pair.ServerWarnings("2fa.acme.example", time.Now().Add(c.days*day))
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s after %d days: %q, want %q", c.certificates, c.days, got, c.want)
		}
	}
	bundle, _ := Read("chain.pem")
	for days, want := range map[time.Duration]string{-1: "not yet valid", 101: "[]", 201: "expired"} {
		if got := bundle.AuthorityWarnings(time.Now().Add(days * day)); !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("as authorities after %d days: %q, want %q", days, got, want)
		}
	}
}

func TestOnlyAPublicKeyPasses(t *testing.T) {
	need.Installed(t, "ssh-keygen")
	prepare(t, `openssl pkey -in leaf.key -pubout -out pem.pub
openssl pkey -in leaf.key -pubout -outform der -out der.pub
iconv -t UTF-16 pem.pub >utf16.pub
ssh-keygen -i -m PKCS8 -f pem.pub >openssh.pub
ssh-keygen -e -f openssh.pub | sed 's/$/\r/' >putty.pub
openssl pkey -in leaf.key -outform der -out der.key
echo 'PuTTY-User-Key-File-3: ssh-ed25519' >putty.key
openssl rand -hex 32 >hex.secret`)
	want, _ := os.ReadFile("der.pub")
	names, _ := filepath.Glob("*")
	for _, name := range names {
		got, err := ReadPublicKey(name)
		switch isPublic := filepath.Ext(name) == ".pub"; {
		case isPublic && !bytes.Equal(got, want), !isPublic && (err == nil || got != nil):
			t.Errorf("%s gives %x, %v", name, got, err)
		case filepath.Ext(name) == ".key" && !strings.Contains(err.Error(), "has a private key"):
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzFiles(f *testing.F) {
	need.Installed(f, "openssl")
	der, err := exec.Command("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a", "-keyout", os.DevNull, "-outform", "der").Output()
	if err != nil {
		f.Fatalf("openssl: %v", err)
	}
	f.Add(der)
	f.Add(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	f.Add([]byte("\x30\x1a\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02\xa0\x0d\x30\x0b\x02\x01\x01\x31\x00\x30\x00\xa0\x02\x30\x00"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, _ = parseKey(bytes.Clone(raw))
		_, _ = parsePublicKey(bytes.Clone(raw))
		bundle, err := parseBundle(bytes.Clone(raw))
		if err != nil {
			return
		}
		count := len(bundle.Certificates)
		bundle.Certificates = orderChain(bundle.Certificates, count-1)
		(&Pair{Bundle: *bundle}).ServerWarnings("a", time.Now())
		if again, err := parseBundle(bundle.PEM()); err != nil || len(again.Certificates) != count {
			t.Errorf("%d certificates don't come back from their PEM: %v", count, err)
		}
	})
}
