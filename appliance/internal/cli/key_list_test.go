package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// An operator who keeps only the old root is locked out when that ends.
func TestOperatorIsWarnedOfARootThatCannotBeFollowed(t *testing.T) {
	newKey := func() ed25519.PrivateKey {
		_, key, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	certify := func(key ed25519.PrivateKey) []byte {
		root, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return root
	}
	operator, err := ssh.NewSignerFromKey(newKey())
	if err != nil {
		t.Fatal(err)
	}

	dir, trustedKey := t.TempDir(), newKey()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certify(trustedKey)})
	if err := os.WriteFile(filepath.Join(dir, client.AuthorityFile), authority, 0o600); err != nil {
		t.Fatal(err)
	}
	follow := func(roots ...wire.SignedRoot) string {
		var said strings.Builder
		o := &connection{Terminal: &term.Terminal{Err: &said}, credentials: dir, operator: operator}
		o.followRoots(t.Context(), nil, roots)
		return said.String()
	}

	if said := follow() + follow(wire.SignedRoot{Certificate: certify(trustedKey)}); said != "" {
		t.Errorf("without a new root, it says %q", said)
	}
	if said := follow(wire.SignedRoot{Certificate: certify(newKey())}); !strings.Contains(said, "lacks the cluster's") {
		t.Errorf("of a root that no known safe has signed, it says %q", said)
	}
}
