package node

import (
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// installedKeys says which machine.KeySets the module has.
type installedKeys struct {
	mu     sync.Mutex    // held from the read of the state until the module has the keys, so that no older list replaces a newer one
	newest atomic.Uint32 // version
}

// installKeys gives the module the keys that read returns, if there are any.
func (n *Node) installKeys(ctx context.Context, read func(machine.State) ([]hsm.SealedKey, error)) error {
	n.installed.mu.Lock()
	defer n.installed.mu.Unlock()
	keys, err := View(n, read)
	if err != nil || len(keys) == 0 {
		return err
	}
	newest := uint32(0)
	for _, k := range keys {
		newest = max(newest, k.Version)
	}
	n.installed.newest.Store(min(newest, n.installed.newest.Load()))
	if err := n.Pool.InstallClusterKeys(ctx, keys); err != nil {
		return ModuleError("installing the cluster's keys", err)
	}
	n.installed.newest.Store(newest)
	return nil
}

// requireKeySet sees to it that the module has a set that is or was active. Only a node that started during a rotation lacks one.
func (n *Node) requireKeySet(ctx context.Context, version uint32) error {
	if version <= max(n.installed.newest.Load(), 1) {
		return nil
	}
	if err := n.installKeys(ctx, machine.State.Keys); err != nil {
		return err
	}
	if version > n.installed.newest.Load() {
		return fmt.Errorf("version %d of the cluster's keys isn't stored yet: %w", version, ErrUnavailable)
	}
	return nil
}

// Rotation returns the version of the keys that is in use. The module has it.
func (n *Node) Rotation(ctx context.Context) (account.Rotation, error) {
	r, err := n.newestState().Rotation()
	if err != nil {
		return r, err
	}
	return r, n.requireKeySet(ctx, r.Version)
}

// requireFingerprintKey sees to it that the module has the pepper from which it derives a fingerprint key. It would keep a wrong key.
func (n *Node) requireFingerprintKey(ctx context.Context, key uint32) (err error) {
	if key > max(n.installed.newest.Load(), 1) {
		_, err = n.Rotation(ctx)
	}
	return err
}

// DeviceTrustSigner returns the device-trust key that is in use. What earlier ones have signed doesn't count.
func (n *Node) DeviceTrustSigner(ctx context.Context) (crypto.Signer, error) {
	r, err := n.Rotation(ctx)
	if err != nil {
		return nil, err
	}
	return n.Pool.Signer(ctx, hsm.KeyDeviceTrust.OfVersion(r.Version))
}

// openNextKeySet reports whether this node is ready for the next version of the wrapping key. If a set comes with it, the module must
// have opened that, and the disk must have its root.
func (n *Node) openNextKeySet(ctx context.Context, w *machine.Wrapping) (isReady bool, err error) {
	next, err := View(n, machine.State.NextKeySet)
	switch {
	case err != nil:
		return false, err
	case w.Next == 0 || next.Version != w.Next:
		return true, nil
	case next.Root == nil:
		return false, nil
	}
	err = n.installKeys(ctx, func(s machine.State) ([]hsm.SealedKey, error) {
		keys, err := s.Keys()
		return append(keys, next.Keys...), err
	})
	if err == nil {
		err = n.keepTrustedRoots(ctx)
	}
	failpoint.Hit("set-opened")
	return err == nil, err
}

// MakeKeySet has a safe make and sign the keys of an approved rotation. It must have that version of the wrapping key.
func MakeKeySet(ctx context.Context, safe *hsm.Pool, clusterID string, act *machine.RotateKey) (_ *machine.DeliverKeySet, err error) {
	safe.SealUnder(act.Version)
	q := &machine.DeliverKeySet{Version: act.Version}
	if q.Keys, err = generateAndInstallKeys(ctx, safe, act.Version); err != nil {
		return nil, err
	}
	authority, err := safe.Signer(ctx, hsm.KeyAuthority.OfVersion(act.Version))
	if err != nil {
		return nil, ModuleError("signing with the authority key", err)
	}
	root := authorityTemplate(clusterID, act.Safe, time.Time{})
	root.Subject.SerialNumber = strconv.FormatUint(uint64(act.Version), 10)
	root.NotBefore = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // the clock of a machine that is locked away may be far ahead
	if q.Root, err = signCertificate(rand.Reader, authority, root, root, authority.Public()); err != nil {
		return nil, ModuleError("signing the authority's certificate", err)
	}
	if q.RootSignature, err = SignText(ctx, safe, machine.NewRootText(q.Root)); err != nil {
		return nil, err
	}
	q.Signature, err = SignText(ctx, safe, q.Text(clusterID))
	return q, err
}

func generateAndInstallKeys(ctx context.Context, pool *hsm.Pool, version uint32) (keys []hsm.SealedKey, err error) {
	for _, name := range machine.KeySetNames() {
		key, err := pool.GenerateClusterKey(ctx, name, version)
		if err != nil {
			return nil, ModuleError(fmt.Sprintf("making the %s key", name), err)
		}
		keys = append(keys, key)
	}
	if err := pool.InstallClusterKeys(ctx, keys); err != nil {
		return nil, ModuleError("installing the cluster's keys", err)
	}
	return keys, nil
}

// listKeySetOrders returns the approvals for which the safe still has to make a set, or to end the old roots.
func listKeySetOrders(s machine.State, w *machine.Wrapping) (orders []machine.Proposal, err error) {
	next, errNext := s.NextKeySet()
	rotation, isApproved, errRotation := s.VersionOrder(w.Next)
	if isApproved && next.Version == w.Next && next.Root == nil {
		orders = append(orders, rotation)
	}
	end, isApproved, errEnd := s.AuthorityOrder()
	if isApproved {
		orders = append(orders, end)
	}
	return orders, errors.Join(errNext, errRotation, errEnd)
}

// commitKeySetReport commits the set that the safe has made, or its end of the old roots.
func (n *Node) commitKeySetReport(ctx context.Context, actor string, r *SafeReport) error {
	cmd, point := machine.Command{Actor: actor}, ""
	switch {
	case r.KeySet != nil:
		cmd.DeliverKeySet, point = r.KeySet, "set-delivered"
	case r.EndSignature != nil:
		cmd.EndRoots, point = &machine.EndRoots{Signature: r.EndSignature}, "roots-ended"
	default:
		return nil
	}
	_, err := n.CommitCluster(ctx, cmd)
	failpoint.Hit(point)
	switch {
	case errors.Is(err, ErrSignature):
		return &InvalidError{Field: "signature", Reason: reasonWrongSafe}
	case errors.Is(err, ErrNotFound): // the safe says it again if an answer was lost
		return nil
	}
	return err
}
