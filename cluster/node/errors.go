package node

import (
	"context"
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/hsm"
)

// Errors of the use cases. Whatever is none of these, nor ErrUnavailable, is a defect.
var (
	ErrNotFound    = errors.New("the requested item was not found")
	ErrExists      = errors.New("an item with this name or id exists already")
	ErrPolicy      = errors.New("the tenant's policy forbids this request")
	ErrTooMany     = errors.New("the limit for items of this kind is reached")
	ErrConflict    = errors.New("this Idempotency-Key was used for another request")
	ErrEnded       = errors.New("the sign-in is over")
	ErrSignature   = errors.New("the signature is wrong: the device didn't make it, or signed something else")
	ErrNotEligible = errors.New("this device is not eligible for the requested operation")
	ErrLastPhone   = errors.New("the account's last verified phone can't be removed: one verified phone must remain")
	ErrLastFactor  = errors.New("the account's last working factor can't be removed: add another one first")
	ErrStepUp      = errors.New("this change needs a fresh proof of a second factor")
	ErrNoticesFull = errors.New("too many notices wait to be delivered")

	ErrPhoneNeeded = errors.New("a phone has to be verified first")
	ErrPermanent   = errors.New("two-factor protection can't be turned off any more")
	ErrProtected   = errors.New("two-factor protection is on already")
	ErrIneligible  = errors.New("the tenant's policy excludes accounts of this class")
	ErrTwoStepOn   = errors.New("two-step verification has to be turned off first, or upgraded to two factors")
	// ErrTwoFactorFirst: two-step verification is for accounts that are not eligible for two factors, and this one is.
	ErrTwoFactorFirst = errors.New("the account has two factors, or is eligible for them, " +
		"so it can't use two-step verification")
	ErrLink  = errors.New("the owner's link, for a veto or for turning protection off, is unknown or was used")
	ErrGrant = errors.New("the grant (the one-time permission to reset a password) is unknown, was used, or is too old")

	// ErrAccountSuspended is about an account or a credential. ErrSuspended is about a client.
	ErrAccountSuspended = errors.New("the account or the credential is suspended")
	// ErrLevel: some nodes wouldn't know the command.
	ErrLevel = errors.New("the cluster's feature level is too low")

	ErrInvitation      = errors.New("the invitation is unknown, was used, or has expired")
	ErrInvitationWaits = errors.New("the invitation doesn't work yet, because the owner can still stop the account's reset")
	ErrHadFactor       = errors.New("the account has or had a second factor, so its owner must add another, " +
		"or officers must reset it")
	ErrNotManaged = errors.New("the tenant or the account isn't managed by officers; " +
		"see managed in the tenant's policy")
	ErrNoOfficer = errors.New("the caller is not an officer of the tenant")

	ErrPersonTaken = errors.New("another account has this person's id from the directory")
	ErrPersonFixed = errors.New("only officers can link the account to this person's id from the directory")

	// ErrRefusedByRule: an access rule refuses the sign-in, or its method.
	ErrRefusedByRule = errors.New("an access rule refuses this sign-in, or its method")
	// ErrRulesChanged: the client doesn't know the tenant's present access rules.
	ErrRulesChanged = errors.New("the access rules have changed; read them, and send the request again")

	ErrKeysOnly    = errors.New("the account is in keys-only mode, and accepts only passkeys")
	ErrFewPasskeys = errors.New("keys-only mode needs two usable passkeys to be turned on, and one must remain")

	// ErrFactorTooNew and ErrWarningsChanged refuse a dismissal of warnings.
	ErrFactorTooNew    = errors.New("the step-up's factor isn't older than the first warning")
	ErrWarningsChanged = errors.New("the account's warnings aren't those that the owner has seen")

	ErrNotApproved = errors.New("operators have not approved a node with these keys")
	// ErrNoKeys: operators have approved the node, and now the safe has to wrap the cluster's keys for it: see Ceremony.
	ErrNoKeys = errors.New("the safe (the offline key module) has not wrapped the keys for this node yet; " +
		"run `strongroom ceremony`")

	// ErrUnavailable: this node can't do it now and nothing was done; another node may. The module is gone, there is no
	// quorum, the clock is off, or too much waits.
	ErrUnavailable = errors.New("this node can't serve the request now, and nothing was done")
	// ErrUnknown: it may have been done. Repeat it with the same Idempotency-Key, or tell the person that it is
	// unknown.
	ErrUnknown = errors.New("the outcome is unknown: the request may or may not have taken effect")
)

// InvalidError says which input is wrong, and what it must be. It never quotes a secret.
type InvalidError struct {
	Field  string
	Reason string
}

func (e *InvalidError) Error() string { return fmt.Sprintf("%s: %s", e.Field, e.Reason) }

// translateEngineError translates the two classes of an engine's errors into ErrUnavailable and ErrUnknown.
func translateEngineError(err error) error {
	switch {
	case errors.Is(err, engine.ErrNoEffect):
		return fmt.Errorf("%w: %w", err, ErrUnavailable)
	case errors.Is(err, engine.ErrUnknown):
		return fmt.Errorf("%w: %w", err, ErrUnknown)
	}
	return err
}

// ModuleError says what was being done with the module. If the module is only away or busy, it is ErrUnavailable. A hash that
// it doesn't have is the caller's mistake.
func ModuleError(doing string, err error) error {
	if errors.Is(err, hsm.ErrHash) {
		return &InvalidError{Field: "algorithm", Reason: "must be SHA1 or SHA256: the hardware of this cluster has no SHA-512"}
	}
	for _, transient := range []error{
		hsm.ErrGone, hsm.ErrBusy, hsm.ErrFull, hsm.ErrPIN, hsm.ErrSession, hsm.ErrGuesses, hsm.ErrStep,
		context.DeadlineExceeded, context.Canceled,
	} {
		if errors.Is(err, transient) {
			return fmt.Errorf("%s: %w: %w", doing, err, ErrUnavailable)
		}
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// refusalErrors has nil for outcomes that are successes.
var refusalErrors = map[account.Outcome]error{
	account.Done: nil, account.Accepted: nil, account.Exists: nil,

	account.NotFound:        ErrNotFound,
	account.RefusedByPolicy: ErrPolicy,
	account.TooMany:         ErrTooMany,
	account.Conflict:        ErrConflict,
	account.Ended:           ErrEnded,
	account.BadSignature:    ErrSignature,
	account.NotEligible:     ErrNotEligible,
	account.LastPhone:       ErrLastPhone,
	account.LastFactor:      ErrLastFactor,
	account.StepUp:          ErrStepUp,
	account.Full:            ErrNoticesFull,
	account.NoPhone:         ErrPhoneNeeded,
	account.Permanent:       ErrPermanent,
	account.AlreadyOn:       ErrProtected,
	account.Ineligible:      ErrIneligible,
	account.TwoStepOn:       ErrTwoStepOn,
	account.TwoFactorFirst:  ErrTwoFactorFirst,
	account.Suspended:       ErrAccountSuspended,
	account.NotInvited:      ErrInvitation,
	account.InvitationWaits: ErrInvitationWaits,
	account.HadFactor:       ErrHadFactor,
	account.NotManaged:      ErrNotManaged,
	account.PersonTaken:     ErrPersonTaken,
	account.PersonFixed:     ErrPersonFixed,
	account.RefusedByRule:   ErrRefusedByRule,
	account.RulesChanged:    ErrRulesChanged,
	account.KeysOnly:        ErrKeysOnly,
	account.FewPasskeys:     ErrFewPasskeys,
	account.FactorTooNew:    ErrFactorTooNew,
	account.WarningsChanged: ErrWarningsChanged,
	account.Stale:           fmt.Errorf("other requests kept changing the account at the same time: %w", ErrUnavailable),
}

// Refusal is the error of an outcome; nil for one that is a success. Outcomes that are answers, such as Wrong and
// Locked, have no error of their own: handle them first.
func Refusal(o account.Outcome) error {
	if err, known := refusalErrors[o]; known {
		return err
	}
	return fmt.Errorf("internal error: unexpected outcome %v", o)
}
