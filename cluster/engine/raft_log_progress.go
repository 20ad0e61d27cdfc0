package engine

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
)

// logProgress is a lower bound on what Raft's log and vote have made durable. raft-wal and bbolt take damage at the end of
// a file for a torn write, and drop it silently. This record tells the two apart: it never includes a torn write.
//
// It is kept in probeFile. Releases that don't update it clear that file at each start, so it is never stale.
type logProgress struct {
	LastIndex uint64
	Term      uint64
	VoteTerm  uint64
	Candidate uint32 // checksum of the address that got the vote; 0: none did
	IsClosed  bool   // the log was closed in order, so LastIndex is exact
}

// Where hashicorp/raft keeps its vote. It writes the candidate last.
const keyVoteTerm, keyVoteCandidate = "LastVoteTerm", "LastVoteCand"

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func (p logProgress) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, p) // all fields have a fixed size
	return binary.BigEndian.AppendUint32(b, checksum(b))
}

// readLogProgress returns the zero value, which demands nothing, if the record is missing or torn.
func readLogProgress(dataDir string) (p logProgress, _ error) {
	b, err := os.ReadFile(filepath.Join(dataDir, probeFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}

	size := binary.Size(p)
	if len(b) < size+crc32.Size || checksum(b[:size]) != binary.BigEndian.Uint32(b[size:]) {
		return p, nil
	}
	_, err = binary.Decode(b, binary.BigEndian, &p)
	return p, err
}

// readVote fills in the term and the vote from Raft's stable store.
func (p *logProgress) readVote(get func(key []byte) ([]byte, error)) error {
	for key, number := range map[string]*uint64{keyTerm: &p.Term, keyVoteTerm: &p.VoteTerm} {
		b, err := get([]byte(key))
		if err == nil && len(b) > 0 {
			_, err = binary.Decode(b, binary.LittleEndian, number)
		}
		if err != nil {
			return err
		}
	}

	candidate, err := get([]byte(keyVoteCandidate))
	p.Candidate = checksum(candidate)
	return err
}

// hasForgottenVote reports whether p lacks a term or a vote that was durable earlier.
func (p logProgress) hasForgottenVote(earlier logProgress) bool {
	hasOtherCandidate := p.VoteTerm == earlier.VoteTerm && earlier.Candidate != 0 && p.Candidate != earlier.Candidate
	return p.Term < earlier.Term || p.VoteTerm < earlier.VoteTerm || hasOtherCandidate
}

// trackedLog updates the logProgress after each write. The record may lag, so only lowering it needs a sync.
type trackedLog struct {
	logStore
	file *os.File

	mu       sync.Mutex
	progress logProgress
}

// trackLog takes over an open log whose content is durable.
func trackLog(store logStore, dataDir string) (logStore, error) {
	file, err := os.OpenFile(filepath.Join(dataDir, probeFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}

	l := &trackedLog{logStore: store, file: file}
	if err := errors.Join(l.progress.readVote(l.Get), l.recordLastIndex(), file.Sync()); err != nil {
		return nil, errors.Join(err, store.Close(), file.Close())
	}
	return l, nil
}

func (l *trackedLog) record(change func(*logProgress) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := change(&l.progress); err != nil {
		return err
	}

	_, err := l.file.WriteAt(l.progress.encode(), 0)
	return err
}

func (l *trackedLog) recordLastIndex() error {
	return l.record(func(p *logProgress) (err error) {
		p.LastIndex, err = l.LastIndex()
		return err
	})
}

func (l *trackedLog) recordVote() error {
	return l.record(func(p *logProgress) error { return p.readVote(l.Get) })
}

func (l *trackedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *trackedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.logStore.StoreLogs(entries); err != nil {
		return err
	}
	return l.recordLastIndex()
}

func (l *trackedLog) DeleteRange(low, high uint64) error {
	last, err := l.LastIndex()
	if err == nil && high >= last {
		err = errors.Join(l.record(func(p *logProgress) error { p.LastIndex = 0; return nil }), l.file.Sync())
	}
	if err != nil {
		return err
	}

	if err := l.logStore.DeleteRange(low, high); err != nil || high < last {
		return err
	}
	return l.recordLastIndex()
}

func (l *trackedLog) Set(key, value []byte) error {
	if err := l.logStore.Set(key, value); err != nil {
		return err
	}
	return l.recordVote()
}

// SetUint64 doesn't record the term of a vote, because its candidate is still the previous one.
func (l *trackedLog) SetUint64(key []byte, value uint64) error {
	if err := l.logStore.SetUint64(key, value); err != nil || string(key) != keyTerm {
		return err
	}
	return l.record(func(p *logProgress) error { p.Term = value; return nil })
}

func (l *trackedLog) Close() error {
	err := l.logStore.Close()
	if err == nil {
		err = l.record(func(p *logProgress) error { p.IsClosed = true; return nil })
	}
	return errors.Join(err, l.file.Close())
}
