package attempt

import (
	"context"
	"strconv"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// SignIn is a code, or a text proof, that finishes a sign-in.
type SignIn struct {
	Enter      account.Enter // the command, as far as it doesn't depend on the account
	Code       otp.Code
	Credential string     // whose codes alone count; empty: all
	TextProof  *TextProof // in the place of Code; nil: none

	// NewDevice makes the credential of the device that becomes trusted with a right proof; nil: there is none.
	NewDevice func() (*account.Credential, error)

	purpose account.Purpose
}

// TextProof is a new device's signature over the code that was sent to a phone.
type TextProof struct {
	Phone     string
	Key       []byte // of the device, PKIX DER
	Signature []byte
	IDSuffix  string // follows the sign-in's id in what the device has signed
}

// Purpose returns that of the sign-in, after Run. It is InvalidPurpose if the account didn't have the sign-in.
func (p *SignIn) Purpose() account.Purpose { return p.purpose }

func (p *SignIn) textForRunToMAC() (string, bool) {
	if p.TextProof != nil {
		return string(p.TextProof.Signature), true
	}
	return p.codeAndCredential(), true
}

func (p *SignIn) codeAndCredential() string { return p.Code.Reveal() + " " + p.Credential }

func (p *SignIn) evaluate(ctx context.Context, e evaluation) (err error) {
	signIn := e.state.SignIn(p.Enter.SignIn)
	if signIn != nil {
		p.purpose = signIn.Purpose
	}
	q := p.Enter
	q.MACs = node.AttemptMACs(e.cmd)
	e.cmd.Enter = &q
	if e.state == nil {
		return nil
	}
	e.bindEnterToState()
	if e.isAlreadyDecided() || signIn == nil || !signIn.Open(max(e.state.Time, e.cmd.Time)) {
		return nil
	}
	if e.isEveryCodeRefused() {
		return nil
	}
	if p.TextProof != nil {
		if err := p.compareTextProof(ctx, e); err != nil {
			return err
		}
	} else {
		if err := e.checkRestoreWait(p.Credential); err != nil {
			return err
		}
		compared := e.describeComparedCodes()
		if err := e.compareUnlessRepeated(ctx, p, p.codeAndCredential()+compared, &q.Repeat); err != nil {
			return err
		}
		if e.cmd.Claims.IsPasswordVerified && compared != "" && len(q.Repeat) > 0 {
			if q.Typed, err = e.computeRepeatMAC(ctx, p.codeAndCredential()); err != nil {
				return err
			}
		}
	}
	// A seed is only made for a code that is right and not spent, so that a spent code takes as long as a wrong one.
	if p.NewDevice != nil && e.hasAcceptableMatch() {
		q.Device, err = p.NewDevice()
	}
	return err
}

func (p *SignIn) compare(ctx context.Context, e evaluation) (right bool, err error) {
	e.cmd.Enter.Evaluated = true
	err = e.compareEnteredCodes(ctx, p.Credential, []otp.Code{p.Code}, p.codeAndCredential())
	return e.hasAcceptableMatch(), err
}

// compareTextProof has the module check the signature against the live code of the phone.
func (p *SignIn) compareTextProof(ctx context.Context, e evaluation) error {
	proof, cmd := p.TextProof, e.cmd
	cmd.Enter.Evaluated = true
	live, sent := e.liveCodes(func(channel string) bool { return channel == account.PhoneChannel(proof.Phone) })
	if len(sent) == 0 {
		return nil
	}

	signIn := *e.state.SignIn(cmd.Enter.SignIn)
	signIn.ID += proof.IDSuffix
	signed := account.TextProofMessage(cmd.Tenant, cmd.Account, &signIn, proof.Phone)
	m, _, err := e.Node.Match(ctx, cmd, hsm.Attempt{
		Sent: sent, Typed: e.TypedMessage(string(proof.Signature)),
		Proof: &hsm.Proof{Key: proof.Key, Signature: proof.Signature, Message: signed},
	}, nil)
	recordSentMatches(cmd.Enter, live, m)
	return err
}

// describeComparedCodes says what a sign-in changes about a comparison. Most change nothing: then a program that begins one for each
// attempt repeats itself. But a sent code that was typed into another sign-in first still finishes its own.
func (e evaluation) describeComparedCodes() (description string) {
	if own := e.state.SignIn(e.cmd.Enter.SignIn).Own; own != "" {
		description = " not " + own
	}
	for _, l := range e.state.Live(e.cmd.Enter.SignIn, e.cmd.Time) {
		description += " " + strconv.FormatUint(uint64(l.N), 10)
	}
	return description
}

// hasAcceptableMatch reports whether the comparison found a proof that is right and not spent.
func (e evaluation) hasAcceptableMatch() bool {
	q, own := e.cmd.Enter, ""
	if x := e.state.SignIn(q.SignIn); x != nil {
		own = x.Own
	}
	for _, m := range q.Matches {
		if e.state.Acceptable(m, own) {
			return true
		}
	}
	return len(q.Codes) > 0 && !e.state.Phantom && e.state.Suspended == 0
}
