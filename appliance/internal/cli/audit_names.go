package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

// checkNamesPath refuses a file that exists, or that would be part of the export.
func checkNamesPath(names, export string) error {
	if _, err := os.Lstat(names); err == nil {
		return fmt.Errorf("%s exists already: remove it, or give --names another file", names)
	}
	namesPath, errNames := filepath.Abs(names)
	exportPath, errExport := filepath.Abs(export)
	if inside, err := filepath.Rel(exportPath, namesPath); err == nil && filepath.IsLocal(inside) {
		return errors.New("--names must be a file beside the export, not in it")
	}
	return errors.Join(errNames, errExport)
}

// downloadNames writes a names file under a temporary name beside path, which only its owner can read. The caller renames or removes it.
func (o *connection) downloadNames(ctx context.Context, cluster *client.Client, path string) (temporary string, err error) {
	file, err := os.CreateTemp(filepath.Dir(path), ".unfinished-names-*")
	if err != nil {
		return "", fmt.Errorf("writing %s: %w", path, err)
	}
	if err := errors.Join(o.writeNames(ctx, cluster, file), file.Sync(), file.Close()); err != nil {
		return "", errors.Join(fmt.Errorf("getting the names: %w", err), os.Remove(file.Name()))
	}
	return file.Name(), nil
}

func (o *connection) writeNames(ctx context.Context, cluster *client.Client, file io.Writer) error {
	request := wire.LogQuery{Export: wire.ExportNames}
	for count := 0; ; {
		answer, err := cluster.GetLogEntries(ctx, request)
		if err != nil {
			return err
		}
		page := answer.Export
		if page == nil {
			return errors.New("the node's answer has no names")
		}
		if _, err := io.WriteString(file, page.Names); err != nil {
			return err
		}
		if err := json.NewEncoder(file).Encode(audit.NamesProof{Proof: page.Proof}); err != nil {
			return err
		}
		count += strings.Count(page.Names, "\n") - 1
		o.Say("%d names", count)
		if request.Cursor = page.Cursor; request.Cursor == "" {
			return nil
		}
	}
}
