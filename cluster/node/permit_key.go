package node

import (
	"context"
	"sync"

	"strongroom.internal/hsm/message"
)

// permitKeys holds the results of PermitKey, by version of the pepper.
type permitKeys struct{ byVersion sync.Map }

// PermitKey returns the key for the MACs of permits and sign-ins' secrets. The module derives it from a version of the
// pepper, once after each start, so that no request costs a TPM a command. All nodes get the same key. Don't write to it.
func (n *Node) PermitKey(ctx context.Context, version uint32) ([]byte, error) {
	if key, isKnown := n.permitKeys.byVersion.Load(version); isKnown {
		return key.([]byte), nil
	}
	if n.cluster.Load() == nil {
		return nil, errNoKeys
	}

	key, err := n.PepperOfVersion(ctx, version, message.New("strongroom/permit-key/v1"))
	if err != nil {
		return nil, err
	}
	n.permitKeys.byVersion.Store(version, key)
	return key, nil
}

// derivePermitKey has the present PermitKey ready before a request needs it.
func (n *Node) derivePermitKey(ctx context.Context) error {
	if n.cluster.Load() == nil {
		return nil
	}

	rotation, err := n.newestState().Rotation()
	if err != nil {
		return err
	}
	_, err = n.PermitKey(ctx, rotation.Version)
	return err
}

// ListPermitKeyVersions returns the versions whose permits still count, the present one first. A routine rotation signs
// nobody out, but one after a theft of the keys does.
func (n *Node) ListPermitKeyVersions() ([]uint32, error) {
	rotation, err := n.newestState().Rotation()
	if err != nil {
		return nil, err
	}
	peppers, err := n.listPepperVersions()
	if err != nil {
		return nil, err
	}

	var versions []uint32
	for _, version := range peppers {
		if version > 1 && version >= rotation.AfterTheft {
			versions = append(versions, version)
		}
	}
	if rotation.AfterTheft == 0 {
		versions = append(versions, 0) // the first
	}
	return versions, nil
}
