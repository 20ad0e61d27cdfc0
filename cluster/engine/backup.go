package engine

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"filippo.io/torchwood"
	"github.com/fxamacker/cbor/v2"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/internal/peer"
)

// A backup contains a tar archive of these files:
//
//	state                       a signed state, as another node gets it: see snapshot_wire.go
//	pruned/<tree>/<position>    the roots of pruned bundles of the key-usage log, from this position on: 32 bytes each
//	log/<tree>/<position>       entries of the log from this position on, each after its length in two bytes: whole bundles, or
//	                            the end of a tree
//	earlier/...                 the log before About.From, in the two forms above, as if all whole bundles were pruned
//
// The newest entries of the log are in the state. A backup that follows an earlier one lacks the entries that the earlier one has.
// Its files in earlier/ are read only if that one is missing.
const (
	stateMember  = "state"
	prunedMember = "pruned"
	logMember    = "log"

	earlierFolder = "earlier/"
)

// maxEntriesPerBackupFile is how many entries are in a file of the archive, at most.
const maxEntriesPerBackupFile = 16 * tiles.BundleSize

// Backup writes a backup of the cluster as it is now. Most members sign the state first. from is the index of the first log entry:
// 0, or About.To of an earlier backup. create begins the file.
func (r *Raft) Backup(ctx context.Context, from int64, create func(backup.About) (io.WriteCloser, error)) error {
	r.awaitRecentLogEntry(ctx)
	voters := r.Status().ListVoters()
	k, done, err := r.awaitRestorableState(ctx)
	if err != nil {
		return fmt.Errorf("collecting the members' signatures for a snapshot of the state: %w", err)
	}
	defer done()
	proof, err := r.fsm.states.encodeSignatures(k)
	if err != nil {
		return err
	}
	var signed signatures
	if err := cbor.Unmarshal(proof, &signed); err != nil {
		return err
	}
	head, sum := k.ledger.head().Head, sha256.Sum256(k.text)
	full := head
	full.Size &^= tiles.BundleSize - 1
	about := backup.About{
		TrustDomain: r.cfg.TrustDomain,
		Made:        r.cfg.Clock().UTC().Truncate(time.Second), Entry: k.at.index, State: sum[:], Tree: head.Tree, Size: head.Size,
		Signers: slices.Sorted(maps.Keys(signed)), Root: head.Root[:], From: from, To: full.First + full.Size,
		Voters: voters,
	}
	if from > about.To {
		return fmt.Errorf("%w: the log has no files up to entry %d yet", ErrNoEffect, from)
	}
	trees := append(slices.Clone(k.ledger.closed), full)
	if err := r.describeEarlierLog(&about, trees, &stateReader{src: k.snap}); err != nil {
		return err
	}

	w, err := create(about)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	m, stream, err := snapshotStore{r.fsm}.streamState(k.st, k.snap, proof, func() error { return nil })
	if err != nil {
		return err
	}
	err = archive.WriteHeader(&tar.Header{Name: stateMember, Size: m.Size, Mode: 0o600})
	if err == nil {
		_, err = io.Copy(archive, stream)
	}
	if err = errors.Join(err, stream.Close()); err != nil {
		return fmt.Errorf("writing the state: %w", err)
	}
	done() // Raft's log must not grow while the key-usage log is read
	for _, h := range trees {
		part := treePart{tree: h.Tree, from: max(from-h.First, 0), to: h.Size}
		if hashed, isEarlier := about.Hashed[h.Tree]; isEarlier {
			earlier := treePart{folder: earlierFolder, tree: h.Tree, hashed: hashed, to: min(part.from, h.Size)}
			if err := r.writeTreeToBackup(ctx, archive, earlier); err != nil {
				return fmt.Errorf("writing the hashes of the log's tree %s: %w", h.Tree, err)
			}
		}
		if err := r.writeTreeToBackup(ctx, archive, part); err != nil {
			return fmt.Errorf("writing the log's tree %s: %w", h.Tree, err)
		}
	}
	return errors.Join(archive.Close(), w.Close())
}

// backupFormatChooser is a Machine whose cluster may have nodes that can't read the files in earlierFolder.
type backupFormatChooser interface {
	// HasSelfContainedBackups reports whether all nodes can read them.
	HasSelfContainedBackups(state Reader) (bool, error)
}

// describeEarlierLog fills in what links a backup to the earlier ones, and what it has in their place.
func (r *Raft) describeEarlierLog(a *backup.About, trees []audit.Head, state Reader) (err error) {
	if a.FromRoot, err = r.computeRootBefore(trees, a.From); err != nil {
		return err
	}
	if a.ToRoot, err = r.computeRootBefore(trees, a.To); err != nil || a.From == 0 {
		return err
	}

	if chooser, canChoose := r.cfg.Machine.(backupFormatChooser); canChoose {
		if isAllowed, err := chooser.HasSelfContainedBackups(state); err != nil || !isAllowed {
			return err
		}
	}

	a.Hashed = map[string]int64{}
	for _, h := range trees {
		if h.First < a.From {
			a.Hashed[h.Tree] = min(a.From-h.First, h.Size) &^ (tiles.BundleSize - 1)
		}
	}
	return nil
}

// computeRootBefore returns the root hash that the log had before it got the entry with an index, or nil for index 0.
func (r *Raft) computeRootBefore(trees []audit.Head, index int64) ([]byte, error) {
	if index == 0 {
		return nil, nil
	}

	h := headForIndex(trees, index-1)
	tree, err := r.Log().Tree(h.Tree)
	if err != nil {
		return nil, err
	}
	root, err := tlog.TreeHash(index-h.First, tree)
	if err != nil {
		return nil, fmt.Errorf("computing the log's root hash before entry %d: %w", index, err)
	}
	return root[:], nil
}

// awaitRecentLogEntry waits a while for the first log entry after all nodes were off for days. They write one as soon as they
// can. Verify refuses a backup that is made before that: see checkCreationTime.
func (r *Raft) awaitRecentLogEntry(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 3*r.cfg.rpcTimeout())
	defer cancel()
	for tick := time.Tick(r.cfg.Heartbeat / 5); ctx.Err() == nil; <-tick {
		// The hour is for the time until the members have signed.
		if last := r.fsm.time.Load(); last == 0 || r.cfg.Clock().Sub(time.UnixMilli(last)) < maxLogPause-time.Hour {
			return
		}
	}
}

// treePart is a range of positions in one tree of the log.
type treePart struct {
	folder, tree string
	from, to     int64
	hashed       int64 // before this position, only the roots of bundles are written
}

// writeTreeToBackup writes a part of a tree.
func (r *Raft) writeTreeToBackup(ctx context.Context, to *tar.Writer, part treePart) error {
	at := part.from
	if at >= part.to {
		return nil
	}
	t, err := r.Log().Tree(part.tree)
	if err != nil {
		return err
	}
	s, err := r.writer.openTreeStore(part.tree)
	if err != nil {
		return err
	}
	write := func(kind string, b []byte) error {
		name := fmt.Sprintf("%s%s/%s/%d", part.folder, kind, part.tree, at)
		if err := to.WriteHeader(&tar.Header{Name: name, Size: int64(len(b)), Mode: 0o600}); err != nil {
			return err
		}
		_, err := to.Write(b)
		return err
	}
	if pruned := min(max(s.Pruned(), part.hashed), part.to) &^ (tiles.BundleSize - 1); at < pruned {
		roots, err := readBundleRoots(t, at, pruned)
		if err != nil {
			return err
		}
		var b []byte
		for _, root := range roots {
			b = append(b, root[:]...)
		}
		if err := write(prunedMember, b); err != nil {
			return err
		}
		at = pruned
	}
	for at < part.to && ctx.Err() == nil {
		entries, err := t.Entries(at, int(min(part.to-at, maxEntriesPerBackupFile)))
		if err != nil {
			return err
		}
		var b []byte
		for _, e := range entries {
			if b, err = torchwood.AppendTileEntry(b, e); err != nil {
				return err
			}
		}
		if err := write(logMember, b); err != nil {
			return err
		}
		at += int64(len(entries))
	}
	return ctx.Err()
}

// readBundleRoots returns the root hashes of a tree's whole bundles between two positions.
func readBundleRoots(tree *tiles.Reader, from, to int64) ([]tlog.Hash, error) {
	var indexes []int64
	for n := from / tiles.BundleSize; n < to/tiles.BundleSize; n++ {
		indexes = append(indexes, tlog.StoredHashIndex(torchwood.TileHeight, n))
	}
	return tree.ReadHashes(indexes)
}

var errMembersAreJoining = fmt.Errorf("%w: too few members have signed, because nodes are still joining. Try again when they are ready",
	ErrNoEffect)

// awaitRestorableState returns a current state with the signatures that a restore demands: those of most members that the state names.
// Those of most voters aren't always enough, because a joining node is such a member before it votes in Raft.
func (r *Raft) awaitRestorableState(ctx context.Context) (*markedState, func(), error) {
	tooLate := time.After(3 * r.cfg.rpcTimeout())
	for {
		k, done, err := r.awaitCurrentSignedState(ctx)
		if err != nil {
			return nil, nil, err
		}
		if err = r.awaitAllSignatures(ctx, k); err == nil {
			err = r.fsm.states.checkMostMembersSigned(k)
		}
		if err == nil {
			return k, done, nil
		}
		done()
		if !errors.Is(err, errMembersAreJoining) {
			return nil, nil, err
		}
		select {
		case <-time.After(r.cfg.Heartbeat):
		case <-tooLate:
			return nil, nil, err
		case <-ctx.Done():
			return nil, nil, err
		}
	}
}

func (s *markedStates) checkMostMembersSigned(k *markedState) error {
	s.mu.Lock()
	all := maps.Clone(k.signed)
	s.mu.Unlock()
	good, members, err := s.verifySignatures(k.snap, k.text, all)
	if err == nil && 2*len(good) <= len(members) {
		return errMembersAreJoining
	}
	return err
}

// awaitCurrentSignedState returns a state that has all that was committed before the call, and that most members have signed.
func (r *Raft) awaitCurrentSignedState(ctx context.Context) (*markedState, func(), error) {
	s := r.fsm.states
	if s.signers == nil {
		return nil, nil, errors.New("this node isn't set up to sign snapshots of the state, so it can't make a backup")
	}
	ctx, cancel := context.WithTimeout(ctx, refreshPatience)
	defer cancel()
	if err := r.Sync(ctx); err != nil {
		return nil, nil, err
	}
	wanted := r.fsm.progress.load()
	var asked time.Time
	for {
		s.mu.Lock()
		better := s.signedChanged
		s.mu.Unlock()
		k, done := s.acquire(func() *markedState {
			if s.signed != nil && s.signed.at.index >= wanted {
				return s.signed
			}
			return nil
		})
		if k != nil {
			return k, done, nil
		}
		if time.Since(asked) > signaturePatience { // the leader may be another one by now
			asked = time.Now()
			if err := r.requestSignedState(ctx, wanted); err != nil {
				r.cfg.Logger.Debug("asking the leader to have a state signed", "error", err)
			}
		}
		select {
		case <-better:
		case <-time.After(signaturePatience):
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// awaitAllSignatures waits a while for the signatures of all voters that answer. A node verifies only a backup that it has signed.
func (r *Raft) awaitAllSignatures(ctx context.Context, k *markedState) error {
	s := r.fsm.states
	lacks := func(m MemberStatus) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return m.Voter && k.signed[m.ID] == nil && r.cfg.Clock().Sub(m.LastContact) < pongValidFor
	}
	ctx, cancel := context.WithTimeout(ctx, 3*r.cfg.rpcTimeout())
	defer cancel()
	for slices.ContainsFunc(r.Status().Members, lacks) {
		select {
		case <-time.After(r.cfg.Heartbeat / 5):
		case <-ctx.Done():
			return nil
		}
		if err := s.collectSignatures(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

func (r *Raft) requestSignedState(ctx context.Context, index uint64) error {
	payload := binary.BigEndian.AppendUint64(nil, index)
	l := r.leadership.Load()
	if l.leader == "" || r.isSelf(l.leader) {
		_, err := r.handleSignedStateRequest(payload)
		return err
	}
	_, err := r.peers.Call(ctx, l.leader, peer.KindSignedState, payload)
	return err
}

// handleSignedStateRequest makes the leader mark a state that contains the requested entry.
func (r *Raft) handleSignedStateRequest(payload []byte) ([]byte, error) {
	if len(payload) != 8 {
		return nil, fmt.Errorf("%w: another node's request is malformed: its index must have 8 bytes", ErrNoEffect)
	}
	s := r.fsm.states
	s.mu.Lock()
	defer s.mu.Unlock()
	// A member could ask for an entry that never comes. Then the leader would have states signed for ever.
	s.wantedIndex = max(s.wantedIndex, min(binary.BigEndian.Uint64(payload), r.fsm.progress.load()))
	s.wake()
	return nil, nil
}
