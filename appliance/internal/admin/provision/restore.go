package provision

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/fence"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// Restoration is what `cluster restore` is told.
type Restoration struct {
	Nodes      []pairing.NodeCode
	Backups    []string // files, or one folder or bucket
	Bucket     config.Backup
	Checkpoint string // a file; may be empty
	Exports    revocation.Request
	Safe       *safe.Safe
	// FormerNodes are the API addresses that the operator has used so far. No node of the cluster may answer there.
	FormerNodes []string
	Overrides   bool // see machine.BeginEpoch
}

// Restore brings a cluster back on waiting nodes, and connects the operator to it.
func (o *Operator) Restore(ctx context.Context, r Restoration) (*Connection, error) {
	l, err := newLaunch(ctx, o, r.Safe, r.Nodes)
	if err != nil {
		return nil, err
	}
	if !l.isStarting() || l.order.Proposal.Act.BeginEpoch == nil {
		if err := l.restoreState(ctx, r); err != nil {
			return nil, err
		}
	}
	connection, err := l.startNodes(ctx)
	if err == nil {
		act := l.order.Proposal.Act.BeginEpoch
		bootstrap.SayRestoreEffects(o.Say, account.Epoch{Number: act.Number, Gap: act.Off}, l.order.Revocations)
		o.Say("run `strongroom ceremony` now. Then run `strongroom key copy`, so that a second safe counts this restore")
	}
	return connection, err
}

func (l *launch) restoreState(ctx context.Context, r Restoration) error {
	files, err := l.safe.FindBackups(ctx, &r.Bucket, r.Backups)
	if err != nil {
		return err
	}
	if err := files.CheckHistoryIsChosen(); err != nil {
		return err
	}
	about := files.Newest()
	if err := l.checkFormerNodesAreOff(ctx, r.FormerNodes, about.Cluster); err != nil && !r.Overrides {
		return err
	}

	// All that could stop the restore is tried before anybody signs, and before a node gets a key.
	if err := l.safe.Open(ctx); err != nil {
		return err
	}
	contents, err := l.safe.OpenBackup(ctx, files, r.Exports)
	if err != nil {
		return err
	}
	roster, changes, err := bootstrap.ChooseRestoreRoster(l.safe, about, contents)
	if err != nil {
		return err
	}
	order := pairing.Order{ClusterID: about.Cluster, TrustDomain: about.TrustDomain, Roster: *roster, RosterChanges: changes}
	if _, err := l.findSelf(&order); err != nil {
		return fmt.Errorf("%w\n  If you have become an operator after this backup, use a newer one, or let one of these "+
			"operators run this command", err)
	}

	act := bootstrap.NewEpochFromBackup(about)
	act.Overrides, act.Missing = r.Overrides, files.ListMissingEntries()
	if r.Checkpoint != "" {
		if act.Known, err = bootstrap.ReadCheckpoint(r.Checkpoint); err != nil {
			return err
		}
	}
	draft := bootstrap.Draft{Act: &act, Revocations: contents.Revocations}
	if err := draft.AdoptRevocations(l.findLastDraft()); err != nil {
		return err
	}
	order.Revocations = draft.Revocations

	if l.nodes, err = l.pairNodes(ctx, l.codes); err != nil {
		return err
	}
	defer l.nodes.close()
	act.Nodes = l.nodes.approvals()
	act.Member, act.Transport = act.Nodes[0].Member, act.Nodes[0].Transport
	if id := act.FindUsedID(contents.Members); id != "" {
		return bootstrap.UsedIDError(id)
	}
	if err := fence.CheckFormerMajorityIsOff(ctx, &act, contents.Members); err != nil {
		return err
	}
	if _, err := l.openSafe(ctx); err != nil {
		return err
	}
	if err := l.safe.TryOfficer(ctx); err != nil {
		return err
	}

	if err := l.prepareRestoreOrder(order, act); err != nil {
		return err
	}
	if err := l.collectSignatures(ctx); err != nil {
		return err
	}
	if err := fence.CheckFormerMajorityIsOff(ctx, &act, contents.Members); err != nil { // signing can take days
		return err
	}
	if err := l.giveKeys(ctx); err != nil {
		return err
	}
	if err := l.sendBackup(ctx, files); err != nil {
		return err
	}
	return l.makeState(ctx)
}

// checkFormerNodesAreOff catches the mistake that would make two clusters. It can't prove that no node runs.
func (l *launch) checkFormerNodesAreOff(ctx context.Context, addresses []string, clusterID string) error {
	for _, a := range l.askEach(ctx, addresses) {
		if a.cluster != nil && a.cluster.ID == clusterID {
			return term.WithExit(term.ExitRefused, fmt.Errorf("node %.64q of this cluster still answers at %s, "+
				"so nothing was done. With two clusters, a one-time code would work in both. If a node is left, "+
				`see "Restore from a surviving node" in disaster-recovery.md. Otherwise, switch it off, `+
				"or have operators approve a restore with --%s", a.cluster.Node, a.address, fence.OverrideFlag))
		}
	}
	return nil
}

// findLastDraft returns the restore that the last run has prepared, or the zero value.
func (l *launch) findLastDraft() bootstrap.Draft {
	if l.order == nil {
		return bootstrap.Draft{}
	}
	return bootstrap.Draft{Act: l.order.Proposal.Act.BeginEpoch, Revocations: l.order.Revocations}
}

// prepareRestoreOrder keeps the order of the last run if it still fits. If only the export or the checkpoint differs, it
// keeps the epoch. Otherwise, it reserves an epoch that no other restore has.
func (l *launch) prepareRestoreOrder(order pairing.Order, act machine.BeginEpoch) error {
	now := account.Time(time.Now().UnixMilli())
	isReserved := false
	if was := l.findLastDraft().Act; was != nil && l.order.Roster.Equal(&order.Roster) && now < l.order.Proposal.Until {
		again := act
		again.Number, again.Off, again.Known = was.Number, was.Off, cmp.Or(act.Known, was.Known)
		if bytes.Equal(machine.Encode(was), machine.Encode(again)) {
			return nil
		}

		again.Known, again.Revocations = was.Known, was.Revocations
		if bytes.Equal(machine.Encode(was), machine.Encode(again)) {
			act.Number, isReserved = was.Number, true
		}
	}

	if !isReserved {
		if err := l.safe.ReserveEpoch(&act); err != nil {
			return err
		}
	}
	act.Off = now
	order.Proposal = bootstrap.NewProposal(machine.Command{BeginEpoch: &act}, &order.Roster, now)
	return l.replaceOrder(order)
}

// sendBackup sends the files to the first node. They stay encrypted.
func (l *launch) sendBackup(ctx context.Context, files *backups.Chain) error {
	for i, path := range files.Paths {
		l.Say("sending %s to node %s", path, l.nodes[0].Request.Node)
		file, err := files.Open(ctx, i)
		if err != nil {
			return err
		}
		if err := errors.Join(l.sendFile(ctx, i, file), file.Close()); err != nil {
			return fmt.Errorf("sending %s: %w", path, err)
		}
	}
	return nil
}

func (l *launch) sendFile(ctx context.Context, index int, file io.Reader) error {
	part, said := pairing.BackupPart{File: index}, time.Now()
	for {
		var err error
		if part.Content, err = io.ReadAll(io.LimitReader(file, pairing.BackupPartSize)); err != nil || len(part.Content) == 0 {
			return err
		}
		if _, err := pairing.PutBackup.Call(ctx, l.nodes[0].Client, part); err != nil {
			return err
		}
		if part.Offset += int64(len(part.Content)); time.Since(said) > progressInterval {
			l.Say("%d MiB sent", part.Offset>>20)
			said = time.Now()
		}
	}
}
