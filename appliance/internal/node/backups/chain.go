// Package backups keeps backup files in a folder or an S3 bucket, makes them on a schedule, and finds the chain of files that a
// restore needs. Package cluster/backup has their format.
package backups

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Chain is a backup after the earlier ones that it follows.
type Chain struct {
	in    store
	Paths []string
	about []backup.About

	Origin Origin

	// PassedOver says that the folder or bucket has a newer file, which is damaged.
	PassedOver error
	// OtherHistory says that the folder or bucket has older files with changes that the chain lacks.
	OtherHistory error
	// BeforeKeyUse is told of each file whose key Read is about to compute. It can be nil.
	BeforeKeyUse func(backup.About)
}

// Newest describes the last backup of the chain.
func (c *Chain) Newest() backup.About { return c.about[len(c.about)-1] }

// IsScheduled reports whether a schedule has made the newest file, and so will delete it.
func (c *Chain) IsScheduled() bool { return isScheduledName(filepath.Base(c.Paths[len(c.Paths)-1])) }

// ListMissingEntries returns the log entries that only earlier files have, which aren't in the chain.
func (c *Chain) ListMissingEntries() (missing []machine.MissingEntries) {
	hashed := c.about[0].Hashed
	for _, tree := range slices.Sorted(maps.Keys(hashed)) {
		if hashed[tree] > 0 {
			missing = append(missing, machine.MissingEntries{Tree: tree, Count: hashed[tree]})
		}
	}
	return missing
}

// CheckHasWholeLog returns an error that names the loss if earlier files are missing.
func (c *Chain) CheckHasWholeLog() error {
	var count int64
	for _, m := range c.ListMissingEntries() {
		count += m.Count
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("the backup has all accounts, but lacks the oldest %d entries of the audit log. "+
		"They are in the backups before %s: add those files if you have them", count, c.Paths[0])
}

// CheckHistoryIsChosen refuses the newest backup of a location that has two histories. Only the operators know which
// one to restore.
func (c *Chain) CheckHistoryIsChosen() error {
	if c.OtherHistory == nil {
		return nil
	}
	return fmt.Errorf("which history do you want to restore? Nothing was done, because %w. "+
		"After the folder or bucket, also name the last backup of that history", c.OtherHistory)
}

// Fingerprint returns a hash that changes when a file is replaced or written to. It doesn't read the files' content.
func (c *Chain) Fingerprint(ctx context.Context) ([]byte, error) {
	sum := sha256.New()
	for _, path := range c.Paths {
		stamp, err := readStamp(ctx, c.in, path)
		if err != nil {
			return nil, err
		}
		fmt.Fprintln(sum, stamp.size, stamp.modified.UnixNano(), stamp.etag)
	}

	err := json.NewEncoder(sum).Encode(c.about)
	return sum.Sum(nil), err
}

// IsOnThisMachine reports whether the newest file would be lost with this machine.
func (c *Chain) IsOnThisMachine(ctx context.Context) bool {
	dir, isFolder := c.in.(*folder)
	return isFolder && IsOnThisMachine(ctx, dir.path(c.Paths[len(c.Paths)-1]))
}

// Open opens the file with this index in Paths. It stays encrypted.
func (c *Chain) Open(ctx context.Context, index int) (io.ReadCloser, error) {
	return c.in.open(ctx, c.Paths[index])
}

// ErrIncomplete says that a folder or a bucket can't restore its newest backup.
var ErrIncomplete = errors.New("an earlier file that it needs is missing or damaged")

// Find reads files. A folder or a bucket stands for the newest backup that a schedule has made there, with the earlier ones
// that it follows. If the name of one of its files comes after it, that backup takes the place of the newest.
func Find(ctx context.Context, c *config.Backup, named []string) (*Chain, error) {
	return FindOfCluster(ctx, c, named, "")
}

// FindOfCluster is Find for a folder or a bucket that may have the backups of several clusters. It prefers this one's.
func FindOfCluster(ctx context.Context, c *config.Backup, named []string, clusterID string) (*Chain, error) {
	files := newFolder("")
	info, err := files.stat(ctx, named[0])
	if !strings.HasPrefix(named[0], s3Scheme) && (err != nil || !info.IsDir()) {
		return readChain(ctx, files, named)
	}
	in, err := openStore(c, named[0])
	if err != nil {
		return nil, err
	}
	all, damaged, err := listBackupsForRestore(ctx, in, clusterID)
	if err == nil && len(all) == 0 {
		err = errors.New("this location contains no scheduled backup")
		if damaged != "" {
			err = fmt.Errorf("reading %s: %w", damaged, backup.ErrFormat)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("looking for backups in %s: %w", named[0], err)
	}

	isChosen := len(named) > 1
	if isChosen {
		last := slices.IndexFunc(all, func(b storedBackup) bool { return b.name == filepath.Base(named[1]) })
		if last < 0 || len(named) > 2 {
			return nil, fmt.Errorf("after %s, give only the name of one backup in it", named[0])
		}
		all = all[:last+1]
	} else {
		all = moveLatestStateLast(all)
	}

	series := newestSeriesIndexes(all)
	isRestorable := slices.ContainsFunc(series, func(i int) bool { return all[i].IsSelfContained() })
	if first := all[series[0]]; !isRestorable && (clusterID == "" || first.Cluster == clusterID) {
		return nil, fmt.Errorf("%s has the audit log only from entry %d on: %w. "+
			"Put that file back into %s, or use another backup", first.name, first.From, ErrIncomplete, named[0])
	}

	var names []string
	for _, i := range series {
		names = append(names, all[i].name)
	}

	chain, err := readChain(ctx, in, names)
	if err != nil {
		return nil, err
	}
	chain.Origin.Bucket = node.NameBucket(named[0])
	if isChosen {
		return chain, nil
	}

	chain.OtherHistory = checkOneHistory(chain, all)
	if damaged != "" {
		chain.PassedOver = fmt.Errorf("reading the newest file, %s: %w", damaged, backup.ErrFormat)
	}
	return chain, nil
}

// readChain puts backups in the order in which they were made. If one is missing, the chain begins after the gap.
func readChain(ctx context.Context, in store, paths []string) (*Chain, error) {
	c := &Chain{in: in}
	for _, path := range paths {
		a, err := readDescription(ctx, in, path)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(c.about, func(other backup.About) bool { return isMadeBefore(&a, &other) })
		if i < 0 { // also if nothing tells them apart: then the order of the paths holds
			i = len(c.about)
		}
		c.about, c.Paths = slices.Insert(c.about, i, a), slices.Insert(c.Paths, i, path)
	}

	var end int64
	var first int // of the files that a restore can use
	var gap error // that no later file has made up for
	for i, a := range c.about {
		if i > 0 {
			if err := checkFollows(&a, &c.about[i-1]); err != nil {
				return nil, fmt.Errorf("%s doesn't follow %s: %w", c.Paths[i], c.Paths[i-1], err)
			}
		}
		switch {
		case a.From > end:
			gap = fmt.Errorf("%s has the audit log from entry %d on. Name the earlier backup too, "+
				"which has it from entry %d on", c.Paths[i], a.From, end)
		case a.From < end:
			return nil, fmt.Errorf("%s doesn't follow %s: their log entries overlap, "+
				"so leave one of them out", c.Paths[i], c.Paths[i-1])
		}
		if gap != nil && a.IsSelfContained() {
			first, gap = i, nil
		}
		end = a.To
	}
	if gap != nil {
		return nil, gap
	}

	c.about, c.Paths = c.about[first:], c.Paths[first:]
	return c, nil
}

// isMadeBefore compares two backups of a chain. A backup may add nothing to the log, and that of an idle cluster not even to the state.
func isMadeBefore(a, b *backup.About) bool {
	return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Entry, b.Entry), a.Made.Compare(b.Made)) < 0
}

// Read decrypts them for fn, which also gets the rest of the configuration. The module must have the keys of the cluster.
func (c *Chain) Read(
	ctx context.Context, pool *hsm.Pool, cfg engine.Config, say func(string, ...any), fn func(engine.Config, []engine.BackupFile) error,
) (err error) {
	key := func(message []byte) ([]byte, error) { return pool.BackupKey(ctx, message) }
	files := make([]engine.BackupFile, len(c.Paths))
	sources := make([]failureRecorder, len(c.Paths))
	defer func() { err = preferTransferFailure(err, c.Paths, sources) }() // after the readers have stopped

	for i, path := range c.Paths {
		f, err := c.Open(ctx, i)
		if err != nil {
			return err
		}
		defer f.Close()

		if c.BeforeKeyUse != nil {
			c.BeforeKeyUse(c.about[i])
		}
		sources[i].Reader = f
		content, err := backup.Open(&sources[i], key)
		if errors.Is(err, hsm.ErrNoKey) {
			err = explainMissingKey(ctx, pool, c.about[i].Seed.KeyVersion, err)
		} else if errors.Is(err, hsm.ErrTag) {
			err = backup.ErrKey
		}
		if err != nil {
			return fmt.Errorf("opening %s: %w", path, err)
		}

		if remote, isRemote := f.(*download); isRemote { // until its turn has come
			remote.pause()
		}
		decrypted := newReadAhead(content)
		defer decrypted.Close()
		progress := &progressWriter{say: say, label: "of " + path + " read"}
		files[i] = engine.BackupFile{
			About: c.about[i], Reader: io.TeeReader(decrypted, progress), IsAuthenticated: true,
		}
	}
	cfg.Machine, cfg.TrustDomain = &machine.Machine{}, c.Newest().TrustDomain
	cfg.SnapshotMAC = func(message []byte) ([]byte, error) { return pool.SnapshotMAC(ctx, message) }
	if err := fn(cfg, files); err != nil {
		if errors.Is(err, backup.ErrDamaged) && len(files) > 1 && c.Newest().IsSelfContained() {
			err = fmt.Errorf("%w. If the newest file is intact, it restores all accounts by itself", err)
		}
		return fmt.Errorf("reading %s: %w", strings.Join(c.Paths, " and "), err)
	}
	return nil
}

// preferTransferFailure replaces the damage that a reader has made of a failed transfer.
func preferTransferFailure(err error, paths []string, sources []failureRecorder) error {
	for i, source := range sources {
		if err != nil && source.failure != nil {
			return fmt.Errorf("reading %s: %w", paths[i], source.failure)
		}
	}
	return err
}

// explainMissingKey says why a module lacks the key of a backup, whose seed is sealed under a version of the wrapping key.
func explainMissingKey(ctx context.Context, pool *hsm.Pool, version uint32, cause error) error {
	checks, err := pool.KeyChecks(ctx)
	switch {
	case err != nil || version == 0:
		return fmt.Errorf("the module of this machine has no keys of the cluster: %w", cause)
	case slices.ContainsFunc(checks, func(c hsm.KeyCheck) bool { return c.Name == hsm.KeyWrapping && c.Version > version }):
		return fmt.Errorf("the backup needs version %d of the wrapping key, which was destroyed since. "+
			"Take a backup that was made later", version)
	}
	return fmt.Errorf("the backup needs version %d of the wrapping key, which this module never got. "+
		"Verify the backup on a current node. To restore it, initialise the token again, "+
		"and use a safe that has this version",
		version)
}

// checkFollows checks that the log of a backup goes on where an earlier one ends. In a new epoch, some of that log can be lost.
func checkFollows(b, earlier *backup.About) error {
	switch {
	case b.Cluster != earlier.Cluster:
		return fmt.Errorf("the earlier backup is of the cluster %s, and this one of %s", earlier.Cluster, b.Cluster)
	case b.Epoch != earlier.Epoch:
		return errors.New("the cluster was restored after the earlier backup")
	case b.From == earlier.To && b.FromRoot != nil && earlier.ToRoot != nil && !bytes.Equal(b.FromRoot, earlier.ToRoot):
		return errors.New("the earlier backup has a different audit log, so the nodes were rolled back, or another " +
			`cluster has made it. See "After a snapshot rollback" in backup.md`)
	}
	return nil
}

// CheckSignedHere refuses a state that this node hasn't signed. The state has the keys of the others, and root on the node that made
// the backup could have put false ones there. tree is that of the checkpoint that this node signed last.
func CheckSignedHere(ctx context.Context, pool *hsm.Pool, s machine.State, a backup.About, tree string) error {
	key, err := pool.Signer(ctx, hsm.KeyLog)
	if err != nil {
		return fmt.Errorf("finding the log key of this node: %w", err)
	}
	own, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	members, err := s.Members()
	i := slices.IndexFunc(members, func(m machine.Member) bool { return bytes.Equal(m.LogKey, own) })
	if err != nil || i >= 0 && slices.Contains(a.Signers, members[i].ID) {
		return err
	}
	instead := fmt.Sprintf("Make a new backup, and verify that one. Before you restore this one, compare its state with the one that you "+
		"wrote down: %x", a.State)
	made := a.Made.Format(time.RFC3339)
	_, number, _ := strings.Cut(tree, "-e") // the first tree of an epoch has its number
	if epoch, err := strconv.ParseUint(number, 10, 32); err == nil && uint32(epoch) > a.Epoch {
		return fmt.Errorf("it is complete, but it was made at %s, before the cluster was restored, so this node can't confirm it. %s", made, instead)
	}
	if i < 0 {
		return fmt.Errorf("the backup is complete, but doesn't list this node as a member, "+
			"so this node can't confirm it. That is expected if this node joined after %s; if it is older, "+
			"don't trust the backup. %s", made, instead)
	}
	if len(a.Signers) == 1 {
		return fmt.Errorf("only node %s has signed the backup, so no other node can confirm it. "+
			"That is expected if the others were still joining at %s. %s", a.Signers[0], made, instead)
	}
	return fmt.Errorf("this node has not signed the backup's state. Run this command on the current nodes that have "+
		"signed it, but not on the one that made the backup: %s. If they say the same, the backup is forged",
		strings.Join(a.Signers, ", "))
}
