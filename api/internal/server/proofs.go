package server

import (
	"context"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// addProofToAnswer adds to an accepted answer which second factor finished the sign-in. The outcome becomes "ended"
// instead if that proof has ended since, or if the account no longer has the sign-in, which may have been revoked.
func (a *API) addProofToAnswer(ctx context.Context, c *call, signIn string, answer *wire.Answer) (*wire.Answer, error) {
	state, err := a.readAccount(ctx, c)
	if err != nil {
		return nil, err
	}
	x := state.SignIn(signIn)
	if x == nil || x.HasOutlivedFactor || x.IsSpared {
		return &wire.Answer{Outcome: wire.Ended, Entry: answer.Entry}, nil
	}
	answer.Proof = proofOfSignIn(state, x)
	return answer, a.addPermitOfSignIn(ctx, c, signIn, answer)
}

// markIfRenamed copies the flag Renamed to an answer. The flag warns the front-end that the account's name no longer
// belongs to its person. Answers with the outcome "accepted" have it already, so this is for other answers that let
// somebody in.
func (a *API) markIfRenamed(ctx context.Context, c *call, answer *wire.Answer) (*wire.Answer, error) {
	state, err := a.readAccount(ctx, c)
	if err != nil {
		return nil, err
	}

	answer.Renamed = state.Person.Renamed
	return answer, nil
}

// proofOfSignIn describes the second factor that finished a sign-in. It returns nil if the sign-in isn't verified, if
// its code was typed elsewhere, or if it has authorised the removal of that same factor.
func proofOfSignIn(state *account.State, x *account.SignIn) *wire.Proof {
	isOfAnotherClient := x.IsFinishedElsewhere && x.Purpose != account.ForLegacy
	if x.End != account.Verified || x.HasOutlivedFactor || isOfAnotherClient {
		return nil
	}
	proof := wireProof(state, x.Prover(), x.Purpose)
	if account.CodeMethod(x.By) == wire.MethodPhone {
		proof.Channel = wire.ChannelText
		if slices.Contains(x.Called, x.Prover()) {
			proof.Channel = wire.ChannelVoice
		}
	}
	return proof
}

func wireProof(state *account.State, credential string, purpose account.Purpose) *wire.Proof {
	return &wire.Proof{
		Credential: credential, Generation: state.ProofGeneration(credential),
		Purpose: hyphensToUnderscores(purpose.String()),
	}
}
