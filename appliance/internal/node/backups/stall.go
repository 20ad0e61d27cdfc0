package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// ErrFolderStalled says that a file operation has exceeded its time limit, as on a dead NFS mount.
var ErrFolderStalled = errors.New("the folder doesn't answer")

// stallGuard limits the time of file operations. The kernel can't cancel them, so the guard abandons one that hangs,
// and starts no other until it has returned. Otherwise, each try would use up a thread. It is safe for concurrent use.
type stallGuard struct {
	limit        time.Duration
	stuck        atomic.Int32 // operations that have exceeded the limit, and haven't returned
	hasRecovered atomic.Bool  // one of them has returned since takeRecovery
}

// run is callGuarded for an operation without a result.
func (g *stallGuard) run(ctx context.Context, operation func() error) error {
	_, err := callGuarded(ctx, g, func() (struct{}, error) { return struct{}{}, operation() })
	return err
}

// callGuarded runs a file operation until it returns, the limit is over, or ctx ends. The operation may outlive the
// call, so it must not use the caller's buffers. If a result comes too late and is an io.Closer, it is closed.
func callGuarded[T any](ctx context.Context, g *stallGuard, operation func() (T, error)) (T, error) {
	var none T
	if err := g.checkUsable(ctx); err != nil {
		return none, err
	}

	var result T
	var err error
	returned, stalled := g.start(func() { result, err = operation() })
	abandoned := g.await(ctx, returned, stalled)
	if abandoned == nil {
		return result, err
	}

	go func() {
		<-returned
		if closer, is := any(result).(io.Closer); is && err == nil {
			_ = closer.Close()
		}
	}()
	return none, abandoned
}

// closeFile is run for Close, which has to happen even if nobody waits for it.
func (g *stallGuard) closeFile(ctx context.Context, file io.Closer) error {
	var err error
	returned, stalled := g.start(func() { err = file.Close() })
	if unusable := g.checkUsable(ctx); unusable != nil {
		return unusable
	}
	if abandoned := g.await(ctx, returned, stalled); abandoned != nil {
		return abandoned
	}
	return err
}

func (g *stallGuard) checkUsable(ctx context.Context) error {
	if g.stuck.Load() > 0 {
		return g.describeStall()
	}
	return ctx.Err()
}

// start runs an operation in the background. It counts as stuck from the end of the limit until it returns.
func (g *stallGuard) start(operation func()) (returned, stalled chan struct{}) {
	returned, stalled = make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(g.limit, func() {
		g.stuck.Add(1)
		close(stalled)
	})

	go func() {
		defer close(returned)
		operation()
		if !timer.Stop() {
			<-stalled
			g.stuck.Add(-1)
			g.hasRecovered.Store(true)
		}
	}()
	return returned, stalled
}

// await returns nil if the operation has returned, and otherwise the reason to abandon it.
func (g *stallGuard) await(ctx context.Context, returned, stalled <-chan struct{}) error {
	select {
	case <-returned:
		return nil
	case <-stalled:
		return g.describeStall()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *stallGuard) describeStall() error {
	return fmt.Errorf("%w: a file operation has hung for more than %.0f s; check its disk or its file server",
		ErrFolderStalled, g.limit.Seconds())
}

// takeRecovery reports whether a stuck operation has returned since the last call.
func (g *stallGuard) takeRecovery() bool { return g.hasRecovered.Swap(false) }
