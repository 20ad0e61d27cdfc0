package engine

import (
	"crypto/x509"
	"time"
)

// addRootsOfState adds Config.MoreRoots to a pool. Their expiry doesn't count, as that of the node's own root doesn't.
func (r *Raft) addRootsOfState(pool *x509.CertPool) error {
	if r.cfg.MoreRoots == nil {
		return nil
	}
	return r.View(func(s Reader) error {
		roots, err := r.cfg.MoreRoots(s)
		for _, der := range roots {
			if root, err := x509.ParseCertificate(der); err == nil {
				root.NotAfter = time.Now().Add(time.Hour)
				pool.AddCert(root)
			}
		}
		return err
	})
}
