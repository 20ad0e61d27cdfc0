package machine

import "strongroom.internal/cluster/audit"

// Reader gives read access to the key-value store that holds the replicated state.
type Reader interface {
	// Get returns the value, or nil when there is none. The value must not be changed and is valid until the Tx or the
	// View ends. Get must not change the key.
	Get(key []byte) ([]byte, error)
	// Scan calls fn for each key with the prefix, in byte order, from the key `from` (or the prefix) on, until fn
	// returns false. It sees what Get sees.
	Scan(prefix, from []byte, fn func(key, value []byte) bool) error
}

// Tx is the state as one command sees it, with the writes of all commands before it.
type Tx interface {
	Reader
	// Set and Delete take effect with this command. They keep no reference to key and value after the command is done.
	Set(key, value []byte)
	Delete(key []byte)
	// LogHead returns the head of the log and the hash of all writes, both as they were before this command.
	LogHead() LogHead
}

// LogHead is the size, hashes and time of the key-usage log just before a command is applied.
type LogHead struct {
	audit.Head // of the tree that grows
	// Effects is a running hash over all that the machine has ever written, in order. Two replicas with the same log
	// and different states have different ones.
	Effects [32]byte
	Time    int64 // of the last entry, in Unix milliseconds
}

// Applied is the result of applying a command.
type Applied struct {
	// Entries are appended to the key-usage log, in this order; none when the command leaves no entry. The engine sets
	// their Index, and moves a Time that is before the last entry's up to it.
	Entries []*audit.Entry
	// NewTree, if set, begins a new tree of the log somewhere among Entries.
	NewTree *NewTree
	// Erases lists the key prefixes whose old data must be physically erased. The engine soon clears from the disk all
	// values that were deleted or replaced under them, this command, and all commands before it.
	Erases [][]byte
	// IsQuiet marks a command that an idle cluster repeats. The engine neither hashes nor signs anything because of it.
	IsQuiet bool
	// Finish is called with the index of the first entry (-1 without one) before the writes are kept, so that they and
	// the result can name it. It may still call tx.Set. It returns the answer for the caller of Propose.
	Finish func(entry int64) []byte
}

// NewTree ends the current tree of the log and begins another.
type NewTree struct {
	Name string // 1 to 64 letters, digits, dots and hyphens; never used before
	// At is how many of Applied.Entries still belong to the tree that ends. At least one must be left for the new one.
	At int
	// Closed is told the head of the tree that ended, before the new one's entries are written, so that the first can
	// name it. It is not called when that tree had no entries: then it is as if there had never been one.
	Closed func(audit.Head)
}
