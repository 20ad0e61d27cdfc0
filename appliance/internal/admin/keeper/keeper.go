// Package keeper keeps a copy of the audit log in a folder, and signs for it, so that nodes can delete old entries.
// It can also sign for an SQL archive.
//
// The folder has these files, which never change. TIME is when a run began, in UTC:
//
//	TIME-INDEX.tar   an export from the entry INDEX to the newest checkpoint
//	TIME.names       the names of the accounts, if the keeper asks for them
//	HASH.policy      each set of the nodes' keys that the keeper has trusted
//
// A keeper remembers nothing about what it has copied. Each run reads and verifies all exports, so it never signs for
// a file that is lost or damaged, and it counts exports that somebody has brought from another keeper.
// The cluster remembers how far back the copy must reach, because a note in the folder would be lost with it.
package keeper

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/durable"
)

// Keeper has the settings of one run.
type Keeper struct {
	Dir     string
	Policy  string // path of the nodes' keys
	Key     ed25519.PrivateKey
	Cluster *client.Client
	Log     export.Source // of the same cluster
	Began   time.Time
	Say     func(format string, args ...any)
	// WriteNames downloads a names file. If it is nil, no names are kept.
	WriteNames func(context.Context, io.Writer) error
	// VerifyNames checks such a file as a report will. Update needs it.
	VerifyNames func(ctx context.Context, path string, policy *audit.Policy) error

	lastNames string // path of the newest names file that verifyNames has found intact
}

// Update exports what the folder lacks, and returns what it then has.
func (k *Keeper) Update(ctx context.Context) (*Holdings, error) {
	lock, err := lockFolder(k.Dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()

	policies, err := k.readPolicies()
	if err != nil {
		return nil, err
	}
	exports, err := k.verifyExports(ctx, policies)
	if err != nil {
		return nil, err
	}
	before, err := k.compareWithCluster(ctx, exports)
	if err != nil {
		return nil, err
	}

	damagedNames, err := k.verifyNames(ctx, policies)
	if err != nil {
		return nil, err
	}

	added, err := k.addExport(ctx, before.findNextExportStart())
	if err != nil {
		return nil, err
	}
	holdings, err := k.compareWithCluster(ctx, append(exports, added))
	if err != nil {
		return nil, err
	}

	holdings.Faults = append(holdings.Faults, damagedNames...)
	holdings.storage, err = lock.identifyFolder(fmt.Sprintf("%x", k.Key.Public()), k.Began, holdings.keepers)
	return holdings, err
}

// Inspect returns what the folder has, and changes nothing. Dir can also be a single export.
func (k *Keeper) Inspect(ctx context.Context) (*Holdings, error) {
	policies, err := k.readPolicies()
	if err != nil {
		return nil, err
	}
	exports, err := k.verifyExports(ctx, policies)
	if err != nil {
		return nil, err
	}
	return k.compareWithCluster(ctx, exports)
}

func (k *Keeper) newPath(suffix string) string {
	return filepath.Join(k.Dir, k.Began.UTC().Format("2006-01-02T150405.000Z")+suffix)
}

// addExport stores the names and the log from an index on, and verifies the stored export.
func (k *Keeper) addExport(ctx context.Context, from int64) (added verifiedExport, _ error) {
	config := export.Config{Asked: export.Asked{From: strconv.FormatInt(from, 10)}, Progress: export.Progress(k.Say)}

	// This entry proves that the export reaches up to now, even if the log is idle.
	answer, err := k.Cluster.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin, From: config.Asked.From})
	if err != nil {
		return added, fmt.Errorf("beginning an export: %w", err)
	}
	if answer.Export != nil {
		config.SignerChanges = answer.Export.SignerChanges
	}
	if config.Policy, err = k.followSigners(config.SignerChanges); err != nil {
		return added, err
	}

	errNames := k.addNames(ctx, config.Policy) // first, so that the export has their entry
	path := k.newPath("-" + config.Asked.From + ".tar")
	if err := k.download(ctx, config, path); err != nil {
		return added, err
	}

	added = k.verifyExport(ctx, path, []*audit.Policy{config.Policy})
	return added, errors.Join(added.fault, errNames)
}

// download makes an export, or continues the one at which an earlier run was interrupted.
func (k *Keeper) download(ctx context.Context, config export.Config, path string) error {
	unfinished := filepath.Join(k.Dir, ".unfinished")
	config.Out = filepath.Join(unfinished, "export.tar")
	_, errStat := os.Stat(unfinished)
	isContinued := errStat == nil

	_, err := export.Run(ctx, k.Log, config)
	if err != nil && isContinued && !isInterrupted(ctx, err) { // the log may have been pruned or restored since
		if err = os.RemoveAll(unfinished); err == nil {
			_, err = export.Run(ctx, k.Log, config)
		}
	}

	if fault, isFault := errors.AsType[*export.Fault](err); isFault {
		fault.Why, _, _ = strings.Cut(fault.Why, ". ") // further sentences advise flags that only `audit verify` has
		return fmt.Errorf("the cluster's log doesn't verify: %w\n  If the cluster was restored or has new nodes, "+
			"save its keys as %s with `strongroom audit policy`. Otherwise tell the operators", err, k.Policy)
	}
	if err != nil {
		return err
	}
	return errors.Join(durable.Rename(config.Out, path), os.RemoveAll(unfinished))
}
