// Package server implements the HTTP API: JSON over HTTP/2 with mutual TLS. Other code reaches it through package api.
//
// One operation is one row (operation.go): its route, who may call it, its documentation, and the function that does the work. The rows
// are in the file of their noun. openapi.json, the page docs.html and the methods of the Go client are generated from the rows:
// make generate.
//
// # The way of a request
//
//	http_server.go    runs the listeners and TLS; internal/limit bounds their connections
//	http_guard.go     routes the request, checks the role and the quotas, and sets a deadline
//	http_identity.go  identifies the client by its key
//	http_request.go   checks the body or query against the schema of its type, and writes the answer
//	commands.go       commits the command that the row's function makes, and turns its result into an answer
//	attempts.go       does that for a proof, through internal/attempt, which has the order of the checks
//	http_chip.go      says how it waits for a TPM; api/patience has the time limits
//	http_problem.go   turns an error into a problem, through one table; http_missing.go explains not-found
//
// # Operations
//
//	verifications*.go  whether a proof is right: the table in verifications_kinds.go has a row for each kind
//	signins*.go        sign-ins, the codes that are sent for them, and the proofs that finish them
//	permits.go         the one value that lets a user in, and its check; internal/permit has its text
//	proofs.go          what an answer says about the proof that was accepted
//	accounts*.go       accounts: protection, passwords, recoveries, suspension, two-step verification, management
//	credentials*.go    one file for each kind of credential
//	notices.go         the stream of notices, and the bodies of webhooks and text messages
//	sessions.go        the sessions of users at a portal
//	tenants*.go        policies and webhooks
//	log*.go            the key-usage log: search, proofs, tiles, retention, and the public listener
//	cluster*.go        status, nodes, clients, wrapping keys, backups, proposals and readiness; internal/health finds the troubles
//
// # Shared by all
//
//	api.go           the type API and its configuration
//	compat.go        what only the data of an earlier release needs, or the clients of the last one
//	http_limits.go   bounds on requests, and the checks of names and ids
//	http_quota.go    which quota of internal/limit a request uses
//	http_stream.go   server-sent events
//	http_metrics.go  Prometheus metrics
//	http_stepup.go   the header Step-Up
//	http_policy.go   names the setting behind a refusal
//	http_pages.go    /docs, /openapi.json and /metrics
package server
