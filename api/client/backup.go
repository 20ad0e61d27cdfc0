package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
)

// Backup writes a backup. from is the index of its first log entry: 0, or the end of an earlier backup. After an error, what was
// written is not a complete backup.
func (c *Client) Backup(ctx context.Context, from int64, to io.Writer) error {
	return c.downloadFromAnyNode(ctx, "/v1/backup?from="+strconv.FormatInt(from, 10), to)
}

// ScheduledBackup writes what a drill reads: see [wire.BackupQuery.Scheduled].
func (c *Client) ScheduledBackup(ctx context.Context, to io.Writer) error {
	return c.downloadFromAnyNode(ctx, "/v1/backup?scheduled=true", to)
}

func (c *Client) downloadFromAnyNode(ctx context.Context, path string, to io.Writer) error {
	nodes, keyRetry := &c.nodes, c.newKeyRefusalRetry()
	for r := nodes.newFailover(); ; {
		at, addr := r.nextNode()
		err := c.downloadBackup(ctx, addr, path, to)
		failure, again := err.(*attemptError)
		if !again {
			if again, err = keyRetry.renewIfRefused(ctx, err); !again {
				return err
			}
			r = nodes.newFailover()
			continue
		}
		nodes.markFailed(at, failure.retryAfter, time.Now())
		if !r.waitForRetry(ctx, failure.permanent) {
			return exhaustedError(nil, failure.err, ctx.Err())
		}
	}
}

func (c *Client) downloadBackup(ctx context.Context, addr, path string, to io.Writer) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+path, nil)
	if err != nil {
		return err
	}
	answer, err := c.sendWithPresentRoots(addr, r)
	if err != nil {
		return transportError(addr, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(answer.Body, maxEventData))
		return parseProblem(addr, answer, body)
	}
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(to, sum), answer.Body); err != nil {
		return fmt.Errorf("copying the backup from %s: %w", addr, err)
	}
	if answer.Trailer.Get(wire.ContentDigest) != wire.Digest(sum.Sum(nil)) {
		return fmt.Errorf("reading the backup from %s: it arrived incomplete or changed", addr)
	}
	return nil
}
