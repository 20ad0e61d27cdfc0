package datadir

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Memory is a node.Memory in the data directory: it keeps the checkpoint that the node signed last, the feature level,
// authority.pem, and the proof of a fork.
type Memory struct {
	Dir  string
	mu   sync.Mutex
	last *node.SignedHead // nil until it was read
}

type signedCheckpointRecord struct {
	Tree string `json:"tree"`
	Size int64  `json:"size"`
	Root string `json:"root"` // hex
}

func (m *Memory) Last() (node.SignedHead, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last != nil {
		return *m.last, nil
	}
	var r signedCheckpointRecord
	found, err := ReadRecord(m.Dir, signedCheckpointFile, &r)
	if err != nil {
		return node.SignedHead{}, err
	}
	if !found {
		m.last = &node.SignedHead{}
		return *m.last, nil
	}
	root, err := hex.DecodeString(r.Root)
	if err != nil || len(root) != 32 {
		return node.SignedHead{}, newDamagedError(m.Dir, signedCheckpointFile, errors.New("its root hash is invalid"))
	}
	m.last = &node.SignedHead{Tree: r.Tree, Size: r.Size, Root: [32]byte(root)}
	return *m.last, nil
}

func (m *Memory) Keep(h node.SignedHead) error {
	raw, err := json.Marshal(signedCheckpointRecord{Tree: h.Tree, Size: h.Size, Root: hex.EncodeToString(h.Root[:])})
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := durable.WriteFile(filepath.Join(m.Dir, signedCheckpointFile), append(raw, '\n'), 0o600); err != nil {
		return err
	}
	m.last = &h
	return nil
}

func (m *Memory) KeepLevel(l machine.Level) error {
	m.mu.Lock() // Write also writes authority.pem
	defer m.mu.Unlock()
	id, err := ReadIdentity(m.Dir)
	if err != nil {
		return err
	}
	if l.Number <= id.Level.Number { // after a crash, the state is behind the note until the node has replayed its log
		return nil
	}

	id.Level = l
	return id.Write(m.Dir)
}

func (m *Memory) Authority() ([]byte, error) { return os.ReadFile(filepath.Join(m.Dir, AuthorityFile)) }

func (m *Memory) KeepAuthority(certificates []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return durable.WriteFile(filepath.Join(m.Dir, AuthorityFile), certificates, 0o644)
}

func (m *Memory) Fork() (*node.ForkRecord, error) {
	var record node.ForkRecord
	if found, err := ReadRecord(m.Dir, forkFile, &record); !found || err != nil {
		return nil, err
	}
	return &record, nil
}

func (m *Memory) KeepFork(record *node.ForkRecord) error {
	path := filepath.Join(m.Dir, forkFile)
	if record == nil {
		if err := durable.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}

	raw, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(raw, '\n'), 0o600)
}
