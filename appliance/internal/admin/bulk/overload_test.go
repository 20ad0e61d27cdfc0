package bulk

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/api/client"
)

func TestImportWaitsOutOverload(t *testing.T) {
	refused := fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnavailable)
	cutOff := fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnknownOutcome)
	for name, c := range map[string]struct {
		first, later, last error // the last one comes after an hour
		want               error
		ends               time.Duration
	}{
		"an hour of refusals": {refused, refused, nil, nil, time.Hour},
		"an outage":           {refused, client.ErrUnavailable, nil, client.ErrUnavailable, overloadPause},
		"an answer after a request that was cut off": {cutOff, nil, nil, nil, overloadPause},
		"an outage after that":                       {cutOff, client.ErrUnavailable, nil, client.ErrUnknownOutcome, overloadPause},
		"refusals until the cluster forgets it":      {cutOff, refused, nil, client.ErrUnknownOutcome, resendWithin},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				im, began := &Import{Timeout: time.Second}, time.Now()
				err := im.sendDespiteOverload(t.Context(), "key", func(context.Context) error {
					switch waited := time.Since(began); {
					case waited == 0:
						return c.first
					case !im.IsWaiting():
						t.Error("the progress doesn't show the wait")
					case waited >= time.Hour:
						return c.last
					}
					return c.later
				})

				if !errors.Is(err, c.want) || time.Since(began) != c.ends || im.IsWaiting() {
					t.Errorf("%v after %v, want %v after %v", err, time.Since(began), c.want, c.ends)
				}
			})
		})
	}
}

func TestInterruptionEndsTheWaitForBusyTPMs(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	err := (&Import{Timeout: time.Second}).sendDespiteOverload(ctx, "key", func(context.Context) error {
		interrupt()
		return client.ErrOverloaded
	})
	if !errors.Is(err, client.ErrOverloaded) {
		t.Errorf("got %v", err)
	}
}
