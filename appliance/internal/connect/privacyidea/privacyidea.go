// Package privacyidea answers the calls that privacyIDEA's plugins make: /validate/check and its companions.
//
// The plugin's host checks the password. A call without a transaction_id begins a sign-in, whatever its pass is, and the answer is
// a challenge with a transaction_id that is bound to the account. A call with that id and a code is a verification. The cluster
// has all the state, so any connector can answer any call.
//
// A pass without a transaction_id is never read. It may be a password, also if it looks like a code. And a code that belongs to
// no sign-in would pass although the owner has denied the sign-in.
//
//	POST /validate/check             begins a sign-in; with transaction_id or state, it checks a code, or sends one for the word sms
//	POST /validate/triggerchallenge  begins a sign-in
//	POST /auth                       takes any service account; its token opens nothing, because each call needs the secret
//	GET  /validate/polltransaction   is always pending, because the person types the code that the device shows
//
// Only an accepted code gives result.value true. A text that is no code costs no guess. A sign-in that was left open too long is replaced
// by a new one. The field client or clientip is the person's IP address, whose place trusted devices show. A name without an account is
// answered like one of the tenant's usual accounts, which prevents account enumeration.
//
// The tests send requests in the shapes of the Java, PHP and Windows clients. Two client libraries ran unchanged against release 1.6:
// java-client at a0c4de7, which Keycloak uses (Shibboleth has its release 1.4.0), and that of privacyidea-nextcloud-app at 5524073.
package privacyidea

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// Handler answers plugins. All exported fields are required.
type Handler struct {
	Gate    *access.Gate // without a directory, the name is that of the account
	Clients []Client
	Log     hclog.Logger // never gets a path, a secret or a pass

	lastWarningMinute atomic.Int64 // the minute in which an unknown caller was last logged
}

// askTimeout ends a call before the Java plugins give up, after 10 seconds.
const askTimeout = 8 * time.Second

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.handleRequest(w, r).write(w, time.Now())
}

func (h *Handler) handleRequest(w http.ResponseWriter, r *http.Request) reply {
	secret, call := splitSecretAndCall(r)
	caller, _ := netip.ParseAddrPort(r.RemoteAddr)
	from, err := authenticateClient(h.Clients, secret, caller.Addr())
	if err != nil {
		if minute := time.Now().Unix() / 60; h.lastWarningMinute.Swap(minute) != minute {
			h.Log.Warn("a caller is refused; at most one is logged each minute", "caller", caller.Addr(), "why", err)
		}
		return failureReply(http.StatusForbidden, "The second-factor service doesn't know this caller. An administrator has to check the "+
			"secret in the plugin's URL, and the networks in the connector's configuration.")
	}
	log := h.Log.With("service", from.Service, "caller", caller.Addr())
	x := exchange{cluster: h.Gate.Cluster, from: from, log: log}
	switch r.Method + " " + call {
	case "POST auth":
		return reply{isAuthToken: true}
	case "GET validate/polltransaction":
		return reply{pending: true}
	case "POST validate/check", "POST validate/triggerchallenge":
	default:
		return failureReply(http.StatusNotFound, "The second-factor service takes only codes. An administrator has to turn off the plugin's "+
			"passkeys, enrolment and offline codes.")
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxBody)
	if x.request, err = readRequest(r, from); err != nil {
		x.log.Info("invalid", "why", err)
		return failureReply(http.StatusBadRequest, "The second-factor service can't use this request: "+err.Error()+".")
	}
	ctx, cancel := context.WithTimeout(client.WithSource(r.Context(), url.PathEscape(from.Service)), askTimeout)
	defer cancel()
	if ctx, err = x.admitPerson(ctx, h.Gate); err != nil {
		return x.replyToError(err)
	}
	if x.transaction != "" {
		var isOwn bool
		if x.signIn, isOwn = from.openTransaction(x.account, x.transaction); !isOwn {
			x.log.Warn(reject, "why", "the transaction id wasn't given out for this account")
			return replyToOutcome(wire.Ended)
		}
	}
	if x.signIn == "" || call == "validate/triggerchallenge" {
		return x.beginSignIn(ctx, "")
	}
	if client.IsTextRequest(x.pass.Reveal()) {
		return x.sendText(ctx)
	}
	return x.verifyCode(ctx)
}

// splitSecretAndCall splits a path into the secret and the call. A path without a secret needs the header. Plugins add a call to their URL as
// it was typed, so slashes may be doubled.
func splitSecretAndCall(r *http.Request) (secret, call string) {
	parts := strings.FieldsFunc(r.URL.Path, func(c rune) bool { return c == '/' })
	if len(parts) > 0 && len(parts[0]) >= MinSecret {
		return parts[0], strings.Join(parts[1:], "/")
	}
	return r.Header.Get("X-API-Key"), strings.Join(parts, "/")
}

// exchange is the work on one request.
type exchange struct {
	request
	cluster *client.Client
	from    Client
	signIn  string // of the transaction id; empty before the challenge
	log     hclog.Logger

	person  directory.Person // zero without a directory
	refusal string           // by the directory or a rule; then account is a name that nobody has

	hasMethodRules bool // so a sign-in that takes no code would give its person away
}

// admitPerson replaces the typed name by its person's account, and returns the context with which the cluster enforces
// the access rules. For somebody who is refused, the sign-in goes on as for a name without an account. Otherwise, a
// logon screen would tell anybody who works here.
func (x *exchange) admitPerson(ctx context.Context, gate *access.Gate) (context.Context, error) {
	list, err := gate.FetchRules(ctx)
	if err != nil {
		return ctx, err
	}

	x.hasMethodRules = x.from.DescribeApplication().HasMethodRules(list)
	var account string
	x.person, account, err = gate.FindAccount(ctx, x.name, x.from.NameRules)
	if gate.Directory != nil {
		x.account = strings.ToLower(strings.TrimSpace(x.account)) // for refuseSilently: the directory ignores these too
	}
	if x.person.Login != "" {
		x.log = x.log.With("login", x.person.Login)
	}
	if refusal := directory.RefusalOf(err); refusal != "" {
		return x.refuseSilently(ctx, string(refusal)), nil
	} else if err != nil {
		return ctx, err
	}

	request := access.Request{
		Application: x.from.DescribeApplication(), Person: x.person, Address: access.ParseAddress(x.address),
	}
	_, request.IsRefusalLogged = x.from.openTransaction(x.nameOfNobody(), x.transaction)
	ctx, refusal, err := gate.Admit(ctx, list, request, account)
	if refusal.Cause != access.NotRefused {
		return x.refuseSilently(ctx, refusal.Reason), nil
	}
	x.account = account
	return ctx, err
}

// refuseSilently returns the context for a sign-in that no code finishes.
func (x *exchange) refuseSilently(ctx context.Context, why string) context.Context {
	x.refusal, x.account = why, x.nameOfNobody()
	return client.WithRules(ctx, wire.RulesExempt)
}

// nameOfNobody returns the name without an account under which a refused person's sign-in goes on.
func (x *exchange) nameOfNobody() string {
	return fmt.Sprintf("refused-%.16x", sha256.Sum256([]byte(x.account)))
}

// beginSignIn begins a sign-in. The person reads preface before the question.
func (x exchange) beginSignIn(ctx context.Context, preface string) reply {
	who := client.Prompt{Account: x.account, Service: x.from.Service, Address: x.address}
	signIn, text, err := x.cluster.AskForCodeAndReport(ctx, who)
	if err != nil {
		return x.replyToError(err)
	}
	if client.TakesNoCode(signIn) && !x.hasMethodRules {
		if x.refusal == "" {
			x.cluster.LogRefusal(ctx, who, wire.RefusalNoMethod)
		}
		why := x.cluster.ExplainNoCode(ctx, x.account)
		x.log.Info(reject, "why", cmp.Or(x.refusal, why), "entry", signIn.Entry)
		return reply{authentication: reject, message: "Only a passkey signs this name in, and passkeys don't work here. Check the name, or ask your help desk."}
	}
	x.log.Info(challenge, "entry", signIn.Entry)
	return reply{authentication: challenge, transaction: x.from.sealTransaction(x.account, signIn.ID), message: preface + challengeText(signIn, text)}
}

// sendText asks again for the code of the same sign-in.
func (x exchange) sendText(ctx context.Context) reply {
	prompt, err := x.cluster.SendTextOnRequest(ctx, x.account, x.signIn)
	switch isOver := errors.Is(err, client.ErrSignInOver); {
	case isOver && x.hasSignInExpired(ctx):
		return x.beginSignIn(ctx, tookTooLongText)
	case isOver:
		x.log.Info(reject, "why", wire.Ended)
		return replyToOutcome(wire.Ended)
	case err != nil:
		return x.replyToError(err)
	}
	x.log.Info(challenge, "why", "the person asks for a text message")
	return reply{authentication: challenge, transaction: x.transaction, message: prompt}
}

const tookTooLongText = "That took too long. "

func (x exchange) verifyCode(ctx context.Context) reply {
	proof, ok := typed.ParseProof(x.pass.Reveal())
	if !ok { // it may be the password, so it doesn't leave the machine
		x.log.Info(reject, "why", "the text is not a code")
		return reply{authentication: reject, message: "Enter only your code of 6 to 8 digits, or a backup code."}
	}
	if x.refusal != "" {
		x.log.Info(reject, "why", x.refusal)
		return replyToOutcome(wire.Wrong)
	}
	proof.SignIn = x.signIn
	answer, err := x.cluster.Verify(client.WithService(ctx, x.from.Service), x.account, proof)
	if err != nil {
		return x.replyToError(err)
	}
	if answer.Outcome == wire.Ended && x.hasSignInExpired(ctx) {
		return x.beginSignIn(ctx, tookTooLongText)
	}
	if answer.Outcome == wire.Accepted && !client.AnswersPrompt(answer) {
		answer.Outcome = wire.Ended
	}
	if answer.Renamed && x.person.DN == "" {
		x.log.Info(reject, "why", client.RenamedReason, "entry", answer.Entry)
		return replyToOutcome("")
	}
	r, why := replyToOutcome(answer.Outcome), x.cluster.ExplainOutcome(ctx, x.account, answer.Outcome)
	x.log.Info(r.authentication, "why", why, "entry", answer.Entry)
	return r
}

// hasSignInExpired tells a sign-in that was left open too long from one that was decided. Plugins keep a transaction_id until they get
// another, so a person who comes back to the page needs a new one.
func (x exchange) hasSignInExpired(ctx context.Context) bool {
	signIn, err := x.cluster.GetSignIn(ctx, x.account, x.signIn, wire.SignInQuery{})
	return isNotFound(err) || err == nil && signIn.State == wire.SignInExpired
}

func isNotFound(err error) bool {
	problem, is := errors.AsType[*wire.Problem](err)
	return is && problem.Named("not-found")
}

// replyToError is the reply after an error of the client. It is a rejection only if the cluster has decided about the person.
func (x exchange) replyToError(err error) reply {
	if problem, _ := errors.AsType[*wire.Problem](err); client.IsRejection(err) {
		x.log.Info(reject, "why", problem.Title)
		if problem.Named("refused-by-rule") {
			return replyToOutcome(wire.Wrong)
		}
		if problem.Named("limit") {
			return reply{authentication: reject, message: "You have eight open sign-ins. Finish one, deny one on your device, or try again later."}
		}
		return replyToOutcome("")
	}
	x.log.Error("the cluster could not be asked, or refuses this connector, or the directory could not be asked", "error", err)

	message := "The second-factor service is not available. Try again in a minute, or ask your help desk."
	switch {
	case errors.Is(err, client.ErrUnknownOutcome):
		message = "The second-factor service did not answer in time. If you have typed a code, wait for the next one."
	case errors.Is(err, client.ErrOverloaded):
		message = "The second-factor service is busy. Try again in a moment."
	}
	return failureReply(http.StatusServiceUnavailable, message)
}
