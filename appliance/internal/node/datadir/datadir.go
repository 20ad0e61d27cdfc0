// Package datadir reads and writes the files of a node: its identity, the progress of an init, a join or a restore, and the
// checkpoint that it signed last. It also gives files that root has made to the services that need them.
package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/machine"
)

// Files on a node's own disk. Nothing in them is secret: the key is in the module, and the keys in FoundingFile are sealed.
const (
	lockFile             = "lock" // keeps two processes from working on one data directory
	IdentityFile         = "identity.json"
	chainFile            = "chain.pem"
	AuthorityFile        = "authority.pem"
	FoundingFile         = "founding.json"          // while init has not finished
	signedCheckpointFile = "signed-checkpoint.json" // which checkpoint this node signed last
	forkFile             = "fork.json"              // while the log has two histories
	ClusterDir           = "cluster"                // the engine's own
)

// ReadRecord reads a JSON file of the data directory. found is false if there is none.
func ReadRecord(dir, name string, record any) (found bool, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil && !json.Valid(raw) {
		return true, newDamagedError(dir, name, errors.New("it is empty, incomplete or not JSON"))
	}
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(record); err != nil {
			return true, newUnknownContentError(dir, name, err)
		}
	}
	if err != nil {
		return true, fmt.Errorf("reading %s: %w", filepath.Join(dir, name), err)
	}
	return true, nil
}

// Lock makes the directory when it isn't there and locks it until unlock, or until the process ends however it ends.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making node.data_dir: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("locking node.data_dir: %w", err)
	}
	if err := platform.TryLock(f); err != nil {
		_ = f.Close()
		if errors.Is(err, platform.ErrLocked) {
			return nil, fmt.Errorf("%s %w", dir, errInUse)
		}
		return nil, fmt.Errorf("locking node.data_dir: %w", err)
	}
	return func() { _ = f.Close() }, nil
}

var errInUse = errors.New("is in use: another strongroom serves this node or sets it up. " +
	"If this is the right machine, stop that one first: `systemctl stop strongroom`")

// CheckRollingUpgrade fails for a running node whose cluster is below the floor. If it restarted alone with this
// program, it would stop serving. The package and `systemctl reload` ask before they restart a node.
func CheckRollingUpgrade(dir string, id *Identity) error {
	isNewNode := id.Level.Number == 0 // it notes the level once it has the cluster's state
	if isNewNode || id.Level.Number >= machine.Floor {
		return nil
	}

	unlock, err := Lock(dir)
	if err == nil {
		unlock()
	}
	if !errors.Is(err, errInUse) {
		return err
	}
	return fmt.Errorf("a rolling upgrade to this release starts from %[1]s, and this cluster is older. "+
		"Install %[1]s on all nodes first. Or install this release on all nodes, and restart them together: "+
		"`systemctl restart strongroom-module strongroom`. "+`See "From an older release" in upgrade.md`,
		machine.FloorRelease)
}

// CheckUnused refuses a data directory that belongs to a node.
func CheckUnused(dir string) error {
	id, err := ReadIdentity(dir)
	switch {
	case err == nil:
		return fmt.Errorf("%s belongs to node %s of cluster %s; nothing was done", dir, id.NodeID, id.ClusterID)
	case !errors.Is(err, ErrNoIdentity):
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, ClusterDir)); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s holds a node's state without its identity; nothing was done: bring back its %s, or "+
			"give an empty "+
			"directory", dir, IdentityFile)
	}
	return nil
}

// ServingIdentity reads the identity and refuses a data directory that is not this node's, or not ready.
func ServingIdentity(cfg *config.Config) (*Identity, error) {
	dir := cfg.Node.DataDir
	if _, err := os.Stat(filepath.Join(dir, FoundingFile)); err == nil {
		return nil, fmt.Errorf("`strongroom init` was interrupted on this node: run it again, and it continues")
	}
	var e EpochRecord
	if _, err := ReadRecord(dir, EpochFile, &e); err != nil {
		return nil, err
	}
	if e.Identity != nil {
		return nil, errors.New("`strongroom restore` was interrupted on this node: run it again, and it continues")
	}
	id, err := ReadIdentity(dir)
	if errors.Is(err, ErrNoIdentity) {
		return nil, fmt.Errorf("%w: create a cluster with `strongroom init`, or join one with `strongroom join`. If it was in "+
			"one, check that %s is mounted, or see \"Replace a node\" in nodes.md", err, dir)
	}
	if err != nil {
		return nil, err
	}
	if id.NodeID != cfg.Node.ID {
		return nil, fmt.Errorf("%s belongs to node %s, but node.id is %s: put node.id back, "+
			"because a node's id can't be changed", dir,
			id.NodeID,
			cfg.Node.ID)
	}
	return id, checkServingFiles(dir, id)
}
