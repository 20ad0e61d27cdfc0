package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hiddeco/sshsig"
	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// restoring is what the restore command is told, and what it works with.
type restoring struct {
	*terminal
	files      []string // none: the disk of this node
	approvals  []string
	checkpoint string
	safe       *safe

	cfg  *config.Config
	log  hclog.Logger
	pool *hsm.Pool
}

func newRestore(t *terminal) *cobra.Command {
	o := &restoring{terminal: t, safe: &safe{terminal: t}}
	c := onNode(t, &cobra.Command{
		Use:   "restore [FILE...]",
		Short: "Go on after a disaster, from a backup or with the last node",
		Long: `Do this only when most nodes are lost for good. Switch all others off first, and never start them again.

With backups: run it on a new node with an initialised token. If the backup was made with --after, name the earlier ones too.
Without backups: run it on the last node that is left. The cluster then goes on with the disk of this node, and you need no safe.

The first time, it writes a text that says what is lost. As many operators as must approve read and sign it:

  ssh-keygen -Y sign -n strongroom-act-v1 -f ~/.config/strongroom/alice/operator <begin-epoch.txt >alice.sig

Then run it again, with each signature as --approval. Afterwards, start the node with strongroom serve, and let new ones join.`,
		Example: `  strongroom restore monday.backup --config n4.toml --safe safe.toml
  strongroom restore monday.backup --config n4.toml --safe safe.toml --approval alice.sig --approval bob.sig
  strongroom restore --config n2.toml`,
		PreRun: func(_ *cobra.Command, args []string) { o.files = args },
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		o.cfg, o.log = cfg, commandLogger(cfg, t.err)
		m, err := o.run(ctx)
		return m, errors.Join(err, o.safe.close())
	})
	f := c.Flags()
	f.StringVar(&o.safe.path, "safe", "", "Configuration of the safe: a TOML file with the table [module]; only with backups")
	f.StringArrayVar(&o.approvals, "approval", nil, "File with the signature of an operator; once for each")
	f.StringVar(&o.checkpoint, "checkpoint", "",
		"File with the newest checkpoint of the key-usage log that an auditor or a witness has: it shows how much is lost")
	return c
}

// source is what a cluster goes on from.
type source struct {
	cluster string // id
	roster  machine.Roster
	act     machine.BeginEpoch
}

// run does one step after the other. If it is interrupted, it can be repeated from the beginning.
func (o *restoring) run(ctx context.Context) (_ *membership, err error) {
	dir := o.cfg.Node.DataDir
	unlock, err := lockDataDir(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	o.say("opening the module")
	if o.pool, err = openModule(ctx, o.cfg, o.log); err != nil {
		return nil, err
	}
	p := &parts{config: o.cfg, log: o.log, machine: &machine.Machine{}, pool: o.pool}
	defer func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, p.close(end))
	}()
	var e epochRecord
	if _, err := readRecord(dir, epochFile, &e); err != nil {
		return nil, err
	}
	engine := cluster.Config{
		NodeID: o.cfg.Node.ID, DataDir: filepath.Join(dir, clusterDir), Advertise: o.cfg.ClusterAddress(), Machine: p.machine,
		OnFatal: func(err error) {
			o.say("%v. If the disk is full, make room in %s, and run this command again", err, dir)
			os.Exit(exitFailure)
		},
	}
	if e.Identity == nil {
		if err := o.prepare(ctx, &e, engine); err != nil {
			return nil, err
		}
	}
	if err := cluster.GoOnAlone(engine); err != nil {
		return nil, err
	}
	p.id = &identity{Identity: *e.Identity, Started: true}
	if err := p.id.write(dir); err != nil {
		return nil, err
	}
	o.say("beginning the epoch")
	if err := p.beginEpoch(ctx, e.Order); err != nil {
		return nil, err
	}
	for _, name := range []string{epochText, joinFile, epochFile} {
		if err := durable.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("ending the restore: %w", err)
		}
	}
	o.say("done; %s. Then let new nodes join", howToStart(o.cfg))
	return &membership{
		ClusterID: p.id.ClusterID, Node: p.id.NodeID, TrustDomain: p.id.TrustDomain, Authority: filepath.Join(dir, authorityFile),
	}, nil
}

// prepare has operators approve, and makes the disk ready.
func (o *restoring) prepare(ctx context.Context, e *epochRecord, engine cluster.Config) error {
	dir := o.cfg.Node.DataDir
	find := o.lastNode
	if len(o.files) > 0 {
		find = o.newNode
		if e.Order == nil { // else an interrupted restore has left something
			if err := checkUnused(dir); err != nil {
				return err
			}
		}
	}
	from, err := find(ctx)
	if err != nil {
		return err
	}
	order, err := o.order(e, from)
	if err != nil {
		return err
	}
	if err := o.approve(from, order); err != nil {
		return err
	}
	e.Order = machine.Encode(order)
	if len(o.files) > 0 {
		if e.Identity, err = o.rebuild(ctx, from, engine); err != nil {
			return err
		}
	} else {
		id, err := readIdentity(dir)
		if err != nil {
			return err
		}
		e.Identity = &id.Identity
	}
	return e.write(dir)
}

// newNode goes on from a backup, on a node with an empty disk. The safe says who the operators are: one who was removed after the
// backup was made must not come back with it.
func (o *restoring) newNode(ctx context.Context) (*source, error) {
	if o.safe.path == "" {
		return nil, &exitError{exitUsage, errors.New("--safe is missing: a new node gets the keys of the cluster from the safe")}
	}
	files, err := findBackups(ctx, &o.cfg.Backup, o.files)
	if err != nil {
		return nil, err
	}
	known, err := o.safe.council()
	if err != nil {
		return nil, err
	}
	a := files.newest()
	if known == nil || known.ClusterID != a.Cluster {
		return nil, fmt.Errorf("the safe doesn't know the operators of the cluster %s: put the right %s next to %s", a.Cluster, councilFile, o.safe.path)
	}
	roster, err := api.Roster(&known.Roster)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", councilFile, err)
	}
	roster.Number = known.Number
	o.say("the newest operators that the safe knows are: %s. If others have taken their place since the backup, change the "+
		"operators again after the restore", roster)
	o.say("the backup says that its state has the SHA-256 %x, and was signed by %s. Compare that with what `strongroom backup verify` has "+
		"said on another node than the one that made the backup", a.State, cmp.Or(strings.Join(a.Signers, ", "), "nodes that it doesn't name"))
	r, err := request(ctx, o.cfg, o.pool, filepath.Join(o.cfg.Node.DataDir, joinFile), o.say)
	if err != nil {
		return nil, err
	}
	return &source{a.Cluster, *roster, machine.BeginEpoch{
		Number: machine.NextEpoch(account.Epoch{Number: a.Epoch}), Entry: a.Entry, Tree: a.Tree, Size: a.Size, Root: [32]byte(a.Root),
		State: [32]byte(a.State), Member: api.JoinMember(&r), Transport: r.TransportKey,
	}}, nil
}

// lastNode goes on with the disk of the only node that is left.
func (o *restoring) lastNode(context.Context) (from *source, err error) {
	id, err := readIdentity(o.cfg.Node.DataDir)
	if err != nil {
		return nil, fmt.Errorf("%w. On a new node, name a backup", err)
	}
	o.say("reading the disk of this node")
	disk, err := cluster.LastDisk(cluster.Config{
		NodeID: id.NodeID, TrustDomain: id.TrustDomain, DataDir: filepath.Join(o.cfg.Node.DataDir, clusterDir), Machine: &machine.Machine{},
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	entry, head := disk.End()
	from = &source{cluster: id.ClusterID, act: machine.BeginEpoch{Entry: entry, Tree: head.Tree, Size: head.Size, Root: head.Root}}
	err = disk.View(func(r cluster.Reader) error {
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
			return errors.Join(err, fmt.Errorf("node %s was removed from the cluster, so it can't go on", id.NodeID))
		}
		from.act.Member = members[i]
		return err
	})
	o.say("the newest operators that this node knows are: %s. If others have taken their place since, this node has missed it. Then "+
		"they have to change the operators again after the restore", from.roster)
	return from, err
}

// epochLife is for how long operators can approve.
const epochLife = 7 * 24 * time.Hour

// order returns the order that operators are reading. If the source or the operators have changed, it makes a new one.
func (o *restoring) order(e *epochRecord, from *source) (*machine.Proposal, error) {
	now := account.Time(time.Now().UnixMilli())
	if o.checkpoint != "" {
		raw, err := os.ReadFile(o.checkpoint)
		if err != nil {
			return nil, fmt.Errorf("reading the newest checkpoint: %w", err)
		}
		text, _, _ := strings.Cut(string(raw), "\n\n")
		if _, _, _, err := audit.ParseCheckpointText(text + "\n"); err != nil {
			return nil, fmt.Errorf("reading the newest checkpoint: %s has %w", o.checkpoint, err)
		}
		from.act.Known = text + "\n"
	}
	var p machine.Proposal
	reserved := false
	if e.Order != nil {
		if err := machine.Decode(e.Order, &p); err != nil {
			return nil, fmt.Errorf("reading %s: %w", epochFile, err)
		}
		was := *p.Act.BeginEpoch
		from.act.Off = was.Off
		if was.Number >= from.act.Number {
			from.act.Number, reserved = was.Number, true
		}
		if o.checkpoint == "" {
			from.act.Known = was.Known
		}
		if slices.Equal(machine.Encode(was), machine.Encode(from.act)) && p.Roster == from.roster.Number && now < p.Until {
			return &p, nil
		}
	}
	if !reserved {
		if err := o.safe.reserve(&from.act); err != nil {
			return nil, err
		}
	}
	from.act.Off = now
	p = machine.Proposal{
		ID: strings.ToLower(rand.Text()[:16]), Opened: now, Until: now + account.Time(epochLife.Milliseconds()),
		Act: machine.Command{BeginEpoch: &from.act}, Roster: from.roster.Number, Needed: from.roster.Approvals,
	}
	*e = epochRecord{Format: 1, Cluster: from.cluster, Order: machine.Encode(p)}
	return &p, e.write(o.cfg.Node.DataDir)
}

// approve adds the signatures, and asks for those that are missing.
func (o *restoring) approve(from *source, p *machine.Proposal) error {
	text, err := from.roster.OrderText(from.cluster, p)
	if err != nil {
		return err
	}
	p.Text, p.Signatures = text, map[string][]byte{}
	for _, path := range o.approvals {
		raw, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("reading an approval: %w", err)
		}
		s, err := sshsig.Unarmor(raw)
		if err != nil {
			return fmt.Errorf("reading the approval %s: it is not a signature that ssh-keygen -Y sign has made", path)
		}
		i := slices.IndexFunc(from.roster.Operators, func(w machine.Operator) bool { return w.Signed(machine.ActNamespace, text, s.Marshal()) == nil })
		if i < 0 {
			return fmt.Errorf("the approval %s is for another text, or not by an operator", path)
		}
		p.Signatures[from.roster.Operators[i].Name] = s.Marshal()
	}
	for _, w := range from.roster.Operators {
		if p.Signatures[w.Name] != nil {
			p.Yes = append(p.Yes, w.Name)
		}
	}
	if from.roster.Verify(from.cluster, p) == nil {
		return nil
	}
	path := filepath.Join(o.cfg.Node.DataDir, epochText)
	if err := durable.WriteFile(path, []byte(text), 0o644); err != nil {
		return fmt.Errorf("writing what operators sign: %w", err)
	}
	fmt.Fprint(o.err, text)
	return &exitError{exitRefused, fmt.Errorf("%d of %d operators have approved it. Others read and sign %s with `ssh-keygen -Y sign -n %s "+
		"-f KEY %s`. Then run this command again, with each signature as --approval", len(p.Yes), p.Needed, path, machine.ActNamespace, epochText)}
}

// rebuild takes in the keys, and makes the disk of the backup.
func (o *restoring) rebuild(ctx context.Context, from *source, engine cluster.Config) (*node.Identity, error) {
	if err := o.safe.lets(from.act.Member.Holder()); err != nil {
		return nil, err
	}
	if err := moduleUnused(ctx, o.pool); err == nil {
		o.say("taking in the keys of the cluster")
		raw, err := o.safe.officer(ctx, from.act.Transport, giveAll)
		if err != nil {
			return nil, err
		}
		var given firstKeys
		if err := machine.Decode(raw, &given); err != nil {
			return nil, fmt.Errorf("reading what the safe has given: %w", err)
		}
		if err := node.TakeKeys(ctx, o.pool, given.Wrapped); err != nil {
			return nil, err
		}
	} else if !errors.Is(err, errModuleUsed) { // an interrupted restore has taken them
		return nil, err
	}
	files, err := findBackups(ctx, &o.cfg.Backup, o.files)
	if err != nil {
		return nil, err
	}
	o.say("reading the backup")
	versions, err := versionsOf(ctx, o.pool)
	if err != nil {
		return nil, err
	}
	var disk *cluster.Disk
	err = files.read(ctx, o.pool, engine, o.say, func(cfg cluster.Config, files []cluster.BackupFile) (err error) {
		disk, err = cluster.Restore(cfg, files, func(r cluster.Reader) (map[string][]byte, error) {
			s := machine.State{Reader: r}
			if err := o.learnOperators(s); err != nil {
				return nil, err
			}
			return s.Revised(&from.roster, versions)
		})
		return err
	})
	if errors.Is(err, backup.ErrKey) {
		err = fmt.Errorf("%w. If the backup is right, the keys on this token came from the safe of another cluster: initialise the token "+
			"again, and run this command with the right safe", err)
	}
	if err != nil {
		return nil, err
	}
	var id node.Identity
	err = disk.View(func(r cluster.Reader) (err error) {
		id, err = node.Restored(ctx, o.pool, machine.State{Reader: r}, from.act.Member)
		return err
	})
	return &id, errors.Join(err, disk.Close())
}
