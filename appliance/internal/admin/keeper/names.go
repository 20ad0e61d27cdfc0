package keeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/durable"
)

// verifyNames returns a fault for each names file in the folder that none of the policies proves.
func (k *Keeper) verifyNames(ctx context.Context, policies []*audit.Policy) (faults []error, _ error) {
	paths, err := k.listFiles(".names")
	for i, path := range paths {
		fault := k.VerifyNames(ctx, path, policies[0])
		isProvedBy := func(policy *audit.Policy) bool { return k.VerifyNames(ctx, path, policy) == nil }
		if fault == nil || slices.ContainsFunc(policies[1:], isProvedBy) {
			k.lastNames = path
		} else {
			faults = append(faults, fmt.Errorf("the names file %s doesn't verify: %w", path, fault))
		}

		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if (i+1)%progressEvery == 0 {
			k.Say("%d of %d names files are read", i+1, len(paths))
		}
	}
	return faults, err
}

// addNames stores the accounts' names. The previous file stays only if it has a name that the new one lacks, such as a
// leaver's: later reports need it, and the cluster has forgotten it.
func (k *Keeper) addNames(ctx context.Context, policy *audit.Policy) error {
	if k.WriteNames == nil {
		return nil
	}

	path := k.newPath(".names")
	if err := k.downloadNames(ctx, policy, path); err != nil {
		return fmt.Errorf("the log is copied, but nothing was signed, because the account names are missing: %w", err)
	}

	if k.lastNames != "" && k.lastNames != path && hasAllNamesOf(path, k.lastNames) {
		return durable.Remove(k.lastNames)
	}
	return nil
}

func (k *Keeper) downloadNames(ctx context.Context, policy *audit.Policy, path string) error {
	file, err := os.OpenFile(filepath.Join(k.Dir, ".unfinished-names"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())

	if err := errors.Join(k.WriteNames(ctx, file), file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := k.VerifyNames(ctx, file.Name(), policy); err != nil {
		return err
	}
	return durable.Rename(file.Name(), path)
}

// hasAllNamesOf reports whether a names file makes an older one needless. It is false if either can't be read.
func hasAllNamesOf(newer, older string) bool {
	missing := map[audit.Name]bool{}
	errOlder := forEachName(older, func(name audit.Name) { missing[name] = true })
	errNewer := forEachName(newer, func(name audit.Name) { delete(missing, name) })
	return errOlder == nil && errNewer == nil && len(missing) == 0
}

// forEachName calls use with each name of a file, without its dates.
func forEachName(path string, use func(audit.Name)) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	for lines := json.NewDecoder(file); ; {
		var name audit.Name
		switch err := lines.Decode(&name); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case name.Pseudonym != "": // other lines begin and end pages
			name.Created, name.Left, name.Erased = 0, 0, 0
			use(name)
		}
	}
}
