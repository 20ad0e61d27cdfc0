package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

func newBackup(o *connection) *cobra.Command {
	var after string
	c := &cobra.Command{
		Use:   "make FILE",
		Short: "Write a backup",
		Long: `Writes all accounts and the key-usage log to a new file, and reads the file back. Only hardware with the keys of the cluster can
open it: the module of a node, or the safe. So keep the safe and its two PINs apart from the backups.

With --after, the file has all accounts, but only those log entries that the earlier backup lacks. Then you need both files to
restore.`,
		Example: `  strongroom backup make monday.backup
  strongroom backup make tuesday.backup --after monday.backup`,
		RunE: func(c *cobra.Command, args []string) error {
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			var earlier *backup.About
			if after != "" {
				a, err := describe(c.Context(), folder(""), after)
				if err != nil {
					return err
				}
				earlier = &a
			}
			made, err := o.makeBackup(c.Context(), cluster, args[0], earlier)
			if err != nil {
				return fmt.Errorf("making a backup: %w", err)
			}
			return o.print(lineOfBackup(args[0], made))
		},
	}
	c.Flags().StringVar(&after, "after", "", "Earlier backup that has the older log entries")
	_ = c.MarkFlagFilename("after")
	return noun("backup", "Make backups, and check them", "", o.flags(c), newVerifyBackup(o.terminal))
}

// backupLine is a backup as commands show it.
type backupLine struct {
	File       string    `json:"file"`
	Cluster    string    `json:"cluster"`
	Made       time.Time `json:"made"`
	LogEntries int64     `json:"log_entries"`
	From       int64     `json:"from,omitzero"` // an earlier backup has the log before this entry
	Bytes      int64     `json:"bytes,omitzero"`
	State      string    `json:"state"` // SHA-256
	SignedBy   []string  `json:"signed_by,omitzero"`
}

func lineOfBackup(path string, a backup.About) backupLine {
	line := backupLine{
		File: path, Cluster: a.Cluster, Made: a.Made, LogEntries: a.Entries(), From: a.From,
		State: fmt.Sprintf("%x", a.State), SignedBy: a.Signers,
	}
	if info, err := os.Stat(path); err == nil {
		line.Bytes = info.Size()
	}
	return line
}

// makeBackup writes a file under another name, and reads it back before it gets its own. It can follow an earlier backup.
func (o *connection) makeBackup(
	ctx context.Context, cluster *client.Client, path string, earlier *backup.About,
) (made backup.About, err error) {
	if _, err := os.Stat(path); err == nil {
		return made, fmt.Errorf("%s exists already; choose another name", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return made, err
	}
	defer func() {
		f.Close()
		if err != nil {
			_ = os.Remove(f.Name())
		}
	}()
	o.say("waiting until most nodes have signed the state")
	var from int64
	if earlier != nil {
		from = earlier.To
	}
	sum := sha256.New()
	if err := cluster.Backup(ctx, from, io.MultiWriter(f, sum, &meter{say: o.say, doing: "written"})); err != nil {
		return made, err
	}
	if err := f.Sync(); err != nil {
		return made, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return made, err
	}
	again := sha256.New()
	if _, err := io.Copy(again, f); err != nil {
		return made, fmt.Errorf("reading it back: %w", err)
	}
	if !slices.Equal(again.Sum(nil), sum.Sum(nil)) {
		return made, fmt.Errorf("reading it back: the disk of %s returns other bytes than were written", path)
	}
	if made, err = describe(ctx, folder(""), f.Name()); err != nil {
		return made, err
	}
	if earlier != nil {
		if err := follows(&made, earlier); err != nil {
			return made, fmt.Errorf("%w. Leave out --after", err)
		}
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return made, err
	}
	return made, durable.SyncDir(filepath.Dir(path))
}

// follows checks that the log of a backup goes on where an earlier one ends. In a new epoch, some of that log can be lost.
func follows(b, earlier *backup.About) error {
	switch {
	case b.Cluster != earlier.Cluster:
		return fmt.Errorf("the earlier backup is of the cluster %s, and this one of %s", earlier.Cluster, b.Cluster)
	case b.Epoch != earlier.Epoch:
		return errors.New("the cluster was restored after the earlier backup")
	}
	return nil
}

// meter tells of progress every few seconds.
type meter struct {
	say   func(string, ...any)
	doing string
	bytes int64
	said  time.Time
}

func (m *meter) Write(b []byte) (int, error) {
	m.bytes += int64(len(b))
	if m.said.IsZero() {
		m.said = time.Now()
	}
	if time.Since(m.said) > 2*time.Second {
		m.said = time.Now()
		m.say("%d MiB %s", m.bytes>>20, m.doing)
	}
	return len(b), nil
}

func newVerifyBackup(t *terminal) *cobra.Command {
	var files []string
	c := onNode(t, &cobra.Command{
		Use:   "verify FILE...",
		Short: "Check that backups can be restored",
		Long: `Reads the whole backup, and writes nothing to the disk. Run it on a node of the cluster: strongroom serve can go on meanwhile.
If the backup was made with --after, name the earlier ones too. For backups that nodes have made by themselves, name the folder or
s3://BUCKET/PREFIX. Then the command checks the newest one.

The command refuses a state that this node hasn't signed. Run it on another node than the one that has made the backup: an attacker with
root there can make a false one. Write down the SHA-256 of the state. Before a restore, operators compare it with the text that they sign.`,
		Example: `  strongroom backup verify monday.backup tuesday.backup --config n1.toml
  strongroom backup verify s3://backups/main --config n1.toml`,
		PreRun: func(_ *cobra.Command, args []string) { files = args },
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		chain, err := findBackups(ctx, &cfg.Backup, files)
		if err != nil {
			return nil, err
		}
		pool, err := openModule(ctx, cfg, commandLogger(cfg, t.err))
		if err != nil {
			return nil, err
		}
		defer pool.Close()
		line := lineOfBackup(chain.paths[len(chain.paths)-1], chain.newest())
		err = chain.read(ctx, pool, cluster.Config{}, t.say, func(cfg cluster.Config, files []cluster.BackupFile) error {
			return cluster.Verify(cfg, files, machine.Bulk, func(r cluster.Reader, signers []string) error {
				s := machine.State{Reader: r}
				line.SignedBy = signers
				if err := signedHere(ctx, pool, s, signers); err != nil {
					return err
				}
				roster, _, failed := s.Roster()
				versions, err := versionsOf(ctx, pool)
				if err = errors.Join(failed, err); err == nil {
					_, err = s.Revised(&roster, versions) // refuses what an old version has sealed that was destroyed
				}
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		t.say("the backup is good")
		return line, nil
	})
	return c
}

// signedHere refuses a state that this node hasn't signed. The state has the keys of the others, and root on the node that made the
// backup could have put false ones there.
func signedHere(ctx context.Context, pool *hsm.Pool, s machine.State, signers []string) error {
	key, err := pool.Signer(ctx, hsm.KeyLog)
	if err != nil {
		return fmt.Errorf("finding the log key of this node: %w", err)
	}
	own, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	members, err := s.Members()
	if err != nil || slices.ContainsFunc(members, func(m machine.Member) bool {
		return slices.Contains(signers, m.ID) && bytes.Equal(m.LogKey, own)
	}) {
		return err
	}
	return fmt.Errorf("this node has not signed its state. Run this command on one of the nodes that have, and not on the one that has made "+
		"the backup: %s. If they say the same, the backup is false", strings.Join(signers, ", "))
}

// chain is a backup after the earlier ones that it follows.
type chain struct {
	in    store
	paths []string
	about []backup.About
}

func (c *chain) newest() backup.About { return c.about[len(c.about)-1] }

// findBackups reads files. A folder or a bucket stands for the newest backup that a schedule has made there, with the earlier ones
// that it follows.
func findBackups(ctx context.Context, c *config.Backup, named []string) (*chain, error) {
	info, err := os.Stat(named[0])
	if !strings.HasPrefix(named[0], s3Scheme) && (err != nil || !info.IsDir()) {
		return readChain(ctx, folder(""), named)
	}
	in, err := openStore(c, named[0])
	if err != nil {
		return nil, err
	}
	all, err := storedBackups(ctx, in)
	if err == nil && len(all) == 0 {
		err = errors.New("no schedule has made a backup there")
	}
	if err != nil {
		return nil, fmt.Errorf("looking for backups in %s: %w", named[0], err)
	}
	var names []string
	for _, i := range series(all) {
		names = append(names, all[i].name)
	}
	return readChain(ctx, in, names)
}

// readChain puts backups in the order in which they were made, and checks that none is missing.
func readChain(ctx context.Context, in store, paths []string) (*chain, error) {
	c := &chain{in: in}
	for _, path := range paths {
		a, err := describe(ctx, in, path)
		if err != nil {
			return nil, err
		}
		i, _ := slices.BinarySearchFunc(c.about, a, func(a, b backup.About) int {
			return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Entry, b.Entry)) // a backup may add nothing to the log
		})
		c.about, c.paths = slices.Insert(c.about, i, a), slices.Insert(c.paths, i, path)
	}
	var end int64
	for i, a := range c.about {
		if i > 0 {
			if err := follows(&a, &c.about[i-1]); err != nil {
				return nil, fmt.Errorf("%s doesn't follow %s: %w", c.paths[i], c.paths[i-1], err)
			}
		}
		switch {
		case a.From > end:
			return nil, fmt.Errorf("%s has the key-usage log from entry %d on. Name the earlier backup too, which has it from entry %d on",
				c.paths[i], a.From, end)
		case a.From < end:
			return nil, fmt.Errorf("%s doesn't follow %s: leave one of them out", c.paths[i], c.paths[i-1])
		}
		end = a.To
	}
	return c, nil
}

// read decrypts them for fn, which also gets the rest of the configuration. The module must have the keys of the cluster.
func (c *chain) read(
	ctx context.Context, pool *hsm.Pool, cfg cluster.Config, say func(string, ...any), fn func(cluster.Config, []cluster.BackupFile) error,
) error {
	key := func(message []byte) ([]byte, error) { return pool.BackupKey(ctx, message) }
	files := make([]cluster.BackupFile, len(c.paths))
	for i, path := range c.paths {
		f, err := c.in.open(ctx, path)
		if err != nil {
			return err
		}
		defer f.Close()
		content, err := backup.Open(f, key)
		if errors.Is(err, hsm.ErrNoKey) {
			err = fmt.Errorf("the module of this machine has no keys of the cluster: %w", err)
		}
		if err != nil {
			return fmt.Errorf("opening %s: %w", path, err)
		}
		files[i] = cluster.BackupFile{About: c.about[i], Reader: io.TeeReader(content, &meter{say: say, doing: "of " + path + " read"})}
	}
	cfg.Machine, cfg.TrustDomain = &machine.Machine{}, c.newest().TrustDomain
	cfg.SnapshotMAC = func(message []byte) ([]byte, error) { return pool.SnapshotMAC(ctx, message) }
	if err := fn(cfg, files); err != nil {
		return fmt.Errorf("reading %s: %w", strings.Join(c.paths, " and "), err)
	}
	return nil
}
