package node

import (
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/url"
	"path"
	"slices"
	"time"

	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

const (
	nodeLifetime = 10 * 365 * 24 * time.Hour
	// backdate forgives clocks that are a little behind.
	backdate = 5 * time.Minute
	// nodeBackdate keeps a node reachable if its certificate was issued while the clocks were ahead. Without a
	// confirmation, they can be ahead by 18 days.
	nodeBackdate = 30 * 24 * time.Hour
)

// noExpiry is RFC 5280's date for "no well-defined expiration" (Section 4.1.2.5). A device is trusted until it is removed, and
// the authority's key lasts until operators end it.
var noExpiry = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// SPIFFE is the SPIFFE ID with a path.
func SPIFFE(trustDomain string, path ...string) *url.URL {
	return (&url.URL{Scheme: "spiffe", Host: trustDomain}).JoinPath(path...)
}

// NameRule is the rule of ValidName, for people.
const NameRule = "must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore, and begin with a letter or digit"

// ValidName is the rule for the names of tenants, nodes and clients, which are part of SPIFFE IDs and of keys of the state.
func ValidName(s string) bool { return namePattern.MatchString(s) }

var (
	namePattern = text.NewPattern(`^[a-z0-9][a-z0-9._-]{0,63}$`)
	// nodeIDPattern is the engine's rule for node ids.
	nodeIDPattern = text.NewPattern(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
)

const nodeIDRule = "must be 1 to 63 lower-case letters, digits and inner hyphens"

// CertifyDevice signs a device's certificate, as DER. It names the tenant and the device, and nothing of the person.
func (n *Node) CertifyDevice(ctx context.Context, tenant, id string, key crypto.PublicKey) ([]byte, error) {
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "Strongroom device trust"}}
	identity := SPIFFE(n.cluster.Load().TrustDomain, "tenant", tenant, "device", id)
	template := leafTemplate(identity, n.Now(), noExpiry, x509.ExtKeyUsageClientAuth)
	rotation, err := n.Rotation(ctx)
	if err != nil {
		return nil, err
	}
	return n.signCertificateInModule(ctx, hsm.KeyDeviceTrust.OfVersion(rotation.Version), issuer, template, key)
}

// issueCertificate signs a node's certificate (DER) under a root.
func (n *Node) issueCertificate(ctx context.Context, issuer root, template *x509.Certificate, key crypto.PublicKey) ([]byte, error) {
	if err := n.requireKeySet(ctx, issuer.version); err != nil {
		return nil, err
	}
	return n.signCertificateInModule(ctx, hsm.KeyAuthority.OfVersion(issuer.version), issuer.Certificate, template, key)
}

func (n *Node) signCertificateInModule(
	ctx context.Context, name hsm.KeyName, issuer, template *x509.Certificate, key crypto.PublicKey,
) ([]byte, error) {
	signer, err := n.Pool.Signer(ctx, name)
	if err != nil {
		return nil, ModuleError("signing a certificate", err)
	}
	der, err := signCertificate(n.Rand, signer, issuer, template, key)
	if err != nil {
		return nil, ModuleError("signing a certificate", err)
	}
	return der, nil
}

func signCertificate(
	random io.Reader, signer crypto.Signer, issuer, template *x509.Certificate, key crypto.PublicKey,
) ([]byte, error) {
	serial := make([]byte, 16)
	if _, err := io.ReadFull(random, serial); err != nil {
		return nil, fmt.Errorf("generating a serial number: %w", err)
	}
	serial[0] &= 0x7f // positive (RFC 5280, Section 4.1.2.2)
	template.SerialNumber = new(big.Int).SetBytes(serial)
	template.BasicConstraintsValid = true
	return x509.CreateCertificate(random, template, issuer, key, signer)
}

// safeKeyURI is the name of a safe's key (PKIX DER), as RFC 6920 names things by their hash.
func safeKeyURI(key []byte) *url.URL {
	sum := sha256.Sum256(key)
	return &url.URL{Scheme: "ni", Path: "/sha-256;" + base64.RawURLEncoding.EncodeToString(sum[:])}
}

// NamesSafe reports whether a cluster's root names the safe with this key (PKIX DER).
func NamesSafe(authority *x509.Certificate, key []byte) bool {
	return len(authority.URIs) > 0 && authority.URIs[0].String() == safeKeyURI(key).String()
}

// authorityTemplate is the cluster's root. It names the safe, because it is the only thing that a node has from a person when it
// joins.
func authorityTemplate(clusterID string, safe []byte, now time.Time) *x509.Certificate {
	var names []*url.URL
	if safe != nil {
		names = []*url.URL{safeKeyURI(safe)}
	}
	return &x509.Certificate{
		URIs:       names,
		Subject:    pkix.Name{Organization: []string{"Strongroom"}, CommonName: "authority of cluster " + clusterID},
		NotBefore:  now.Add(-backdate),
		NotAfter:   noExpiry,
		KeyUsage:   x509.KeyUsageCertSign,
		IsCA:       true,
		MaxPathLen: 0, MaxPathLenZero: true,
	}
}

// leafTemplate is the certificate of whoever has a SPIFFE ID, whose last part is the common name.
func leafTemplate(identity *url.URL, now, notAfter time.Time, uses ...x509.ExtKeyUsage) *x509.Certificate {
	return &x509.Certificate{
		Subject:     pkix.Name{CommonName: path.Base(identity.Path)},
		URIs:        []*url.URL{identity},
		NotBefore:   now.Add(-backdate),
		NotAfter:    notAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: uses,
	}
}

// nodeTemplate is a node's certificate, for both of its listeners and for dialling its peers. An address has a port or not.
func nodeTemplate(trustDomain, id string, now time.Time, addresses ...string) *x509.Certificate {
	t := leafTemplate(SPIFFE(trustDomain, Peer.String(), id), now, now.Add(nodeLifetime),
		x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	t.NotBefore = now.Add(-nodeBackdate)

	var hosts []string
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			host = address
		}
		if slices.Contains(hosts, host) {
			continue
		}
		hosts = append(hosts, host)
		if ip := net.ParseIP(host); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, host)
		}
	}
	return t
}

// PEM is a certificate as PEM.
func PEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
