package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/tests/rig"
	"strongroom.internal/tests/s3test"
)

// quirk answers a request in the place of the S3 server, or returns false.
type quirk func(w http.ResponseWriter, r *http.Request) bool

// serveBucket starts an S3 server on loopback, with the bucket "backups". It checks the signatures of requests.
func serveBucket(t *testing.T, q quirk) *config.Backup { return serveS3(t, s3test.NewFake(), q) }

func serveS3(t *testing.T, service *s3test.Fake, q quirk) *config.Backup {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if q == nil || !q(w, r) {
			service.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return configureBucket(t, server.URL, s3test.KeyID+":"+s3test.Secret)
}

func configureBucket(t *testing.T, endpoint, key string) *config.Backup {
	c := config.Defaults().Backup
	c.To, c.Endpoint, c.Region = "s3://"+s3test.Bucket, endpoint, "eu-central-1"
	c.KeyFile = filepath.Join(t.TempDir(), "key")
	rig.Check(t, os.WriteFile(c.KeyFile, []byte(key), 0o600))
	return &c
}

// bucketWith has a client that reaches only the test's server, without TLS, whatever the endpoint is.
func bucketWith(t *testing.T, endpoint string, patience time.Duration, q quirk) *bucket {
	c := serveBucket(t, q)
	server := strings.TrimPrefix(c.Endpoint, "http://")
	c.Endpoint = cmp.Or(endpoint, c.Endpoint)
	b, err := openBucket(c, "backups", maxTries, func(tr *http.Transport) {
		tr.DialContext = func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", server) }
		setStallTimeout(tr, patience)
		tr.Proxy, tr.DialTLSContext = nil, tr.DialContext
	})
	if err != nil {
		t.Fatal(err)
	}
	b.resumeTimeout = patience
	return b
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code, message string) bool {
	_, _ = io.Copy(io.Discard, r.Body)
	s3test.Refuse(w, status, code, message)
	return true
}

func isPart(r *http.Request) bool {
	return r.Method == http.MethodPut && r.URL.Query().Has("partNumber")
}

// nameOfDay is the name of node n1's backup on a day in July 2026.
func nameOfDay(day int) scheduledName {
	return scheduledName{made: time.Date(2026, 7, day, 0, 0, 0, 0, time.UTC), maker: "n1"}
}

func putText(ctx context.Context, in store, text string) error {
	_, err := in.put(ctx, nameOfDay(1), strings.NewReader(text))
	return err
}

// uploads counts those that were begun, and neither completed nor aborted.
type uploads struct{ atomic.Int32 }

func (u *uploads) count(r *http.Request) {
	if q := r.URL.Query(); r.Method == http.MethodPost && q.Has("uploads") {
		u.Add(1)
	} else if (r.Method == http.MethodPost || r.Method == http.MethodDelete) && q.Has("uploadId") {
		u.Add(-1)
	}
}

// AWS refuses content without a checksum if the bucket has a default retention: github.com/s3tools/s3cmd/issues/1436.
func TestBucketWithObjectLock(t *testing.T) {
	b := bucketWith(t, "", time.Minute, func(w http.ResponseWriter, r *http.Request) bool {
		for name := range r.Header {
			if name == "Content-Md5" || strings.HasPrefix(name, "X-Amz-Checksum-") {
				return false
			}
		}
		return r.Method == http.MethodPut && refuse(w, r, http.StatusBadRequest, "InvalidRequest",
			"Content-MD5 OR x-amz-checksum- HTTP header is required for Put Part requests with Object Lock parameters")
	})
	if err := putText(t.Context(), b, "content"); err != nil {
		t.Error(err)
	}
}

func TestBucketRemovesOnlyThisNodesUnfinishedUploads(t *testing.T) {
	b := bucketWith(t, "", time.Minute, nil)
	others := []string{".n2.part", scheduledName{maker: "a-n1"}.String(), scheduledName{maker: "n2"}.String()}
	for _, name := range append([]string{".n1.part", nameOfDay(2).String()}, others...) {
		_, err := minio.Core{Client: b.client}.NewMultipartUpload(t.Context(), b.name, name, minio.PutObjectOptions{})
		rig.Check(t, err)
	}

	rig.Check(t, putText(t.Context(), b, "content"))

	var left []string
	for upload := range b.client.ListIncompleteUploads(t.Context(), b.name, "", false) {
		rig.Check(t, upload.Err)
		left = append(left, upload.Key)
	}
	if slices.Sort(left); !slices.Equal(left, others) {
		t.Errorf("%q are left; want %q", left, others)
	}
}

// minio-go knows Google by the name of the host. It then uploads in one request, and refuses to compute a checksum.
func TestBucketAtGoogleTakesAStream(t *testing.T) {
	var sent atomic.Int64
	b := bucketWith(t, "https://storage.googleapis.com", time.Minute, func(_ http.ResponseWriter, r *http.Request) bool {
		n, _ := io.Copy(io.Discard, r.Body)
		sent.Add(n)
		return true
	})
	if err := b.upload(t.Context(), "a", strings.NewReader("content")); err != nil || sent.Load() == 0 {
		t.Errorf("%d bytes were sent, %v", sent.Load(), err)
	}
}

func TestBucketKeepsNoUploadOfANodeThatStops(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var left uploads
	b := bucketWith(t, "", time.Minute, func(w http.ResponseWriter, r *http.Request) bool {
		if left.count(r); isPart(r) {
			stop()
			return refuse(w, r, http.StatusServiceUnavailable, "SlowDown", "later")
		}
		return false
	})
	if err := putText(ctx, b, "content"); err == nil || left.Load() != 0 {
		t.Errorf("%d uploads are left: %v", left.Load(), err)
	}
}

func TestStampInABucketChangesWithTheContent(t *testing.T) {
	b := bucketWith(t, "", time.Minute, nil)

	var before fileStamp
	for _, content := range []string{"content", "damaged"} {
		errPut := b.upload(t.Context(), "a", strings.NewReader(content))
		stamp, errFirst := readStamp(t.Context(), b, "a")
		again, errAgain := readStamp(t.Context(), b, "a")
		if err := errors.Join(errPut, errFirst, errAgain); err != nil || stamp == before || again != stamp {
			t.Errorf("with %q, the stamp %v becomes %v, and then %v: %v", content, before, stamp, again, err)
		}
		before = stamp
	}
}

func TestBucketThatStalls(t *testing.T) {
	ended := make(chan struct{})
	defer close(ended)
	b := bucketWith(t, "", 50*time.Millisecond, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case isPart(r): // reads none of it
		case r.Header.Get("Range") != "":
			w.Header().Set("Content-Length", "900")
			w.Header().Set("Content-Range", "bytes 100-999/1000")
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.WriteHeader(http.StatusPartialContent)
			w.(http.Flusher).Flush()
		case r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/a"):
			w.Header().Set("Content-Length", "1000")
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			_, _ = w.Write(make([]byte, 100))
			w.(http.Flusher).Flush()
		default:
			return false
		}
		<-ended
		return true
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	b.resumeTimeout = time.Millisecond
	f, err := b.open(ctx, "a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := io.ReadAll(f); !errors.Is(err, errStalled) {
		t.Errorf("a download ends with %v", err)
	}
	more := bytes.NewReader(make([]byte, 8<<20)) // than the kernel takes
	if err := b.upload(ctx, "b", more); !errors.Is(err, errStalled) {
		t.Errorf("an upload ends with %v", err)
	}
}

func TestAWriteNamesTheStallThatAReadHasFound(t *testing.T) {
	ours, theirs := net.Pipe()
	defer theirs.Close()
	c := &stallTimeoutConn{Conn: ours, timeout: time.Millisecond}
	_, errRead := c.Read(make([]byte, 1))
	_ = c.Close() // as net/http does
	if _, err := c.Write([]byte("x")); !errors.Is(errRead, errStalled) || !errors.Is(err, errStalled) {
		t.Errorf("the read ends with %v, and the write with %v", errRead, err)
	}
}
