package attempt

import (
	"context"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// Code is a code on its own, without a sign-in.
type Code struct {
	Code       otp.Code
	Credential string // whose codes alone count; empty: all
	Confirms   bool   // it is to be the first code of Credential
}

func (p *Code) textForRunToMAC() (string, bool) { return p.Code.Reveal(), true }

func (p *Code) evaluate(ctx context.Context, e evaluation) error {
	q := &account.Verify{Device: p.Credential, Confirms: p.Confirms, MACs: node.AttemptMACs(e.cmd)}
	e.cmd.Verify = q
	if e.state.CheckConfirmation(q) != account.Done {
		return nil
	}
	if err := e.checkPasskeyRequired(); err != nil {
		return err
	}
	if err := e.checkRestoreWait(p.Credential); err != nil {
		return err
	}
	if e.state != nil {
		q.Keys = e.state.Keys
		if e.isAlreadyDecided() {
			return nil
		}
	}
	if e.isEveryCodeRefused() {
		return nil
	}
	return e.compareUnlessRepeated(ctx, p, p.Code.Reveal()+" "+p.Credential, &q.Repeat)
}

func (p *Code) compare(ctx context.Context, e evaluation) (right bool, err error) {
	q := e.cmd.Verify
	q.Evaluated = true
	request := hsm.Attempt{Codes: []otp.Code{p.Code}, Typed: e.TypedMessage(p.Code.Reveal())}
	m, matches, err := e.matchOrDecoy(ctx, e.state.Candidates(p.Credential, e.cmd.Time), request)
	q.Matches = matches
	q.MACs += m.MACs
	return slices.ContainsFunc(matches, func(m account.Match) bool { return e.state.Acceptable(m, "") }), err
}

// PasswordAndCode is a text that ends with a code. The same text again is refused again and costs nothing: see account.WrongText.
type PasswordAndCode struct {
	Text       string     // equal for two attempts only if one repeats the other
	Codes      []otp.Code // with which the text may end
	Credential string     // whose codes alone count; empty: all

	repeat, typedMAC []byte // the MACs of Text, which are the same on every state
}

func (p *PasswordAndCode) textForRunToMAC() (string, bool) { return p.Text, true }

func (p *PasswordAndCode) evaluate(ctx context.Context, e evaluation) error {
	if p.repeat == nil {
		repeatMessage := message.New("strongroom/repeat/v1", e.Caller.Tenant, e.Account, p.Text)
		macs, typedMAC, err := e.PeppersWithTypedMAC(ctx, p.Text, repeatMessage)
		if err != nil {
			return err
		}
		p.repeat, p.typedMAC = macs[0][:account.RepeatSize], typedMAC
	}
	if !e.state.Answered(e.cmd.Request, e.cmd.Time) { // a retry may need the MAC under an earlier pepper
		e.cmd.CodeMAC = p.typedMAC
	}

	e.cmd.Enter = &account.Enter{Combined: true, Repeat: p.repeat, MACs: max(node.AttemptMACs(e.cmd), 1)}
	if err := e.checkPasskeyRequired(); err != nil {
		return err
	}
	if err := e.checkRestoreWait(p.Credential); err != nil {
		return err
	}
	if e.state != nil {
		e.bindEnterToState()
		if e.isAlreadyDecided() || e.state.Repeated(p.repeat, e.cmd.Time) {
			return nil
		}
	}
	if e.isEveryCodeRefused() {
		return nil
	}
	e.cmd.Enter.Evaluated = true
	return e.compareEnteredCodes(ctx, p.Credential, p.Codes, p.Text)
}

// Resync is two codes of an authenticator that follow each other. They are searched in a wider window (RFC 4226, Section 7.4).
type Resync struct {
	Codes      [2]otp.Code
	Credential string
}

func (p *Resync) textForRunToMAC() (string, bool) { return p.bothCodes(), true }

func (p *Resync) bothCodes() string { return p.Codes[0].Reveal() + " " + p.Codes[1].Reveal() }

func (p *Resync) evaluate(ctx context.Context, e evaluation) error {
	q := &account.Resync{Credential: p.Credential, MACs: node.AttemptMACs(e.cmd)}
	e.cmd.Resync = q
	if e.state != nil {
		q.Keys = e.state.Keys
		if node.Settled(e.state, e.cmd) {
			return nil
		}
	}
	q.Evaluated = true
	k := e.state.Find(p.Credential)
	if k == nil {
		return nil
	}
	if err := e.checkPasskeyRequired(); err != nil {
		return err
	}
	if err := e.checkRestoreWait(k.ID); err != nil {
		return err
	}
	steps := account.ResyncWindow(k, e.cmd.Time)
	m, matches, err := e.Node.Match(ctx, e.cmd, hsm.Attempt{
		Codes: p.Codes[:1], Next: p.Codes[1], Typed: e.TypedMessage(p.bothCodes()),
	}, []account.Candidate{{Credential: k, Steps: steps, Spent: k.Watermark}})
	if err != nil {
		return err
	}
	q.MACs += m.MACs
	for _, match := range matches {
		q.Matches = append(q.Matches, match.Step)
	}
	return nil
}
