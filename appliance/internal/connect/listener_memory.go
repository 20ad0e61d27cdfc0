package connect

import (
	"os"
	"runtime/debug"
)

// softMemoryLimit is well above what a connector needs while both its listeners are full of the largest unfinished requests.
const softMemoryLimit = 150 << 20

// SetMemoryLimit keeps the garbage of a connector's process small, unless GOMEMLIMIT is set. Otherwise the garbage of evicted
// connections would double the memory that the listeners' limits allow.
func SetMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(softMemoryLimit)
	}
}
