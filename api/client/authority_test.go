package client

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"testing"
	"time"
)

func TestAuthorityIsRenewedOnlyOnceAndOnlyWithItsOwnKey(t *testing.T) {
	own, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	other, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	root := func(name string, key, signer *ecdsa.PrivateKey, ends time.Time) []byte {
		c := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: ends, IsCA: true, BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), signer)
		if err != nil {
			t.Fatal(err)
		}
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	first, next := root("a", own, own, time.Now().Add(-time.Hour)), root("a", own, own, noExpiry)
	both := slices.Concat(first, next)
	for name, c := range map[string]struct{ kept, offered, want []byte }{
		"a renewal":            {first, both, both},
		"no newline at last":   {bytes.TrimSpace(first), both, both},
		"a second renewal":     {both, root("a", own, own, noExpiry), both},
		"no offer":             {first, nil, first},
		"no certificate":       {first, []byte("text"), first},
		"another key":          {first, root("a", other, other, noExpiry), first},
		"another signer":       {first, root("a", own, other, noExpiry), first},
		"another name":         {first, root("b", own, own, noExpiry), first},
		"one that expires too": {first, root("a", own, own, time.Now().Add(time.Hour)), first},
	} {
		if got := appendRenewedAuthority(c.kept, c.offered); !bytes.Equal(got, c.want) {
			t.Errorf("%s: the file is\n%s", name, got)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{NotAfter: noExpiry}, parseCertificates(next)[0], other.Public(), own)
	if err != nil {
		t.Fatal(err)
	}
	node, _ := x509.ParseCertificate(der)
	if _, err := node.Verify(x509.VerifyOptions{Roots: parseRootPool(first)}); err != nil {
		t.Errorf("with an expired authority.pem: %v", err)
	}
	if parseRootPool([]byte("text")) != nil {
		t.Error("a file without a certificate is taken")
	}
}
