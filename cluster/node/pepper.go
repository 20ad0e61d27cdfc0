package node

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// versionedPepper is a Module that has more than the first pepper.
type versionedPepper interface {
	PepperOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error)
}

// Pepper returns a MAC of the message, which the module computes with its secret key, the pepper. It wipes the message, which
// may hold a password. It uses the present version, so what is stored of the MAC ends with the next rotation of all keys.
func (n *Node) Pepper(ctx context.Context, message []byte) ([]byte, error) {
	mac, _, err := n.PepperWithVersion(ctx, message)
	return mac, err
}

// PepperWithVersion is Pepper for a secret that has to outlast a rotation. Store the version, and check with PepperOfVersion.
func (n *Node) PepperWithVersion(ctx context.Context, message []byte) (mac []byte, version uint32, err error) {
	r, err := n.Rotation(ctx)
	if err == nil {
		mac, err = n.PepperOfVersion(ctx, r.Version, message)
	}
	return mac, r.Version, err
}

// PepperOfVersion is Pepper with a version; 0: the first.
func (n *Node) PepperOfVersion(ctx context.Context, version uint32, message []byte) ([]byte, error) {
	macs, err := n.computePepperMACs(ctx, version, [][]byte{message})
	if err != nil {
		return nil, err
	}
	return macs[0], nil
}

// Peppers is Pepper for several messages, in one call to the module.
func (n *Node) Peppers(ctx context.Context, messages ...[]byte) ([][]byte, error) {
	r, err := n.Rotation(ctx)
	if err != nil {
		return nil, err
	}
	return n.computePepperMACs(ctx, r.Version, messages)
}

// PeppersOfVersion is PepperOfVersion for several messages, in one call to the module.
func (n *Node) PeppersOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error) {
	return n.computePepperMACs(ctx, version, messages)
}

func (n *Node) computePepperMACs(ctx context.Context, version uint32, messages [][]byte) (macs [][]byte, err error) {
	if err := n.requireKeySet(ctx, version); err != nil {
		return nil, err
	}
	switch module, hasVersions := n.Pool.(versionedPepper); {
	case version <= 1:
		macs, err = n.Pool.Pepper(ctx, messages)
	case hasVersions:
		macs, err = module.PepperOfVersion(ctx, version, messages)
	default:
		err = hsm.ErrNoKey
	}
	// A call that was given up on may still be reading the messages: they are left to the garbage collector then.
	if !errors.Is(err, hsm.ErrBusy) {
		for _, message := range messages {
			clear(message)
		}
	}
	if err != nil {
		return nil, ModuleError("computing a MAC under the pepper", err)
	}
	return macs, nil
}

// listPepperVersions returns all versions, the present one first.
func (n *Node) listPepperVersions() (versions []uint32, err error) {
	if r, err := n.newestState().Rotation(); err != nil || r.Version == 0 {
		return []uint32{1}, err
	}
	sets, err := View(n, machine.State.KeySets)
	for _, set := range slices.Backward(sets) {
		versions = append(versions, set.Version)
	}
	return versions, err
}

// FindFormerSeedMAC returns the MAC of a message under an earlier pepper, if a credential of the account has that as its SeedMAC.
// Otherwise a seed could be imported again after a rotation, and each of its codes would work twice.
func (n *Node) FindFormerSeedMAC(ctx context.Context, tenant, name string, message []byte) ([]byte, error) {
	versions, err := n.listPepperVersions()
	if err != nil || len(versions) == 1 {
		return nil, err
	}
	state, err := n.Account(tenant, name)
	if err != nil || state == nil || len(state.Credentials) == 0 {
		return nil, err
	}
	for _, version := range versions[1:] {
		if mac, err := n.PepperOfVersion(ctx, version, bytes.Clone(message)); err != nil || state.HasSeedMAC(mac) {
			return mac, err
		}
	}
	return nil, nil
}

// LinkToken is the token of the link with which a person turns protection off, or stops a removal or a recovery.
func (n *Node) LinkToken(ctx context.Context, tenant, name string, link []byte) (*hsm.Secret, error) {
	version, err := n.findTokenPepper(tenant, name, link)
	if err != nil {
		return nil, err
	}
	return n.deriveToken(ctx, version, account.LinkMessage(tenant, name, link), account.LinkTokenSize)
}

// GrantToken is the token with which a grant is redeemed.
func (n *Node) GrantToken(ctx context.Context, tenant, name string, g *account.Grant) (*hsm.Secret, error) {
	version, err := n.findTokenPepper(tenant, name, g.Random)
	if err != nil {
		return nil, err
	}
	return n.deriveToken(ctx, version, account.GrantMessage(tenant, name, g), account.GrantTokenSize)
}

func (n *Node) findTokenPepper(tenant, name string, nonce []byte) (version uint32, err error) {
	state, err := n.Account(tenant, name)
	if state == nil {
		return 0, err
	}
	return state.KeyVersions.OfToken(nonce), err
}

func (n *Node) deriveToken(ctx context.Context, version uint32, message []byte, size int) (*hsm.Secret, error) {
	mac, err := n.PepperOfVersion(ctx, version, message)
	if err != nil {
		return nil, err
	}
	return hsm.NewSecret([]byte(IDEncoding.EncodeToString(mac[:size]))), nil
}
