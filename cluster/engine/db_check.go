package engine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/pebbles"
	"strongroom.internal/cluster/text"
)

// checkStateAndOpenLog opens Raft's log if it continues the state without a gap. Call it before the state is opened for
// writing: Pebble takes a truncated manifest for a torn write, and deletes the tables that it no longer lists.
func checkStateAndOpenLog(cfg *Config) (logStore, error) {
	applied, listedIn, err := inspectState(cfg)
	if err != nil {
		return nil, err
	}
	log, err := openRaftLogAfter(cfg, applied)
	if err != nil {
		return nil, err
	}

	first, err := log.FirstIndex()
	if err == nil && first > applied+1 {
		err = &durable.DamagedError{Path: listedIn, Err: newGapError(applied, first)}
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

// checkStateAndLog is checkStateAndOpenLog for a node that doesn't run. Its repairs last, so openRaftLog works afterwards.
func checkStateAndLog(cfg *Config) error {
	log, err := checkStateAndOpenLog(cfg)
	if err != nil {
		return err
	}
	return log.Close()
}

func newGapError(applied, first uint64) error {
	return fmt.Errorf("entries are missing: the Raft log begins at entry %d and the state ends at entry %d: %w",
		first, applied, ErrNoNode)
}

// inspectState returns the last entry in the state, and the file that says which data belongs to the state.
func inspectState(cfg *Config) (applied uint64, listedIn string, _ error) {
	root := filepath.Join(cfg.DataDir, stateDir)
	dir, err := currentStateDir(root)
	if err != nil {
		return 0, "", err
	}
	if dir == "" {
		listedIn = filepath.Join(root, currentFile)
		if tables, _ := filepath.Glob(filepath.Join(root, "*", "*.sst")); len(tables) > 0 {
			err = &durable.DamagedError{Path: listedIn, Err: fs.ErrNotExist}
		}
		return 0, listedIn, err
	}

	files, err := pebble.Peek(dir, vfs.Default)
	if err != nil {
		return 0, "", fmt.Errorf("opening the state in %s: %w", dir, err)
	}
	listedIn = cmp.Or(files.ManifestFilename, dir)

	applied, err = readAppliedIndex(cfg, dir)
	if err != nil && !durable.IsSystemError(err) && files.OptionsFilename != "" {
		// Pebble rejects a damaged OPTIONS file, although it holds no data and is written anew at each start.
		if err = os.Remove(files.OptionsFilename); err == nil {
			applied, err = readAppliedIndex(cfg, dir)
		}
	}
	if err != nil && !durable.IsSystemError(err) {
		err = &durable.DamagedError{Path: cmp.Or(findDamagedTable(dir, err), listedIn), Err: err}
	}
	return applied, listedIn, err
}

func readAppliedIndex(cfg *Config, dir string) (uint64, error) {
	db, err := pebble.Open(dir, &pebble.Options{
		FS: vfs.Default, ReadOnly: true, DisableWAL: true,
		Logger:        pebbles.Logger{Logger: cfg.Logger, Name: "state", Fatal: cfg.OnFatal},
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}}, // the read fails
	})
	if err != nil {
		return 0, err
	}

	m, err := readMeta(db)
	return m.at.index, cmp.Or(err, db.Close())
}

var tableName = text.NewPattern(`\d{6,}\.sst`)

// findDamagedTable returns the path of the table that an error of Pebble is about, or "".
func findDamagedTable(dir string, err error) string {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return info.Path
	}
	if name := tableName.FindString(err.Error()); name != "" {
		return filepath.Join(dir, name)
	}
	return ""
}

var stateDirName = text.NewPattern(`^\d{6,}$`)

// repairCurrentFile rewrites an unreadable currentFile if there is only one state that it can have named.
func repairCurrentFile(root string) (dir string, _ error) {
	states, err := os.ReadDir(root)
	if err != nil {
		return "", err
	}
	states = slices.DeleteFunc(states, func(e fs.DirEntry) bool { return !stateDirName.MatchString(e.Name()) })
	if len(states) != 1 {
		return "", &durable.DamagedError{Path: filepath.Join(root, currentFile), Err: errors.New("it names no state")}
	}

	dir = filepath.Join(root, states[0].Name())
	return dir, setCurrentStateDir(root, dir)
}
