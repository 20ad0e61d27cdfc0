package portal

import (
	"slices"

	"strongroom.internal/api/wire"
)

func findCredential(a *wire.Account, id string) *wire.Credential {
	if i := slices.IndexFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id }); i >= 0 {
		return &a.Credentials[i]
	}
	return nil
}

// isFactor reports whether a credential can finish a sign-in, unless it is suspended.
func isFactor(k wire.Credential) bool {
	return !k.Unused && (k.CodesLeft == nil || *k.CodesLeft > 0) && (k.State == wire.StateActive || k.State == wire.StateSuspended) &&
		slices.Contains([]string{wire.KindAuthenticator, wire.KindDevice, wire.KindPhone, wire.KindBackupCodes, wire.KindPasskey}, k.Kind)
}

func isWorkingDevice(k wire.Credential) bool {
	return k.Device != nil && k.State == wire.StateActive && k.Device.ShowsCodes
}

func isActivePasskey(k wire.Credential) bool { return k.Passkey != nil && k.State == wire.StateActive }

func hasBackupCodes(k wire.Credential) bool {
	return k.Kind == wire.KindBackupCodes && k.State == wire.StateActive && isFactor(k)
}
