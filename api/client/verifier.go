package client

import (
	"context"
	"errors"
	"slices"

	"strongroom.internal/api/wire"
)

// CanVerify is the health check of a verifier or a front-end. It is nil if a node can verify codes and accepts this client.
// Readyz alone needs no key, so it succeeds for a client that is suspended too. CanVerify changes nothing, and needs nothing of
// a TPM once the client is connected. ErrOverloaded is no reason to take a front-end out of service: all others have it too.
func (c *Client) CanVerify(ctx context.Context) error {
	// Only a client that may verify is allowed to ask all three questions. An enroller reads no sign-in, and a help
	// desk gets no receipt.
	if _, err := c.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"}); err != nil {
		return err
	}
	if _, err := c.GetSignIn(ctx, "health-check", "none", wire.SignInQuery{}); err != nil && !IsRejection(err) {
		return err
	}
	if _, err := c.GetReceipt(ctx, "health-check", "none"); err != nil && !IsRejection(err) {
		return err
	}
	return c.Readyz(ctx)
}

// clientWideProblems are the problems that a client would get for every account.
var clientWideProblems = []string{
	"rules-changed", "rules-ignored", "unknown-client", "certificate-required", "token-required", "forbidden",
	"feature-level", "no-route", "method",
}

// IsRejection reports whether an error is the cluster's decision about the account or the request. It is false if nothing was
// decided, or if the cluster refuses the client itself. Then don't reject the person: another front-end may still work.
func IsRejection(err error) bool {
	p, decided := errors.AsType[*Problem](err)
	return decided && p.Status < 500 && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrUnknownOutcome) &&
		!slices.ContainsFunc(clientWideProblems, p.Named)
}
