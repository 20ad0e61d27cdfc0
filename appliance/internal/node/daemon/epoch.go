package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// initTimeout bounds each step of init that waits for the engine.
const initTimeout = 60 * time.Second

// CreateCluster opens the engine, new or from an interrupted init, and proposes the first command if the log is empty.
func (n *Node) CreateCluster(ctx context.Context, command []byte) error {
	c, err := n.engineConfig()
	if err != nil {
		return err
	}
	if n.Engine, err = engine.Create(c); errors.Is(err, engine.ErrExists) {
		n.Engine, err = engine.Open(ctx, c)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	if err := n.Engine.Sync(ctx); err != nil { // also waits for the first election
		return fmt.Errorf("waiting for the new cluster: %w", err)
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil || len(heads) > 1 || heads[0].Size > 0 {
		return err
	}
	if _, err := n.Engine.Propose(ctx, command); err != nil {
		return fmt.Errorf("writing the cluster's first entry: %w", err)
	}
	return nil
}

// BeginEpoch starts the engine, and proposes the order unless the epoch has begun already. Then it repeats the
// revocations that the order names. release is that of this program.
func (n *Node) BeginEpoch(ctx context.Context, e *datadir.EpochRecord, release string) error {
	var order machine.Proposal
	if err := machine.Decode(e.Order, &order); err != nil {
		return fmt.Errorf("reading %s: %w", datadir.EpochFile, err)
	}
	revocations, err := revocation.DecodeList(e.Revocations)
	if err == nil {
		err = revocations.CheckIsSigned(order.Act.BeginEpoch)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", datadir.EpochFile, err)
	}

	if err := n.commitEpoch(ctx, &machine.Restore{Order: order}); err != nil {
		return err
	}
	if err := n.repeatRevocations(ctx, revocations, release); err != nil {
		return fmt.Errorf("repeating the revocations: %w", err)
	}
	return n.noteNewEpoch(ctx)
}

func (n *Node) commitEpoch(ctx context.Context, r *machine.Restore) error {
	c, err := n.engineConfig()
	if err != nil {
		return err
	}
	if n.Engine, err = engine.Open(ctx, c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	if err := n.Engine.Sync(ctx); err != nil { // also waits for the first election
		return fmt.Errorf("waiting for the cluster: %w", err)
	}
	var epoch account.Epoch
	err = n.Engine.View(func(s engine.Reader) (err error) { epoch, err = machine.State{Reader: s}.Epoch(); return err })
	if err != nil || epoch.Number >= r.Order.Act.BeginEpoch.Number {
		return err
	}
	if err := n.checkFormerMajorityIsOff(ctx, r.Order.Act.BeginEpoch); err != nil {
		return err
	}
	command := machine.Command{
		Time: account.Time(time.Now().UnixMilli()), Node: n.Identity.NodeID, Module: n.pool.Info().Serial, Strict: true, Restore: r,
	}
	answer, err := n.Engine.Propose(ctx, command.Encode())
	if err != nil {
		return fmt.Errorf("recording the restore in the cluster's state: %w", err)
	}
	var result machine.Result
	if err := machine.Decode(answer.Data, &result); err != nil {
		return err
	}
	if result.Outcome == account.Ended {
		return errors.New(expiredApprovalMessage(r.Order.Act.BeginEpoch))
	}
	if result.Outcome != account.Done {
		return fmt.Errorf("the cluster's state refuses the restore that operators have signed: %v", result.Outcome)
	}
	return nil
}

// expiredApprovalMessage says how to begin again when a restore was interrupted for longer than the approval lasts.
func expiredApprovalMessage(q *machine.BeginEpoch) string {
	if q.Transport == nil {
		return "beginning the epoch: the approval has expired. Delete " + datadir.EpochFile + " in the data directory, run this command again without " +
			"--approval, and have operators sign the new text"
	}
	return "beginning the epoch: the approval has expired. Empty the data directory, initialise the token again, " +
		"and begin the restore again"
}
