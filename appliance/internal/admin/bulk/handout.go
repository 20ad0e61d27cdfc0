package bulk

import (
	"context"
	"crypto/hmac"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/hsm/otp"
)

// maxPresses is how far beyond the file's counter the codes of an HOTP token are searched for: 25 presses a day for ten years.
const maxPresses = 100_000

// Proofs let a token into an account that takes a new factor only from its owner.
type Proofs struct {
	// StepUp says that the owner has just proved a second factor: it is a permit, or a sign-in's id with its secret.
	StepUp string
	// Invitations are the tokens of invitations, by the stored name of their account. The one under the empty name applies to any account.
	Invitations map[string]wire.Secret
}

func (p Proofs) isEmpty() bool { return p.StepUp == "" && len(p.Invitations) == 0 }

func (p Proofs) findInvitation(account string) wire.Secret {
	if token, found := p.Invitations[account]; found {
		return token
	}
	return p.Invitations[""]
}

// whyInvitationFails is empty if an account's invitation can work now. Only a node knows whether a token is that invitation's.
func whyInvitationFails(a *wire.Account, now time.Time) string {
	switch {
	case a.Invitation == nil:
		return "its account has no open invitation: it was used, stopped or has expired, or officers haven't signed it yet"
	case a.Invitation.ReadyAt.After(now.Add(clockSlack)):
		return "its account's invitation works only from " + term.FormatTime(a.Invitation.ReadyAt)
	}
	return ""
}

// checkEarlierImport settles a row that an earlier run has imported, unless that credential is gone and the token can be given out
// again. An error is one of reaching the cluster.
func (im *Import) checkEarlierImport(ctx context.Context, r *Row) error {
	earlier := r.earlier
	if earlier == nil {
		return nil
	}
	request, cancel := im.newRequestContext(ctx, "")
	defer cancel()
	a, err := im.Cluster.GetAccount(request, earlier.account)
	if err != nil && wire.ProblemName(err) != "not-found" {
		return err
	}
	isHeld := err == nil && slices.ContainsFunc(a.Credentials, func(c wire.Credential) bool { return c.ID == earlier.credential })
	switch {
	case isHeld && earlier.account == r.Account:
		r.Credential = earlier.credential
		r.settle(Before, "")
	case isHeld:
		r.Credential = earlier.credential
		r.settle(Bad, fmt.Sprintf("an earlier run imported it into account %s: one seed must not be in two; first remove credential %s there, "+
			"or have officers reset it", earlier.account, earlier.credential))
	case r.record.URI.Params.Mode == otp.HOTP && !r.hasPresentCounter:
		r.settle(Bad, fmt.Sprintf("account %s had it, and the codes used there would work again: give it out alone, with --serial and --codes",
			earlier.account))
	default:
		r.earlier = nil
		r.Notes = append(r.Notes, fmt.Sprintf("it was previously assigned to account %s", earlier.account))
	}
	return nil
}

// advanceCounter moves an HOTP token's counter past two codes that it has just shown. Each code that anybody has seen on it is before them.
func (r *Row) advanceCounter(codes [2]otp.Code) {
	uri := &r.record.URI
	mac := hmac.New(uri.Params.Hash.Crypto().New, uri.Secret.Reveal())
	shows := func(step otp.Step, code otp.Code) bool {
		counter := otp.Counter(step)
		mac.Reset()
		mac.Write(counter[:])
		return otp.Truncate(mac.Sum(nil), uri.Params.Digits).Equal(code)
	}
	for step := uri.Counter; step < uri.Counter+maxPresses; step++ {
		if shows(step, codes[0]) && shows(step+1, codes[1]) {
			uri.Counter, r.hasPresentCounter = step+2, true
			return
		}
	}
	r.settle(Bad, "it doesn't show these two codes in a row: compare the serial number, and press its button twice more")
}

// findOtherOwners sets otherOwner in the rows whose token another account has. It looks for their serial numbers in the
// labels of the tenant's authenticators, so it also knows of imports from other files and machines.
func (im *Import) findOtherOwners(ctx context.Context, rows []*Row, onPage func(seen int)) error {
	byLabel := map[string][]*Row{}
	for _, r := range rows {
		serial, label := r.record.Serial, r.record.URI.Account
		if r.isSettled() || serial == "" {
			continue
		}
		byLabel[serial] = append(byLabel[serial], r)
		if label != serial && strings.Contains(label, serial) {
			byLabel[label] = append(byLabel[label], r)
		}
	}
	for query, seen := (wire.AccountQuery{Limit: 2000, Labels: true}), 0; len(byLabel) > 0; {
		request, cancel := im.newRequestContext(ctx, "")
		page, err := im.Cluster.ListAccounts(request, query)
		cancel()
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}

		for _, a := range page.Accounts {
			for _, label := range a.Labels {
				markOtherOwner(byLabel[label], a.Account)
			}
		}
		if query.After = page.Next; query.After == "" {
			break
		}
		seen += len(page.Accounts)
		onPage(seen)
	}
	return nil
}

func markOtherOwner(rows []*Row, holder string) {
	for _, r := range rows {
		if r.otherOwner == "" && holder != r.storedAccount {
			r.otherOwner = holder
		}
	}
}
