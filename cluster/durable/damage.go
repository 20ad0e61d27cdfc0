package durable

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"
)

// DamagedError says that a file no longer holds what was written to it, and what the operator can do.
type DamagedError struct {
	Path string
	Err  error  // how the damage shows
	Fix  string // sentences without the last full stop. Default: ReplaceNodeFix
}

// ReplaceNodeFix is the advice for a node whose data can't be repaired. Such a node can't know whether it is the last one.
const ReplaceNodeFix = "If the other nodes have a quorum, replace this node. " +
	"Otherwise keep its disk and its keys, because they may hold the only copy"

// Error returns one line.
func (e *DamagedError) Error() string {
	reason, _, _ := strings.Cut(e.Err.Error(), "\n")
	return fmt.Sprintf(`%s is damaged: %.300s. %s. See "A file is damaged" in troubleshooting.md`,
		e.Path, reason, cmp.Or(e.Fix, ReplaceNodeFix))
}

func (e *DamagedError) Unwrap() error { return e.Err }

// IsSystemError reports whether an error says nothing about a file's content, such as a denied permission or a full disk.
func IsSystemError(err error) bool {
	errno, isErrno := errors.AsType[syscall.Errno](err)
	return isErrno && errno != syscall.ENOENT
}
