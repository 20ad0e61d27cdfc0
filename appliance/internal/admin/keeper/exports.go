package keeper

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// progressEvery is the number of files between two progress messages.
const progressEvery = 50

// verifiedExport is the result of reading all of an export.
type verifiedExport struct {
	path   string
	trees  []export.TreeReport    // none if it has a fault
	starts map[string]export.Mark // the first entry of its range in each tree, by origin
	fault  error
}

// listFiles returns the paths of the folder's files with an extension, in the order of their names.
func (k *Keeper) listFiles(extension string) (paths []string, _ error) {
	files, err := os.ReadDir(k.Dir)
	for _, f := range files {
		if filepath.Ext(f.Name()) == extension && !strings.HasPrefix(f.Name(), ".") {
			paths = append(paths, filepath.Join(k.Dir, f.Name()))
		}
	}
	return paths, err
}

func isSingleExport(path string) bool {
	info, errPath := os.Stat(path)
	_, errManifest := os.Stat(filepath.Join(path, "export.json"))
	return errPath == nil && !info.IsDir() || errManifest == nil
}

func (k *Keeper) verifyExports(ctx context.Context, policies []*audit.Policy) (exports []verifiedExport, err error) {
	paths := []string{k.Dir}
	if !isSingleExport(k.Dir) {
		if paths, err = k.listFiles(".tar"); err != nil {
			return nil, err
		}
	}

	for _, path := range paths {
		exports = append(exports, k.verifyExport(ctx, path, policies))
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if len(exports)%progressEvery == 0 {
			k.Say("%d of %d exports are read", len(exports), len(paths))
		}
	}
	return exports, nil
}

func (k *Keeper) verifyExport(ctx context.Context, path string, policies []*audit.Policy) verifiedExport {
	faulty := func(err error) verifiedExport {
		return verifiedExport{path: path, fault: fmt.Errorf("the export %s doesn't count as a copy: %w", path, err)}
	}

	options := export.Options{Policy: policies[0], Progress: export.Progress(k.Say)}
	for _, policy := range policies {
		if _, err := export.ReadHead(path, policy); err == nil {
			options.Policy = policy
			break
		}
	}

	starts := map[string]export.Mark{}
	options.Each = func(origin string, e *audit.Entry) error {
		if _, isKnown := starts[origin]; !isKnown {
			starts[origin] = export.Mark{Index: e.Index, Time: time.UnixMilli(e.Time)}
		}
		return nil
	}

	opened, err := export.OpenContext(ctx, path, k.Say)
	if err != nil {
		return faulty(err)
	}
	defer opened.Close()

	report, err := export.Verify(ctx, opened, options)
	if err != nil {
		return faulty(err)
	}
	defer report.Close()
	return verifiedExport{path: path, trees: report.Trees, starts: starts}
}
