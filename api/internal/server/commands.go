package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// commitCommand commits a command about the account of a call. The caller says what kind of command it is; the rest is filled
// in here. A refusal is a result and no error: answer with doneAnswer, answerOrRefusal or attemptAnswer.
func (a *API) commitCommand(ctx context.Context, c *call, cmd account.Command) (account.Result, error) {
	return a.fillAndSubmitCommand(ctx, c, cmd, a.node.Propose)
}

// commitCoalescingNotFound is commitCommand, but a client's repeated not-found refusals share one log entry: see Node.Require.
// A refusal is still a result and no error. The caller has to turn it into one, for example with node.Refusal.
func (a *API) commitCoalescingNotFound(ctx context.Context, c *call, cmd account.Command) (account.Result, error) {
	return a.fillAndSubmitCommand(ctx, c, cmd, a.node.Require)
}

func (a *API) fillAndSubmitCommand(
	ctx context.Context, c *call, cmd account.Command,
	propose func(context.Context, *account.Command) (account.Result, uint64, error),
) (account.Result, error) {
	x, err := a.node.Command(c.Caller, c.IdempotencyKey, c.Account)
	if err != nil {
		return account.Result{}, err
	}
	cmd.Time, cmd.Tenant, cmd.Account, cmd.Actor = x.Time, x.Tenant, x.Account, x.Actor
	cmd.Request, cmd.Salt, cmd.Node, cmd.Module, cmd.Strict = x.Request, x.Salt, x.Node, x.Module, true
	cmd.Claims, cmd.StepUpSignature = x.Claims, x.StepUpSignature
	cmd.HasStepUpSecret, cmd.Permit, cmd.ProofMAC = x.HasStepUpSecret, x.Permit, x.ProofMAC
	cmd.Rules = x.Rules
	if canSuspend(&cmd) {
		cmd.Claims.Requester = account.Requester{Client: account.ShortenIdentity(c.Identity, c.Tenant), Staff: c.onBehalfOf}
	}

	result, position, err := propose(ctx, &cmd)
	c.position = position
	recordCommandEffect(ctx, result, err)
	return result, err
}

// commitAndAnswer commits a command with commitCoalescingNotFound, and converts its result with answerOrRefusal.
func (a *API) commitAndAnswer(ctx context.Context, c *call, cmd account.Command) (*wire.Answer, account.Result, error) {
	result, err := a.commitCoalescingNotFound(ctx, c, cmd)
	answer, err := answerOrRefusal(result, err)
	return answer, result, err
}

// commitAndReadAccount commits a command with commitCoalescingNotFound, and returns the account's state afterwards, or
// nil if it was deleted. A refusal becomes an error.
func (a *API) commitAndReadAccount(ctx context.Context, c *call, cmd account.Command) (*account.State, account.Result, error) {
	result, err := a.commitCoalescingNotFound(ctx, c, cmd)
	if err == nil {
		err = node.Refusal(result.Outcome)
	}
	if err != nil {
		return nil, result, err
	}
	state, err := a.readAccount(ctx, c)
	return state, result, err
}

// readAccount reads the account of a call as it is after the call's newest command; nil if there is none.
func (a *API) readAccount(ctx context.Context, c *call) (*account.State, error) {
	return a.node.AccountAt(ctx, c.position, c.Tenant, c.Account)
}

// readAccountAndPolicy is readAccount with the policy of the tenant. It returns ErrNotFound if there is no account.
func (a *API) readAccountAndPolicy(ctx context.Context, c *call) (*account.State, account.Policy, error) {
	state, err := a.readAccount(ctx, c)
	if err == nil && state == nil {
		err = node.ErrNotFound // deleted meanwhile
	}
	if err != nil {
		return nil, account.Policy{}, err
	}
	policy, err := a.node.Policy(c.Tenant)
	return state, policy, err
}

// commitClusterCommand commits a command about the cluster and returns the index of its entry.
func (a *API) commitClusterCommand(ctx context.Context, c *call, cmd machine.Command) (int64, error) {
	cmd.Actor, cmd.Claims = c.Identity, c.Claims
	return a.node.CommitCluster(ctx, cmd)
}

// recordCommandEffect notes that the HTTP request has changed something, if this command did. From then on, no error of
// the request claims that nothing was done. That matters because many requests need two commands, and the second one
// can fail. A refusal that has its own HTTP problem counts as no change, except Suspended, which may have counted a
// failed attempt.
func recordCommandEffect(ctx context.Context, result account.Result, err error) {
	e := exchangeFromContext(ctx)
	if e == nil || err != nil || result.Outcome == account.InvalidOutcome || result.Outcome == account.Exists {
		return
	}
	if refusal := node.Refusal(result.Outcome); refusal != nil && result.Outcome != account.Suspended { // that may be charged
		if _, kind := problemForError(refusal); kind.name != internalKind.name {
			return
		}
	}
	e.hadEffect = true
}

// problemAfterEffect corrects the HTTP problem of a request that failed after it had already changed something. A
// problem that claims that nothing was done is replaced by the problem "unknown", after which another node may complete
// the request. A refusal stays as it is, because it makes no claim about earlier changes.
func problemAfterEffect(p wire.Problem, kind problemKind) (wire.Problem, problemKind) {
	if kind.effect == wire.EffectNone {
		return problemForError(node.ErrUnknown)
	}
	return p, kind
}

// doneAnswer is the answer to a command that was not refused.
func doneAnswer(r account.Result) *wire.Answer {
	return &wire.Answer{Outcome: wire.Done, Entry: r.Entry, Replayed: r.Replayed, RetryAt: node.Moment(r.RetryAt)}
}

// answerOrRefusal converts a command's result and error to the API's answer. It returns an answer if the command
// succeeded or can be retried later, and an error if it failed or was refused.
func answerOrRefusal(r account.Result, err error) (*wire.Answer, error) {
	if err != nil {
		return nil, err
	}
	w := doneAnswer(r)
	if later := retryLaterOutcomes[r.Outcome]; later != "" {
		w.Outcome = later
		return w, nil
	}
	return w, node.Refusal(r.Outcome)
}

// commitRemoval commits a command that removes an account or a credential. If the removal has a waiting period, the
// answer has the outcome TooSoon and the time at which that period ends.
func (a *API) commitRemoval(ctx context.Context, c *call, cmd account.Command) (*wire.Answer, error) {
	answer, _, err := a.commitAndAnswer(ctx, c, cmd)
	if err != nil || answer.Outcome != wire.TooSoon || !answer.RetryAt.IsZero() {
		return answer, err
	}
	state, _, err := a.readAccountAndPolicy(ctx, c) // repeated: only the outcome is remembered
	if err == nil {
		answer.RetryAt = node.Moment(cmp.Or(state.Management.Erase, state.Removable))
	}
	return answer, err
}

// retryLaterOutcomes maps the outcomes that mean "not now" to their names in the API. They are sent as answers, and not
// as errors.
var retryLaterOutcomes = map[account.Outcome]string{
	account.TooSoon: wire.TooSoon, account.NotYet: wire.TooSoon, account.TooMany: wire.Limit, account.Ended: wire.Ended,
	account.NoEvidence: wire.EvidenceNeeded,
}

// attemptAnswer converts the result of an authentication attempt, or its error, to the API's answer. It tells no more
// than the policy of the tenant allows.
func (a *API) attemptAnswer(c *call, r account.Result, err error) (*wire.Answer, error) {
	if early, is := errors.AsType[attempt.TooSoonError](err); is {
		return &wire.Answer{Outcome: wire.TooSoon, RetryAt: node.Moment(early.Until)}, nil
	}
	if err != nil {
		return nil, err
	}

	w := &wire.Answer{Entry: r.Entry, Replayed: r.Replayed, Renamed: r.Renamed}
	switch r.Outcome {
	case account.Accepted:
		w.Outcome, w.Assurance, w.Method = wire.Accepted, r.Assurance.String(), account.CodeMethod(r.Credential)
		if !strings.Contains(r.Credential, "/") { // a channel, such as a phone's
			w.Credential = r.Credential
		}
	case account.Wrong, account.Ended:
		w.Outcome = r.Outcome.String()
	case account.Suspended:
		w.Outcome = wire.Wrong // otherwise somebody who guesses would learn that a proof was right
	case account.Locked:
		w.Outcome, w.RetryAt = wire.Locked, node.Moment(r.RetryAt)
	case account.Spent, account.Expired:
		policy, err := a.node.Policy(c.Tenant)
		if err != nil {
			return nil, err
		}
		if w.Outcome = r.Outcome.String(); !policy.TellSpent {
			w.Outcome = wire.Wrong // somebody who guesses must not learn that a code was right
		}
	default:
		return nil, node.Refusal(r.Outcome)
	}
	return w, nil
}

// fieldChoice is one of a request's mutually exclusive fields: its name, whether it is present, and the names of the
// other fields that may accompany it.
type fieldChoice struct {
	name          string
	present       bool
	allowedExtras string
}

type extraField struct {
	name    string
	present bool
}

// validateChoice checks that a request has exactly one of the choices, and only fields that go with it.
func validateChoice(choices []fieldChoice, fields ...extraField) error {
	var chosen fieldChoice
	var names []string
	present := 0
	for _, c := range choices {
		names = append(names, c.name)
		if c.present {
			chosen = c
			present++
		}
	}
	if present != 1 {
		return notExactlyOneError(joinFieldNames(names))
	}

	return validateExtraFields(chosen.name, strings.Fields(chosen.allowedExtras), fields)
}

// validateExtraFields checks that a request has only those of the fields that are allowed with the chosen one.
func validateExtraFields(chosen string, allowed []string, fields []extraField) error {
	for _, f := range fields {
		if f.present && !slices.Contains(allowed, f.name) {
			return invalidField(f.name, "can't be combined with "+chosen)
		}
	}
	return nil
}

// joinFieldNames returns a list such as "a, b and c".
func joinFieldNames(names []string) string {
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func requireExactlyOne(names string, present ...bool) error {
	n := 0
	for _, p := range present {
		if p {
			n++
		}
	}
	if n == 1 {
		return nil
	}
	return notExactlyOneError(names)
}

func notExactlyOneError(names string) error {
	return invalidField("body", "must have exactly one of "+names)
}

// confirmationAnswer is attemptAnswer for a proof that signs nobody in, such as the code that confirms a phone. A right
// one has the outcome "done" instead of "accepted".
func (a *API) confirmationAnswer(c *call, r account.Result, err error) (*wire.Answer, error) {
	if r.Outcome == account.Done {
		r.Outcome = account.Accepted
	}
	w, err := a.attemptAnswer(c, r, err)
	if err == nil && w.Outcome == wire.Accepted {
		w.Outcome, w.Assurance, w.Method, w.Credential = wire.Done, "", "", ""
	}
	return w, err
}
