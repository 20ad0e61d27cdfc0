package boot

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
)

// Where a TPM has the certificates of its endorsement keys, by the TCG's EK Credential Profile. With them, the maker says
// that this is one of their TPMs.
const (
	rsaCertificateHandle tpm2.TPMHandle = 0x01C00002
	eccCertificateHandle tpm2.TPMHandle = 0x01C0000A
	// The profile's high range has certificates at its even indexes, such as 0x01C00016 for P-384.
	firstHighHandle tpm2.TPMHandle = 0x01C00012
	lastHighHandle  tpm2.TPMHandle = 0x01C0001E
	// Intermediate certificates follow each other in these indexes.
	firstChainHandle tpm2.TPMHandle = 0x01C00100
	lastChainHandle  tpm2.TPMHandle = 0x01C001FF
)

// maxProof is the size of a proof, in bytes, that the API takes: 8,192 characters of base64.
const maxProof = 6144

// Omitted returns why the TPM's endorsement certificate or its chain is missing from the attestation, or nil if Prove
// left nothing out.
func (p *Proof) Omitted(t transport.TPM) error { return new(*p).addCertificates(t) }

// addCertificates reads the endorsement certificate and its chain from the TPM, and adds them to the attestation. It
// leaves out a certificate that can't be parsed or is unsupported, and a chain that is too long. The error says why
// something is missing.
func (p *Proof) addCertificates(t transport.TPM) error {
	var why error
	for _, at := range []tpm2.TPMHandle{rsaCertificateHandle, eccCertificateHandle} {
		found := splitDER(readNVIndex(t, at))
		if len(found) == 0 {
			continue
		}
		if _, _, why = parseEndorsementCertificate(found[0]); why != nil {
			continue
		}
		var chain []byte
		for at := firstChainHandle; at <= lastChainHandle; at++ {
			part := readNVIndex(t, at)
			if part == nil {
				break
			}
			chain = append(chain, part...)
		}
		p.Certificate, p.Chain = found[0], splitDER(chain)
		if len(p.Bytes()) > maxProof {
			p.Chain = nil
			return errors.New("the TPM's intermediate certificates are too long for an attestation, " +
				"so the operators' tpm-makers.pem must have them")
		}
		return nil
	}
	if why != nil {
		return why
	}
	return explainMissingCertificate(t)
}

// explainMissingCertificate returns the error for a TPM in which no usable endorsement certificate was found. The error
// says whether the TPM has no certificate at all, or one of an unsupported kind.
func explainMissingCertificate(t transport.TPM) error {
	for at := firstHighHandle; at <= lastHighHandle; at += 2 {
		if _, err := (tpm2.NVReadPublic{NVIndex: at}).Execute(t); err == nil {
			return fmt.Errorf("the TPM's certificate at %#x is unsupported: only those for RSA-2048 at %#x "+
				"and for P-256 at %#x are read",
				at, rsaCertificateHandle, eccCertificateHandle)
		}
	}
	return errors.New("the TPM has no certificate of its maker")
}

// readNVIndex returns the content of an NV index, or nil if it doesn't exist or can't be read.
func readNVIndex(t transport.TPM, at tpm2.TPMHandle) []byte {
	index, err := tpm2.NVReadPublic{NVIndex: at}.Execute(t)
	if err != nil {
		return nil
	}
	public, err := index.NVPublic.Contents()
	if err != nil {
		return nil
	}
	named := tpm2.NamedHandle{Handle: at, Name: index.NVName}
	reader := hierarchyAuth(t, tpm2.TPMRHOwner)
	if !public.Attributes.OwnerRead && public.Attributes.NoDA {
		reader = tpm2.AuthHandle{Handle: at, Name: index.NVName, Auth: tpm2.PasswordAuth(nil)}
	}

	var content []byte
	for size := int(public.DataSize); len(content) < size; {
		r, err := tpm2.NVRead{
			AuthHandle: reader, NVIndex: named, Size: uint16(min(512, size-len(content))), Offset: uint16(len(content)),
		}.Execute(t)
		if err != nil || len(r.Data.Buffer) == 0 {
			return nil
		}
		content = append(content, r.Data.Buffer...)
	}
	return content
}

// splitDER splits concatenated DER certificates. It ignores the padding with which some makers fill the NV index.
func splitDER(b []byte) (all [][]byte) {
	for {
		var der asn1.RawValue
		rest, err := asn1.Unmarshal(b, &der)
		if err != nil || der.Tag != asn1.TagSequence {
			return all
		}
		all, b = append(all, der.FullBytes), rest
	}
}

// splitCertificateFile splits a file of certificates in PEM or DER.
func splitCertificateFile(file []byte) (all [][]byte) {
	// `cat` joins a file without a last line end to the next one, and package pem would skip both.
	separated := bytes.ReplaceAll(file, []byte("-----BEGIN "), []byte("\n-----BEGIN "))
	for block, rest := pem.Decode(separated); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			all = append(all, block.Bytes)
		}
	}
	if all == nil {
		return splitDER(file)
	}
	return all
}

// SetCertificate gives a proof the certificate in a file (PEM or DER), for a TPM whose maker serves it on the web.
// Intermediate certificates may follow it.
func (p *Proof) SetCertificate(file []byte) error {
	all := splitCertificateFile(file)
	if len(all) == 0 {
		return errors.New("reading the certificate of a TPM: the file has none, in PEM or DER")
	}
	if _, _, err := parseEndorsementCertificate(all[0]); err != nil {
		return err
	}
	next := *p
	next.Certificate, next.Chain = all[0], all[1:]
	if size := len(next.Bytes()); size > maxProof {
		return fmt.Errorf("an attestation with these certificates has %d bytes, over the limit of %d: "+
			"put the intermediate ones into the operators' tpm-makers.pem instead", size, maxProof)
	}
	*p = next
	return nil
}

// withCertifiedKey calls fn with the TPM's endorsement key, if that is the key in the proof's certificate.
func (p *Proof) withCertifiedKey(t transport.TPM, fn func(*primaryKey) error) error {
	_, public, err := parseEndorsementCertificate(p.Certificate)
	if err != nil {
		return err
	}
	return withEndorsementKey(t, public.Type, func(key *primaryKey) error {
		if !bytes.Equal(tpm2.Marshal(key.public), tpm2.Marshal(public)) {
			return errors.New("the certificate belongs to another TPM")
		}
		return fn(key)
	})
}

// parseCertificate parses an X.509 certificate. It tolerates a serial number that isn't valid DER, as some Nuvoton
// chips have.
func parseCertificate(der []byte) (*x509.Certificate, error) {
	c, refusal := x509.ParseCertificate(der)
	if refusal == nil {
		return c, nil
	}
	var parts struct{ Signed, Algorithm, Signature asn1.RawValue }
	if rest, err := asn1.Unmarshal(der, &parts); err != nil || len(rest) > 0 {
		return nil, refusal
	}

	var version, serial asn1.RawValue
	rest, err := asn1.Unmarshal(parts.Signed.Bytes, &version)
	if err == nil {
		_, err = asn1.Unmarshal(rest, &serial)
	}
	if err != nil || serial.Tag != asn1.TagInteger || len(serial.Bytes) == 0 {
		return nil, refusal
	}

	repaired := slices.Clone(der)
	headers := len(der) - len(parts.Signature.FullBytes) - len(parts.Algorithm.FullBytes) - len(parts.Signed.Bytes)
	repaired[headers+len(version.FullBytes)+len(serial.FullBytes)-len(serial.Bytes)] = 1
	if c, err = x509.ParseCertificate(repaired); err != nil {
		return nil, refusal
	}
	c.Raw, c.RawTBSCertificate = der, parts.Signed.FullBytes // what the maker has signed
	return c, nil
}

// parseEndorsementCertificate parses a TPM's endorsement certificate, and also returns its key as a TPM public area.
func parseEndorsementCertificate(der []byte) (*x509.Certificate, *tpm2.TPMTPublic, error) {
	c, err := parseCertificate(der)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the certificate of a TPM: %w", err)
	}
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() == 2048 {
			public := tpm2.RSAEKTemplate
			public.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgRSA, &tpm2.TPM2BPublicKeyRSA{Buffer: key.N.Bytes()})
			return c, &public, nil
		}
	case *ecdsa.PublicKey:
		if point, err := key.Bytes(); err == nil && key.Curve == elliptic.P256() {
			public := tpm2.ECCEKTemplate
			public.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{
				X: tpm2.TPM2BECCParameter{Buffer: point[1:33]}, Y: tpm2.TPM2BECCParameter{Buffer: point[33:]},
			})
			return c, &public, nil
		}
	}
	return nil, nil, errors.New("reading the certificate of a TPM: its key must be RSA-2048 or P-256")
}

// Maker verifies the TPM's endorsement certificate, and returns the name of its issuer. The certificate must chain to
// one of authorities (PEM), directly or through the attestation's intermediate certificates. Maker doesn't check that
// the certified TPM is the one that signed the attestation: see Lock.
func (p *Proof) Maker(authorities []byte) (string, error) {
	if p.Certificate == nil {
		return "", errors.New("the TPM has no certificate of its maker")
	}
	c, _, err := parseEndorsementCertificate(p.Certificate)
	if err != nil {
		return "", err
	}
	roots, count := newCertPool(splitCertificateFile(authorities))
	if count == 0 {
		return "", errors.New("reading the certificates of trusted TPM makers: the list has no valid certificate")
	}
	intermediates, _ := newCertPool(p.Chain)
	c.UnhandledCriticalExtensions = nil // the name of the model, in a form that Go doesn't know
	_, err = c.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
		CurrentTime: c.NotBefore, // the TPM stays what it was when it was made
	})
	if err != nil {
		return "", fmt.Errorf("verifying the certificate of a TPM: %w", err)
	}
	return c.Issuer.String(), nil
}

// newCertPool returns a pool of the DER certificates, and their number. It skips those that can't be parsed.
func newCertPool(all [][]byte) (pool *x509.CertPool, count int) {
	pool = x509.NewCertPool()
	for _, der := range all {
		if c, err := parseCertificate(der); err == nil {
			pool.AddCert(c)
			count++
		}
	}
	return pool, count
}
