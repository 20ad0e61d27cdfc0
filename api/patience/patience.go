// Package patience has the time limits of a sign-in, from a RADIUS gateway down to a node's TPM.
//
// Each layer counts its waits from a request's arrival, and ends them within two thirds of its caller's limit. The last
// third is for the work itself. Otherwise the TPM would compute answers for callers that have left, and their
// repetitions would keep it busy. The package's test checks the sums.
//
// Users aren't meant to import this package.
package patience

import (
	"bytes"
	"strings"
	"time"
)

// The limits of callers.
const (
	// Gateway is how long the manual tells a RADIUS gateway to wait for one server.
	Gateway = 10 * time.Second
	// RADIUS bounds a request at the connector, with the directory and the cluster together.
	RADIUS = 6500 * time.Millisecond
	// Directory is the part of RADIUS that the directory may take.
	Directory = 5 * time.Second

	// Call is a client's default limit for a call, with its tries at all nodes.
	Call = 10 * time.Second
	// Try is its default limit for one node. Released clients have the same, so nodes must not count on more.
	Try = 3 * time.Second
	// Connection is the part of a Try after which a client without a connection turns to the next node.
	Connection = Try / 2
	// SeedTry replaces Try for a request that makes a seed. A slow TPM needs three seconds for one.
	SeedTry = 10 * time.Second
)

// The limits of a node. A wait bounds the time from a request's arrival to its turn at the TPM. A request that finds a
// longer backlog is refused at once.
const (
	Wait    = 2 * time.Second
	Backlog = time.Second
	// GuessBacklog is short, so that suspected guesses take little room.
	GuessBacklog = 250 * time.Millisecond

	HandshakeWait    = time.Second
	HandshakeBacklog = 650 * time.Millisecond

	// SeedWait is also the backlog of such requests, because an import sends several at once.
	SeedWait = 6 * time.Second

	// GuessPause is how long after its arrival a suspected guess is answered. Its wait for the TPM is a part of that.
	GuessPause = 2 * time.Second

	// BegunCheck bounds the check of a code that goes on without its caller. An account can have 25 credentials.
	BegunCheck = 45 * time.Second
)

// MakesSeed reports whether a request enrols a device or an authenticator, which several operations can do. Clients and
// nodes both ask this function, so they agree on the time that the request has.
func MakesSeed(path string, body []byte) bool {
	hasField := func(name string) bool { return bytes.Contains(body, []byte(name)) }
	return strings.HasPrefix(path, "/v1/accounts/") && (hasField(`"public_key"`) || hasField(`"authenticator"`))
}
