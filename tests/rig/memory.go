package rig

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	pageSize = 4 << 10
	// pageTouched are the bits of /proc/pid/pagemap for a page that is in memory or in swap
	// (Documentation/admin-guide/mm/pagemap.rst).
	pageTouched = 1<<63 | 1<<62
	// hugeMapping is larger than what any node has: the race detector reserves terabytes for its notes on which thread
	// touched which word, in which the words are not.
	hugeMapping = 64 << 30
)

// DumpMemory copies the touched pages of a process. It needs the right to trace, which root has.
func DumpMemory(ctx context.Context, pid int, to io.Writer) error {
	maps, err := os.Open(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	defer maps.Close()
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
	if err != nil {
		return err
	}
	defer memory.Close()
	pagemap, err := os.Open(fmt.Sprintf("/proc/%d/pagemap", pid))
	if err != nil {
		return err
	}
	defer pagemap.Close()
	out := bufio.NewWriterSize(to, 1<<20)
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var from, end uint64
		var mode string
		if _, err := fmt.Sscanf(lines.Text(), "%x-%x %s", &from, &end, &mode); err != nil {
			return fmt.Errorf("reading maps: %w", err)
		}
		// [vvar] is the kernel's own and can't be read this way.
		if mode[0] != 'r' || end-from > hugeMapping || strings.HasSuffix(lines.Text(), "[vvar]") ||
			strings.HasSuffix(lines.Text(), "[vsyscall]") {
			continue
		}
		if err := dumpMapping(ctx, from, end, memory, pagemap, out); err != nil {
			return fmt.Errorf("reading the mapping %s: %w", lines.Text(), err)
		}
	}
	return errors.Join(lines.Err(), out.Flush())
}

// dumpMapping goes through a mapping in pieces.
func dumpMapping(ctx context.Context, from, end uint64, memory, pagemap io.ReaderAt, out io.Writer) error {
	const piece = 64 << 10 // pages
	entries := make([]byte, 8*piece)
	page := make([]byte, pageSize)
	for at := from; at < end; at += piece * pageSize {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		pages := min(piece, (end-at)/pageSize)
		if _, err := pagemap.ReadAt(entries[:8*pages], int64(at/pageSize*8)); err != nil {
			return err
		}
		for i := range pages {
			if binary.NativeEndian.Uint64(entries[8*i:])&pageTouched == 0 {
				continue
			}
			if _, err := memory.ReadAt(page, int64(at+i*pageSize)); err != nil {
				return err
			}
			if _, err := out.Write(page); err != nil {
				return err
			}
		}
	}
	return nil
}
