package server

import (
	"context"
	"net"
	"net/http"

	"golang.org/x/net/netutil"
)

// publicOperations are all that the public listener serves. It is for mirrors, monitors and witnesses, without a
// certificate and in clear: signatures protect the log. A tree is at /log/{tree}, so that its origin is its address
// without the scheme if the trust domain is the name of the host.
var publicOperations = []operation{
	newOperation("GET /log", anybody, "", "", "", (*API).getLog),
	newRawOperation("GET /log/{tree}/checkpoint", anybody, "", "", "", "", (*API).serveCheckpoint),
	newRawOperation("GET /log/{tree}/tile/{path...}", anybody, "", "", "", "", (*API).serveTile),
}

// Public is the handler of the public listener. It allows all origins (CORS), so that a page in a browser can verify
// the log.
func (a *API) Public() http.Handler {
	mux := http.NewServeMux()
	for i := range publicOperations {
		mux.Handle(publicOperations[i].pattern, a.operationHandler(&publicOperations[i], (*API).guardAndServePublic))
	}

	mux.HandleFunc("GET /log/{tree}/tile", a.serveNotFound)
	mux.HandleFunc("OPTIONS /log", serveCORSPreflight)
	mux.HandleFunc("OPTIONS /log/", serveCORSPreflight)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			a.respondWithProblem(w, r, errMethod)
			return
		}
		a.respondWithProblem(w, r, errNoRoute)
	})

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Access-Control-Allow-Origin", "*")
		h.Set("Access-Control-Expose-Headers", "ETag, Content-Range, Retry-After, X-Request-Id")
		a.serveAndRecord(mux, w, r)
	})
}

// guardAndServePublic checks for overload, sets a deadline, and runs a public operation.
func (a *API) guardAndServePublic(o *operation, w http.ResponseWriter, r *http.Request) error {
	defer a.publicInFlight.Add(-1)
	if a.publicInFlight.Add(1) > maxPublicInFlight {
		return errOverloaded
	}
	ctx, cancel := context.WithTimeout(r.Context(), publicTimeout)
	defer cancel()
	return o.serve(a, w, r.WithContext(ctx))
}

// serveCORSPreflight answers browsers that ask before they send a Range or an If-None-Match.
func serveCORSPreflight(w http.ResponseWriter, _ *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", "GET, HEAD")
	h.Set("Access-Control-Allow-Headers", "Range, If-None-Match")
	h.Set("Access-Control-Max-Age", "86400")
	w.WriteHeader(http.StatusNoContent)
}

// LimitListener returns a listener that accepts at most n connections at a time, so that unauthenticated clients can't
// use up the node's resources.
func LimitListener(l net.Listener, n int) net.Listener {
	return netutil.LimitListener(l, n)
}
