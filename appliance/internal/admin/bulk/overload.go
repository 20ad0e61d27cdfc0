package bulk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/client"
)

// overloadPause is the time between two requests for a row while the nodes' TPMs are busy.
const overloadPause = time.Second

// IsWaiting reports whether rows wait for busy TPMs. It may be called while Run is under way.
func (im *Import) IsWaiting() bool { return im.waiting.Load() > 0 }

// sendDespiteOverload repeats a request for as long as the nodes' TPMs are busy, because sign-ins go before an import.
// All repetitions have the key. It ends with ctx, and before the cluster forgets a request that it may have done.
func (im *Import) sendDespiteOverload(ctx context.Context, key string, send func(context.Context) error) error {
	var unknown error // the first failure after which the request may have been done
	var unknownSince time.Time
	for isFirst := true; ; isFirst = false {
		request, cancel := im.newRequestContext(ctx, key)
		sentAt := im.now()
		err := send(request)
		cancel()

		isOverload := errors.Is(err, client.ErrOverloaded)
		if unknown == nil && errors.Is(err, client.ErrUnknownOutcome) {
			unknown, unknownSince = err, sentAt
		}
		if unknown != nil && errors.Is(err, client.ErrUnavailable) { // that says nothing about the earlier request
			err = fmt.Errorf("%w; later: %w", unknown, err)
		}

		isRemembered := unknown == nil || im.now().Sub(unknownSince) < resendWithin
		if !isOverload || !isRemembered {
			return err
		}
		if isFirst {
			im.waiting.Add(1)
			defer im.waiting.Add(-1)
		}

		select {
		case <-time.After(overloadPause):
		case <-ctx.Done():
			return err
		}
	}
}
