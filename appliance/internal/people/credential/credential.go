// Package credential says whether a credential works, for the portal, the device's app, the help desk and the forecasts
// of access rules. They use it to choose what to offer and what to advise. The cluster decides each sign-in itself.
//
// [Works] is the one definition. Each intended difference from it has a name:
//
//	WorksOrIsSuspended         also a suspended one, which still has its owner and can work again
//	WorksAt                    only within its times, for callers that predict the cluster's answer
//	WorksOrAwaitsFirstCodeAt   also an authenticator app that is being enrolled
//	IsFactor                   only the kinds that are second factors, also while suspended
//	IsAllowedFactor            and no passkey that the policy refuses
//	IsWorkingFactor            and not suspended
//	IsEverydayFactor           and no backup codes, which run out
//	IsUnspentPass              a temporary pass, whatever the time
//	IsReadyPassAt              and only after its waiting period
//	IsWorkingPassAt            and only until it expires
package credential

import (
	"time"

	"strongroom.internal/api/wire"
)

// IsActive reports whether a credential is confirmed, and neither suspended, lost nor erased.
func IsActive(k wire.Credential) bool { return k.State == wire.StateActive }

// IsSuspended reports whether a credential proves nothing until its suspension is lifted.
func IsSuspended(k wire.Credential) bool { return k.State == wire.StateSuspended }

// IsUsedUp reports whether all codes of a set of backup codes or of a temporary pass are spent.
func IsUsedUp(k wire.Credential) bool { return k.CodesLeft != nil && *k.CodesLeft <= 0 }

// HasCodesLeft reports whether a credential is a set of backup codes or a temporary pass that isn't used up.
func HasCodesLeft(k wire.Credential) bool { return k.CodesLeft != nil && !IsUsedUp(k) }

// Works reports whether a credential can give a proof: it is active, its enrolment is finished, and it isn't used up.
// It looks neither at the clock, nor at the account, the policy or the access rules.
func Works(k wire.Credential) bool {
	return IsActive(k) && !k.Unused && !IsUsedUp(k)
}

// WorksOrIsSuspended reports whether a credential works, or would work if its suspension were lifted.
func WorksOrIsSuspended(k wire.Credential) bool {
	return Works(WithoutSuspension(k))
}

// WithoutSuspension returns a credential as it will be when its suspension, if any, is lifted.
func WithoutSuspension(k wire.Credential) wire.Credential {
	if IsSuspended(k) {
		k.State = wire.StateActive
	}
	return k
}

// WorksAt reports whether a credential works, is past its waiting period, and hasn't expired.
func WorksAt(k wire.Credential, now time.Time) bool {
	hasExpired := !k.ExpiresAt.IsZero() && !k.ExpiresAt.After(now)
	return Works(k) && isReadyAt(k, now) && !hasExpired
}

// WorksOrAwaitsFirstCodeAt is WorksAt, but also true for an authenticator app whose first code is still missing.
func WorksOrAwaitsFirstCodeAt(k wire.Credential, now time.Time) bool {
	k.Unused = false
	return WorksAt(k, now)
}

func isReadyAt(k wire.Credential, now time.Time) bool { return !k.ReadyAt.After(now) }
