package keeper

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/machine"
)

// maxLockBytes bounds what is read of a lock file.
const maxLockBytes = 4 << 10

// folderLock keeps a second run out of a keeper's folder. Its file has the time of each keeper's last run in that
// folder, as JSON by the keepers' public keys.
type folderLock struct{ *os.File }

// lockFolder locks an existing folder. It doesn't create one. Otherwise the copy would land on the wrong disk while the
// right one isn't mounted.
func lockFolder(dir string) (*folderLock, error) {
	if isSingleExport(dir) {
		return nil, fmt.Errorf("%s is a file or an export: give --dir a folder of its own", dir)
	}
	file, err := os.OpenFile(filepath.Join(dir, ".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%s must be a folder that exists, and in which this user can write: %w", dir, err)
	}

	if err := platform.TryLock(file); err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s against a second run: %w", dir, err), file.Close())
	}
	return &folderLock{file}, nil
}

// identifyFolder notes this run, and returns the id to report for the folder. If another keeper's latest run was in this
// folder too, that is the other's id, and otherwise a new one.
//
// An id that is stored in the folder wouldn't do: a repair copies it, and the two folders would count as one for ever.
func (l *folderLock) identifyFolder(ownKey string, began time.Time, keepers []wire.LogKeeper) (machine.StorageID, error) {
	var id machine.StorageID
	_, _ = rand.Read(id[:]) // it never fails

	var before map[string]time.Time
	_ = json.NewDecoder(io.NewSectionReader(l, 0, maxLockBytes)).Decode(&before) // an empty or damaged file has no runs

	runs := map[string]time.Time{ownKey: began.UTC()}
	for _, other := range keepers {
		if ran, found := before[other.Key]; found && other.Key != ownKey && !ran.Before(other.CheckedAt) {
			runs[other.Key] = ran
			if shared, _ := hex.DecodeString(other.Storage); len(shared) == len(id) { // none after a failed run
				id = machine.StorageID(shared)
			}
		}
	}

	text, errEncode := json.Marshal(runs)
	_, errWrite := l.WriteAt(text, 0)
	if err := errors.Join(errEncode, errWrite, l.Truncate(int64(len(text))), l.Sync()); err != nil {
		return id, fmt.Errorf("noting this run in %s: %w", l.Name(), err)
	}
	return id, nil
}
