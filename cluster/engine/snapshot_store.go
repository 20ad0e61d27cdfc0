package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/durable"
)

// snapshotStore is Raft's snapshot store. There is no second copy of the state: the database is the newest snapshot.
//
//   - Taking one (Persist) flushes the database beyond the snapshot's index, so that Raft may truncate its log.
//   - Listing and opening one, to send it to a follower, gives the newest state that a majority has signed: see markedStates.
//     Position, configuration and records come from one Pebble snapshot, so they agree whatever is applied meanwhile.
//   - A snapshot that arrives is written to a new database, verified, and then made the current one.
type snapshotStore struct {
	*fsm
}

const (
	currentID  = "current"
	signedID   = "signed"
	incomingID = "incoming-"
)

// Snapshot implements raft.FSM. It costs nothing: see Persist.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return flushSnapshot{}, nil }

// flushSnapshot is the snapshot that this node takes of itself.
type flushSnapshot struct{}

func (flushSnapshot) Release() {}

// Persist makes the state durable at least up to the sink's index.
func (flushSnapshot) Persist(s raft.SnapshotSink) error {
	k, ok := s.(*snapshotSink)
	if !ok {
		return fmt.Errorf("internal error: Raft asked to write a snapshot to the unexpected type %T", s)
	}
	return k.store.flushWithFloor(k.at)
}

// flushWithFloor makes the state durable. It also stores the snapshot's position (the floor). Raft may truncate its log at an
// entry that changed nothing. Without the floor, a restarted node would find only the position of the last change, which is
// earlier than what it has acknowledged.
func (s snapshotStore) flushWithFloor(at position) error {
	st, err := s.acquireState()
	if err != nil {
		return err
	}
	defer st.release()
	if err := st.db.Set(keyFloor, at.encode(), pebble.NoSync); err != nil {
		return err
	}
	return st.db.Flush()
}

// List implements raft.SnapshotStore. While Raft starts, it asks what this node has; later, what it can send.
func (s snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	if s.states.signers != nil && s.states.r.started.Load() {
		k, done, err := s.states.awaitSignedState()
		if err != nil {
			return nil, err
		}
		defer done()
		return []*raft.SnapshotMeta{k.raftSnapshotMeta(signedID)}, nil
	}
	st, err := s.acquireState()
	if err != nil {
		return nil, err
	}
	defer st.release()
	snap := st.db.NewSnapshot()
	defer snap.Close()
	m, err := readMeta(snap)
	if err != nil || m.at.index == 0 {
		return nil, err
	}
	return []*raft.SnapshotMeta{m.raftSnapshotMeta(currentID)}, nil
}

func (m *stateMeta) raftSnapshotMeta(id string) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: id, Index: m.at.index, Term: m.at.term,
		Configuration: m.config, ConfigurationIndex: m.configIndex,
	}
}

// Open implements raft.SnapshotStore: a state to be sent, or the id of a snapshot that arrived, for Restore.
func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	switch {
	case strings.HasPrefix(id, incomingID):
		return &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, ID: id}, io.NopCloser(strings.NewReader(id)), nil
	case id == signedID:
		k, done, err := s.states.awaitSignedState()
		if err != nil {
			return nil, nil, err
		}
		proof, err := s.states.encodeSignatures(k)
		if err != nil {
			done()
			return nil, nil, err
		}
		return s.streamState(k.st, k.snap, proof, func() error { done(); return nil })
	}
	st, err := s.acquireState()
	if err != nil {
		return nil, nil, err
	}
	snap := st.db.NewSnapshot()
	return s.streamState(st, snap, nil, func() error { return errors.Join(snap.Close(), st.release()) })
}

// streamState begins a stream of a state. It calls done when the state isn't needed any more.
func (s snapshotStore) streamState(st *stateDB, snap *pebble.Snapshot, proof []byte, done func() error) (*raft.SnapshotMeta, io.ReadCloser, error) {
	st.streams.Add(1)
	end := func() error {
		defer st.streams.Add(-1)
		return done()
	}
	fail := func(err error) (*raft.SnapshotMeta, io.ReadCloser, error) { return nil, nil, errors.Join(err, end()) }
	m, err := readMeta(snap)
	if err != nil {
		return fail(err)
	}
	h := streamHeader{trustDomain: s.cfg.TrustDomain, at: m.at, configIndex: m.configIndex, signatures: proof}
	rm := m.raftSnapshotMeta(currentID)
	if rm.Size, err = snapshotStreamSize(snap, h, s.cfg.SnapshotMAC != nil); err != nil {
		return fail(err)
	}
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.CloseWithError(errors.Join(writeSnapshotStream(w, snap, h, s.cfg.SnapshotMAC), end()))
	}()
	return rm, &outgoingSnapshot{r, ended}, nil
}

// outgoingSnapshot is a stream to a follower. Close waits until the database is released.
type outgoingSnapshot struct {
	*io.PipeReader
	done chan struct{}
}

func (o *outgoingSnapshot) Close() error {
	err := o.PipeReader.Close()
	<-o.done
	return err
}

// Create implements raft.SnapshotStore, for snapshots that this node takes and for those that arrive.
func (s snapshotStore) Create(_ raft.SnapshotVersion, index, term uint64, config raft.Configuration, configIndex uint64,
	_ raft.Transport,
) (raft.SnapshotSink, error) {
	return &snapshotSink{store: s, at: position{index, term}, configIndex: configIndex, config: config}, nil
}

// snapshotSink takes a snapshot. Raft writes to it only when the snapshot comes from another node.
type snapshotSink struct {
	store       snapshotStore
	at          position
	configIndex uint64
	config      raft.Configuration

	w    *io.PipeWriter // nil until the first Write
	dir  string
	done chan error
}

func (k *snapshotSink) ID() string {
	if k.w == nil {
		return currentID
	}
	return fmt.Sprintf("%s%d-%d", incomingID, k.at.term, k.at.index)
}

func (k *snapshotSink) Write(b []byte) (int, error) {
	if k.w == nil {
		var err error
		if k.dir, err = nextStateDir(k.store.root); err != nil {
			return 0, err
		}
		var r *io.PipeReader
		r, k.w = io.Pipe()
		k.done = make(chan error, 1)
		go func() {
			err := k.receive(r)
			r.CloseWithError(err)
			k.done <- err
		}()
	}
	return k.w.Write(b)
}

// receive writes the stream to a database of its own and verifies it.
func (k *snapshotSink) receive(r io.Reader) error {
	st, err := openState(k.store.cfg, k.dir, true, k.store.fatal)
	if err != nil {
		return err
	}
	if err = k.readAndVerify(r, st); err != nil {
		k.store.cfg.Logger.Warn("this node keeps its own state, and not the one that another node sent", "entry", k.at.index, "error", err)
		st.removeWhenUnused()
	}
	return errors.Join(err, st.release())
}

func (k *snapshotSink) readAndVerify(r io.Reader, st *stateDB) error {
	h, err := readSnapshotStream(r, st.db, k.store.cfg.TrustDomain, k.store.cfg.SnapshotMAC, nil)
	if err != nil {
		return err
	}
	m, err := readMeta(st.db)
	if err != nil {
		return err
	}
	if h.at != k.at || h.configIndex != k.configIndex || !bytes.Equal(raft.EncodeConfiguration(m.config), raft.EncodeConfiguration(k.config)) {
		return fmt.Errorf("%w: it was announced for entry %d but is for entry %d, or has other members", errSnapshot, k.at.index, h.at.index)
	}
	own, err := k.store.acquireState()
	if err != nil {
		return err
	}
	defer own.release()
	if err := k.store.states.checkIncomingState(own.db, st.db, h, k.config); err != nil {
		return err
	}
	return copyNodeLocalRecords(own.db, st.db)
}

// Close ends the stream. When it succeeds, the snapshot is verified and durable.
func (k *snapshotSink) Close() error {
	if k.w == nil {
		return nil
	}
	k.w.Close()
	if err := <-k.done; err != nil {
		return err
	}
	if err := durable.SyncDir(k.store.root); err != nil {
		return err
	}
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.store.incoming[k.ID()] = k.dir
	return nil
}

func (k *snapshotSink) Cancel() error {
	if k.w == nil {
		return nil
	}
	k.w.CloseWithError(errors.New("the snapshot was cut short"))
	<-k.done
	return nil
}
