package backups

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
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
	// resumeTimeout is how long a download tries to get more of a file.
	resumeTimeout time.Duration
}

const (
	// partSize is kept in memory.
	partSize = 64 << 20
	// maxObjectSize is what fits into the 10,000 parts of an upload.
	maxObjectSize = 10_000*partSize - 1
	// stallTimeout is how long a connection may move no byte, and how long an operation in a folder may take.
	stallTimeout = time.Minute
	// maxTries is how often a request of a backup or a restore is sent.
	maxTries = 4
	// abortTimeout bounds the removal of a failed upload, for which a node that stops has to wait.
	abortTimeout = 5 * time.Second
)

// openBucket takes BUCKET/PREFIX. The key comes only from its file: no metadata service is asked for one.
// A request is sent up to tries times.
func openBucket(c *config.Backup, path string, tries int, tune func(*http.Transport)) (*bucket, error) {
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

	options := &minio.Options{
		Creds: credentials.NewStaticV4(id, secret, ""), Secure: secure, Region: c.Region,
		Transport: newProxyTransport(transport), MaxRetries: tries,
	}
	if isOrdinaryAmazonEndpoint(*endpoint) {
		options.BucketLookup = minio.BucketLookupPath
		options.Transport = &amazonTransport{next: options.Transport, endpoint: *endpoint, keyID: id, secret: secret}
	}
	client, err := minio.New(endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("backup.endpoint: %w", err)
	}
	client.SetS3EnableDualstack(false)

	name, prefix, _ := strings.Cut(path, "/")
	if prefix != "" {
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	return &bucket{client: client, name: name, prefix: prefix, resumeTimeout: stallTimeout}, nil
}

func (b *bucket) list(ctx context.Context) (names []string, err error) {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return nil, explainBucketError(o.Err)
		}
		names = append(names, strings.TrimPrefix(o.Key, b.prefix))
	}
	return names, ctx.Err() // minio-go ends a cancelled listing without an error
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	return &download{ctx: ctx, bucket: b, key: b.prefix + name}, nil
}

// put needs no temporary name, which a lock would refuse to delete: an object appears only when its upload is complete,
// and the service compares each part with its checksum, unless it is Google's. Reading it back finds what is lost all the same.
func (b *bucket) put(ctx context.Context, name scheduledName, content io.Reader) (fileStamp, error) {
	b.removeLeftovers(ctx, name)

	sum := sha256.New()
	if err := b.upload(ctx, name.String(), io.TeeReader(content, sum)); err != nil {
		return fileStamp{}, explainBucketError(err)
	}

	stamp, err := readBack(ctx, b, name.String(), sum.Sum(nil))
	if err != nil {
		_ = b.remove(ctx, name.String()) // if it stays, each node verifies it before it counts
	}
	return stamp, explainBucketError(err)
}

func (b *bucket) upload(ctx context.Context, name string, content io.Reader) error {
	// minio-go would complete the upload of a longer content after its last part.
	limited := http.MaxBytesReader(nil, io.NopCloser(content), maxObjectSize)
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, limited, -1, minio.PutObjectOptions{
		PartSize: partSize,
		// AWS needs the checksum for Object Lock. To Google, minio-go sends one stream, and refuses the option.
		SendContentMd5: !s3utils.IsGoogleEndpoint(*b.client.EndpointURL()),
		// The signature covers that checksum. Signed chunks would keep amazonTransport from signing again.
		DisableContentSha256: true,
	})

	if err != nil && ctx.Err() != nil { // otherwise minio-go has done it
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.client.RemoveIncompleteUpload(ctx, b.name, b.prefix+name)
	}
	return err
}

// removeLeftovers removes the unfinished uploads of a node that was killed, and its temporary object from an earlier
// release. They cost money. If a lock or a missing right prevents that, a backup is still better than none.
func (b *bucket) removeLeftovers(ctx context.Context, next scheduledName) {
	// With versioning, deleting an object that doesn't exist would add a delete marker each time.
	if _, err := readStamp(ctx, b, next.partName()); err == nil {
		_ = b.remove(ctx, next.partName())
	}

	core := minio.Core{Client: b.client}
	for upload := range b.client.ListIncompleteUploads(ctx, b.name, b.prefix, false) {
		name := strings.TrimPrefix(upload.Key, b.prefix)
		if name == next.partName() || next.hasSameMaker(name) {
			_ = core.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
		}
	}
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return explainBucketError(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// isLocked reports whether Google's or Cloudflare's bucket lock has refused, because an object is too young. The Object
// Lock of AWS and MinIO refuses nothing that a node does: it keeps the object as a noncurrent version.
func isLocked(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return strings.EqualFold(answer.Code, "RetentionPolicyNotMet") || answer.Code == "ObjectLockedByBucketPolicy"
}

// bucketFixes says what to do about the error codes of S3 services.
var bucketFixes = map[string]string{
	minio.AccessDenied:                 `check the key's rights under "Buckets" in backup.md`,
	minio.InvalidAccessKeyID:           "check backup.key_file",
	minio.SignatureDoesNotMatch:        "check backup.key_file",
	minio.NoSuchBucket:                 "create the bucket, or correct backup.to",
	minio.AuthorizationHeaderMalformed: "check backup.region",
	"PermanentRedirect":                "check backup.region and backup.endpoint",
}

// explainBucketError says that an error is the S3 service's answer, if it is, and adds the fix if one is known.
func explainBucketError(err error) error {
	if _, isOfCertificate := errors.AsType[x509.UnknownAuthorityError](err); isOfCertificate {
		return fmt.Errorf("%w; for a private CA, set SSL_CERT_FILE", err)
	}

	answer, isAnswer := errors.AsType[minio.ErrorResponse](err)
	switch fix := bucketFixes[answer.Code]; {
	case !isAnswer || answer.StatusCode == 0:
		return err
	case fix == "":
		return fmt.Errorf("%w (the S3 service answers %s)", err, answer.Code)
	default:
		return fmt.Errorf("%w (the S3 service answers %s; %s)", err, answer.Code, fix)
	}
}
