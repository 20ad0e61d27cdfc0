package bootstrap

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// These handlers are for the first node of an order, which makes the cluster's state.

// checkStateNotBegun refuses other work once this node has begun a state that names its nodes.
func (n *waitingNode) checkStateNotBegun() error {
	dir := n.cfg.Node.DataDir
	founding, err := datadir.ReadFounding(dir)
	if err != nil {
		return err
	}
	var epoch datadir.EpochRecord
	if _, err := datadir.ReadRecord(dir, datadir.EpochFile, &epoch); err != nil {
		return err
	}
	if founding != nil || epoch.Identity != nil || n.record.Certificates != nil {
		return errors.New("this node has begun to make the cluster with the nodes that were named earlier. " +
			`Repeat the command with the same codes, or see "Start again" in install.md`)
	}
	return nil
}

func (n *waitingNode) checkApprovedAndFirst() error {
	if err := n.checkApproved(); err != nil {
		return err
	}
	if !n.isFirst() || n.record.TakesKeysOf != n.order.ClusterID {
		return errors.New("only the first node in the signed request can build the cluster's state, " +
			"and only after it has received the keys")
	}
	return nil
}

func (n *waitingNode) makeState(pairing.None) (made pairing.State, err error) {
	if err := n.checkApprovedAndFirst(); err != nil {
		return made, err
	}
	if n.record.Certificates != nil {
		return pairing.State{Certificates: *n.record.Certificates}, nil
	}
	first := daemon.NewNode(n.cfg, n.log, borrowedModule{n.pool})
	defer func() { err = errors.Join(err, first.Close(n.ctx)) }()
	if n.order.Proposal.Act.CreateCluster != nil {
		err = n.createState(first)
	} else {
		made.RosterChanges, err = n.restoreState(first)
	}
	if err != nil || made.RosterChanges != nil {
		return made, err
	}
	failpoint.Hit("pairing-made-state")
	if made.Certificates, err = n.certifyNodes(first); err != nil {
		return made, err
	}
	n.record.Certificates = &made.Certificates
	return made, n.record.write(n.cfg.Node.DataDir)
}

func (n *waitingNode) createState(first *daemon.Node) error {
	dir, create := n.cfg.Node.DataDir, n.order.Proposal.Act.CreateCluster
	founding, err := datadir.ReadFounding(dir)
	if err != nil {
		return err
	}
	if founding == nil {
		n.Progress("making the cluster's keys in the module")
		founding = &datadir.Founding{Format: 1}
		founding.Identity, founding.Command, err = node.Found(n.ctx, node.FoundConfig{
			Pool: n.pool, NodeID: n.cfg.Node.ID, TrustDomain: create.TrustDomain, ClusterAddr: n.cfg.ClusterAddress(),
			APIAddr: n.cfg.APIAddress(), Roster: &create.Roster, Safe: create.Safe, Version: n.Version,
			Order: &n.order.Proposal, ClusterID: n.order.ClusterID,
		})
		if err == nil {
			err = founding.Write(dir)
		}
		if err != nil {
			n.end(err) // the module holds keys that nothing has stored, until this process ends
			return err
		}
		failpoint.Hit("pairing-founded")
	}
	first.Identity = &datadir.Identity{Identity: founding.Identity, Started: true}
	if err := first.Identity.Write(dir); err != nil {
		return err
	}
	n.Progress("starting the key-usage log")
	return first.CreateCluster(n.ctx, founding.Command)
}

// errRosterChanged stops the reading of a backup that has newer operators than the order.
var errRosterChanged = errors.New("the backup has a newer list of operators than the request to restore it")

// restoreState restores the backup that was sent. If that has newer operators, it returns their changes instead.
func (n *waitingNode) restoreState(first *daemon.Node) (rosterChanges [][]byte, err error) {
	dir, act := n.cfg.Node.DataDir, n.order.Proposal.Act.BeginEpoch
	var epoch datadir.EpochRecord
	if _, err := datadir.ReadRecord(dir, datadir.EpochFile, &epoch); err != nil {
		return nil, err
	}
	engineConfig := newRestoreEngine(n.cfg, first, n.Progress)
	if epoch.Identity == nil {
		files, err := n.findUploadedBackup()
		if err != nil {
			return nil, err
		}
		r := rebuild{pool: n.pool, files: files, roster: &n.order.Roster, member: act.Member, progress: n.Progress}
		r.rosterChanges = n.order.RosterChanges
		r.checkState = func(s machine.State) error {
			if rosterChanges, err = safe.ListRosterChanges(s, n.order.Roster.Number); err == nil && rosterChanges != nil {
				return errRosterChanged
			}
			return errors.Join(err, checkIDsAreNew(s, act))
		}
		id, err := r.writeDisk(n.ctx, engineConfig)
		if errors.Is(err, errRosterChanged) {
			return rosterChanges, nil
		}
		if err != nil {
			return nil, err
		}
		epoch = datadir.EpochRecord{
			Format: 1, Cluster: n.order.ClusterID, Order: machine.Encode(n.order.Proposal),
			Revocations: machine.Encode(n.order.Revocations), Identity: id,
		}
		if err := epoch.Write(dir); err != nil {
			return nil, err
		}
		failpoint.Hit("pairing-restored")
	}
	n.Progress("beginning the epoch")
	return nil, beginEpoch(n.ctx, first, engineConfig, &epoch, n.Version)
}

func checkIDsAreNew(s machine.State, act *machine.BeginEpoch) error {
	members, err := s.Members()
	if id := act.FindUsedID(members); id != "" {
		return UsedIDError(id)
	}
	return err
}

// UsedIDError says that a new node has the id of an earlier one.
func UsedIDError(id string) error {
	return fmt.Errorf("the cluster has had a node %s, and an id is never used twice. On the new node, stop the command, change node.id in "+
		"its configuration, and run the command again", id)
}

func (n *waitingNode) uploadPath(file int) string {
	return filepath.Join(n.cfg.Node.DataDir, uploadDir, fmt.Sprintf("%05d.backup", file))
}

func (n *waitingNode) putBackupPart(part pairing.BackupPart) (pairing.None, error) {
	if err := n.checkApprovedAndFirst(); err != nil {
		return pairing.None{}, err
	}
	if part.File < 0 || part.File >= pairing.MaxBackupFiles {
		return pairing.None{}, fmt.Errorf("a restore takes at most %d files", pairing.MaxBackupFiles)
	}
	path := n.uploadPath(part.File)
	if part.File == 0 && part.Offset == 0 {
		n.Progress("receiving the backup")
		if err := errors.Join(os.RemoveAll(filepath.Dir(path)), os.Mkdir(filepath.Dir(path), 0o700)); err != nil {
			return pairing.None{}, err
		}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return pairing.None{}, err
	}
	_, err = f.WriteAt(part.Content, part.Offset)
	return pairing.None{}, errors.Join(err, f.Close())
}

// findUploadedBackup refuses another backup than the one that operators have signed for.
func (n *waitingNode) findUploadedBackup() (*backups.Chain, error) {
	paths := []string{n.uploadPath(0)}
	for {
		next := n.uploadPath(len(paths))
		if _, err := os.Stat(next); err != nil {
			break
		}
		paths = append(paths, next)
	}
	files, err := backups.Find(n.ctx, &n.cfg.Backup, paths)
	if err != nil {
		return nil, err
	}
	about, act := files.Newest(), n.order.Proposal.Act.BeginEpoch
	hasOtherDate := act.Made != 0 && int64(act.Made) != about.Made.UnixMilli()
	if hasOtherDate || about.Cluster != n.order.ClusterID || about.Entry != act.Entry || string(about.State) != string(act.State[:]) {
		return nil, errors.New("the backup isn't the one that operators have signed for")
	}
	if !slices.Equal(files.ListMissingEntries(), act.Missing) {
		return nil, errors.New("the backup's files lack other log entries than operators have signed for")
	}
	return files, nil
}

// certifyNodes issues the certificates of the later nodes. The state's log has their entries already.
func (n *waitingNode) certifyNodes(first *daemon.Node) (pairing.Certificates, error) {
	c := pairing.Certificates{Authority: first.Identity.Authority, Chains: map[string][]byte{n.cfg.Node.ID: first.Identity.Chain}}
	return c, first.Engine.View(func(r engine.Reader) error {
		for _, later := range n.order.Nodes()[1:] {
			id, err := node.Restored(n.ctx, n.pool, machine.State{Reader: r}, later.Member)
			if err != nil {
				return fmt.Errorf("certifying node %s: %w", later.Member.ID, err)
			}
			c.Chains[later.Member.ID] = id.Chain
		}
		return nil
	})
}
