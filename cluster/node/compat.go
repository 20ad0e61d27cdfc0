package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/cluster/account"
)

// This file has what only the data of an earlier release needs.

// identityFromCertificate reads the name in a certificate of the authority. Only clusters of earlier releases, without operators'
// keys, believe it.
func identityFromCertificate(leaf *x509.Certificate, authority []byte, now time.Time) (string, error) {
	root, err := x509.ParseCertificate(authority)
	if err != nil {
		return "", fmt.Errorf("reading the authority's certificate: %w", err)
	}
	if now.After(leaf.NotAfter) {
		return "", EndedError{leaf.NotAfter}
	}
	roots := x509.NewCertPool()
	roots.AddCert(root)
	_, err = leaf.Verify(x509.VerifyOptions{
		Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil || len(leaf.URIs) != 1 {
		return "", fmt.Errorf("%w: %w", ErrUnknownClient, errors.Join(err, errors.New("not a certificate of this cluster")))
	}
	return leaf.URIs[0].String(), nil
}

// sealClearPhoneNumbers seals the numbers that an account has in clear from an earlier release.
func (n *Node) sealClearPhoneNumbers(ctx context.Context, tenant, name string, state *account.State) error {
	if !state.HasClearNumbers() {
		return nil
	}
	keysByVersion, err := n.derivePhoneNumberKeys(ctx, tenant, name)
	if err != nil {
		return err
	}
	cmd, err := n.Command(Caller{Tenant: tenant}, "", name)
	if err != nil {
		return err
	}
	cmd.SealPhones = &account.SealPhones{Keys: keysByVersion[0]}
	_, _, err = n.Propose(ctx, cmd)
	return err
}
