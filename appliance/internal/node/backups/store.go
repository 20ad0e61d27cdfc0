package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/durable"
)

// store is where backups are: a folder or a bucket.
type store interface {
	list(ctx context.Context) (names []string, err error)
	open(ctx context.Context, name string) (io.ReadCloser, error)
	// put writes a file, or replaces it. If it fails, nothing is left of the file.
	put(ctx context.Context, name string, content io.Reader) error
	rename(ctx context.Context, from, to string) error
	// remove also succeeds if the file is gone.
	remove(ctx context.Context, name string) error
}

const s3Scheme = "s3://"

// openStore takes the path of a folder, or s3://BUCKET/PREFIX.
func openStore(c *config.Backup, address string) (store, error) {
	path, remote := strings.CutPrefix(address, s3Scheme)
	if !remote {
		return folder(address), nil
	}
	return openBucket(c, path, func(t *http.Transport) { setStallTimeout(t, stallTimeout) })
}

// IsOnThisMachine is false for a bucket, and for a path on a network file system.
func IsOnThisMachine(address string) bool {
	return !strings.HasPrefix(address, s3Scheme) && !platform.IsOnNetwork(address)
}

// CheckStore finds a folder that this user can't write to, and a key for a bucket that can't be read. It doesn't ask the bucket.
func CheckStore(c *config.Backup) error {
	if c.To == "" {
		return nil
	}
	if strings.HasPrefix(c.To, s3Scheme) {
		_, err := openStore(c, c.To)
		return err
	}
	if err := platform.CheckAccess(c.To, platform.Read|platform.Write|platform.Search); err != nil {
		return fmt.Errorf("backup.to: %s: %v; make this folder, and give it to the node's user", c.To, err)
	}
	return nil
}

// isNotExist says whether an error of a store means that the file doesn't exist.
func isNotExist(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return errors.Is(err, fs.ErrNotExist) || answer.Code == minio.NoSuchKey
}

// folder is a path. If it is empty, names are paths.
type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

func (f folder) list(context.Context) (names []string, err error) {
	files, err := os.ReadDir(string(f))
	for _, file := range files {
		names = append(names, file.Name())
	}
	return names, err
}

func (f folder) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(f.path(name))
}

func (f folder) put(ctx context.Context, name string, content io.Reader) error {
	file, err := os.OpenFile(f.path(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		_ = f.remove(ctx, name)
	}
	return err
}

func (f folder) rename(_ context.Context, from, to string) error {
	return durable.Rename(f.path(from), f.path(to))
}

func (f folder) remove(_ context.Context, name string) error {
	if err := durable.Remove(f.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
