package engine

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

// A vote isn't lost because Raft has kept connections to a process that has ended since.
func TestAnAskedNodeMayHaveBeenStartedAgain(t *testing.T) {
	other := errors.New("refused")
	for _, tc := range []struct {
		closed int // connections
		last   error
		asked  int
	}{{0, nil, 1}, {keptConnections, nil, keptConnections + 1}, {1, other, 2}} {
		asked := 0
		err := retryOnClosedConn(func() error {
			if asked++; asked <= tc.closed {
				return fmt.Errorf("reading the answer: %w", io.EOF)
			}
			return tc.last
		})
		if asked != tc.asked || !errors.Is(err, tc.last) {
			t.Errorf("%+v: asked %d times, %v", tc, asked, err)
		}
	}
}
