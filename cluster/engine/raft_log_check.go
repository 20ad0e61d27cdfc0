package engine

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"strongroom.internal/cluster/durable"
)

// raftLogCheck examines Raft's log before raft-wal opens it. It repairs what costs no entry and no vote. After any other
// damage, it returns a durable.DamagedError, and leaves the entries as they are.
type raftLogCheck struct {
	cfg     *Config
	dir     string
	applied uint64 // the last entry that is in the state

	progress logProgress
	meta     metadb.BoltMetaDB
	list     types.PersistentState // of the segments
}

func (c *raftLogCheck) run() (err error) {
	if c.progress, err = readLogProgress(c.cfg.DataDir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.meta.Close()) }()

	if err := c.useMeta(c.loadMeta); err != nil || len(c.list.Segments) == 0 {
		return err
	}
	for _, info := range slices.Clone(c.list.Segments) {
		if err := c.checkSegment(info); err != nil {
			return err
		}
	}

	// This also syncs a vote that the last process has only written.
	// Only a panic is damage here: bbolt's errors hide causes such as a full disk.
	var errWrite error
	if damage := c.useMeta(func() error { errWrite = c.meta.CommitState(c.list); return nil }); damage != nil {
		return damage
	}
	return errWrite
}

// useMeta blames the file with the vote and the list of segments if use fails. bbolt maps that file into memory and
// trusts it, so damage shows as a panic or a memory fault.
func (c *raftLogCheck) useMeta(use func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = errors.New("it is not a complete database")
		}
		if err != nil && !durable.IsSystemError(err) {
			err = &durable.DamagedError{Path: filepath.Join(c.dir, metadb.FileName), Err: err}
		}
	}()
	return use()
}

func (c *raftLogCheck) loadMeta() (err error) {
	if c.list, err = c.meta.Load(c.dir); err != nil {
		return err
	}

	var stored logProgress
	if err := stored.readVote(c.meta.GetStable); err != nil {
		return err
	}
	if stored.hasForgottenVote(c.progress) {
		return fmt.Errorf("it has lost the node's last term or vote: %w", ErrNoNode)
	}
	return c.checkUnlistedSegments()
}

// checkUnlistedSegments fails if a file is newer than the list, because raft-wal would delete it. It removes a blank one,
// which a full disk can leave behind.
func (c *raftLogCheck) checkUnlistedSegments() error {
	files, err := segment.NewFiler(c.dir, newRaftLogFS()).List()
	if err != nil {
		return err
	}

	for id, base := range files {
		if id < c.list.NextSegmentID {
			continue
		}
		f, err := readSegment(c.dir, types.SegmentInfo{ID: id, BaseIndex: base})
		if err != nil {
			return err
		}
		if f.intact.end > 0 || f.hasRemainder() {
			return fmt.Errorf("it doesn't list the newest file of the Raft log: %w", ErrNoNode)
		}
		if err := durable.Remove(f.path); err != nil {
			return err
		}
	}
	return nil
}

func (c *raftLogCheck) checkSegment(info types.SegmentInfo) error {
	f, err := readSegment(c.dir, info)
	if err != nil {
		return err
	}
	next := info.BaseIndex + f.intact.entries

	isSealed := !info.SealTime.IsZero()
	isDamaged, isInState := isSealed && !f.hasIndexedEntries(info), info.MaxIndex <= c.applied
	if !isSealed {
		isDamaged = next <= c.progress.LastIndex || f.hasHole()
		isInState = c.progress.IsClosed && c.progress.LastIndex <= c.applied
	}

	switch {
	case isDamaged && isInState:
		c.cfg.Logger.Warn("dropping a damaged file whose entries are all in the state; check the disk", "file", f.path)
		c.list.Segments = slices.DeleteFunc(c.list.Segments, func(s types.SegmentInfo) bool { return s.ID <= info.ID })
		return nil
	case isDamaged:
		return &durable.DamagedError{Path: f.path, Err: fmt.Errorf("the Raft log can't be read from entry %d on", next)}
	case isSealed:
		return nil
	}

	if f.intact.indexStart > 0 {
		c.finishRotation(f.intact)
	}
	return f.dropTornAppend()
}

// finishRotation lists a new segment after a last one that is full. If the process has ended between sealing one file and
// listing the next, raft-wal would reject every append.
func (c *raftLogCheck) finishRotation(intact segmentSpan) {
	full := &c.list.Segments[len(c.list.Segments)-1]
	next := full.BaseIndex + intact.entries
	full.SealTime, full.MaxIndex, full.IndexStart = c.cfg.Clock(), next-1, intact.indexStart

	c.list.Segments = append(c.list.Segments, types.SegmentInfo{
		ID: c.list.NextSegmentID, BaseIndex: next, MinIndex: next,
		Codec: full.Codec, CreateTime: full.SealTime, SizeLimit: walSegment,
	})
	c.list.NextSegmentID++
}
