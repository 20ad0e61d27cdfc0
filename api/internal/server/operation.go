package server

import (
	"context"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster/node"
)

// operation describes one endpoint of the API completely. Comments also call it a row. Its route, its access rule, its
// part of openapi.json and of the page /docs, and the method of the Go client follow from it.
type operation struct {
	pattern string // method and path, as http.ServeMux has them
	allowed roles
	name    string // of the operation and, without hyphens, of the client's method
	summary string // one line that begins with a verb
	doc     string // more, if there is more to say; Markdown

	request         reflect.Type  // the body of POST, PUT and PATCH, the query of GET and DELETE
	answer          reflect.Type  // of package wire, or text, or none
	creates         bool          // a success is 201
	maxWait         time.Duration // how long it may wait for something to happen; forever: a stream
	exemptFromQuota bool          // it is answered however many requests are under way
	ignoresFloor    bool          // it is answered at every feature level: see node.Node.CheckFloor
	hasSingleAnswer bool          // it has one answer, so the Go client has a method for it
	media           string        // type of an answer that is text
	serve           func(*API, http.ResponseWriter, *http.Request) error
}

// none is the type of the request, or of the answer, of an operation that has none.
type none struct{}

// text is an answer that isn't JSON.
type text []byte

const forever = time.Duration(-1)

// newOperation returns an operation whose handler fn turns a decoded request into an answer.
func newOperation[Q, A any](
	pattern string, allowed roles, name, summary, doc string, fn func(*API, context.Context, *call, *Q) (A, error),
) operation {
	serve := func(a *API, w http.ResponseWriter, c *call, request *Q) error {
		answer, err := fn(a, c.r.Context(), c, request)
		if err != nil {
			return err
		}
		return a.writeAnswer(w, c, answer)
	}
	o := newRawOperation(pattern, allowed, name, "text/plain", summary, doc, serve)
	o.answer, o.hasSingleAnswer = reflect.TypeFor[A](), true
	return o
}

// newRawOperation returns an operation whose handler writes the HTTP response itself, as streams and files need.
func newRawOperation[Q any](
	pattern string, allowed roles, name, media, summary, doc string, fn func(*API, http.ResponseWriter, *call, *Q) error,
) operation {
	o := operation{
		pattern: pattern, allowed: allowed, name: name, summary: summary, doc: strings.TrimSpace(doc),
		request: reflect.TypeFor[Q](), answer: reflect.TypeFor[text](), media: media,
	}

	// Rows are made at each start of the program, also for a command that serves nothing. So the decoder waits for its first request.
	decoder := sync.OnceValue(func() requestDecoder { return newRequestDecoder(reflect.TypeFor[Q]()) })
	o.serve = func(a *API, w http.ResponseWriter, r *http.Request) error {
		var request Q
		c, err := decoder().decode(r, &request)
		if err != nil {
			return err
		}
		if err := a.resolveTenantAndAccount(r.Context(), exchangeFromContext(r.Context()).operation, c); err != nil {
			return err
		}
		if err := a.checkStepUp(r.Context(), exchangeFromContext(r.Context()).operation, c); err != nil {
			return err
		}
		if err := a.readClaims(r.Context(), c); err != nil {
			return err
		}

		if err := a.readRuleChoice(r.Context(), c, &request); err != nil {
			return err
		}
		failure := a.explainNotFound(r.Context(), c, fn(a, w, c, &request))
		return a.explainStepUp(c, a.explainPolicy(c, &request, failure))
	}
	return o
}

func (o operation) withStatusCreated() operation { o.creates = true; return o }

func (o operation) withMaxWait(patience time.Duration) operation { o.maxWait = patience; return o }

func (o operation) withoutQuota() operation { o.exemptFromQuota = true; return o }

func (o operation) withoutFloor() operation { o.ignoresFloor = true; return o }

func (o operation) method() string { method, _, _ := strings.Cut(o.pattern, " "); return method }

func (o operation) path() string { _, path, _ := strings.Cut(o.pattern, " "); return path }

// changesAccount reports whether the operation can change an account, including its counts of failed attempts.
func (o operation) changesAccount() bool {
	return o.method() != http.MethodGet && strings.HasPrefix(o.path(), "/v1/accounts/")
}

// takesTenantHeader reports whether the operation reads the header Tenant. It does if it is about accounts, and is open
// to operators or officers, whose identities name no tenant.
func (o operation) takesTenantHeader() bool {
	return o.allowed&(operator|officer) != 0 && (strings.HasPrefix(o.path(), "/v1/accounts") || o.path() == "/v1/resets")
}

// hasBody reports whether requests with this HTTP method have their input in the body, and not in the query.
func hasBody(method string) bool {
	return method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch
}

// roles is a bit set of client roles.
type roles uint8

const (
	verifier roles = 1 << iota // asks whether somebody is the owner of an account
	enroller                   // changes what an account trusts
	helpdesk                   // reads and suspends accounts, and carries the proposals of officers
	operator
	auditor
	member  // is a node of the cluster
	officer // resets the accounts of a managed tenant
	monitor // reads the status

	anybody = roles(0) // no certificate is needed

)

// rolesOf maps the role in a client's identity to the roles that operations check.
var rolesOf = map[node.Role]roles{
	node.Frontend: verifier | enroller, node.Verifier: verifier, node.Enroller: enroller, node.Helpdesk: helpdesk, node.Auditor: auditor,
	node.Peer: member, node.Officer: officer, node.Monitor: monitor,
	node.Operator: operator | officer, // where a tenant says so: see resolveTenantAndAccount
}

// operationGroup is the operations of one noun, as the documentation shows them.
type operationGroup struct {
	name, doc  string
	operations []operation
}

// operationGroups are all documented operations, in the order of the documentation.
func operationGroups() []operationGroup {
	return []operationGroup{
		{"sign-ins", "Sign a user in: begin, wait for the owner's decision, send the code.", signInOperations},
		{"verifications", "Verify a user's second factor.", verificationOperations},
		{"sessions", "Key-bound sessions, and their ID tokens.", sessionOperations},
		{"logouts", "End the sessions of applications, with OpenID Connect Back-Channel Logout.", logoutOperations},
		{"accounts", "Accounts of your tenant, and their protection.", accountOperations},
		{"management", "Account administration: list, invite, reset and unlock.", managedOperations},
		{"credentials", "Authenticators, passkeys, devices, phones and other credentials.", credentialOperations},
		{"recoveries", "Account recovery, for users who have no device and no phone.", recoveryOperations},
		{"notices", "A live stream of account events.", noticeOperations},
		{"tenants", "Tenant policies and webhooks.", tenantOperations},
		{"log", "The signed audit log.", logOperations},
		{"proposals", "M-of-N approval of privileged operations.", proposalOperations},
		{"clients", "API clients and their keys.", clientOperations},
		{"cluster", "Nodes and health.", clusterOperations},
		{"images", "Updates of nodes that boot the appliance's image.", imageOperations},
	}
}

// allOperations returns every operation, including the pages that the documentation leaves out.
func allOperations() (all []operation) {
	for _, g := range operationGroups() {
		all = append(all, g.operations...)
	}
	return append(all, pageOperations...)
}
