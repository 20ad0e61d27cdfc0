package client

import (
	"cmp"
	"context"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// diagnosisTimeout is short, because a rejection waits for it.
const diagnosisTimeout = time.Second

// ExplainOutcome returns the outcome of a verification, or else why no proof is right for the account.
// Write it only to your log, because it would tell a stranger which accounts exist.
func (c *Client) ExplainOutcome(ctx context.Context, account, outcome string) string {
	if outcome != wire.Wrong {
		return outcome
	}
	return cmp.Or(c.diagnoseAccount(ctx, account), outcome)
}

// ExplainNoCode says why a sign-in takes no code. Like the result of ExplainOutcome, it is only for your log.
func (c *Client) ExplainNoCode(ctx context.Context, account string) string {
	const ofPolicy = "the account or its tenant takes only passkeys, or a rule refuses its codes"
	return cmp.Or(c.diagnoseAccount(ctx, account), ofPolicy)
}

// diagnoseAccount says why nobody can sign in to an account. It is empty if somebody can, or if the cluster doesn't say.
func (c *Client) diagnoseAccount(ctx context.Context, account string) string {
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()

	found, err := c.GetAccount(ctx, account)
	problem := wire.ProblemName(err)
	switch {
	case err == nil && !found.SuspendedAt.IsZero():
		return "the account is suspended"
	case err == nil && found.Protection.Mode == wire.ProtectionTwoStep:
		return "the account uses two-step verification, which connectors can't: see `strongroom account convert-phones`"
	case err == nil && len(found.Credentials) == 0:
		return "the account has no credential"
	case problem != "not-found" && problem != "enrolment-needed":
		return ""
	case strings.ContainsAny(account, `\@`):
		return "no such account; the name has a domain (see strip_domains)"
	case strings.Contains(account, "%"):
		return "no such account; the name may be encoded twice (see double_encoded)"
	case account != strings.ToLower(account):
		return "no such account; the name has capitals (see lower_case)"
	}
	return "no such account"
}
