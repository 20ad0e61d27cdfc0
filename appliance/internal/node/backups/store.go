package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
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
		return newFolder(address), nil
	}
	return openBucket(c, path, func(t *http.Transport) { setStallTimeout(t, stallTimeout) })
}

// IsOnThisMachine is false for a bucket, and for a path on a network file system. It is true if that can't be found out.
func IsOnThisMachine(ctx context.Context, address string) bool {
	if strings.HasPrefix(address, s3Scheme) {
		return false
	}

	isOnNetwork, _ := newFolder(address).isOnNetwork(ctx)
	return !isOnNetwork
}

// checkTimeout is how long CheckStore waits for a folder. `systemctl reload` waits for that.
const checkTimeout = 3 * time.Second

// CheckStore finds a folder that this user can't write to, and a key for a bucket that can't be read. It doesn't ask the bucket.
// It returns ErrFolderStalled if the folder doesn't answer within a few seconds.
func CheckStore(ctx context.Context, c *config.Backup) error {
	if c.To == "" {
		return nil
	}
	if strings.HasPrefix(c.To, s3Scheme) {
		_, err := openStore(c, c.To)
		return err
	}
	return checkFolder(ctx, c.To, platform.CheckAccess)
}

func checkFolder(ctx context.Context, dir string, checkAccess func(string, uint32) error) error {
	guard := stallGuard{limit: checkTimeout}
	err := guard.run(ctx, func() error { return checkAccess(dir, platform.Read|platform.Write|platform.Search) })
	switch {
	case errors.Is(err, ErrFolderStalled):
		return fmt.Errorf("backup.to: %s is not checked: %w", dir, err)
	case err != nil:
		return fmt.Errorf("backup.to: %s: %v; make this folder, and give it to the node's user", dir, err)
	}
	return nil
}

// isNotExist says whether an error of a store means that the file doesn't exist.
func isNotExist(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return errors.Is(err, fs.ErrNotExist) || answer.Code == minio.NoSuchKey
}
