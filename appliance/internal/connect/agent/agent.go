// Package agent passes a front-end's plain HTTP on to the cluster. Each answer is a node's, byte for byte, or a problem.
// The exception is a sign-in with a passkey, whose challenge and receipt it checks for the front-end. It remembers
// nothing about users, and logs no name and no body.
package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/httpserver"
)

// Handler forwards API requests to the cluster with the front-end's key.
// It doesn't authenticate callers, so wrap it in RequireToken on a TCP port.
type Handler struct {
	cluster  *client.Client
	passkeys *client.Passkeys
	health   http.Handler
}

// NewHandler returns the agent of a client. health answers /livez and /readyz.
func NewHandler(cluster *client.Client, health http.Handler) *Handler {
	return &Handler{cluster: cluster, passkeys: &client.Passkeys{Client: cluster}, health: health}
}

const idempotencyKey = "Idempotency-Key"

// maxForwardedHeader bounds the address and the forwarded headers, in bytes. A node hangs up on much larger ones, which would look
// like its failure.
const maxForwardedHeader = 4 << 10

var (
	forwardedHeaders = []string{
		"Content-Type", idempotencyKey, "Step-Up", "Service", "Access-Rules", "Last-Event-Id",
		"Password-Verified", "Person-Address", "Person-Browser", wire.SourceHeader,
		wire.WithoutOwnerHeader, wire.EvenIfSuspendedHeader, wire.KnownAccountsOnlyHeader, wire.BareChallengeHeader,
	}
	accountMethods = []string{http.MethodGet, http.MethodPut, http.MethodPost, http.MethodPatch, http.MethodDelete}
	readablePaths  = []string{
		"/v1/accounts", "/v1/eligibility", "/v1/notices", "/docs", "/openapi.json", "/openapi-front-end.json",
	}
)

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header, size := selectHeaders(r.Header)
	route := r.URL.EscapedPath()
	isStream := route == "/v1/notices"
	switch {
	case route == "/livez" || route == "/readyz":
		h.health.ServeHTTP(w, r)
	case !isForFrontEnds(r.Method, route):
		writeProblem(w, noRoute)
	case size+len(r.RequestURI) > maxForwardedHeader:
		writeProblem(w, headerTooLarge)
	case (isStream || r.Method == http.MethodGet && r.URL.Query().Has("wait")) && !httpserver.Park(w, r):
		writeProblem(w, tooManyWaiting)
	case isStream:
		h.forwardNotices(w, r)
	default:
		h.forwardRequest(w, r, header)
	}
}

// isForFrontEnds reports whether the agent forwards a request.
// It excludes everything else that the key may do, such as renewing itself.
func isForFrontEnds(method, route string) bool {
	if strings.HasPrefix(route, "/v1/accounts/") {
		return path.Clean(route) == route && slices.Contains(accountMethods, method)
	}
	return method == http.MethodGet && slices.Contains(readablePaths, route)
}

func selectHeaders(all http.Header) (selected http.Header, size int) {
	selected = http.Header{}
	for _, name := range forwardedHeaders {
		for _, value := range all[name] {
			selected[name] = append(selected[name], value)
			size += len(name) + len(value)
		}
	}
	return selected, size
}

func (h *Handler) forwardRequest(w http.ResponseWriter, r *http.Request, header http.Header) {
	ctx := r.Context()
	if r.Method != http.MethodGet {
		if header[idempotencyKey] == nil {
			header.Set(idempotencyKey, rand.Text())
		}
		w.Header()[idempotencyKey] = header[idempotencyKey]
		ctx = context.WithoutCancel(ctx) // a caller that only closes its sending side still waits for the answer
	}

	body, _ := io.ReadAll(r.Body) // httpserver has it in memory
	request := client.RawRequest{Method: r.Method, URL: r.URL, Header: header, Body: body}
	check := h.prepareCheck(&request)
	removeChallenges(&request)

	answer, err := h.cluster.Forward(ctx, request)
	switch {
	case errors.Is(err, client.ErrUnavailable):
		writeProblem(w, unavailable(err))
		return
	case err != nil:
		writeProblem(w, unknownOutcome(err))
		return
	}

	if check != nil {
		if err := applyCheck(ctx, check, answer); err != nil {
			writeProblem(w, unproven(err))
			return
		}
	}

	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.Status)
	_, _ = w.Write(answer.Body) // if the caller has gone, nobody is left to tell
}
