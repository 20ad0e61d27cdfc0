package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"strongroom.internal/cluster/durable"
)

// segmentFile is one file of Raft's log, with all its checksums verified. raft-wal itself verifies at most the last one.
//
// After a header, the file has frames: a type, three zeros, a length, and a payload that is padded to eight bytes. Each
// append ends with a commit frame, whose length field is the checksum of all bytes since the previous commit frame.
type segmentFile struct {
	path    string
	content []byte // nil if the file is missing
	intact  segmentSpan
}

// segmentSpan describes consecutive appends whose checksums are right.
type segmentSpan struct {
	end        int // offset after the last commit frame
	entries    uint64
	offsets    []byte // of the entries, as an index lists them
	indexStart uint64 // offset of the index that seals the file; 0: there is none
}

const segmentHeaderSize, frameHeaderSize = 32, 8

func readSegment(dir string, info types.SegmentInfo) (_ *segmentFile, err error) {
	f := &segmentFile{path: filepath.Join(dir, segment.FileName(info))}
	if f.content, err = os.ReadFile(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f.intact = f.scanAppends(0)
	return f, nil
}

// scanAppends reads from the start of an append until a frame or a checksum is wrong.
func (f *segmentFile) scanAppends(start int) segmentSpan {
	intact := segmentSpan{end: start}
	pending := intact
	for at := max(start, segmentHeaderSize); at+frameHeaderSize <= len(f.content); {
		kind, value := f.content[at], binary.LittleEndian.Uint32(f.content[at+4:])
		payload := at + frameHeaderSize

		switch {
		case kind == segment.FrameCommit && at > intact.end && value == checksum(f.content[intact.end:at]):
			pending.end = payload
			intact, value = pending, 0
		case value > segment.MaxEntrySize:
			return intact
		case kind == segment.FrameEntry:
			pending.entries++
			pending.offsets = binary.LittleEndian.AppendUint32(pending.offsets, uint32(at))
		case kind == segment.FrameIndex:
			pending.indexStart = uint64(payload)
		default:
			return intact
		}
		at = payload + (int(value)+frameHeaderSize-1)&^(frameHeaderSize-1)
	}
	return intact
}

// hasIndexedEntries reports whether a sealed file has all its entries, and an index that leads to them. raft-wal can
// have taken that index from a torn append, so it needs no checksum.
func (f *segmentFile) hasIndexedEntries(info types.SegmentInfo) bool {
	count := info.MaxIndex + 1 - info.BaseIndex
	if count > f.intact.entries || info.IndexStart > uint64(len(f.content)) {
		return false
	}
	return bytes.HasPrefix(f.content[info.IndexStart:], f.intact.offsets[:4*count])
}

// hasHole reports whether an intact append follows a broken one. A power cut can tear only the last.
func (f *segmentFile) hasHole() bool {
	if !f.hasRemainder() {
		return false
	}
	for at := f.intact.end; at < len(f.content); at += frameHeaderSize {
		if f.content[at] == segment.FrameCommit && f.scanAppends(at+frameHeaderSize).entries > 0 {
			return true
		}
	}
	return false
}

// hasRemainder reports whether anything but zeros follows the intact appends.
func (f *segmentFile) hasRemainder() bool {
	rest := f.content[f.intact.end:]
	return bytes.Count(rest, []byte{0}) < len(rest)
}

// dropTornAppend clears what follows the intact appends, and syncs those: the last process may have died before it did.
func (f *segmentFile) dropTornAppend() error {
	if f.content == nil {
		return nil
	}
	file, err := os.OpenFile(f.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	if f.hasRemainder() {
		_, err = file.WriteAt(make([]byte, len(f.content)-f.intact.end), int64(f.intact.end))
	}
	return errors.Join(err, file.Sync(), file.Close(), durable.SyncDir(filepath.Dir(f.path)))
}
