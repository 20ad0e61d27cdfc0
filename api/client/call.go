package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/patience"
	"strongroom.internal/api/wire"
)

// maxAnswer is the size of the largest answer in bytes: a page of the log.
const maxAnswer = 64 << 20

// userAgent tells nodes that this isn't the client of release 1.11, which has Go's own.
const userAgent = "Strongroom"

type call struct {
	began time.Time // zero if the call may take long at a healthy node

	method, path      string        // path with its query, escaped
	body              []byte        // nil: none
	hasIdempotencyKey bool          // it has an Idempotency-Key, so that a repetition has no second effect
	unsafeToRepeat    bool          // a repetition would have a second effect
	endsIfBusy        bool          // no second round begins if the nodes' TPMs are busy
	isForwarded       bool          // it is another program's request
	extraWait         time.Duration // how long a node may wait before it answers
	header            http.Header   // replaces what the call would send by itself
	lastAnswer        *RawAnswer    // gets each whole answer of a node; may be nil
}

// receiptWait is how long a node waits for the checkpoint of a receipt.
const receiptWait = 3 * time.Second

// enrolmentWait is the extra time for a request that makes a seed. A node whose TPM hangs says so sooner.
const enrolmentWait = patience.SeedTry - patience.Try

// isSignInOrLink reports whether the call has a user's proof, or the token of a link. Anybody can cause those, and the
// user can try again, so the client doesn't repeat them for busy TPMs.
func (k *call) isSignInOrLink() bool {
	if !k.hasIdempotencyKey {
		return false
	}
	return strings.HasSuffix(k.path, "/verifications") || strings.HasSuffix(k.path, "/sign-ins") ||
		bytes.Contains(k.body, []byte(`"link_token"`))
}

// ask calls an operation, and decodes its answer into an A, a type of package wire.
func ask[A any](ctx context.Context, c *Client, method, path string, request any, variables ...string) (*A, error) {
	answer := new(A)
	if err := c.do(ctx, method, path, request, answer, variables...); err != nil {
		return nil, err
	}
	return answer, nil
}

// askText calls an operation whose answer is a text.
func askText(ctx context.Context, c *Client, method, path string, request any, variables ...string) ([]byte, error) {
	var answer []byte
	err := c.do(ctx, method, path, request, &answer, variables...)
	return answer, err
}

// do sends the request of an operation, and reads the answer unless it is nil. The variables are those of the path.
func (c *Client) do(ctx context.Context, method, path string, request, answer any, variables ...string) error {
	k, err := newCall(method, path, request, variables)
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	defer clear(k.body)
	raw, err := c.sendWithFailover(ctx, k)
	switch answer := answer.(type) {
	case nil:
	case *[]byte:
		*answer = raw
	default:
		if err == nil && wire.Unmarshal(raw, answer) != nil {
			// Not the cause: it may quote what was read.
			err = fmt.Errorf("%w: the answer is not the JSON that was expected", ErrUnknownOutcome)
		}
	}
	return err
}

func newCall(method, path string, request any, variables []string) (k call, err error) {
	k.method, k.extraWait = method, extraWaitFor(path, request)
	k.hasIdempotencyKey = method != http.MethodGet && strings.HasPrefix(path, "/v1/accounts/")
	k.unsafeToRepeat = method == http.MethodPost && !k.hasIdempotencyKey && !strings.HasPrefix(path, "/v1/log/")
	for _, v := range variables {
		before, rest, _ := strings.Cut(path, "{")
		_, after, _ := strings.Cut(rest, "}")
		segment := url.PathEscape(v)
		if v == "." || v == ".." { // otherwise the node takes it for a step in the path, and doesn't say that the name is invalid
			segment = strings.Repeat("%2E", len(v))
		}
		k.path += before + segment
		path = after
	}
	k.path += path
	if request == nil {
		return k, nil
	}
	if k.body, err = wire.Marshal(request); err != nil || method != http.MethodGet && method != http.MethodDelete {
		return k, err
	}
	query, err := encodeJSONAsQuery(k.body)
	if query != "" {
		k.path += "?" + query
	}
	k.body = nil
	return k, err
}

// extraWaitFor returns how long a node may hold a request on purpose, for a long poll or a receipt.
func extraWaitFor(path string, request any) time.Duration {
	waits := strings.HasSuffix(path, "/receipts/{entry}")
	switch r := request.(type) {
	case wire.SignInQuery:
		return time.Duration(r.Wait) * time.Second
	case wire.Verification:
		waits = r.Receipt
	case wire.LogProofQuery:
		waits = true
	}
	if waits {
		return receiptWait
	}
	return 0
}

func encodeJSONAsQuery(object []byte) (string, error) {
	var fields map[string]any
	if err := wire.Unmarshal(object, &fields); err != nil {
		return "", err
	}
	query := url.Values{}
	for name, value := range fields {
		if n, ok := value.(float64); ok {
			value = strconv.FormatInt(int64(n), 10)
		}
		query.Set(name, fmt.Sprint(value))
	}
	return query.Encode(), nil
}

// sendWithFailover sends a call to one node after the other, until one answers or decides.
func (c *Client) sendWithFailover(ctx context.Context, k call) ([]byte, error) {
	if patience.MakesSeed(k.path, k.body) {
		k.extraWait += enrolmentWait
	}
	if k.extraWait == 0 {
		k.began = time.Now()
	}
	if k.isSignInOrLink() || ctx.Value(oneRoundContext{}) != nil {
		k.endsIfBusy = true
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout+k.extraWait)
		defer cancel()
	}
	key := ""
	if k.hasIdempotencyKey {
		if key, _ = ctx.Value(keyContext{}).(string); key == "" {
			key = rand.Text()
		}
	}
	if addr, isPinned := ctx.Value(nodeContext{}).(string); isPinned {
		return c.sendToNode(ctx, addr, k, key)
	}
	var unknown error // the first failure after which the call may have been done
	var cause error   // the last failure, unless that only says that the caller's time is up
	keyRetry := c.newKeyRefusalRetry()
	for r := c.nodes.newFailover(); ; {
		at, addr := r.nextNode()
		answer, err := c.sendToNode(ctx, addr, k, key)
		// A node with a new leader is the best one to ask: the next one may be the old leader, which hangs.
		if first, failed := err.(*attemptError); failed && first.hasNewLeader && !k.unsafeToRepeat {
			if unknown == nil && k.method != http.MethodGet {
				unknown = first.err
			}
			answer, err = c.sendToNode(ctx, addr, k, key)
		}
		failure, again := err.(*attemptError)
		if !again {
			c.nodes.markAnswered(at)
			if again, err = keyRetry.renewIfRefused(ctx, err); again {
				r = c.nodes.newFailover()
				continue
			}
			if unknown != nil && (isKeyRefused(err) || errors.Is(err, ErrUnavailable)) { // that says nothing about the earlier attempt
				return nil, exhaustedError(unknown, err, nil)
			}
			var p *Problem
			if unknown != nil && k.method == http.MethodDelete && errors.As(err, &p) && p.Named("not-found") {
				return wire.Marshal(wire.Answer{Outcome: wire.Done}) // an earlier attempt deleted it
			}
			return answer, err
		}
		if failure.isBusy { // the node works, and says itself when it has time again
			c.nodes.markAnswered(at)
			r.noteBusy()
		} else if ctx.Err() == nil || failure.effect == wire.EffectNone {
			c.nodes.markFailed(at, failure.retryAfter, time.Now())
		}
		if unknown == nil && failure.effect == wire.EffectUnknown && k.method != http.MethodGet {
			unknown = failure.err
		}
		if cause == nil || ctx.Err() == nil || !errors.Is(failure.err, ctx.Err()) {
			cause = failure.err
		}
		if unknown == nil && k.endsIfBusy && r.isClusterBusy() {
			return nil, r.addOverload(exhaustedError(nil, failure.err, nil))
		}
		isLastAttempt := c.config.Agent != nil || (unknown != nil && k.unsafeToRepeat) // an agent has tried all nodes
		if isLastAttempt || !r.waitForRetry(ctx, failure.permanent) {
			return nil, r.addOverload(exhaustedError(unknown, cause, ctx.Err()))
		}
	}
}

// exhaustedError returns the error of a call that no node answered. It wraps the first failure with an unknown outcome, or else
// the last failure, and the context's error.
func exhaustedError(unknown, last, end error) error {
	err := fmt.Errorf("%w: %w", ErrUnavailable, last)
	if unknown != nil {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, unknown)
	}
	if end != nil {
		err = fmt.Errorf("%w (%w)", err, end)
	}
	return err
}

// attemptError is a failure after which another node may do better.
type attemptError struct {
	err        error
	effect     string // wire.EffectNone or wire.EffectUnknown
	permanent  bool   // this node will say the same again
	isBusy     bool   // its TPM has too much to do
	retryAfter time.Duration

	hasNewLeader bool // the node is well, and its leader was replaced during the call
}

func (e *attemptError) Error() string { return e.err.Error() }

// sendToNode sends a call to one node. Its error is an *attemptError, or what the node decided.
func (c *Client) sendToNode(ctx context.Context, addr string, k call, key string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.attemptTimeout+k.extraWait)
	defer cancel()
	ctx, connected, endWait := c.watchConnection(ctx, addr)
	defer endWait()
	r, err := http.NewRequestWithContext(ctx, k.method, "https://"+addr+k.path, bytes.NewReader(k.body))
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", addr, stripURLFromError(err))
	}
	if k.body == nil {
		r.Body, r.GetBody, r.ContentLength = nil, nil, 0
	} else {
		r.Header["Content-Type"] = []string{"application/json"}
	}
	if key != "" {
		r.Header["Idempotency-Key"] = []string{key}
	}
	if signIn, _ := ctx.Value(stepUpContext{}).(string); signIn != "" && k.hasIdempotencyKey {
		r.Header["Step-Up"] = []string{signIn}
	}
	if tenant, _ := ctx.Value(tenantContext{}).(string); tenant != "" {
		r.Header["Tenant"] = []string{tenant}
	}
	if person, _ := ctx.Value(onBehalfOfContext{}).(string); person != "" {
		r.Header["On-Behalf-Of"] = []string{url.PathEscape(person)}
	}
	if service, _ := ctx.Value(serviceContext{}).(string); service != "" {
		r.Header["Service"] = []string{url.PathEscape(service)}
	}
	if address, _ := ctx.Value(addressContext{}).(string); address != "" {
		r.Header["Person-Address"] = []string{address}
	}
	if browser, _ := ctx.Value(browserContext{}).(string); browser != "" {
		r.Header["Person-Browser"] = []string{url.PathEscape(browser)}
	}
	if source, _ := ctx.Value(sourceContext{}).(string); source != "" {
		r.Header[wire.SourceHeader] = []string{escapeSource(source)}
	}
	if ctx.Value(passwordVerifiedContext{}) != nil {
		r.Header["Password-Verified"] = []string{"true"}
	}
	if ctx.Value(withoutOwnerContext{}) != nil {
		r.Header[wire.WithoutOwnerHeader] = []string{"true"}
	}
	if ctx.Value(evenIfSuspendedContext{}) != nil {
		r.Header[wire.EvenIfSuspendedHeader] = []string{"true"}
	}
	if c.config.KnownAccountsOnly && !k.isForwarded { // a forwarded request says that for itself
		r.Header[wire.KnownAccountsOnlyHeader] = []string{"true"}
	}
	r.Header["User-Agent"] = []string{userAgent}
	if rules, _ := ctx.Value(rulesContext{}).(string); rules != "" {
		r.Header["Access-Rules"] = []string{rules}
	}
	maps.Copy(r.Header, k.header)
	answer, err := c.sendWithPresentRoots(addr, r)
	if err != nil {
		failure := transportError(addr, err)
		if connected.Load() && !failure.permanent {
			failure.effect = wire.EffectUnknown
		}
		return nil, failure
	}
	defer answer.Body.Close()
	read, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if err == nil && len(read) > maxAnswer {
		err = errors.New("the answer is too long for this client")
	}
	if err != nil {
		err = fmt.Errorf("reading the answer of %s: %w", addr, err)
		return nil, &attemptError{err: err, effect: wire.EffectUnknown}
	}
	if wait, ok := parseModuleWait(answer.Header); ok {
		c.nodes.noteModuleWait(addr, wait, time.Now())
	}
	if k.lastAnswer != nil {
		*k.lastAnswer = RawAnswer{Status: answer.StatusCode, Header: answer.Header, Body: read}
	}
	if answer.StatusCode >= 200 && answer.StatusCode < 300 {
		c.noteSuccess(addr, &k)
		return read, nil
	}

	problem := parseProblem(addr, answer, read)
	c.noteProblem(addr, cmp.Or(k.began, time.Now()), problem)
	return nil, problem
}

// escapeSource percent-encodes what a header can't hold. It keeps spaces, which separate a source's names.
func escapeSource(source string) string {
	return sourceUnescaper.Replace(url.PathEscape(source))
}

var sourceUnescaper = strings.NewReplacer("%20", " ", "%2F", "/")

// parseModuleWait reads how long a code would wait for the node's TPM. A node without a TPM doesn't say.
func parseModuleWait(h http.Header) (wait time.Duration, ok bool) {
	milliseconds, err := strconv.ParseUint(h.Get("Module-Wait"), 10, 32)
	return time.Duration(milliseconds) * time.Millisecond, err == nil
}

// transportError wraps a failure of net/http before an answer. If one side refused the other's certificate, that happened in
// the handshake, so the node didn't read the request.
func transportError(addr string, err error) *attemptError {
	if isBusyHandshake(err) {
		err = fmt.Errorf("asking %s: its TPM has no time for a new connection", addr)
		return &attemptError{err: err, effect: wire.EffectNone, isBusy: true}
	}
	return &attemptError{
		err:    fmt.Errorf("asking %s: %w", addr, stripURLFromError(err)),
		effect: wire.EffectNone, permanent: isCertificateError(err),
	}
}

// stripURLFromError removes the URL from an error of net/http, because the URL has the account's name.
func stripURLFromError(err error) error {
	if u := (*url.Error)(nil); errors.As(err, &u) {
		return u.Err
	}
	return err
}

// parseProblem turns an unsuccessful answer into a *Problem. It wraps that in an *attemptError if another node may do better.
func parseProblem(addr string, answer *http.Response, body []byte) error {
	p := &Problem{}
	if wire.Unmarshal(body, p) != nil || p.Type == "" || p.Status != answer.StatusCode {
		p = &Problem{Type: "about:blank", Title: "An answer that is not Strongroom's", Status: answer.StatusCode}
		if answer.StatusCode >= 500 {
			p.Effect = wire.EffectUnknown // for example, a proxy answered
		}
	}
	// A defect would be the same on the next node.
	if p.Effect == "" || answer.StatusCode < 500 || answer.StatusCode == http.StatusInternalServerError {
		if p.Effect == wire.EffectUnknown {
			return fmt.Errorf("asking %s: %w: %w", addr, ErrUnknownOutcome, p)
		}
		return p
	}
	seconds, _ := strconv.Atoi(answer.Header.Get("Retry-After"))
	_, hasTPM := parseModuleWait(answer.Header)
	return &attemptError{
		err: fmt.Errorf("asking %s: %w", addr, p), effect: p.Effect, isBusy: hasTPM && p.Named("overloaded"),
		retryAfter: time.Duration(max(seconds, 0)) * time.Second,

		hasNewLeader: p.Named("unknown") && answer.Header.Get("Retry-After") == "0",
	}
}
