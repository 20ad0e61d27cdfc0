package credential

import (
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// factorKinds can finish a sign-in for as long as the user keeps them.
var factorKinds = []string{
	wire.KindAuthenticator, wire.KindDevice, wire.KindPhone, wire.KindBackupCodes, wire.KindPasskey,
}

// IsFactor reports whether a credential is a second factor. A suspended one counts, and so does a passkey that the
// policy refuses. Otherwise, its account would pass for a newcomer's, who may enrol with only a password.
func IsFactor(k wire.Credential) bool {
	return slices.Contains(factorKinds, k.Kind) && WorksOrIsSuspended(k)
}

// IsAllowedFactor is IsFactor, but false for a passkey that the policy refuses. The help desk uses it to say whether a
// user can get in.
func IsAllowedFactor(k wire.Credential) bool {
	return IsFactor(k) && (k.Passkey == nil || IsAllowedPasskey(k))
}

// IsWorkingFactor is IsFactor, but false for a suspended one.
func IsWorkingFactor(k wire.Credential) bool { return IsFactor(k) && Works(k) }

// IsEverydayFactor is IsWorkingFactor, but false for backup codes, because they run out.
func IsEverydayFactor(k wire.Credential) bool {
	return IsWorkingFactor(k) && k.Kind != wire.KindBackupCodes
}

// HasBackupCodes reports whether a credential is a set of backup codes that works.
func HasBackupCodes(k wire.Credential) bool { return k.Kind == wire.KindBackupCodes && Works(k) }

// IsWorkingDevice reports whether a credential is a trusted device that works, and that the policy lets show codes.
func IsWorkingDevice(k wire.Credential) bool {
	return k.Device != nil && Works(k) && k.Device.ShowsCodes
}

// IsActiveApp reports whether a credential is an authenticator app whose code counts. That includes its first code.
func IsActiveApp(k wire.Credential) bool { return k.Kind == wire.KindAuthenticator && IsActive(k) }

// IsWorkingPhone reports whether a credential is a phone number that works.
func IsWorkingPhone(k wire.Credential) bool { return k.Kind == wire.KindPhone && Works(k) }

// IsActivePasskey reports whether a credential is a passkey that isn't suspended. The policy may refuse it.
func IsActivePasskey(k wire.Credential) bool { return k.Passkey != nil && IsActive(k) }

// IsAllowedPasskey reports whether a credential is a passkey that the policy allows. A suspended one counts.
// Otherwise, anyone who can suspend it could make codes work again.
func IsAllowedPasskey(k wire.Credential) bool { return k.Passkey != nil && k.Passkey.Usable }

// IsWorkingPasskey reports whether a credential is a passkey that works, and that the policy allows.
func IsWorkingPasskey(k wire.Credential) bool { return IsAllowedPasskey(k) && Works(k) }

// IsWaitingPasskey reports whether a credential is a passkey that a code has added, and that still counts as a code.
func IsWaitingPasskey(k wire.Credential) bool {
	return k.Passkey != nil && !k.Passkey.WaitsUntil.IsZero()
}

// IsUnspentPass reports whether a credential is a temporary pass that works, apart from its times. The portal offers
// the field for it, and leaves the times to the cluster's clock.
func IsUnspentPass(k wire.Credential) bool { return k.Kind == wire.KindTemporaryPass && Works(k) }

// IsReadyPassAt is IsUnspentPass, but false during the pass's waiting period.
func IsReadyPassAt(k wire.Credential, now time.Time) bool {
	return IsUnspentPass(k) && isReadyAt(k, now)
}

// IsWorkingPassAt is IsReadyPassAt, but false after the pass has expired.
func IsWorkingPassAt(k wire.Credential, now time.Time) bool {
	return IsUnspentPass(k) && WorksAt(k, now)
}
