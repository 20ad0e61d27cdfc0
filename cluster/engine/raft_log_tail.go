package engine

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// ScanCommandsAfter calls fn for each command in this node's Raft log after an entry, oldest first. The last ones may
// not be committed. fn must neither keep nor change a command.
func (r *Raft) ScanCommandsAfter(index uint64, fn func(command []byte)) error {
	last, err := r.log.LastIndex()
	if err != nil {
		return fmt.Errorf("finding the end of the Raft log: %w", err)
	}

	for index++; index <= last; index++ {
		var entry raft.Log
		if err := r.log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("reading entry %d of the Raft log: %w", index, err)
		}
		if entry.Type != raft.LogCommand || isPadding(entry.Data) || isMark(&entry) {
			continue
		}

		commands, err := parseBatch(entry.Data)
		if err != nil {
			return fmt.Errorf("reading entry %d of the Raft log: %w", index, err)
		}
		for _, command := range commands {
			fn(command)
		}
	}
	return nil
}
