package bulk

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp"
)

// Check asks for each account what a node would ask before it takes the rows: whether it exists, has room, may have the tokens
// already, and may get another factor. Rows that don't pass are Refused. Without a policy, which a front-end can't read, a row
// that depends on it gets a note. Nothing is changed. An error is one of reaching the cluster.
func (im *Import) Check(ctx context.Context, rows []*Row, policy *wire.Policy) error {
	im.handled.Store(0)
	return im.forEachAccount(ctx, rows, func(ctx context.Context, name string, rows []*Row) error {
		for _, r := range rows {
			if err := im.checkEarlierImport(ctx, r); err != nil {
				return err
			}
		}
		if rows = slices.DeleteFunc(rows, (*Row).isSettled); len(rows) == 0 {
			return nil
		}
		request, cancel := im.newRequestContext(ctx, "")
		a, err := im.Cluster.GetAccount(request, name)
		cancel()
		rows[0].hasNoAccount = wire.ProblemName(err) == "not-found"
		why := ""
		switch {
		case wire.ProblemName(err) == "not-found" && !im.NamesAsWritten && Doubt(name) != "":
			why = "its account does not exist and is not created: " + Doubt(name) + AsWrittenAdvice
		case wire.ProblemName(err) == "not-found" && im.Create:
			a = &wire.Account{}
		case wire.ProblemName(err) == "not-found":
			why = "its account does not exist"
		case wire.ProblemName(err) == "invalid":
			why = "the tenant doesn't allow its account's name"
		case err != nil:
			return err
		case a.Protection.KeysOnly:
			why = "its account takes only passkeys"
		}
		switch {
		case why != "":
			Settle(rows, Refused, why)
		case rows[0].phones != nil && im.TwoStep:
			rows[0].checkStepPhones(a, policy, im.Proofs.StepUp != "")
		case rows[0].phones != nil:
			rows[0].checkPhones(a, policy, im.Proofs.StepUp != "")
		default:
			im.checkTokens(a, rows, policy)
		}
		return nil
	})
}

func (r *Row) checkPhones(a *wire.Account, policy *wire.Policy, hasStepUp bool) {
	isMissing := func(wanted wire.NewCredential) bool {
		number := wanted.Phone.Number.Reveal()
		return !slices.ContainsFunc(a.Credentials, func(c wire.Credential) bool {
			// The cluster shows only the last two digits.
			return c.Phone != nil && !c.Phone.VerifiedAt.IsZero() && strings.HasSuffix(c.Phone.Masked, number[len(number)-2:])
		})
	}

	switch mode := a.Protection.Mode; {
	case mode == wire.ProtectionTwoStep:
		r.settle(Refused, "its account has two-step verification. To keep that, give --two-step. "+
			"For the portal, RADIUS and PAM, run `strongroom account convert-phones`")
	case !slices.ContainsFunc(r.phones, isMissing):
		r.settle(Before, "")
		r.Notes = append(r.Notes, "its account has a phone that ends in the same two digits, so it is left as it is")
	case mode == wire.ProtectionTwoFactor, mode == wire.ProtectionPending:
		r.settle(Refused, "its account has two-factor protection, so only its owner can add a phone")
	default:
		r.checkEnrolment(hasOrJustLostFactor(a) && !hasStepUp, policy)
	}
}

func (r *Row) checkStepPhones(a *wire.Account, policy *wire.Policy, hasStepUp bool) {
	switch mode := a.Protection.Mode; {
	case mode == wire.ProtectionTwoStep:
		r.settle(Before, "")
	case mode == wire.ProtectionTwoFactor, mode == wire.ProtectionPending:
		r.settle(Refused, "its account has two-factor protection, which two-step verification can't replace")
	case slices.ContainsFunc(a.Credentials, isStrongerThanPhone):
		r.settle(Refused, "its account has an authenticator, a passkey, a trusted device or backup codes, which "+
			"two-step verification would turn off. Give --skip-bad to keep them, or remove them first")
	default:
		r.checkEnrolment(hasOrJustLostFactor(a) && !hasStepUp, policy)
	}
}

// isStrongerThanPhone reports whether a credential is a factor that two-step verification would turn off. A suspended
// one counts, because it can be resumed.
func isStrongerThanPhone(c wire.Credential) bool {
	switch c.Kind {
	case wire.KindAuthenticator, wire.KindDevice, wire.KindPasskey:
		return !c.Unused && c.State != "lost" && c.State != "erased"
	case wire.KindBackupCodes:
		return c.CodesLeft != nil && *c.CodesLeft > 0
	}
	return false
}

func (im *Import) checkTokens(a *wire.Account, rows []*Row, policy *wire.Policy) {
	limit := account.MaxCredentials
	if policy != nil {
		limit = cmp.Or(policy.MaxCredentials, account.DefaultCredentials)
	}
	// An earlier run may have sent some without learning the outcome. Run looks at those.
	pending := make(map[otp.Params]int)
	for _, r := range rows {
		if _, sent := im.Journal.findPending(r.Row); sent {
			pending[r.record.URI.Params]++
		}
	}
	count, chance := countSeeds(a)
	hasFactor := hasOrJustLostFactor(a)
	rows[0].invitation = im.Proofs.findInvitation(a.Account) // it adds one credential
	for _, r := range rows {
		r.storedAccount = a.Account
		if _, sent := im.Journal.findPending(r.Row); sent {
			continue
		}
		if why := whyInvitationFails(a, im.now()); why != "" && !r.invitation.IsZero() {
			if r.invitation = (wire.Secret{}); hasFactor && im.Proofs.StepUp == "" {
				r.settle(Refused, why)
				continue
			}
		}
		hasProof := im.Proofs.StepUp != "" || !r.invitation.IsZero()
		found, own := im.findSimilarAuthenticators(a, r, time.Time{}), guessChance(toWireAuthenticator(r.record.URI.Params))
		if hasProof { // most people have an app with the parameters of a key fob
			found = slices.DeleteFunc(found, func(id string) bool { return !hasName(a, id, r.record.URI.Account) })
		}
		switch {
		case count >= limit:
			r.settle(Refused, fmt.Sprintf("its account would have more than %d devices and authenticators", limit))
		case chance+own > account.Budget:
			r.settle(Refused, "its account would have so many tokens that a guess is too likely to be right")
		case len(found) > pending[r.record.URI.Params] && !im.Beside:
			r.settle(Refused, fmt.Sprintf("its account has authenticator %s with the same parameters already: it may be the same token", found[0]))
		default:
			r.checkEnrolment(hasFactor && !hasProof, policy)
		}
		if r.isSettled() {
			continue
		}
		count, chance, hasFactor = count+1, chance+own, true
		if a.Protection.Mode == wire.ProtectionTwoStep {
			r.Notes = append(r.Notes, "its codes are rejected for as long as its account has two-step verification")
		}
		if policy == nil && count > account.DefaultCredentials {
			r.Notes = append(r.Notes, fmt.Sprintf("it needs max_credentials above %d in the policy, which was not checked", account.DefaultCredentials))
		}
	}
}

func hasName(a *wire.Account, credential, name string) bool {
	return slices.ContainsFunc(a.Credentials, func(c wire.Credential) bool { return c.ID == credential && c.Name == name })
}

// checkEnrolment applies the rule that an account with a factor takes another only from its owner.
func (r *Row) checkEnrolment(hasFactor bool, policy *wire.Policy) {
	switch {
	case !hasFactor:
	case policy == nil:
		r.Notes = append(r.Notes, "it is not its account's first factor, and so needs open_enrolment=true in the policy, which was not checked")
	case !policy.OpenEnrolment:
		r.settle(Refused, "it is not its account's first factor, and so needs open_enrolment=true in the policy, --step-up or --invitations")
	}
}

func hasOrJustLostFactor(a *wire.Account) bool {
	count, _ := countSeeds(a)
	isClosed := a.HadFactor && !a.Invitable // an unmanaged account opens again after the wait
	return isClosed || count > 0 || a.Protection.Mode == wire.ProtectionTwoFactor || a.Protection.Mode == wire.ProtectionTwoStep ||
		a.RemovableAt.After(time.Now()) ||
		slices.ContainsFunc(a.Credentials, func(c wire.Credential) bool {
			return c.Kind == wire.KindPhone && c.State == "active" || c.Passkey != nil || c.CodesLeft != nil && *c.CodesLeft > 0
		})
}

// countSeeds counts an account's devices and authenticators, and adds up their guessChance.
func countSeeds(a *wire.Account) (count, chance int) {
	for _, c := range a.Credentials {
		switch {
		case c.Kind == wire.KindAuthenticator && c.Authenticator != nil:
			count, chance = count+1, chance+guessChance(*c.Authenticator)
		case c.Kind == wire.KindDevice && c.State == "active":
			count, chance = count+1, chance+guessChance(toWireAuthenticator(account.DecoyParams))
		}
	}
	return count, chance
}

// guessChance is how many of 10^8 guesses a token accepts, which is the unit of account.Budget.
func guessChance(a wire.Authenticator) int {
	chance := len(account.DecoyWindow(account.MaxTime))
	if a.Type == otp.HOTP.String() {
		chance = account.LookAhead + 1
	}
	for range otp.MaxDigits - a.Digits {
		chance *= 10
	}
	return chance
}
