package node

import (
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strconv"

	"strongroom.internal/cluster/machine"
)

// root is the certificate of one version of the authority.
type root struct {
	*x509.Certificate
	version uint32
}

// rootVersion reads the version in the name of a root.
func rootVersion(name pkix.Name) uint32 {
	version, _ := strconv.ParseUint(name.SerialNumber, 10, 32) // the first root has none
	return max(uint32(version), 1)
}

func parseRoots(sets machine.KeySets) (roots []root, err error) {
	for _, set := range sets {
		certificate, err := x509.ParseCertificate(set.Root)
		if err != nil {
			return nil, fmt.Errorf("parsing the authority's certificate: %w", err)
		}
		roots = append(roots, root{certificate, set.Version})
	}
	return roots, nil
}

// readTrustedRoots returns the roots that haven't ended, with the next one. The first of them certifies the nodes.
func readTrustedRoots(s machine.State) ([]root, error) {
	sets, errSets := s.KeySets()
	next, errNext := s.NextKeySet()
	if err := errors.Join(errSets, errNext); err != nil {
		return nil, err
	}
	if next.Root != nil {
		sets = append(sets, next)
	}
	return parseRoots(sets.Trusted())
}

// HasSwitchedTo reports whether clients may learn that the roots before a set's have ended. This node must have its new certificate, and
// the others have had time for theirs. Otherwise a client could delete the old root while no node has the new one.
func (n *Node) HasSwitchedTo(set *machine.KeySet) bool {
	return n.certificateRoot.Load() >= set.Version && n.Now().Sub(Moment(set.Switched)).Abs() > 2*reconcileEvery
}

// encodeChain returns a node's certificate as PEM. A later root goes with it, because a listener adds only the root that it has
// started with.
func (r root) encodeChain(leaf []byte) []byte {
	if r.version == 1 {
		return PEM(leaf)
	}
	return append(PEM(leaf), PEM(r.Raw)...)
}

func parsePEMCertificates(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

func findNewestRootVersion(authority []byte) (version uint32) {
	for _, c := range parsePEMCertificates(authority) {
		version = max(version, rootVersion(c.Subject))
	}
	return version
}

// encodeRoots returns an authority.pem. Of the former file, it keeps the certificates of renewAuthority while their key is trusted.
func encodeRoots(roots []root, former []byte) (text []byte) {
	for _, r := range roots {
		text = append(text, PEM(r.Raw)...)
		for _, c := range parsePEMCertificates(former) {
			if !c.Equal(r.Certificate) && bytes.Equal(c.RawSubjectPublicKeyInfo, r.RawSubjectPublicKeyInfo) {
				text = append(text, PEM(c.Raw)...)
			}
		}
	}
	return text
}

// keepTrustedRoots brings this node's authority.pem up to date, once there has been a rotation. People give that file to clients.
// So it is written only from a state that is current: a node that replays its log passes roots that have ended since.
func (n *Node) keepTrustedRoots(ctx context.Context) error {
	file, is := n.Memory.(authorityFile)
	if !is {
		return nil
	}
	if next, err := n.findChangedRoots(file); err != nil || next == nil {
		return err
	}
	if err := n.Sync(ctx); err != nil {
		return err
	}
	next, err := n.findChangedRoots(file)
	if err != nil || next == nil {
		return err
	}
	return file.KeepAuthority(next)
}

// findChangedRoots returns the authority.pem of this node's state; nil if the file needs no change.
func (n *Node) findChangedRoots(file authorityFile) ([]byte, error) {
	roots, err := View(n, readTrustedRoots)
	if err != nil || roots[len(roots)-1].version == 1 {
		return nil, err
	}
	kept, err := file.Authority()
	if next := encodeRoots(roots, kept); err == nil && !bytes.Equal(kept, next) {
		return next, nil
	}
	return nil, err
}
