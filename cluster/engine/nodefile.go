package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"strongroom.internal/cluster/durable"
)

// A node knows from its own file who it is, and whether it has been a member. Otherwise a node that has lost its disk could
// vote twice in a term, or start a cluster again from nothing.
const (
	nodeFile  = "node.json"
	probeFile = "probe" // see probeDisk and logProgress
	logDir    = "log"
	stateDir  = "state"

	logFilesDir = "key-usage-log"
	logIndexDir = "key-usage-log-index"
)

type nodePhase string

const (
	phaseCreating nodePhase = "creating" // a new cluster; nothing has been promised to anyone
	phaseJoining  nodePhase = "joining"  // waits to be added by a cluster
	phaseMember   nodePhase = "member"   // has had a configuration: its log and its vote are owed to others
)

type nodeIdentity struct {
	Format      int       `json:"format"`
	NodeID      string    `json:"node_id"`
	TrustDomain string    `json:"trust_domain"`
	Phase       nodePhase `json:"phase"`
}

// Errors of Create, Open and OpenJoining.
var (
	// ErrExists: the data directory already has a node.
	ErrExists = errors.New("there is a node already in the data directory")
	// ErrNoNode: the data directory has no node, or not all of one.
	ErrNoNode = errors.New("the data directory holds no node's data, or only a part of it")
)

// rewriteAdvice is the repair for a file that names the node.
const rewriteAdvice = "Delete the damaged file, and start the node, which writes it again"

// readIdentity returns nil when there is no file.
func readIdentity(dir string) (*nodeIdentity, error) {
	path := filepath.Join(dir, nodeFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var id nodeIdentity
	if err := json.Unmarshal(b, &id); err != nil {
		return nil, &durable.DamagedError{Path: path, Err: err, Fix: rewriteAdvice}
	}
	if id.Format != 1 {
		return nil, fmt.Errorf("reading %s: format %d is not known. Unless a newer release wrote the file, "+
			"it is damaged. %s", path, id.Format, rewriteAdvice)
	}
	return &id, nil
}

func (id *nodeIdentity) write(dir string) error {
	b, err := json.MarshalIndent(id, "", "\t")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, nodeFile), append(b, '\n'), 0o600)
}

// prepareDataDir makes the data directory of a new node, up to and with its file. It removes what an interrupted
// Create or Restore has left: until that succeeds, nobody has been promised anything.
func prepareDataDir(cfg *Config, p nodePhase) (*nodeIdentity, error) {
	id, err := readIdentity(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	if id != nil && id.Phase != phaseCreating {
		return nil, fmt.Errorf("%s: %w: %s", cfg.DataDir, ErrExists, id.NodeID)
	}
	if id == nil {
		found, err := os.ReadDir(cfg.DataDir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		if len(found) > 0 {
			return nil, fmt.Errorf("%s: %w, or something else: it must be empty, but it holds %s",
				cfg.DataDir, ErrExists, found[0].Name())
		}
	}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return nil, err
	}
	if err := cfg.checkFreeSpace(); err != nil {
		return nil, err
	}
	id = &nodeIdentity{1, cfg.NodeID, cfg.TrustDomain, p}
	if err := id.write(cfg.DataDir); err != nil {
		return nil, err
	}
	for _, name := range []string{logFilesDir, probeFile} { // of an attempt that has failed
		if err := os.RemoveAll(filepath.Join(cfg.DataDir, name)); err != nil {
			return nil, err
		}
	}
	for _, d := range []string{logDir, stateDir} {
		d = filepath.Join(cfg.DataDir, d)
		if err := os.RemoveAll(d); err != nil {
			return nil, err
		}
		if err := os.Mkdir(d, 0o700); err != nil {
			return nil, err
		}
	}
	return id, durable.SyncDir(cfg.DataDir)
}

// repairAndReadIdentity is readExistingIdentity, but writes the file again if it is missing or isn't JSON. The node
// then counts as a member, which is the strictest phase: it starts only if it still has its Raft log and its vote.
func repairAndReadIdentity(cfg *Config) (*nodeIdentity, error) {
	path := filepath.Join(cfg.DataDir, nodeFile)
	content, err := os.ReadFile(path)
	isLost := errors.Is(err, os.ErrNotExist) || (err == nil && !json.Valid(content))
	if !isLost || checkDataDirs(cfg) != nil {
		return readExistingIdentity(cfg)
	}

	cfg.Logger.Warn("a file was damaged or missing, and is written again: check the disk", "file", path)
	id := &nodeIdentity{Format: 1, NodeID: cfg.NodeID, TrustDomain: cfg.TrustDomain, Phase: phaseMember}
	return id, id.write(cfg.DataDir)
}

// readExistingIdentity checks that the data directory has the node that the configuration means.
func readExistingIdentity(cfg *Config) (*nodeIdentity, error) {
	id, err := readIdentity(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	if id == nil || id.Phase == phaseCreating {
		return nil, fmt.Errorf("%s: %w", cfg.DataDir, ErrNoNode)
	}
	if id.NodeID != cfg.NodeID || id.TrustDomain != cfg.TrustDomain {
		return nil, fmt.Errorf("%s: it belongs to node %q of %q, not to %q of %q. If this is the right disk, "+
			"this file or identity.json is damaged. %s",
			filepath.Join(cfg.DataDir, nodeFile), id.NodeID, id.TrustDomain, cfg.NodeID, cfg.TrustDomain, rewriteAdvice)
	}
	return id, checkDataDirs(cfg)
}

func checkDataDirs(cfg *Config) error {
	for _, d := range []string{logDir, stateDir} {
		if _, err := os.Stat(filepath.Join(cfg.DataDir, d)); err != nil {
			return fmt.Errorf("%s: %w: %v", cfg.DataDir, ErrNoNode, err)
		}
	}
	return nil
}

// probeDisk writes and syncs a file before the node takes part: one with a bad disk must not win elections.
// Low free space is no obstacle here, because operators can prune the log only while most nodes run.
func probeDisk(cfg *Config) error {
	progress, err := readLogProgress(cfg.DataDir)
	if err != nil {
		return err
	}
	page := make([]byte, 4096)
	copy(page, progress.encode())

	done := make(chan error, 1)
	go func() { done <- durable.WriteFile(filepath.Join(cfg.DataDir, probeFile), page, 0o600) }()
	if err := awaitDiskWrite(done, cfg.StoreDeadline); err != nil {
		return errors.Join(fmt.Errorf("testing whether the disk can be written: %w", err), cfg.checkFreeSpace())
	}
	return nil
}

// checkFreeSpace returns an error if the disk has less than MinFreeBytes free.
func (c *Config) checkFreeSpace() error {
	free, _, err := diskSpace(c.DataDir)
	if err == nil && free < c.MinFreeBytes {
		err = fmt.Errorf("the disk of %s has %d MiB free, and limits.min_free_mib asks for %d: see \"A disk is full\" in troubleshooting.md",
			c.DataDir, free>>20, c.MinFreeBytes>>20)
	}
	return err
}
