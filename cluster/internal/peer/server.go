package peer

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
)

const (
	// maxBundle bounds the files of the key-usage log, in bytes.
	maxBundle = tiles.BundleSize * (2 + audit.MaxEntry)
	// maxBudget bounds the requests of one node that are under way, with their answers, in bytes: it may not read these.
	maxBudget = 2 * maxBundle
	// otherAnswer is how much an answer counts that is no file.
	otherAnswer = 16 << 10
)

// serveRequests answers another node's requests until the connection ends. All connections of that node have one budget, of
// maxBudget. handle answers one request: with what follows the status, or an error.
func serveRequests(
	c net.Conn, timeout time.Duration, budget *semaphore.Weighted,
	handle func(ctx context.Context, kind byte, payload []byte) ([]byte, error),
) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	slots := make(chan struct{}, maxAtOnce)
	var wmu sync.Mutex // held while an answer is written
	r := bufio.NewReaderSize(c, forwardRead)
	for {
		id, kind, payload, err := readFrame(r, maxRequest)
		if err != nil {
			return
		}
		slots <- struct{}{}
		takes := int64(len(payload) + otherAnswer)
		if kind == KindLogFile {
			takes = maxBundle
		}
		if budget.Acquire(ctx, takes) != nil {
			return
		}
		running.Go(func() {
			defer func() { <-slots }()
			defer func() { budget.Release(takes) }()
			body, err := handle(ctx, kind, payload)
			if err != nil {
				body = []byte(err.Error())
			}
			if rest := takes - int64(len(body)); kind == KindLogFile && rest > 0 {
				budget.Release(rest)
				takes -= rest
			}
			wmu.Lock()
			defer wmu.Unlock()
			c.SetWriteDeadline(time.Now().Add(timeout))
			if _, err := c.Write(appendFrame(nil, id, kind, []byte{StatusOf(err)}, body)); err != nil {
				c.Close()
			}
		})
	}
}
