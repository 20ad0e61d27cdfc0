package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// ErrTransfer says that a file didn't arrive from a bucket. That says nothing about the file.
var ErrTransfer = errors.New("the download has failed, and the backup itself may be intact")

// IsUnreachable reports whether an error comes from the way to a backup, and not from its content.
func IsUnreachable(err error) bool {
	return errors.Is(err, ErrTransfer) || errors.Is(err, ErrFolderStalled)
}

// resumePause is the time between two requests for the rest of a file, unless the first one has brought a part of it.
const resumePause = time.Second

// download reads an object. If the connection breaks, it asks for the rest. Only one goroutine may use it.
type download struct {
	ctx    context.Context
	bucket *bucket
	key    string

	body   io.ReadCloser // nil between two requests
	offset int64
	stamp  fileStamp // from the first answer
}

func (d *download) Read(b []byte) (int, error) {
	var failingSince time.Time
	for {
		n, err := d.readOnce(b)
		if err == nil || err == io.EOF { // net/http wraps an EOF that is a failure
			return n, err
		}
		d.pause()
		if n > 0 {
			return n, nil
		}

		if failingSince.IsZero() {
			failingSince = time.Now()
		} else {
			select {
			case <-time.After(min(resumePause, d.bucket.resumeTimeout)):
			case <-d.ctx.Done():
			}
		}

		// minio-go has repeated the first request already.
		isWorthRepeating := d.offset > 0 && !isRefusal(err) && d.ctx.Err() == nil
		if !isWorthRepeating || time.Since(failingSince) >= d.bucket.resumeTimeout {
			return 0, explainDownloadError(err)
		}
	}
}

func (d *download) readOnce(b []byte) (int, error) {
	if d.offset > 0 && d.offset == d.stamp.size { // no range starts there
		return 0, io.EOF
	}
	if d.body == nil {
		if err := d.requestRest(); err != nil {
			return 0, err
		}
	}

	n, err := d.body.Read(b)
	d.offset += int64(n)
	return n, err
}

func (d *download) requestRest() error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		if err := options.SetRange(d.offset, 0); err != nil {
			return err
		}
	}
	body, info, header, err := minio.Core{Client: d.bucket.client}.GetObject(d.ctx, d.bucket.name, d.key, options)
	if err != nil {
		return err
	}

	switch {
	case d.offset == 0:
		d.stamp = fileStamp{size: info.Size, etag: info.ETag}
	case info.ETag != d.stamp.etag:
		return errors.Join(errors.New("the file was replaced during its download"), body.Close())
	case !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.offset)):
		return errors.Join(errors.New("the service has sent another part of the file"), body.Close())
	}
	d.body = body
	return nil
}

// pause ends the request that is under way, because a service hangs up on a reader that waits. Read goes on from there.
func (d *download) pause() {
	if d.body != nil {
		_ = d.body.Close() // nothing of it is needed
		d.body = nil
	}
}

func (d *download) Close() error {
	d.pause()
	return nil
}

// readStamp downloads nothing.
func (d *download) readStamp() (fileStamp, error) {
	info, err := d.bucket.client.StatObject(d.ctx, d.bucket.name, d.key, minio.StatObjectOptions{})
	if err != nil {
		return fileStamp{}, explainDownloadError(err)
	}
	return fileStamp{size: info.Size, etag: info.ETag}, nil
}

// isRefusal reports whether the service has said no, and would do so again.
func isRefusal(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	isPassing := answer.StatusCode == http.StatusRequestTimeout || answer.StatusCode == http.StatusTooManyRequests
	return answer.StatusCode/100 == 4 && !isPassing
}

func explainDownloadError(err error) error {
	if isRefusal(err) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrTransfer, err)
}
