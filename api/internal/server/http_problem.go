package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Errors of the HTTP layer itself.
var (
	errNoCertificate = errors.New("no client certificate was shown")
	errForbidden     = errors.New("the certificate's role does not allow it")
	errNoTenant      = errors.New("the request names no tenant")
	errNoRoute       = errors.New("no such resource")
	errMethod        = errors.New("the resource does not have this method")
	errTooLarge      = errors.New("the body is larger than 64 KiB")
	errMediaType     = errors.New("the body is not application/json")
	errMalformed     = errors.New("the body is not a JSON object of the expected shape")
	errBodyTimeout   = errors.New("the body did not arrive in time")
	errSealed        = errors.New("seeds or keys are still sealed under this version of the wrapping key")
	errNoChange      = errors.New("the proposal would change nothing")
	errOverloaded    = errors.New("too many requests are under way on this node")
	errTooOften      = errors.New("an auditor has reached the hourly limit of requests that write log entries")
	errBackups       = errors.New("this node is already making the maximum number of backups")
)

// problemKind describes how an error is reported as an HTTP problem. It is a row of the table problems.
type problemKind struct {
	err        error
	name       string // after wire.ProblemPrefix; never changed once published
	status     int
	title      string
	effect     string
	retryAfter int  // seconds, or retryAtOnce; 0: no Retry-After
	detail     bool // the error's own text may be shown: it is a constant of this file
}

// retryAtOnce is the retryAfter for "Retry-After: 0", with which clients ask the same node again.
const retryAtOnce = -1

// problems is the one table that turns errors into problems. The first row that matches counts: an outcome that is
// unknown is never called harmless because something else is wrong too. An error without a row is internal: status
// 500 outside, full detail with the request id in the log.
var problems = []problemKind{
	{err: engine.ErrLeaderReplaced, name: "unknown", status: 504, title: "The outcome is unknown", effect: wire.EffectUnknown, retryAfter: retryAtOnce},
	{err: node.ErrUnknown, name: "unknown", status: 504, title: "The outcome is unknown", effect: wire.EffectUnknown, retryAfter: 1},
	// A longer Retry-After would keep clients away from this node for all accounts.
	{err: hsm.ErrGuesses, name: "unavailable", status: 503, title: "This node has compared too many wrong codes for this account: ask another node, or wait for 15 minutes", effect: wire.EffectNone, retryAfter: 1},
	{err: engine.ErrClock, name: "unavailable", status: 503, title: "This node can't do it now", effect: wire.EffectNone, retryAfter: 1, detail: true},
	{err: node.ErrUnavailable, name: "unavailable", status: 503, title: "This node can't do it now", effect: wire.EffectNone, retryAfter: 1},
	{err: errOverloaded, name: "overloaded", status: 503, title: "This node is overloaded", effect: wire.EffectNone, retryAfter: 1},
	{err: node.ErrOverloaded, name: "overloaded", status: 503, title: "The TPM of this node is overloaded", effect: wire.EffectNone, retryAfter: 1},
	{err: errBackups, name: "overloaded", status: 503, title: "This node is already making a backup for you, or two for others: ask again when one is done", effect: wire.EffectNone, retryAfter: 60},
	{err: errTooOften, name: "overloaded", status: 503, title: "Hourly limit reached: a node accepts 60 renewals and archive reports, and 60 exports, from each client", effect: wire.EffectNone, retryAfter: 60},
	{err: node.ErrNotFound, name: "not-found", status: 404, title: "There is no such thing"},
	{err: node.ErrNeverSigned, name: "not-found", status: 404, title: "There is no such thing", detail: true},
	{err: node.ErrPruned, name: "pruned", status: 410, title: "This part of the log was pruned: read it from an archive"},
	{err: node.ErrExists, name: "exists", status: 409, title: "It exists already"},
	{err: errNoChange, name: "no-change", status: 409, title: "It is like that already, so nothing was proposed"},
	{err: node.ErrTooMany, name: "limit", status: 409, title: "A limit is reached"},
	{err: node.ErrPolicy, name: "policy", status: 403, title: "A policy forbids it"},
	{err: node.ErrConflict, name: "idempotency-key-reused", status: 422, title: "This Idempotency-Key was used for another request"},
	{err: node.ErrNoticesFull, name: "notices-full", status: 503, title: "Too many notices wait to be delivered", effect: wire.EffectNone, retryAfter: 10},
	{err: node.ErrEnded, name: "ended", status: 409, title: "The sign-in, recovery or proposal is over"},
	{err: node.ErrSignature, name: "signature", status: 403, title: "The signature is not right"},
	{err: node.ErrNotEligible, name: "not-eligible", status: 403, title: "This device may not do that"},
	{err: node.ErrAccountSuspended, name: "not-eligible", status: 403, title: "The account or the credential is suspended: an enroller can lift that"},
	{err: node.ErrLevel, name: "feature-level", status: 409, title: "This needs a higher feature level: upgrade all nodes first"},
	{err: node.ErrLastPhone, name: "last-phone", status: 409, title: "One verified phone must remain"},
	{err: node.ErrLastFactor, name: "last-factor", status: 409, title: "One working factor must remain: add another"},
	{err: node.ErrStepUp, name: "step-up", status: 403, title: "A second factor has to be proved first"},
	{err: node.ErrPhoneNeeded, name: "phone-needed", status: 409, title: "A phone has to be verified first"},
	{err: node.ErrPermanent, name: "permanent", status: 403, title: "Protection can't be turned off any more"},
	{err: node.ErrProtected, name: "protection-on", status: 409, title: "Protection is on already"},
	{err: node.ErrIneligible, name: "account-not-eligible", status: 403, title: "Accounts of this class can't have protection"},
	{err: node.ErrTwoStepOn, name: "two-step-on", status: 409, title: "Two-step verification has to be turned off first, or upgraded to two factors"},
	{err: node.ErrTwoFactorFirst, name: "two-factor-eligible", status: 409, title: "The account has two factors, or is eligible for them: it can't use two-step verification"},
	{err: node.ErrLink, name: "link", status: 403, title: "The link is unknown or was used"},
	{err: node.ErrInvitation, name: "invitation", status: 403, title: "The invitation is unknown, was used or has expired: ask for a new one"},
	{err: node.ErrInvitationWaits, name: "invitation-waits", status: 409, title: "The owner can still stop the reset: try again at the ready_at of the account's invitation"},
	{err: node.ErrHadFactor, name: "had-factor", status: 409, title: "The account has or had a factor: its owner can add another one, or officers can reset it"},
	{err: node.ErrNotManaged, name: "not-managed", status: 409, title: "The tenant isn't managed, or has no officers: see managed in its policy"},
	{err: node.ErrNoOfficer, name: "no-officer", status: 403, title: "This key is not among the officers in the tenant's policy"},
	{err: node.ErrPersonTaken, name: "person-taken", status: 409, title: "Another account has this person's id: use that one, or have officers run strongroom account link"},
	{err: node.ErrRefusedByRule, name: "refused-by-rule", status: 409, title: "An access rule refuses this sign-in, or its method"},
	{err: node.ErrRulesChanged, name: "rules-changed", status: 409, title: "The tenant's access rules have changed: read them, and ask again"},
	{err: errRulesIgnored, name: "rules-ignored", status: 403, title: "This client ignores the access rules, and is not in rule_exemptions"},
	{err: node.ErrPersonFixed, name: "person-fixed", status: 409, title: "The account has another id, or has had a factor: officers can run strongroom account link"},
	{err: node.ErrKeysOnly, name: "keys-only", status: 409, title: "The account takes only passkeys: add a passkey, or have its owner turn keys only off"},
	{err: node.ErrFewPasskeys, name: "passkeys-needed", status: 409, title: "Keys-only mode needs two usable passkeys to be turned on, and one must remain: add a passkey first"},
	{
		err: node.ErrFactorTooNew, name: "factor-too-new", status: 403,
		title: "The step-up's factor isn't older than the first warning: use an older factor, or change the password",
	},
	{
		err: node.ErrWarningsChanged, name: "warnings-changed", status: 409,
		title: "The account's warnings have changed: read them again, and show them to the owner",
	},
	{err: errPermitEnded, name: "permit-ended", status: 403, title: "The session has ended: sign in again"},
	{err: errPasswordNeeded, name: "password-needed", status: 403, title: "Sign in with your password again first"},
	{err: errUserSuspended, name: "suspended", status: 403, title: "The account is suspended"},
	{err: errEnrolmentNeeded, name: "enrolment-needed", status: 403, title: "Set up a second factor first"},
	{
		err: errNoWorkingFactor, name: "no-working-factor", status: 403,
		title: "The account needs a second factor, and has none that works: ask your support",
	},
	{
		err: errBehindMark, name: "behind-mark", status: 403, detail: true,
		title: "The account's second factor or suspension is missing from this cluster: ask your support",
	},
	{err: errRenamed, name: "renamed", status: 403, title: "This name no longer belongs to the account's owner"},
	{
		err: errOtherCase, name: "name-differs-by-case", status: 409,
		title: "Another account has this name in other case: use its spelling, or set case_sensitive_names",
	},
	{err: errNoTenant, name: "forbidden", status: 403, title: "Operators and officers must name the tenant, with the header Tenant or with --tenant"},
	{err: node.ErrGrant, name: "grant", status: 403, title: "The grant is unknown, was used, or is too old"},
	{err: node.ErrNotApproved, name: "not-approved", status: 403, title: "Operators have not approved a node with exactly these keys"},
	{err: node.ErrNoKeys, name: "no-keys", status: 403, title: "Operators have approved the node, and now the safe has to wrap the keys for it: run strongroom ceremony"},
	{err: errSealed, name: "sealed", status: 409, title: "Seeds or keys are still sealed under this version: a ceremony seals them again, or says which are damaged"},
	{err: errNoCertificate, name: "certificate-required", status: 403, title: "A client certificate is required"},
	{err: node.ErrSuspended, name: "unknown-client", status: 403, title: "Operators have suspended this client, or its tenant"},
	{err: node.ErrKeyRenewable, name: "unknown-client", status: 403, title: "This client's key has ended, and can still renew itself: run strongroom client renew on its machine"},
	{err: node.ErrAdmissionEnded, name: "unknown-client", status: 403, title: "This client's key has ended with its admission: operators can run strongroom client extend"},
	{err: node.ErrKeyReplaced, name: "unknown-client", status: 403, title: "This client's key has ended because it was renewed: load the new key. If you don't have one, tell the operators that the key was stolen"},
	{err: node.ErrSessionEnded, name: "unknown-client", status: 403, title: "This operator's session has ended: start the command again, and check the clock of this machine"},
	{err: node.ErrNoSigner, name: "unknown-client", status: 403, title: "The cluster doesn't know this SSH key: an operator can compare it with strongroom operators list"},
	{err: node.ErrRestored, name: "unknown-client", status: 403, title: "The cluster was restored from a backup, and doesn't know this client's key"},
	{err: node.ErrKeyEnded, name: "unknown-client", status: 403, title: "This client's key has ended"},
	{err: node.ErrSessionTooLong, name: "unknown-client", status: 403, title: "This operator's session ends too late: the clock of their machine is ahead of the node's"},
	{err: node.ErrUnknownClient, name: "unknown-client", status: 403, title: "The cluster doesn't know this client's key"},
	{err: errLift, name: "forbidden", status: 403, title: "Only an enroller or a front-end can lift a suspension, or officers with a proposal"},
	{err: errForbidden, name: "forbidden", status: 403, title: "The client's role does not allow it"},
	{err: errNoRoute, name: "no-route", status: 404, title: "There is no such resource"},
	{err: errMethod, name: "method", status: 405, title: "The resource does not have this method"},
	{err: errTooLarge, name: "too-large", status: 413, title: "The request is too large", detail: true},
	{err: errMediaType, name: "media-type", status: 415, title: "The body must be application/json"},
	{err: errMalformed, name: "malformed", status: 400, title: "The body can't be read", detail: true},
	{err: errBodyTimeout, name: "body-timeout", status: 408, title: "The body did not arrive in time"},
	{err: context.DeadlineExceeded, name: "unknown", status: 504, title: "The outcome is unknown", effect: wire.EffectUnknown, retryAfter: 1},
	{err: context.Canceled, name: "unknown", status: 504, title: "The outcome is unknown", effect: wire.EffectUnknown, retryAfter: 1},
}

var (
	invalidKind  = problemKind{name: "invalid", status: 422, title: "The request is not valid"}
	notReadyKind = problemKind{
		name: "unavailable", status: 503, title: "This node can't verify codes now", effect: wire.EffectNone, retryAfter: 1,
	}
	internalKind = problemKind{name: "internal", status: 500, title: "Internal error: see the node's log", effect: wire.EffectUnknown}
)

// detailedError wraps an error with the detail text of its HTTP problem. The detail never quotes the request.
type detailedError struct {
	error
	detail string
}

func (e detailedError) Unwrap() error { return e.error }

// fieldErrors is an error that lists a request's invalid fields. It never quotes their values.
type fieldErrors []wire.FieldError

func (e fieldErrors) Error() string {
	if len(e) == 0 {
		return "invalid input"
	}
	return e[0].Field + ": " + e[0].Reason
}

func invalidField(field, reason string) error { return fieldErrors{{Field: field, Reason: reason}} }

// problemForError returns the problem of an error, and the row that it came from.
func problemForError(err error) (wire.Problem, problemKind) {
	var fields fieldErrors
	var field *node.InvalidError
	var lacks errNotReady
	kind := internalKind
	switch {
	case errors.As(err, &fields):
		kind = invalidKind
	case errors.As(err, &lacks):
		kind, fields = notReadyKind, fieldErrors(lacks)
	case errors.As(err, &field):
		kind, fields = invalidKind, fieldErrors{{Field: field.Field, Reason: field.Reason}}
	default:
		for _, k := range problems {
			if errors.Is(err, k.err) {
				kind = k
				break
			}
		}
	}

	p := wire.Problem{
		Type: wire.ProblemPrefix + kind.name, Title: kind.title, Status: kind.status, Effect: kind.effect, Errors: fields,
	}
	if kind.detail {
		p.Detail = kind.err.Error()
	}
	if d, is := errors.AsType[detailedError](err); is {
		p.Detail = d.detail
	}
	if offer, is := errors.AsType[enrolmentOffer](err); is {
		p.Enrolment = offer.stepUp
	}
	if len(fields) > maxFieldErrors {
		p.Errors = fields[:maxFieldErrors]
		p.Detail = fmt.Sprintf("these are only the first %d errors", maxFieldErrors)
	}
	if ended, is := errors.AsType[node.EndedError](err); is {
		p.Detail = ended.Error()
	}
	return p, kind
}

// respondWithProblem answers with the problem of err and logs what the answer does not say.
func (a *API) respondWithProblem(w http.ResponseWriter, r *http.Request, err error) {
	p, kind := problemForError(err)
	if e := exchangeFromContext(r.Context()); e != nil {
		if errors.Is(err, node.ErrOverloaded) {
			a.reportModuleWait(e)
		}
		if e.hadEffect {
			p, kind = problemAfterEffect(p, kind)
		}
		p.RequestID = e.requestID
		e.problem, e.err = kind.name, err
	}
	writeProblem(w, p, kind)
}

func writeProblem(w http.ResponseWriter, p wire.Problem, kind problemKind) {
	body, err := wire.Marshal(p)
	if err != nil { // a struct of strings: can't be
		http.Error(w, p.Title, p.Status)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/problem+json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if kind.retryAfter != 0 {
		h.Set("Retry-After", strconv.Itoa(max(kind.retryAfter, 0)))
	}
	w.WriteHeader(p.Status)
	_, _ = w.Write(body) // the client has gone: nobody is left to tell
}
