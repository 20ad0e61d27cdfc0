package certfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
)

// Pair is a private key with its certificates: its own first, and then each issuer.
type Pair struct {
	Bundle
	key crypto.Signer
}

// PairFiles names the files of a Pair. They may be the same.
type PairFiles struct{ Certificates, Key string }

// Read takes the certificates in any order.
func (f PairFiles) Read() (*Pair, error) {
	bundle, err := Read(f.Certificates)
	if err != nil {
		return nil, err
	}
	raw, err := textfile.ReadBytes(f.Key, textfile.Small)
	if err != nil {
		return nil, textfile.HideSecretAsPath(err)
	}
	defer clear(raw)
	key, err := parseKey(raw)
	if err != nil {
		return nil, fmt.Errorf("%s %w", f.Key, err)
	}
	own := slices.IndexFunc(bundle.Certificates, func(c *x509.Certificate) bool {
		return key.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(c.PublicKey)
	})
	if own < 0 {
		return nil, errors.Join(append([]error{fmt.Errorf("the private key in %s does not match any certificate in %s; give the key "+
			"with which the certificate was requested", f.Key, f.Certificates)}, bundle.damaged...)...)
	}
	bundle.Certificates = orderChain(bundle.Certificates, own)
	return &Pair{Bundle: *bundle, key: key}, nil
}

// TLS returns the pair for package tls.
func (p *Pair) TLS() *tls.Certificate {
	pair := &tls.Certificate{PrivateKey: p.key, Leaf: p.Certificates[0]}
	for _, c := range p.Certificates {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair
}

// orderChain puts one certificate first, and each issuer after what it has issued. The others stay at the end: they may give
// clients another path.
func orderChain(all []*x509.Certificate, first int) []*x509.Certificate {
	var chain []*x509.Certificate
	for next := first; next >= 0; {
		last := all[next]
		chain, all = append(chain, last), slices.Delete(all, next, next+1)
		next = slices.IndexFunc(all, func(c *x509.Certificate) bool { return isIssuedBy(last, c) })
	}
	return append(chain, all...)
}

// isIssuedBy compares names and the identifiers of keys. It verifies no signature.
func isIssuedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) &&
		(len(c.AuthorityKeyId) == 0 || len(issuer.SubjectKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, issuer.SubjectKeyId))
}

// parseKey returns the first private key of a file. It overwrites raw.
func parseKey(raw []byte) (crypto.Signer, error) {
	if bytes.HasPrefix(raw, []byte("PuTTY-User-Key-File-")) {
		return nil, errors.New("is an SSH key of PuTTY; give the key with which the certificate was requested")
	}
	blocks, err := splitBlocks(raw)
	if err != nil {
		return nil, err
	}

	problem := errors.New("has no private key in PEM or DER")
	for _, block := range blocks {
		defer clear(block.Bytes)
		if key := parseKeyDER(block.Bytes); key != nil {
			return key, nil
		}
		_, noCertificate := x509.ParseCertificate(block.Bytes)
		switch {
		case isPKCS12(block.Bytes):
			return nil, errPKCS12
		case isEncryptedPKCS8(block.Bytes), strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			return nil, errors.New("is encrypted with a passphrase; `openssl pkey -in FILE -out key.pem` decrypts it")
		case block.Type == "OPENSSH PRIVATE KEY":
			return nil, errors.New("is an SSH key; give the key with which the certificate was requested")
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			return nil, errors.New("has a private key that is damaged, or is not RSA, ECDSA or Ed25519")
		case noCertificate == nil:
			problem = errors.New("has a certificate, but no private key")
		}
	}
	return nil, problem
}

// parseKeyDER returns nil for anything but a key that can sign.
func parseKeyDER(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if signer, canSign := key.(crypto.Signer); canSign && err == nil {
		return signer
	}
	return nil
}

// isEncryptedPKCS8 recognises an EncryptedPrivateKeyInfo: RFC 5208, Section 6.
func isEncryptedPKCS8(der []byte) bool {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	_, err := asn1.Unmarshal(der, &info)
	return err == nil
}
