package credential

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

var now = time.Unix(1e9, 0)

func listExamples() map[string]wire.Credential {
	const active, suspended, pass = wire.StateActive, wire.StateSuspended, wire.KindTemporaryPass
	allowed := &wire.Passkey{Usable: true}
	waiting := &wire.Passkey{Usable: true, WaitsUntil: now}

	return map[string]wire.Credential{
		"app":               {Kind: wire.KindAuthenticator, State: active},
		"unused-app":        {Kind: wire.KindAuthenticator, State: active, Unused: true},
		"suspended-app":     {Kind: wire.KindAuthenticator, State: suspended},
		"phone":             {Kind: wire.KindPhone, State: active},
		"pending-phone":     {Kind: wire.KindPhone, State: wire.StatePending},
		"device":            {Kind: wire.KindDevice, State: active, Device: &wire.Device{ShowsCodes: true}},
		"codeless-device":   {Kind: wire.KindDevice, State: active, Device: &wire.Device{}},
		"lost-device":       {Kind: wire.KindDevice, State: wire.StateLost, Device: &wire.Device{ShowsCodes: true}},
		"passkey":           {Kind: wire.KindPasskey, State: active, Passkey: allowed},
		"waiting-passkey":   {Kind: wire.KindPasskey, State: active, Passkey: waiting},
		"refused-passkey":   {Kind: wire.KindPasskey, State: active, Passkey: &wire.Passkey{}},
		"suspended-passkey": {Kind: wire.KindPasskey, State: suspended, Passkey: allowed},
		"codes":             {Kind: wire.KindBackupCodes, State: active, CodesLeft: new(1)},
		"spent-codes":       {Kind: wire.KindBackupCodes, State: active, CodesLeft: new(0)},
		"suspended-codes":   {Kind: wire.KindBackupCodes, State: suspended, CodesLeft: new(1)},
		"pass":              {Kind: pass, State: active, CodesLeft: new(1), ReadyAt: now},
		"early-pass":        {Kind: pass, State: active, CodesLeft: new(1), ReadyAt: now.Add(time.Second)},
		"expired-pass":      {Kind: pass, State: active, CodesLeft: new(1), ExpiresAt: now},
		"spent-pass":        {Kind: pass, State: active, CodesLeft: new(0)},
		"browser":           {Kind: wire.KindBrowser, State: active},
	}
}

func TestPredicatesAcceptExactlyTheirCredentials(t *testing.T) {
	const (
		allowedEveryDay = "app phone device codeless-device passkey waiting-passkey "
		everyDay        = allowedEveryDay + "refused-passkey "
		suspended       = "suspended-app suspended-passkey suspended-codes "
		inTime          = everyDay + "codes pass browser "
		working         = inTime + "early-pass expired-pass "
	)
	at := func(predicate func(wire.Credential, time.Time) bool) func(wire.Credential) bool {
		return func(k wire.Credential) bool { return predicate(k, now) }
	}

	for name, c := range map[string]struct {
		predicate func(wire.Credential) bool
		accepted  string
	}{
		"Works":                    {Works, working},
		"WorksOrIsSuspended":       {WorksOrIsSuspended, working + suspended},
		"WorksAt":                  {at(WorksAt), inTime},
		"WorksOrAwaitsFirstCodeAt": {at(WorksOrAwaitsFirstCodeAt), inTime + "unused-app"},
		"HasCodesLeft":             {HasCodesLeft, "codes suspended-codes pass early-pass expired-pass"},
		"IsFactor":                 {IsFactor, everyDay + suspended + "codes"},
		"IsAllowedFactor":          {IsAllowedFactor, allowedEveryDay + suspended + "codes"},
		"IsWorkingFactor":          {IsWorkingFactor, everyDay + "codes"},
		"IsEverydayFactor":         {IsEverydayFactor, everyDay},
		"HasBackupCodes":           {HasBackupCodes, "codes"},
		"IsWorkingDevice":          {IsWorkingDevice, "device"},
		"IsActiveApp":              {IsActiveApp, "app unused-app"},
		"IsWorkingPhone":           {IsWorkingPhone, "phone"},
		"IsActivePasskey":          {IsActivePasskey, "passkey waiting-passkey refused-passkey"},
		"IsAllowedPasskey":         {IsAllowedPasskey, "passkey waiting-passkey suspended-passkey"},
		"IsWorkingPasskey":         {IsWorkingPasskey, "passkey waiting-passkey"},
		"IsWaitingPasskey":         {IsWaitingPasskey, "waiting-passkey"},
		"IsUnspentPass":            {IsUnspentPass, "pass early-pass expired-pass"},
		"IsReadyPassAt":            {at(IsReadyPassAt), "pass expired-pass"},
		"IsWorkingPassAt":          {at(IsWorkingPassAt), "pass"},
	} {
		for example, k := range listExamples() {
			if want := slices.Contains(strings.Fields(c.accepted), example); c.predicate(k) != want {
				t.Errorf("%s of %s is %t", name, example, !want)
			}
		}
	}
}
