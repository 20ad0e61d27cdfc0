package daemon

import (
	"context"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/durable"
)

const (
	// bootStateFile has the Secure Boot state at the node's first start in this boot. A later restart must not forget it.
	bootStateFile     = "boot-state.json"
	bootCheckInterval = time.Minute
)

// watchSealedPIN tells the node if the Secure Boot state has changed since the boot, until ctx ends. A sealed PIN may
// then not open at the next one.
func (n *Node) watchSealedPIN(ctx context.Context) {
	for tick := time.Tick(bootCheckInterval); ; {
		var changes []string
		if n.config.HasSealedPIN() {
			changes = findBootChanges(os.DirFS("/"), filepath.Join(n.config.Node.DataDir, bootStateFile))
		}
		n.node.BootChanges.Store(&changes)

		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// findBootChanges names what differs from the state in a file. In a new boot, it writes that file instead.
func findBootChanges(root fs.FS, path string) (changes []string) {
	now := config.ReadBootState(root)
	if len(now.Hashes) == 0 || now.Boot == "" {
		return nil
	}

	var atBoot config.BootState
	content, _ := os.ReadFile(path) // a missing or damaged file is written again
	if json.Unmarshal(content, &atBoot) != nil || atBoot.Boot != now.Boot {
		content, _ = json.Marshal(now)
		_ = durable.WriteFile(path, content, 0o600) // the next round tries again, and the status names a full disk
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(now.Hashes)) {
		if now.Hashes[name] != atBoot.Hashes[name] {
			changes = append(changes, name)
		}
	}
	return changes
}
