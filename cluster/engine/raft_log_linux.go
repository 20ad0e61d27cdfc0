package engine

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

func newRaftLogFS() types.VFS { return dataSyncFS{walfs.New()} }

// dataSyncFS makes appends to Raft's log durable with fdatasync. An fsync would also store each file's time of
// modification, which costs a commit of the file system's journal.
type dataSyncFS struct{ types.VFS }

func (d dataSyncFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := d.VFS.Create(dir, name, size)
	return withDataSync(file), err
}

func (d dataSyncFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := d.VFS.OpenWriter(dir, name)
	return withDataSync(file), err
}

func withDataSync(file types.WritableFile) types.WritableFile {
	if conn, hasDescriptor := file.(syscall.Conn); hasDescriptor {
		return &dataSyncFile{WritableFile: file, conn: conn}
	}
	return file
}

type dataSyncFile struct {
	types.WritableFile
	conn      syscall.Conn
	hasSynced atomic.Bool
}

// Sync makes all writes durable. The first call goes to raft-wal, which also syncs the folder of a new file.
func (f *dataSyncFile) Sync() error {
	if !f.hasSynced.Load() {
		err := f.WritableFile.Sync()
		f.hasSynced.Store(err == nil)
		return err
	}

	raw, err := f.conn.SyscallConn()
	if err != nil {
		return err
	}

	var errSync error = syscall.EINTR
	err = raw.Control(func(descriptor uintptr) {
		for errors.Is(errSync, syscall.EINTR) {
			errSync = syscall.Fdatasync(int(descriptor))
		}
	})
	if err != nil {
		return err
	}
	return os.NewSyscallError("fdatasync", errSync)
}
