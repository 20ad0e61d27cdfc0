package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"

	"strongroom.internal/cluster/node"
)

// exchange holds the state of one HTTP request and its outcome, for logs and metrics.
type exchange struct {
	requestID      string
	arrived        time.Time
	header         http.Header // of the answer
	operation      *operation  // nil while none matched
	caller         node.Caller
	identified     bool // caller is set
	idempotencyKey string
	body           []byte
	outcome        string // of an attempt
	problem        string // name of the problem that was answered
	err            error  // its cause
	status         int
	hadEffect      bool   // a command has done something
	releaseQuota   func() // gives the request's slot back; nil: it has none

	work *node.Work // its place in the TPM's queue; nil for other modules
}

// releaseSlot gives the request's slot in its quota back, if it has one.
func (e *exchange) releaseSlot() {
	if e.releaseQuota != nil {
		e.releaseQuota()
		e.releaseQuota = nil
	}
}

type exchangeKey struct{}

func (e *exchange) route() string {
	if e.operation == nil {
		return ""
	}
	return e.operation.pattern
}

func exchangeFromContext(ctx context.Context) *exchange {
	e, _ := ctx.Value(exchangeKey{}).(*exchange)
	return e
}

type statusRecorder struct {
	http.ResponseWriter
	e *exchange
}

func (w *statusRecorder) WriteHeader(status int) {
	w.e.status = cmp.Or(w.e.status, status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusRecorder) Write(b []byte) (int, error) {
	w.e.status = cmp.Or(w.e.status, http.StatusOK)
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// ServeHTTP is the way in for every request of the API.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.serveAndRecord(a.mux, w, r) }

// serveAndRecord gives a request an id, routes it, and records what became of it.
func (a *API) serveAndRecord(mux *http.ServeMux, rw http.ResponseWriter, r *http.Request) {
	e := &exchange{requestID: requestIDOrRandom(r.Header), arrived: time.Now(), header: rw.Header()}
	w := &statusRecorder{ResponseWriter: rw, e: e}
	h := rw.Header()
	h["X-Request-Id"] = []string{e.requestID}
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	r = r.WithContext(context.WithValue(r.Context(), exchangeKey{}, e))
	defer func() {
		if p := recover(); p != nil {
			if p == http.ErrAbortHandler {
				panic(p)
			}
			err := fmt.Errorf("panic: %v", p)
			a.log.Error("panic while answering", "request", e.requestID, "route", e.route(), "panic", p, "stack", string(debug.Stack()))
			if e.status == 0 {
				a.respondWithProblem(w, r, err)
			}
		}
		a.countAndLogRequest(r, e, time.Since(e.arrived))
	}()

	if err := validatePath(r); err != nil {
		a.respondWithProblem(w, r, err)
		return
	}
	mux.ServeHTTP(w, r)
}

// Shared header values; nothing writes to them.
var (
	noStore = []string{"no-store"}
	noSniff = []string{"nosniff"}
)

// requestIDOrRandom returns the client's id for the request if it is well-formed, or else 16 random bytes.
func requestIDOrRandom(h http.Header) string {
	if v := h["X-Request-Id"]; len(v) == 1 && len(v[0]) <= maxRequestID && isValidID(v[0]) {
		return v[0]
	}
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}

// operationHandler runs an operation behind its guard, and answers an error with its problem.
func (a *API) operationHandler(
	o *operation, guard func(*API, *operation, http.ResponseWriter, *http.Request) error,
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exchangeFromContext(r.Context()).operation = o
		if err := guard(a, o, w, r); err != nil {
			a.respondWithProblem(w, r, err)
		}
	})
}

// guardAndServe checks the feature level, the role, the inputs that all operations share and the quotas. Then it sets a
// deadline, and runs the operation.
func (a *API) guardAndServe(o *operation, w http.ResponseWriter, r *http.Request) error {
	e, timeout := exchangeFromContext(r.Context()), cmp.Or(o.maxWait, requestTimeout)
	if !o.ignoresFloor { // first, because a state that is behind may not know the client
		if err := a.node.CheckFloor(); err != nil {
			return err
		}
	}
	if err := a.authorize(e, w, r); err != nil {
		return err
	}
	if err := validatePathValues(r); err != nil {
		return err
	}

	var err error
	if e.idempotencyKey, err = parseIdempotencyKey(r.Header, o.changesAccount()); err != nil {
		return err
	}
	if hasBody(r.Method) { // before it takes a slot to work: a client can be slow to send it, for up to readTimeout
		if e.body, err = a.readBodyWithinQuota(e, w, r); err != nil {
			return err
		}
	}

	if !o.exemptFromQuota {
		leave, ok := a.quotaFor(o).Enter(e.quotaParty())
		if !ok {
			return errOverloaded
		}
		e.releaseQuota = leave
		defer e.releaseSlot()
	}

	if o.maxWait != 0 && e.caller.Tenant != "" {
		leave, ok := a.subscriberQuota.Enter(e.caller.Tenant + "\x00" + r.PathValue("account"))
		if !ok {
			return errOverloaded
		}
		defer leave()
	}

	if o.maxWait != 0 {
		// The deadlines of other requests would end this one. Not every ResponseWriter has deadlines; a server's has.
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Time{})
		_ = control.SetWriteDeadline(time.Now().Add(max(timeout, 0) + writeTimeout))
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		r = r.WithContext(ctx)
		go a.cancelWhenCallerRevoked(ctx, cancel, r)
	}

	if o.maxWait != forever {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		r = r.WithContext(ctx)
	}

	if a.node.Queue != nil {
		e.work = describeWork(e, r)
		r = r.WithContext(node.WithWork(r.Context(), e.work))
	}

	if e.mustSeeEarlierWrites() {
		a.node.TrySync(r.Context())
	}
	if e.caller.Role == node.Operator {
		a.node.RecordKeyUse(r.Context(), e.caller, r.TLS.PeerCertificates[0])
	}
	return o.serve(a, w, r)
}

// mustSeeEarlierWrites reports whether the node catches up with the leader before it runs the operation. A follower
// answers a write before it has applied it, and the commands of administrators often read what they have just written.
// The operations of front-ends catch up only where they must, because that costs a round trip.
func (e *exchange) mustSeeEarlierWrites() bool {
	role := e.caller.Role
	isAdministrator := role == node.Operator || role == node.Auditor || role == node.Officer || role == node.Monitor
	return isAdministrator && e.operation.hasSingleAnswer && e.operation.allowed != anybody
}

// readBodyWithinQuota reads a request's body, or returns errOverloaded if too many are being read at once. That bounds
// the memory that they take.
func (a *API) readBodyWithinQuota(e *exchange, w http.ResponseWriter, r *http.Request) ([]byte, error) {
	leave, ok := a.bodyQuota.Enter(e.quotaParty())
	if !ok {
		return nil, errOverloaded
	}
	defer leave()
	return readBody(w, r)
}

// authorize records who asks, and refuses clients that the operation's definition doesn't allow.
func (a *API) authorize(e *exchange, w http.ResponseWriter, r *http.Request) error {
	if e.operation.allowed == anybody && a.mustSyncToIdentify(r) {
		return nil // a health check is answered at once, as a stranger's
	}

	caller, err := a.authenticate(w, r)
	if err == nil {
		e.caller, e.identified = caller, true
	}

	allowed := e.operation.allowed
	switch {
	case allowed == anybody:
		return nil
	case err != nil:
		return err
	case rolesOf[caller.Role]&allowed == 0:
		a.node.NoteRefusal(caller, e.operation.pattern)
		return fmt.Errorf("the role %v may not call %s: %w", caller.Role, e.operation.pattern, errForbidden)
	case caller.Tenant == "" && e.operation.takesTenantHeader() && len(r.Header["Tenant"]) == 0:
		a.node.NoteRefusal(caller, e.operation.pattern)
		return errNoTenant
	}
	return nil
}

// serveUnknownRoute answers what no pattern matches.
func (a *API) serveUnknownRoute(w http.ResponseWriter, r *http.Request) {
	probe := &http.Request{URL: r.URL, Host: r.Host}
	for _, probe.Method = range [...]string{
		http.MethodGet, http.MethodPut, http.MethodPost, http.MethodPatch, http.MethodDelete,
	} {
		if _, pattern := a.mux.Handler(probe); pattern != "/" {
			w.Header().Add("Allow", probe.Method)
		}
	}
	if w.Header().Get("Allow") != "" {
		a.respondWithProblem(w, r, errMethod)
		return
	}
	a.respondWithProblem(w, r, errNoRoute)
}

// countAndLogRequest counts the request and logs what an operator has to know. The key-usage log has the rest.
func (a *API) countAndLogRequest(r *http.Request, e *exchange, took time.Duration) {
	a.metrics.observeRequest(e, took)
	a.recordRefusedKey(r, e.err)
	level := a.log.Debug
	switch {
	case e.problem == internalKind.name:
		level = a.log.Error
	case errors.Is(e.err, node.ErrOverloaded): // the node sums these up once a minute
	case errors.As(e.err, new(node.FloorError)): // the node has logged that it waits
	case errors.Is(e.err, errOverloaded) && !a.isWarningDue("overload"):
	case e.status >= 500:
		level = a.log.Warn
	case errors.Is(e.err, errForbidden):
		level = a.log.Warn
	case !a.logsRequests:
		return
	}

	args := []any{"request", e.requestID, "method", r.Method, "route", e.route(), "status", e.status, "took", took}
	if e.identified {
		args = append(args, "identity", e.caller.Identity)
	}
	if e.problem != "" {
		args = append(args, "problem", e.problem, "error", e.err)
	}
	level("request", args...)
}
