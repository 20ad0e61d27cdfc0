// Package attempt judges one attempt to prove something about an account, such as a code that somebody typed.
//
// The module compares, this package writes what it found into a command, and package account decides what that is worth. Run has the
// steps that all proofs share. Each kind of proof has one method evaluate, with its checks in their order.
//
//	attempt.go   Run, and the MAC that ties an Idempotency-Key to the typed text
//	code.go      a code on its own, a password with a code at its end, and two codes that set an authenticator's clock
//	signin.go    a code or a text proof that finishes a sign-in
//	checks.go    what ends an attempt before the module is asked
//	compare.go   the comparison in the module, and the rule that a wrong code counts once
//	guessing.go  the count of a tenant's wrong codes, which decides whether answers are delayed
package attempt

import (
	"context"
	"errors"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/message"
)

// Attempt says who asks which node about which account.
type Attempt struct {
	Node           *node.Node
	Caller         node.Caller
	Account        string
	IdempotencyKey string // empty: none

	// AwaitTurn waits until the module has time for the attempt, or refuses it; nil: it needn't wait. Run calls it before anything
	// is compared, whatever the account has: a later refusal would be a guess for free. isRepeat says that the request was
	// answered before, so nothing will be compared.
	AwaitTurn func(state *account.State, isRepeat bool) (leave func(), err error)
}

// Proof is what somebody shows in an attempt. A Proof is for one call of Run.
type Proof interface {
	// textForRunToMAC returns the text to which Run ties the Idempotency-Key: the same key with another text is another request.
	textForRunToMAC() (text string, ok bool)
	// evaluate fills in the command for one state of the account. If the state changes before the command is applied, it is
	// called again with the same command. An error ends the attempt, and nothing is committed.
	evaluate(ctx context.Context, e evaluation) error
}

// evaluation is an attempt, one state of its account, and the command that is being filled in.
type evaluation struct {
	Attempt
	state *account.State // nil: the name has no account
	cmd   *account.Command
}

// Verdict is what the cluster has decided about an attempt.
type Verdict struct {
	Result   account.Result
	Position uint64 // of the command, for Node.AccountAt

	guessable   bool // the proof is short enough to be guessed
	hadFailures bool // the account had wrong codes since its owner's last right one
	repeated    bool // the account remembers the same wrong text
}

// Run evaluates a proof and commits the command: see Node.Attempt. A refusal is a result and no error.
func (a Attempt) Run(ctx context.Context, proof Proof) (v Verdict, err error) {
	evaluate := func(state *account.State, cmd *account.Command) error {
		if a.AwaitTurn != nil {
			leave, err := a.AwaitTurn(state, state.Answered(cmd.Request, cmd.Time))
			if err != nil {
				return err
			}
			defer leave()
		}
		cmd.Strict = true
		err := evaluation{a, state, cmd}.fillCommand(ctx, proof)
		v.noteGuessing(state, cmd)
		return err
	}
	v.Result, v.Position, err = a.Node.Attempt(ctx, a.Caller, a.IdempotencyKey, a.Account, evaluate)
	if _, early := errors.AsType[TooSoonError](err); early { // this node may be behind, and not know yet of a code that was sent
		if err = a.Node.Sync(ctx); err == nil {
			v.Result, v.Position, err = a.Node.Attempt(ctx, a.Caller, a.IdempotencyKey, a.Account, evaluate)
		}
	}
	return v, err
}

// fillCommand evaluates a proof, and sees to it that the command has the CodeMAC of a typed text. A proof that asks the module can
// have that MAC made in the same call.
func (e evaluation) fillCommand(ctx context.Context, proof Proof) error {
	e.cmd.CodeMAC = nil // an earlier evaluation may have had another key
	if err := proof.evaluate(ctx, e); err != nil {
		return err
	}
	text, typed := proof.textForRunToMAC()
	if !typed || e.cmd.CodeMAC != nil {
		return nil
	}
	return e.setCodeMAC(ctx, text)
}

// setCodeMAC gives a retry the MAC of its first try, also if the key has changed since.
func (e evaluation) setCodeMAC(ctx context.Context, text string) (err error) {
	for _, key := range e.cmd.KeysOfRetry() {
		if e.cmd.CodeMAC, err = e.computeTypedMAC(ctx, key, text); err != nil {
			return err
		}
		if !e.state.Answered(e.cmd.Request, e.cmd.Time) || e.state.Repeats(e.cmd) {
			return nil
		}
	}
	rotation, err := e.Node.Rotation(ctx)
	if err != nil || rotation.Version == 0 {
		return err
	}
	mac, err := e.Node.PepperOfVersion(ctx, rotation.Previous, e.TypedMessage(text))
	if err == nil {
		e.cmd.CodeMAC = mac[:account.MinCodeMAC]
	}
	return err
}

// TypedMAC returns the MAC under the pepper that stands for a typed text in a command; nil without an Idempotency-Key.
func (a Attempt) TypedMAC(ctx context.Context, text string) ([]byte, error) {
	return a.computeTypedMAC(ctx, 0, text)
}

// PeppersWithTypedMAC returns the TypedMAC of a text, and the MACs of messages under the pepper. It takes one call of the
// module, so a TPM loads the pepper once.
func (a Attempt) PeppersWithTypedMAC(
	ctx context.Context, text string, messages ...[]byte,
) (macs [][]byte, typedMAC []byte, err error) {
	count := len(messages)
	if typedMessage := a.TypedMessage(text); typedMessage != nil {
		messages = append(messages, typedMessage)
	}

	macs, err = a.Node.Peppers(ctx, messages...)
	if err != nil {
		return nil, nil, err
	}
	if len(macs) > count {
		typedMAC = macs[count][:account.MinCodeMAC]
	}
	return macs[:count], typedMAC, nil
}

func (a Attempt) computeTypedMAC(ctx context.Context, key uint32, text string) ([]byte, error) {
	typedMessage := a.TypedMessage(text)
	if typedMessage == nil {
		return nil, nil
	}
	mac, err := a.Node.Fingerprint(ctx, key, typedMessage)
	if err != nil {
		return nil, err
	}
	return mac[:account.MinCodeMAC], nil
}

// TypedMessage returns the message of which TypedMAC is the MAC; nil without an Idempotency-Key.
func (a Attempt) TypedMessage(text string) []byte {
	if a.IdempotencyKey == "" {
		return nil
	}
	return message.New("strongroom/typed/v1", a.Caller.Tenant, a.Account, a.IdempotencyKey, text)
}

// Func is a proof that its caller evaluates: see Node.Attempt. The Idempotency-Key isn't tied to a text.
type Func func(*account.State, *account.Command) error

func (Func) textForRunToMAC() (string, bool) { return "", false }

func (f Func) evaluate(_ context.Context, e evaluation) error { return f(e.state, e.cmd) }

// Typed is a Func for a request in which somebody typed a text. The same Idempotency-Key with another text is another request.
// Its MAC is under the pepper.
type Typed struct {
	Text     string
	Evaluate Func
}

func (p Typed) textForRunToMAC() (string, bool) { return p.Text, true }

func (p Typed) evaluate(ctx context.Context, e evaluation) (err error) {
	if e.state.Answered(e.cmd.Request, e.cmd.Time) { // then the proof may ask whether it was this very request
		if e.cmd.CodeMAC, err = e.TypedMAC(ctx, p.Text); err != nil {
			return err
		}
		if err := p.Evaluate(e.state, e.cmd); err != nil || e.state.Repeats(e.cmd) || e.state.KeyVersions.Present == 0 {
			return err
		}
		if err := e.setCodeMAC(ctx, p.Text); err != nil { // the first try may have been before a rotation
			return err
		}
	}
	return p.Evaluate(e.state, e.cmd)
}
