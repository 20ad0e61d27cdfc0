package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"strongroom.internal/appliance/internal/base/config"
)

// bucket is a part of an S3 bucket: the names with a prefix.
type bucket struct {
	client       *minio.Client
	name, prefix string
}

const (
	// partSize is kept in memory. There are at most 10,000 parts, so a backup can have 640 GB.
	partSize = 64 << 20
	// maxSingleCopySize is the size of the largest object that AWS copies in one request.
	maxSingleCopySize = 5 << 30
	// stallTimeout is how long a connection may move no byte, and how long an operation in a folder may take.
	// A request is sent up to maxTries times.
	stallTimeout = time.Minute
	maxTries     = 4
	// abortTimeout bounds the removal of a failed upload, for which a node that stops has to wait.
	abortTimeout = 5 * time.Second
)

// openBucket takes BUCKET/PREFIX. The key comes only from its file: no metadata service is asked for one.
func openBucket(c *config.Backup, path string, tune func(*http.Transport)) (*bucket, error) {
	key, err := config.ReadSecret(c.KeyFile, "ACCESS-KEY-ID:SECRET-ACCESS-KEY", 3, 1024)
	if err != nil {
		return nil, fmt.Errorf("backup.key_file: %w", err)
	}
	defer key.Destroy()
	id, secret, _ := strings.Cut(string(key.Reveal()), ":")
	endpoint, err := url.Parse(c.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("backup.endpoint: %w", err)
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	tune(transport)
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.NewStaticV4(id, secret, ""), Secure: secure, Region: c.Region, Transport: transport, MaxRetries: maxTries,
	})
	if err != nil {
		return nil, fmt.Errorf("backup.endpoint: %w", err)
	}
	name, prefix, _ := strings.Cut(path, "/")
	if prefix != "" {
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	return &bucket{client, name, prefix}, nil
}

func (b *bucket) list(ctx context.Context) (names []string, err error) {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return nil, o.Err
		}
		names = append(names, strings.TrimPrefix(o.Key, b.prefix))
	}
	return names, nil
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	return b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
}

func (b *bucket) put(ctx context.Context, name string, content io.Reader) error {
	// A process that was killed has left its parts. Without the right to remove them, a backup is still better than none.
	_ = b.abortUploads(ctx, name)
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, content, -1, minio.PutObjectOptions{
		// AWS needs the checksum for Object Lock. To Google, minio-go sends one stream, and refuses the option.
		PartSize: partSize, SendContentMd5: !s3utils.IsGoogleEndpoint(*b.client.EndpointURL()),
	})
	if err != nil && ctx.Err() != nil { // otherwise minio-go has done it
		_ = b.abortUploads(ctx, name)
	}
	return err
}

// abortUploads removes the parts of unfinished uploads, also when ctx has ended. Nobody sees them, and they cost money.
func (b *bucket) abortUploads(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	if err := b.client.RemoveIncompleteUpload(ctx, b.name, b.prefix+name); err != nil {
		return fmt.Errorf("removing the parts of %s (see \"Buckets\" in backup.md): %w", name, err)
	}
	return nil
}

func (b *bucket) rename(ctx context.Context, from, to string) error {
	if err := b.copy(ctx, from, to); err != nil {
		return fmt.Errorf("copying %s to %s: %w", from, to, err)
	}
	return b.remove(ctx, from)
}

// copy takes one request if it can. AWS copies large objects only in parts, and Google never does.
func (b *bucket) copy(ctx context.Context, from, to string) error {
	source := minio.CopySrcOptions{Bucket: b.name, Object: b.prefix + from}
	target := minio.CopyDestOptions{Bucket: b.name, Object: b.prefix + to}
	info, err := b.client.StatObject(ctx, b.name, source.Object, minio.StatObjectOptions{})
	if err != nil {
		return err
	}
	var inParts error
	if info.Size > maxSingleCopySize {
		if _, inParts = b.client.ComposeObject(ctx, target, source); inParts == nil {
			return nil
		}
		inParts = errors.Join(inParts, b.abortUploads(ctx, to))
	}
	if _, err := b.client.CopyObject(ctx, target, source); err != nil {
		return errors.Join(inParts, err)
	}
	return nil
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
}

// setStallTimeout makes the connections of a transport fail when no byte moves in either direction. A deadline for a whole request
// would end the transfer of a large backup too.
func setStallTimeout(t *http.Transport, patience time.Duration) {
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &stallTimeoutConn{Conn: c, timeout: patience}, nil
	}
}

var errStalled = errors.New("the transfer has stalled; check the network and the service")

type stallTimeoutConn struct {
	net.Conn
	timeout time.Duration
	// stalled explains later errors too: if a read runs out of time first, net/http closes the connection under the write.
	stalled atomic.Bool
}

func (c *stallTimeoutConn) Read(b []byte) (int, error) { return c.transferWithDeadline(c.Conn.Read, b) }

func (c *stallTimeoutConn) Write(b []byte) (int, error) {
	return c.transferWithDeadline(c.Conn.Write, b)
}

func (c *stallTimeoutConn) transferWithDeadline(transfer func([]byte) (int, error), b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // fails only if the transfer does
	n, err := transfer(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.stalled.Store(true)
	}
	if err != nil && c.stalled.Load() {
		err = fmt.Errorf("no data for %v: %w", c.timeout, errStalled)
	}
	return n, err
}
