package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// authorityFile is a Memory that also keeps the node's authority.pem.
type authorityFile interface {
	Authority() ([]byte, error)
	KeepAuthority([]byte) error
}

// Authority is this node's authority.pem; nil if it can't be read.
func (n *Node) Authority() (certificates []byte) {
	if file, is := n.Memory.(authorityFile); is {
		certificates, _ = file.Authority() // renewAuthority reports the error
	}
	return certificates
}

// renewAuthority appends a certificate without an end to authority.pem, unless the file has one. Only clusters that release 1.5.0
// or an earlier one has created need it. It has the key and the names of the first certificate, so both verify the same nodes,
// and the nodes needn't agree on it.
func (n *Node) renewAuthority(ctx context.Context, info *machine.Cluster) error {
	file, is := n.Memory.(authorityFile)
	if !is {
		return nil
	}
	kept, err := file.Authority()
	if err != nil {
		return err
	}
	if r, err := n.newestState().Rotation(); err != nil || r.Version != 0 || findNewestRootVersion(kept) > 1 {
		return err // a rotation has made a root without an end
	}
	first, err := x509.ParseCertificate(info.Authority)
	if err != nil {
		return fmt.Errorf("parsing the authority's certificate: %w", err)
	}
	for block, rest := pem.Decode(kept); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil && c.NotAfter.Equal(noExpiry) && bytes.Equal(c.RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
			return nil
		}
	}
	if n.OnTime() != nil || n.Sync(ctx) != nil {
		return nil // the log couldn't record the signature; readiness says why
	}
	next := authorityTemplate(info.ID, nil, n.Now())
	next.RawSubject, next.SubjectKeyId, next.URIs, next.NotBefore = first.RawSubject, first.SubjectKeyId, first.URIs, first.NotBefore
	der, err := n.signCertificateInModule(ctx, hsm.KeyAuthority, next, next, first.PublicKey)
	if err != nil {
		return err
	}
	if _, _, err := n.ProposeCluster(ctx, machine.Command{Certify: &machine.Certify{
		Identity: SPIFFE(info.TrustDomain).String(), SHA256: sha256.Sum256(der), NotAfter: account.Time(noExpiry.UnixMilli()),
	}}); err != nil {
		return err
	}
	if !bytes.HasSuffix(kept, []byte("\n")) {
		kept = append(kept, '\n')
	}
	return file.KeepAuthority(slices.Concat(kept, PEM(der)))
}
