package bootstrap

import (
	"context"
	"errors"

	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// readOrReissueIdentity returns the identity of the surviving node. If its certificates are damaged, it gets new ones.
// Otherwise, one small file would cost everything since the last backup.
func (o *Restore) readOrReissueIdentity(ctx context.Context, m machine.Member, engineConfig engine.Config) (*node.Identity, error) {
	id, err := datadir.ReadIdentity(o.cfg.Node.DataDir)
	if err != nil {
		return nil, err
	}
	if id.CheckCertificates(o.cfg.Node.DataDir) == nil {
		return &id.Identity, nil
	}

	o.Say("replacing the damaged certificates of this node")
	engineConfig.TrustDomain, engineConfig.Machine = id.TrustDomain, &machine.Machine{}
	disk, err := engine.LastDisk(engineConfig)
	if err != nil {
		return nil, err
	}
	err = disk.View(func(r engine.Reader) (err error) {
		id.Identity, err = node.Restored(ctx, o.pool, machine.State{Reader: r}, m)
		return err
	})
	return &id.Identity, errors.Join(err, disk.Close())
}
