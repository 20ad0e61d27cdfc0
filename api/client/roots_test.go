package client

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func newP256Key() *ecdsa.PrivateKey {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return key
}

// newSignedRoot makes a root that names a safe, with both signatures of that safe.
func newSignedRoot(t *testing.T, safe *ecdsa.PrivateKey, name pkix.Name) (r wire.SignedRoot) {
	t.Helper()
	r.SafeKey, _ = x509.MarshalPKIXPublicKey(safe.Public())
	sum, key := sha256.Sum256(r.SafeKey), newP256Key()
	template := &x509.Certificate{Subject: name, URIs: []*url.URL{{Scheme: "ni", Path: "/sha-256;" + base64.RawURLEncoding.EncodeToString(sum[:])}}}
	var err error
	if r.Certificate, err = x509.CreateCertificate(rand.Reader, template, template, key.Public(), key); err != nil {
		t.Fatal(err)
	}
	sign := func(format string) []byte {
		digest := sha256.Sum256(fmt.Appendf(nil, format, sha256.Sum256(r.Certificate)))
		signature, _ := ecdsa.SignASN1(rand.Reader, safe, digest[:])
		return signature
	}
	r.Signature = sign("strongroom new root v1\nroot: SHA-256 %x\n")
	r.EndSignature = sign("strongroom end of earlier roots v1\nroot: SHA-256 %x\n")
	return r
}

func TestRootsChangeOnlyAsTheSafeHasSigned(t *testing.T) {
	safe := newP256Key()
	roots := map[string]wire.SignedRoot{
		"1":        newSignedRoot(t, safe, pkix.Name{CommonName: "ours"}),
		"2":        newSignedRoot(t, safe, pkix.Name{CommonName: "ours", SerialNumber: "2"}),
		"10":       newSignedRoot(t, safe, pkix.Name{CommonName: "ours", SerialNumber: "10"}),
		"foreign":  newSignedRoot(t, safe, pkix.Name{CommonName: "theirs"}),
		"thief":    newSignedRoot(t, newP256Key(), pkix.Name{CommonName: "ours", SerialNumber: "11"}),
		"renewed":  newSignedRoot(t, newP256Key(), pkix.Name{CommonName: "ours"}),
		"nonsense": {Certificate: []byte("nonsense")},
	}
	two := roots["2"]
	roots["2-added"] = wire.SignedRoot{Certificate: two.Certificate, SafeKey: two.SafeKey, Signature: two.Signature}
	roots["2-false-end"] = wire.SignedRoot{Certificate: two.Certificate, SafeKey: two.SafeKey, Signature: two.Signature, EndSignature: two.Signature}
	roots["2-only-end"] = wire.SignedRoot{Certificate: two.Certificate, SafeKey: two.SafeKey, EndSignature: two.EndSignature}
	roots["swapped"] = wire.SignedRoot{Certificate: roots["thief"].Certificate, SafeKey: two.SafeKey, Signature: two.Signature}
	encode := func(names string) (text []byte) {
		for name := range strings.FieldsSeq(names) {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: roots[name].Certificate})...)
		}
		return text
	}
	for _, c := range []struct{ kept, offered, want string }{
		{"1", "2-added", "1 2"},
		{"1 2", "2-added", "1 2"},
		{"1 2", "2", "2"},
		{"1", "nonsense 2-added 10", "10"},
		{"1 2 10", "2", "2 10"},
		{"foreign 1", "2", "foreign 2"},
		{"1", "2-false-end", "1 2"},
		{"1", "thief swapped 2-only-end foreign", "1"},
		{"10", "1 2 2-added", "10"},
		{"1 renewed", "renewed 2", "2"},
	} {
		var offered []wire.SignedRoot
		for name := range strings.FieldsSeq(c.offered) {
			offered = append(offered, roots[name])
		}
		if got := applySignedRoots(encode(c.kept), offered); string(got) != string(encode(c.want)) {
			t.Errorf("%+v: got %d other roots", c, len(parseCertificates(got)))
		}
	}
	if joined := strings.TrimSpace(string(encode("1"))) + string(encode("2")); len(parseCertificates([]byte(joined))) != 2 {
		t.Error("two files that are joined without a line end lose a root")
	}
}
