package deviceapp

import (
	"context"

	"strongroom.internal/api/wire"
)

// decisionCall is Allow or Don't Allow, signed for the cluster. The portal only carries it.
type decisionCall struct {
	SignIn    string `json:"sign_in"`
	Decision  string `json:"decision"`
	Reason    string `json:"reason"`
	TimeMS    int64  `json:"time_ms"`
	Signature []byte `json:"signature"`
}

// decisionAnswer has a code after Allow, which only the device can open.
type decisionAnswer struct {
	SealedCode []byte `json:"sealed_code,omitzero"`
	CodeNumber uint32 `json:"code_number,omitzero"`
}

func (app *App) carryDecision(ctx context.Context, call DeviceCall, q *decisionCall) (any, error) {
	if q.SignIn == "" {
		return nil, errMalformed
	}
	answer, err := app.Cluster.DecideSignIn(ctx, call.Account.Account, q.SignIn, wire.Decision{
		Decision: q.Decision, Reason: q.Reason, Signed: &wire.Signed{By: call.Device.ID, TimeMS: q.TimeMS, Signature: q.Signature},
	})
	switch {
	case wire.ProblemName(err) == "not-found", err == nil && answer.Outcome != wire.Done:
		return nil, errEnded
	case err != nil:
		return nil, err
	}
	if q.Reason == "not_me" {
		app.Log.Warn("the owner says that a sign-in wasn't theirs, so somebody else may know their password",
			"account", call.Login, "entry", answer.Entry)
	}
	return decisionAnswer{SealedCode: answer.SealedCode, CodeNumber: answer.CodeNumber}, nil
}
