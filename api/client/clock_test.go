package client

import (
	"crypto/tls"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// datedNode answers /readyz by a clock that is 90 seconds ahead.
type datedNode struct {
	asked  atomic.Int64
	isDown atomic.Bool
}

func (n *datedNode) RoundTrip(*http.Request) (*http.Response, error) {
	n.asked.Add(1)
	if n.isDown.Load() {
		return nil, errors.New("refused")
	}
	header := http.Header{"Date": {time.Now().Add(90 * time.Second).UTC().Format(http.TimeFormat)}}
	return &http.Response{StatusCode: http.StatusNoContent, Header: header, Body: http.NoBody}, nil
}

func TestClockOffsetIsCachedAndOutlastsAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{Nodes: []string{"127.0.0.1:1"}, TLS: &tls.Config{}})
		if err != nil {
			t.Fatal(err)
		}
		node := &datedNode{}
		c.routes["127.0.0.1:1"].http = &http.Client{Transport: node}
		isKnown := func() bool {
			offset, err := c.ClockOffset(t.Context())
			if err == nil && (offset-90*time.Second).Abs() > time.Second {
				t.Errorf("the offset is %v", offset)
			}
			return err == nil
		}

		first, second := isKnown(), isKnown()
		if !first || !second || node.asked.Load() != 1 {
			t.Errorf("two calls have asked %d times", node.asked.Load())
		}

		node.isDown.Store(true)
		if <-time.After(offsetLife / 2); !isKnown() {
			t.Error("a short outage has lost it")
		}
		if <-time.After(offsetLife); isKnown() {
			t.Error("it never expires")
		}

		node.isDown.Store(false)
		if <-time.After(offsetRetry); !isKnown() {
			t.Error("it is unknown after the outage")
		}
	})
}
