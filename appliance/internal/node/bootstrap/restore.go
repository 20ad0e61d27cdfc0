package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Restore is what the restore command is told, and what it works with.
type Restore struct {
	*term.Terminal
	Files      []string // none: the disk of this node
	Approvals  []string
	Checkpoint string
	Exports    revocation.Request
	Safe       *safe.Safe
	Overrides  bool   // see machine.BeginEpoch
	Version    string // of this program

	cfg   *config.Config
	log   hclog.Logger
	pool  *hsm.Pool
	chain *backups.Chain // that Files stand for

	rehearsal   []byte           // see datadir.EpochRecord
	revocations *revocation.List // nil without an export
}

// Run does one step after the other. If it is interrupted, it can be repeated from the beginning.
func (o *Restore) Run(ctx context.Context, cfg *config.Config) (_ *Membership, err error) {
	o.cfg, o.log = cfg, cfg.CommandLogger(o.Err)
	dir := o.cfg.Node.DataDir
	unlock, err := datadir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if _, err := checkFitness(ctx, cfg, o.Say); err != nil {
		return nil, err
	}
	o.Say("opening the module")
	if o.pool, err = module.Open(ctx, o.cfg, o.log); err != nil {
		return nil, err
	}
	n := daemon.NewNode(o.cfg, o.log, o.pool)
	defer func() { err = errors.Join(err, n.Close(ctx)) }()
	var e datadir.EpochRecord
	if _, err := datadir.ReadRecord(dir, datadir.EpochFile, &e); err != nil {
		return nil, err
	}
	engineConfig := newRestoreEngine(o.cfg, n, o.Say)
	if e.Identity == nil {
		if err := o.approveAndPrepareDisk(ctx, &e, engineConfig); err != nil {
			return nil, err
		}
	}
	o.Say("beginning the epoch")
	if err := beginEpoch(ctx, n, engineConfig, &e, o.Version); err != nil {
		return nil, err
	}
	for _, name := range []string{datadir.EpochText, datadir.RevocationsText, datadir.JoinFile, datadir.EpochFile} {
		if err := durable.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("removing the progress files after the restore: %w", err)
		}
	}
	var epoch account.Epoch
	if err := n.Engine.View(func(r engine.Reader) (err error) { epoch, err = machine.State{Reader: r}.Epoch(); return err }); err != nil {
		return nil, err
	}
	o.Say("done; %s. Then let new nodes join", datadir.HowToStart(o.cfg))
	if !o.Safe.HasCountedEpoch(epoch.Number) {
		o.Say("set \"epoch\": %d in the safe's %s, unless it has that or a higher number. Otherwise, a later restore of an older "+
			"backup gets this epoch again, and codes that were sent in it could work twice", epoch.Number, safe.RosterFile)
	}
	revocations, err := revocation.DecodeList(e.Revocations)
	if err != nil {
		return nil, err
	}
	SayRestoreEffects(o.Say, epoch, revocations)
	return newMembership(o.cfg, &n.Identity.Identity), nil
}

// approveAndPrepareDisk has operators approve, and makes the disk ready.
func (o *Restore) approveAndPrepareDisk(ctx context.Context, e *datadir.EpochRecord, engineConfig engine.Config) error {
	dir := o.cfg.Node.DataDir
	find := o.sourceFromOwnDisk
	if len(o.Files) > 0 {
		find = o.sourceFromBackup
		if e.Order == nil { // else an interrupted restore has left something
			if err := datadir.CheckUnused(dir); err != nil {
				return err
			}
		}
	}
	o.rehearsal = e.Rehearsal
	from, err := find(ctx)
	if err != nil {
		return err
	}
	from.act.StopsFormer, from.act.Overrides = true, o.Overrides
	if err := o.checkFormerMembers(ctx, from); err != nil {
		return err
	}
	order, err := o.loadOrCreateOrder(e, from)
	if err != nil {
		return err
	}
	e.Rehearsal = o.rehearsal
	if err := e.Write(dir); err != nil {
		return err
	}
	if err := o.collectApprovals(from, order); err != nil {
		return err
	}
	e.Order = machine.Encode(order)
	if len(o.Files) > 0 {
		if e.Identity, err = o.rebuildFromBackup(ctx, from, engineConfig); err != nil {
			return err
		}
	} else if e.Identity, err = o.readOrReissueIdentity(ctx, from.act.Member, engineConfig); err != nil {
		return err
	}
	return e.Write(dir)
}

// sourceFromBackup describes the backup from which a node with an empty disk continues.
func (o *Restore) sourceFromBackup(ctx context.Context) (*restoreSource, error) {
	if o.Safe.Path == "" {
		return nil, term.WithExit(term.ExitUsage, errors.New("--safe is missing: a new node gets the keys of the cluster from the safe"))
	}
	files, err := o.Safe.FindBackups(ctx, &o.cfg.Backup, o.Files)
	if err != nil {
		return nil, err
	}
	if err := files.CheckHistoryIsChosen(); err != nil {
		return nil, err
	}
	o.chain = files
	a := files.Newest()
	contents, err := o.openBackupInSafe(ctx, a.Cluster)
	if err != nil {
		return nil, err
	}
	roster, changes, err := ChooseRestoreRoster(o.Safe, a, contents)
	if err != nil {
		return nil, err
	}

	r, err := joiner{cfg: o.cfg, pool: o.pool, progress: o.Say}.loadOrCreateRequest(ctx, filepath.Join(o.cfg.Node.DataDir, datadir.JoinFile))
	if err != nil {
		return nil, err
	}
	act := NewEpochFromBackup(a)
	act.Member, act.Transport = api.JoinMember(&r), r.TransportKey
	act.Missing = files.ListMissingEntries()
	from := &restoreSource{cluster: a.Cluster, roster: *roster, act: act, rosterChanges: changes}
	if contents != nil {
		from.members, o.revocations = contents.Members, contents.Revocations
	}
	return from, nil
}

// openBackupInSafe finds what would stop the restore, before the node gets any key. The first run only writes the text,
// so without an export, the safe may stay locked away until operators have signed. Then it returns nil.
func (o *Restore) openBackupInSafe(ctx context.Context, clusterID string) (*safe.BackupContents, error) {
	if _, err := o.Safe.CheckApartFromNode(ctx, o.pool); err != nil {
		if len(o.Approvals) > 0 || !o.Exports.IsEmpty() || errors.Is(err, safe.ErrIsNode) {
			return nil, err
		}
		o.Say("the safe doesn't open, and the next run needs it: %v", err)
		return nil, nil
	}

	rehearsal, err := o.Safe.RehearseApart(ctx, safe.RehearsalRequest{
		ClusterID: clusterID, Backups: o.Files, Bucket: o.cfg.Backup, Exports: o.Exports, Earlier: o.rehearsal,
	})
	if err != nil {
		return nil, err
	}
	kept := *rehearsal
	kept.Contents.Revocations = nil // the record has those
	o.rehearsal = machine.Encode(kept)

	contents := &rehearsal.Contents
	if slices.ContainsFunc(contents.Members, func(m machine.Member) bool { return m.ID == o.cfg.Node.ID }) {
		return nil, UsedIDError(o.cfg.Node.ID)
	}
	return contents, nil
}

// sourceFromOwnDisk describes the disk of the only node that is left.
func (o *Restore) sourceFromOwnDisk(ctx context.Context) (from *restoreSource, err error) {
	id, err := datadir.ReadIdentity(o.cfg.Node.DataDir)
	if err != nil {
		return nil, fmt.Errorf("%w. On a new node, name a backup", err)
	}
	o.Say("reading the disk of this node")
	disk, err := engine.LastDisk(engine.Config{
		NodeID: id.NodeID, TrustDomain: id.TrustDomain, DataDir: filepath.Join(o.cfg.Node.DataDir, datadir.ClusterDir), Machine: &machine.Machine{},
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	entry, head := disk.End()
	from = &restoreSource{cluster: id.ClusterID, act: machine.BeginEpoch{Entry: entry, Tree: head.Tree, Size: head.Size, Root: head.Root}}
	err = disk.View(func(r engine.Reader) error {
		s := machine.State{Reader: r}
		epoch, err := s.Epoch()
		if err != nil {
			return err
		}
		from.act.Number = machine.NextEpoch(epoch)
		if from.roster, _, err = s.Roster(); err != nil {
			return err
		}
		members, err := s.Members()
		i := slices.IndexFunc(members, func(m machine.Member) bool { return m.ID == id.NodeID && m.Votes() })
		if i < 0 {
			return errors.Join(err, fmt.Errorf(
				"node %s was removed from the cluster, so the cluster can't be restored from its data", id.NodeID))
		}
		from.act.Member, from.members = members[i], members
		if info := o.pool.Info(); info.Leaks != "" { // operators must read them, also if none was known at the join
			from.act.Member.Module = machine.DescribeModule(info)
		}
		if err == nil && !o.Exports.IsEmpty() {
			baseline := &revocation.Baseline{TrustDomain: id.TrustDomain, Head: head, Epoch: epoch.Number}
			o.revocations, err = o.findRevocationsSinceDisk(ctx, s, baseline)
		}
		return err
	})
	o.Say("the newest operators that this node knows are: %s. If others have taken their place since, this node has missed it. Then "+
		"they have to change the operators again after the restore", from.roster)
	return from, err
}

// loadOrCreateOrder returns the order that operators are reading. If the source or the operators have changed, it makes a new one.
func (o *Restore) loadOrCreateOrder(e *datadir.EpochRecord, from *restoreSource) (*machine.Proposal, error) {
	now := account.Time(time.Now().UnixMilli())
	if o.Checkpoint != "" {
		var err error
		if from.act.Known, err = ReadCheckpoint(o.Checkpoint); err != nil {
			return nil, err
		}
	}
	var p machine.Proposal
	var last Draft
	if e.Order != nil {
		revocations, err := revocation.DecodeList(e.Revocations)
		if err := errors.Join(err, machine.Decode(e.Order, &p)); err != nil {
			return nil, fmt.Errorf("reading %s: %w", datadir.EpochFile, err)
		}
		last = Draft{Act: p.Act.BeginEpoch, Revocations: revocations}
	}
	draft := Draft{Act: &from.act, Revocations: o.revocations}
	if err := draft.AdoptRevocations(last); err != nil {
		return nil, err
	}
	o.revocations = draft.Revocations

	reserved := false
	if e.Order != nil {
		was := *p.Act.BeginEpoch
		from.act.Off = was.Off
		if was.Number >= from.act.Number {
			from.act.Number, reserved = was.Number, true
		}
		if from.act.Known == "" {
			from.act.Known = was.Known
		}
		if p.Roster != from.roster.Number && len(o.Approvals) > 0 {
			o.Say("the operators have changed since the last ceremony, so the present ones have to sign a new text")
			o.Approvals = nil
		}
		if slices.Equal(machine.Encode(was), machine.Encode(from.act)) && p.Roster == from.roster.Number && now < p.Until {
			return &p, nil
		}
	}
	if !reserved {
		if err := o.Safe.ReserveEpoch(&from.act); err != nil {
			return nil, err
		}
	}
	from.act.Off = now
	p = NewProposal(machine.Command{BeginEpoch: &from.act}, &from.roster, now)
	*e = datadir.EpochRecord{Format: 1, Cluster: from.cluster, Order: machine.Encode(p), Revocations: machine.Encode(o.revocations)}
	return &p, nil
}

// collectApprovals adds the signatures, and asks for those that are missing.
func (o *Restore) collectApprovals(from *restoreSource, p *machine.Proposal) error {
	read := func(path string) ([]byte, error) { return textfile.ReadPublic(path, textfile.Small) }
	if err := from.checkApprovals(p, o.Approvals, read); !errors.Is(err, errTooFewApprovals) {
		return err
	}
	path := filepath.Join(o.cfg.Node.DataDir, datadir.EpochText)
	if err := durable.WriteFile(path, []byte(p.Text), 0o644); err != nil {
		return fmt.Errorf("writing the file that operators have to sign: %w", err)
	}
	fmt.Fprint(o.Err, p.Text)
	ShowRevocations(o.Terminal, o.revocations)
	if o.revocations != nil {
		listPath := filepath.Join(o.cfg.Node.DataDir, datadir.RevocationsText)
		if err := durable.WriteFile(listPath, []byte(o.revocations.Text()), 0o600); err != nil {
			return fmt.Errorf("writing the list that operators have to read: %w", err)
		}
		o.Say("give the other operators %s too. Its SHA-256 is in the text that they sign", listPath)
	}
	return term.WithExit(term.ExitRefused, fmt.Errorf("%d of %d operators have approved it. Others read and sign %s with `ssh-keygen -Y sign -n %s "+
		"-f KEY %s`. Then run this command again, with each signature as --approval", len(p.Yes), p.Needed, path, machine.ActNamespace, datadir.EpochText))
}

// rebuildFromBackup imports the cluster's keys, and writes the backup's state to the disk.
func (o *Restore) rebuildFromBackup(ctx context.Context, from *restoreSource, engineConfig engine.Config) (*node.Identity, error) {
	if err := o.Safe.RememberNode(from.act.Member.Holder()); err != nil {
		return nil, err
	}
	if err := module.CheckUnused(ctx, o.pool); err == nil {
		o.Say("importing the keys of the cluster")
		raw, err := o.Safe.AsOfficer(ctx, from.act.Transport, safe.GiveAll)
		if err != nil {
			return nil, err
		}
		var given safe.FirstKeys
		if err := machine.Decode(raw, &given); err != nil {
			return nil, fmt.Errorf("decoding the keys from the safe: %w", err)
		}
		if err := node.TakeKeys(ctx, o.pool, given.Wrapped); err != nil {
			return nil, err
		}
	} else if !errors.Is(err, module.ErrUsed) { // an interrupted restore has taken them
		return nil, err
	}

	r := rebuild{
		pool: o.pool, files: o.chain, roster: &from.roster, rosterChanges: from.rosterChanges,
		member: from.act.Member, progress: o.Say,
	}
	return r.writeDisk(ctx, engineConfig)
}
