package directory

import (
	"fmt"
	"time"
)

// timing has the times that a probe has measured.
type timing struct {
	connect time.Duration // TCP and TLS
	bind    time.Duration // as bind_dn
	search  time.Duration
}

// workload counts the operations of a question on a new connection. A slow server has no kept connections to offer,
// because they miss probeTimeout.
type workload struct{ binds, searches int }

var (
	// cheapestLookup binds as bind_dn, and finds the user.
	cheapestLookup = workload{binds: 1, searches: 1}
	// cheapestPasswordSignIn also binds as the user, and then as bind_dn again.
	cheapestPasswordSignIn = workload{binds: 3, searches: 1}
	// typicalPasswordSignIn also checks that the account's name is unique, and reads groups or pwdLastSet.
	typicalPasswordSignIn = workload{binds: 3, searches: 3}
)

// estimate returns how long a question would take.
func (t timing) estimate(w workload) time.Duration {
	return t.connect + time.Duration(w.binds)*t.bind + time.Duration(w.searches)*t.search
}

// isSlow reports whether a typical password sign-in would time out.
func (t timing) isSlow() bool { return t.estimate(typicalPasswordSignIn) > serverTimeout }

func fasterOf(a, b timing) timing {
	if a.estimate(typicalPasswordSignIn) < b.estimate(typicalPasswordSignIn) {
		return a
	}
	return b
}

// checkFits returns an error with the measured times if a sign-in would time out.
func (t timing) checkFits(signIn workload) error {
	needed := t.estimate(signIn)
	if needed <= serverTimeout {
		return nil
	}

	return fmt.Errorf("too slow: connecting takes %.2f s, a bind %.2f s and a search %.2f s, "+
		"so a sign-in needs about %.1f s, and the limit is %.0f s. Check the server's load, and the network to it",
		t.connect.Seconds(), t.bind.Seconds(), t.search.Seconds(), needed.Seconds(), serverTimeout.Seconds())
}
