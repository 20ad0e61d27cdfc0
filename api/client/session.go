package client

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"math/big"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

// SelfSigned makes a certificate around a key. The cluster looks only at the key; the name is for people.
func SelfSigned(key *ecdsa.PrivateKey, name string) (*tls.Certificate, error) {
	return newClientCertificate(key, name)
}

func newClientCertificate(key crypto.Signer, name string) (*tls.Certificate, error) {
	var names []*url.URL
	if u, err := url.Parse(name); err == nil && u.Scheme == "spiffe" {
		names, name = append(names, u), path.Base(u.Path)
	}
	return newSelfSignedCertificate(key, name, time.Now().AddDate(10, 0, 0), names...)
}

func newSelfSignedCertificate(key crypto.Signer, name string, ends time.Time, names ...*url.URL) (*tls.Certificate, error) {
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: name}, URIs: names,
		NotBefore: now.Add(-time.Hour), NotAfter: ends,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("making a certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("making a certificate: %w", err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

// NewSession makes the certificate of an operator, for 12 hours: a key that was made for it, and the operator's signature.
func NewSession(operator ssh.Signer) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("making the key of a session: %w", err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, fmt.Errorf("encoding the key of a session: %w", err)
	}
	until := time.Now().Add(12 * time.Hour).UTC().Truncate(time.Second)
	text := fmt.Sprintf("strongroom session v1\nkey: SHA-256 %x\nuntil: %s\n", sha256.Sum256(public), until.Format(time.RFC3339))
	signature, err := sshsig.Sign(strings.NewReader(text), operator, sshsig.HashSHA512, "strongroom-session-v1")
	if err != nil {
		return nil, fmt.Errorf("signing the session: %w", err)
	}
	return newSelfSignedCertificate(key, "operator", until, &url.URL{
		Scheme: "strongroom-session", Opaque: base64.RawURLEncoding.EncodeToString(signature.Marshal()),
	})
}
