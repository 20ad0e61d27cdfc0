package client

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	// offsetAge is how long ClockOffset uses a measurement before it makes another. While those fail, the last one counts
	// for offsetLife.
	offsetAge  = 30 * time.Second
	offsetLife = time.Hour
	// offsetRetry is the pause after a measurement that has failed, and offsetTimeout its time limit.
	offsetRetry   = time.Second
	offsetTimeout = 2 * time.Second
	// maxClockDrift is how far the wall clock may move against the monotonic one before that counts as a step.
	maxClockDrift = time.Second
)

// clusterClock is what a client knows of the nodes' time.
type clusterClock struct {
	mu         sync.Mutex // guards what follows
	offset     time.Duration
	measuredAt time.Time // zero: never
	triedAt    time.Time
	failure    error         // of the last try
	measuring  chan struct{} // closed when the try that is under way ends; nil: there is none
}

// ClockOffset returns how far the nodes' clock is ahead of this machine's, to within a second. Only a node that is ready
// tells it, because such a node has compared its clock with the others'. The result is cached, so call it whenever you need it.
func (c *Client) ClockOffset(ctx context.Context) (time.Duration, error) {
	offset, measuring, err := c.clock.readOrMeasure(c.measureClockOffset)
	if err == nil || measuring == nil {
		return offset, err
	}

	select {
	case <-measuring:
		offset, _, err = c.clock.readOrMeasure(c.measureClockOffset)
		return offset, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

var errNoOffset = errors.New("no node has told its time")

// readOrMeasure returns the last offset if that is still valid. If a measurement is due, it begins one in the background.
func (k *clusterClock) readOrMeasure(measure func() (time.Duration, error)) (_ time.Duration, measuring <-chan struct{}, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	now := time.Now()
	age, wallAge := now.Sub(k.measuredAt), now.Round(0).Sub(k.measuredAt.Round(0))
	isValid := age < offsetLife && (wallAge-age).Abs() < maxClockDrift
	isDue := !isValid || age >= offsetAge
	mayTry := k.failure == nil || now.Sub(k.triedAt) >= offsetRetry
	if isDue && mayTry && k.measuring == nil {
		k.measuring = make(chan struct{})
		go func() { k.record(measure()) }()
	}

	if !isValid {
		return 0, k.measuring, errors.Join(errNoOffset, k.failure)
	}
	return k.offset, k.measuring, nil
}

func (k *clusterClock) record(offset time.Duration, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.triedAt, k.failure = time.Now(), err
	if err == nil {
		k.offset, k.measuredAt = offset, k.triedAt
	}
	close(k.measuring)
	k.measuring = nil
}

func (c *Client) measureClockOffset() (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), offsetTimeout)
	defer cancel()

	k := call{method: http.MethodGet, path: "/readyz", endsIfBusy: true, lastAnswer: &RawAnswer{}}
	if _, err := c.sendWithFailover(ctx, k); err != nil {
		return 0, err
	}
	date, err := http.ParseTime(k.lastAnswer.Header.Get("Date"))
	if err != nil {
		return 0, errors.New("the answer has no date")
	}

	const halfOfResolution = time.Second / 2
	return time.Until(date.Add(halfOfResolution)), nil
}
