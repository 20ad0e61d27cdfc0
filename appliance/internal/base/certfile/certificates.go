// Package certfile reads certificates and their keys as authorities and Windows hand them out, and says what a browser would refuse.
//
// It reads PEM, DER and PKCS #7. For PKCS #12 and encrypted keys, which need a password, it names the command that converts them.
// No error quotes a file's content.
package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// Bundle is the certificates of a file.
type Bundle struct {
	Certificates []*x509.Certificate // at least one
	damaged      []error             // about those that are left out
	isJoined     bool                // a line end is missing between two blocks of PEM
}

// Read reads the certificates of a file. Other blocks of PEM, such as a key, are left out.
func Read(path string) (*Bundle, error) {
	raw, err := textfile.ReadBytes(path, textfile.Small)
	if err != nil {
		return nil, err
	}
	defer clear(raw) // it may have a key too
	bundle, err := parseBundle(raw)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return bundle, nil
}

// Pool returns the certificates as authorities.
func (b *Bundle) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range b.Certificates {
		pool.AddCert(c)
	}
	return pool
}

// PEM returns the certificates, and nothing else of their file.
func (b *Bundle) PEM() (encoded []byte) {
	for _, c := range b.Certificates {
		encoded = append(encoded, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return encoded
}

var errPKCS12 = errors.New("is PKCS #12 (.pfx or .p12); `openssl pkcs12 -in FILE -nokeys -out cert.pem` takes out the certificates, " +
	"and `openssl pkcs12 -in FILE -nocerts -noenc -out key.pem` the key (add -legacy for an old file)")

var joinedLabels = text.NewPattern(`-----END .*-----BEGIN `)

func parseBundle(raw []byte) (*Bundle, error) {
	content, _ := text.Decode(bytes.Clone(raw)) // DER has no labels to look at
	defer clear(content)
	blocks, err := splitBlocks(raw)
	if err != nil {
		return nil, err
	}

	b := &Bundle{isJoined: joinedLabels.Match(content)}
	// Package pem skips a block that it can't read.
	for range max(bytes.Count(content, []byte("--BEGIN ")), bytes.Count(content, []byte("--END "))) - len(blocks) {
		b.damaged = append(b.damaged, errors.New("a PEM block's BEGIN line, its END line or the base64 "+
			"between them is damaged"))
	}
	for _, block := range blocks {
		switch block.Type {
		case unlabelled, "CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE", "PKCS7", "CMS":
			b.add(block)
		}
	}
	if len(b.Certificates) > 0 {
		return b, nil
	}
	for _, block := range blocks {
		_, noRequest := x509.ParseCertificateRequest(block.Bytes)
		switch {
		case isPKCS12(block.Bytes):
			return nil, errPKCS12
		case noRequest == nil:
			return nil, errors.New("has a signing request, but no certificate; give what your authority has sent back")
		case strings.HasSuffix(block.Type, "PRIVATE KEY"), parseKeyDER(block.Bytes) != nil:
			return nil, errors.New("has a private key, but no certificate")
		}
	}
	if len(b.damaged) > 0 {
		return nil, fmt.Errorf("has no certificate that can be read: %w", b.damaged[0])
	}
	return nil, errors.New("has no certificate in PEM, DER or PKCS #7")
}

// add looks at the content, not at the label: Windows labels PKCS #7 as CERTIFICATE.
func (b *Bundle) add(block *pem.Block) {
	for rest := unwrapPKCS7(block.Bytes); len(rest) > 0; {
		var one asn1.RawValue
		var c *x509.Certificate
		var err error
		if rest, err = asn1.Unmarshal(rest, &one); err != nil {
			rest, err = nil, errors.New("the certificate data is cut off or damaged")
		} else {
			c, err = x509.ParseCertificate(bytes.Clone(one.FullBytes))
		}
		if err != nil {
			b.damaged = append(b.damaged, err)
			continue
		}
		b.Certificates = append(b.Certificates, c)
		if block.Type == "TRUSTED CERTIFICATE" { // OpenSSL's settings follow
			return
		}
	}
}

// unlabelled is the type of a block that wasn't in PEM.
const unlabelled = ""

// splitBlocks returns the blocks of PEM. A file in DER, or in base64 without labels, is one block. It overwrites raw.
func splitBlocks(raw []byte) (blocks []*pem.Block, _ error) {
	if len(raw) > 1 && raw[0] == 0x30 && (raw[1] >= 0x80 || int(raw[1]) == len(raw)-2) && !bytes.Contains(raw, []byte("-----BEGIN ")) {
		return []*pem.Block{{Bytes: raw}}, nil // a SEQUENCE and its length
	}
	content, err := text.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("can't be read as text: %w", err)
	}
	defer clear(content)

	// Mail and wikis indent lines, and `cat` joins a file without a last line end to the next one.
	var tidy []byte
	for line := range bytes.Lines(bytes.ReplaceAll(content, []byte("-----BEGIN "), []byte("\n-----BEGIN "))) {
		tidy = append(append(tidy, bytes.Trim(line, " \t\n\u00a0\ufeff")...), '\n')
	}
	defer clear(tidy)
	for block, rest := pem.Decode(tidy); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if der, err := base64.StdEncoding.AppendDecode(nil, tidy); err == nil && len(der) > 0 && der[0] == 0x30 {
		return []*pem.Block{{Bytes: der}}, nil
	}
	return blocks, nil
}

var oidSignedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}

// unwrapPKCS7 returns the certificates in a SignedData (RFC 2315, Section 9.1), one after the other. Other input stays as it is.
func unwrapPKCS7(der []byte) []byte {
	var info struct {
		Type   asn1.ObjectIdentifier
		Signed struct {
			Version          int
			Digests, Content asn1.RawValue
			Certificates     asn1.RawValue `asn1:"optional,tag:0"`
		} `asn1:"explicit,tag:0"`
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil || !info.Type.Equal(oidSignedData) {
		return der
	}
	return info.Signed.Certificates.Bytes
}

// isPKCS12 looks for version 3 and the type of the content, which begin a PFX (RFC 7292, Section 4). Some programs write BER.
func isPKCS12(der []byte) bool {
	start := der[:min(len(der), 24)]
	return bytes.Contains(start, []byte("\x02\x01\x03\x30")) && bytes.Contains(start, []byte("\x2a\x86\x48\x86\xf7\x0d\x01\x07"))
}
