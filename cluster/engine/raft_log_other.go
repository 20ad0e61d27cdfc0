//go:build !linux

package engine

import (
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

func newRaftLogFS() types.VFS { return walfs.New() }
