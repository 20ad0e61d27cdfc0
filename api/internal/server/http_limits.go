package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// Bounds on what a client may send and hold. Anything longer is refused before it is looked at.
const (
	maxBody           = 64 << 10
	maxHeader         = 16 << 10
	maxPath           = 1024 // bytes, percent-encoded: 128 bytes of account become at most 384
	maxQuery          = 256
	maxSearchQuery    = 8 << 10 // every member of an entry may be asked for, percent-encoded
	maxID             = 64
	maxIdempotencyKey = 128
	maxRequestID      = 64
	maxFieldErrors    = 20 // field errors in one problem; otherwise a small request could get a large answer

	maxStreams           = 256 // streams on one HTTP/2 connection
	maxInFlight          = 1024
	maxWrong             = 100  // see attempt.GuessCounter
	maxAnonymousRequests = 16   // requests of routes that need no certificate
	maxReceiving         = 2048 // requests whose body is still being received
	maxLongPolls         = 6144 // requests of routes that wait, streams among them
	maxSubscribers       = 128  // long polls for one account, or for one tenant if the path names no account
	readHeaderTimeout    = 5 * time.Second
	readTimeout          = 10 * time.Second // for reading a whole request
	writeTimeout         = 30 * time.Second // for computing and writing a whole answer
	idleTimeout          = 2 * time.Minute
	requestTimeout       = 10 * time.Second // for an operation's function
	strangerTimeout      = 20 * time.Second // for a connection on which nobody has shown a key that the cluster knows
	shutdownTimeout      = 15 * time.Second

	maxBackups = 2        // backups that a node makes at once, one for each operator: each keeps a copy of the state
	backupRate = 64 << 10 // bytes that a client has to read in a second

	maxLogStreams      = 64  // streams of the log on one node
	streamBatch        = 256 // entries
	streamPause        = 50 * time.Millisecond
	streamHeartbeat    = 15 * time.Second
	streamWriteTimeout = 10 * time.Second // for writing one batch

	maxConnections = 8192 // connections of clients that the cluster knows
	maxHandshakes  = 8    // handshakes that the module signs at once; it has 16 sessions
	maxStrangers   = 1024 // connections on which nobody has shown a key that the cluster knows

	maxPublicConnections = 256 // connections to the public listener
	maxPublicInFlight    = 64
	publicTimeout        = 10 * time.Second
)

// validatePath refuses paths that ServeMux would answer with a redirect.
func validatePath(r *http.Request) error {
	p, query := r.URL.EscapedPath(), maxQuery
	if p == logEntriesPath || p == "/v1/accounts" {
		query = maxSearchQuery
	}

	if len(p) > maxPath {
		return detailedError{errTooLarge, fmt.Sprintf("the path is longer than %d bytes, percent-encoded", maxPath)}
	}
	if len(r.URL.RawQuery) > query {
		return detailedError{errTooLarge, fmt.Sprintf("the query is longer than %d bytes, percent-encoded", query)}
	}
	if p == "" || p[0] != '/' || strings.Contains(p, "//") || strings.Contains(p, "/./") || strings.Contains(p, "/../") ||
		strings.HasSuffix(p, "/.") || strings.HasSuffix(p, "/..") {
		return errNoRoute
	}
	return nil
}

const accountRule = "must be 1 to 128 bytes of UTF-8 without control characters, percent-encoded in the path, and not . or .."

// validatePathValues checks the variables of a path. Only names that the client chooses get an error that states the rule. A
// malformed id of a credential or node is simply not found.
func validatePathValues(r *http.Request) error {
	if v := r.PathValue("account"); v != "" && !wire.IsAccountName(v) {
		return invalidField("account", accountRule)
	}
	if v := r.PathValue("tenant"); v != "" && !node.ValidName(v) {
		return invalidField("tenant", "must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore")
	}
	// An id can be the front-end's own id of a browser.
	if v := r.PathValue("id"); v != "" && !wire.IsAccountName(v) {
		return invalidField("id", accountRule)
	}
	return nil
}

// validateTexts checks names and device descriptions, given as pairs of field and value. The schema limits characters, but
// package account limits bytes.
func validateTexts(fieldsAndValues ...string) error {
	var wrong fieldErrors
	for i := 0; i < len(fieldsAndValues); i += 2 {
		if v := fieldsAndValues[i+1]; len(v) > account.MaxText || strings.ContainsFunc(v, unicode.IsControl) {
			wrong = append(wrong, wire.FieldError{Field: fieldsAndValues[i], Reason: "must be at most 128 bytes without control characters"})
		}
	}
	if wrong != nil {
		return wrong
	}
	return nil
}

const idRule = "must be 1 to 64 characters from A-Z, a-z, 0-9, dot, hyphen and underscore"

// isValidID checks the id of a credential, a node or a request.
func isValidID(s string) bool {
	const characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_"
	return len(s) > 0 && len(s) <= maxID && strings.Trim(s, characters) == ""
}

// parseIdempotencyKey returns the header Idempotency-Key, which must appear at most once and be visible ASCII. Some
// operations require it: without it, a client that repeats a request after a lost answer would be told that its correct
// code is already used.
func parseIdempotencyKey(h http.Header, required bool) (string, error) {
	values := h["Idempotency-Key"]
	if len(values) == 0 && required {
		return "", invalidField("Idempotency-Key", "is required: send a new one with each request, and the same one to repeat it")
	} else if len(values) == 0 {
		return "", nil
	}

	key := values[0]
	ok := len(values) == 1 && len(key) > 0 && len(key) <= maxIdempotencyKey
	for i := range len(key) {
		ok = ok && key[i] > ' ' && key[i] <= '~'
	}
	if !ok {
		return "", invalidField("Idempotency-Key", "must be one header of 1 to 128 visible ASCII characters")
	}
	return key, nil
}

// CheckPolicySize returns an error if a policy doesn't fit into a request. Its lists can, each within its own limit.
func CheckPolicySize(w *wire.Policy) error {
	body, err := wire.Marshal(w)
	if err != nil || len(body) <= maxBody {
		return err
	}
	return fmt.Errorf("rules: the whole policy can have %d KiB as JSON, and has %d. Merge rules, or name fewer groups and networks",
		maxBody>>10, len(body)>>10+1)
}

// readBody reads the whole body of a request that may have one.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.ContentLength == 0 || r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	if r.ContentLength > maxBody {
		return nil, errTooLarge
	}
	if !isJSONMediaType(r.Header.Get("Content-Type")) {
		return nil, errMediaType
	}

	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err == nil {
		return body, nil
	}

	var tooLarge *http.MaxBytesError
	var timeout net.Error
	switch {
	case errors.As(err, &tooLarge):
		return nil, errTooLarge
	case errors.As(err, &timeout) && timeout.Timeout():
		return nil, errBodyTimeout
	}
	return nil, errMalformed // cut off: nobody reads the answer
}

// isJSONMediaType reports whether a Content-Type is application/json, with any parameters, or is empty.
func isJSONMediaType(t string) bool {
	if t == "" || t == "application/json" {
		return true
	}
	t, _, _ = strings.Cut(t, ";")
	return strings.EqualFold(strings.TrimSpace(t), "application/json")
}
