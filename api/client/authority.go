package client

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"
)

// noExpiry is RFC 5280's date for "no well-defined expiration".
var noExpiry = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// parseCertificates reads PEM, and skips each block that isn't a certificate.
func parseCertificates(text []byte) (all []*x509.Certificate) {
	text = bytes.ReplaceAll(text, []byte("-----BEGIN "), []byte("\n-----BEGIN ")) // files may be joined without a line end
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// parseRootPool returns a pool with the certificates of an authority.pem, or nil if it has none. Their expiry is ignored: the
// authority's key lasts until the safe ends it, and operators never renew the file that they have copied.
func parseRootPool(authority []byte) *x509.CertPool {
	all := parseCertificates(authority)
	if len(all) == 0 {
		return nil
	}
	roots := x509.NewCertPool()
	for _, c := range all {
		c.NotAfter = noExpiry
		roots.AddCert(c)
	}
	return roots
}

// appendRenewedAuthority appends to an authority.pem the first offered certificate that renews one in it, for other programs that read
// the file. A node can neither add a key nor take a certificate away.
func appendRenewedAuthority(kept, offered []byte) []byte {
	known := parseCertificates(kept)
	for _, next := range parseCertificates(offered) {
		same := slices.DeleteFunc(slices.Clone(known), func(c *x509.Certificate) bool {
			return !bytes.Equal(c.RawSubject, next.RawSubject) || !bytes.Equal(c.RawSubjectPublicKeyInfo, next.RawSubjectPublicKeyInfo)
		})
		renewed := slices.ContainsFunc(same, func(c *x509.Certificate) bool { return c.NotAfter.Equal(noExpiry) })
		if len(same) == 0 || renewed || !next.NotAfter.Equal(noExpiry) || next.CheckSignatureFrom(same[0]) != nil {
			continue
		}
		if !bytes.HasSuffix(kept, []byte("\n")) {
			kept = slices.Concat(kept, []byte("\n"))
		}
		return slices.Concat(kept, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: next.Raw}))
	}
	return kept
}
