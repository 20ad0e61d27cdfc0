package portal

import (
	"cmp"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// Methods of a proof. The first three are values of amr (RFC 8176).
const (
	methodOTP     = "otp"
	methodText    = "sms"
	methodCall    = "tel"
	methodBackup  = "backup_code"
	methodBrowser = "browser"
	methodDevice  = "device" // the app in this browser has signed
	methodPasskey = "passkey"
	// methodNewPasskey is that of a passkey that still counts as a code.
	methodNewPasskey = "new_passkey"
)

// meetsPasskeyRequired reports whether a method satisfies a policy that requires passkeys.
// A new passkey counts, because the cluster has already decided whether the policy accepts it.
func meetsPasskeyRequired(method string) bool {
	return method == methodPasskey || method == methodNewPasskey
}

// proof says which second factor has completed a step.
type proof struct {
	Method     string
	Credential string
	Generation string // of the credential
	StepUp     string `json:"SignIn"` // for the header Step-Up; empty for a trusted browser or device
	Key        keyRef `json:",omitzero"`
	Entry      int64  // in the key-usage log
}

// proofOfAnswer reads an accepted answer.
func proofOfAnswer(answer *wire.Answer, signIn string) proof {
	by := proof{Method: methodOTP, Credential: answer.Credential, StepUp: signIn, Entry: answer.Entry}.withDetails(answer.Proof)
	isCall := answer.Proof != nil && answer.Proof.Channel == wire.ChannelVoice
	switch {
	case answer.Method == wire.MethodPasskey:
		by.Method = methodPasskey
	case answer.Method == wire.MethodBackupCode:
		by.Method = methodBackup
	case answer.Method == wire.MethodPhone && isCall:
		by.Method = methodCall
	case answer.Method == wire.MethodPhone:
		by.Method = methodText
	}
	return by
}

// proofOfTrust reads a sign-in that has needed no code.
func proofOfTrust(in *wire.SignIn) proof {
	by := proof{Method: methodBrowser, Credential: in.Credential, Entry: in.Entry}.withDetails(in.Proof)
	if in.Method == wire.MethodDeviceSignature {
		by.Method = methodDevice
	}
	return by
}

// withDetails adds what the cluster says about the proof, if anything. A credential that is known stays: a receipt may have proved it.
func (by proof) withDetails(said *wire.Proof) proof {
	if said != nil {
		by.Credential, by.Generation = cmp.Or(by.Credential, said.Credential), said.Generation
	}
	return by
}

// proofRecord is what a form keeps of its proof, to compare it with the account later.
type proofRecord struct {
	Generation string
	By         map[string]int64 // the credential that has given the proof, with the time when it was added
	Reset      time.Time        // of a reset that was under way before the proof
}

func newProofRecord(a *wire.Account, by proof) proofRecord {
	record := proofRecord{Generation: by.Generation, By: map[string]int64{}, Reset: pendingResetTime(a)}
	if k := findCredential(a, by.Credential); k != nil {
		record.By[k.ID] = k.AddedAt.UnixMilli()
	}
	return record
}

// isValidFor reports whether the proof still counts for the account.
func (r proofRecord) isValidFor(a *wire.Account) bool {
	for id, added := range r.By {
		k := findCredential(a, id)
		if k == nil || k.Generation != r.Generation || k.State != wire.StateActive || k.AddedAt.UnixMilli() != added {
			return false
		}
		if a.Protection.KeysOnly && k.Kind != wire.KindPasskey {
			return false
		}
	}
	reset := pendingResetTime(a)
	return len(r.By) > 0 && a.SuspendedAt.IsZero() && (reset.IsZero() || reset.Equal(r.Reset))
}

// pendingResetTime returns when the invitation of a pending reset becomes usable, or zero if there is no reset.
func pendingResetTime(a *wire.Account) time.Time {
	if a.Invitation != nil && a.Invitation.Reset {
		return a.Invitation.ReadyAt
	}
	return time.Time{}
}

func findCredential(a *wire.Account, id string) *wire.Credential {
	if i := slices.IndexFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id }); i >= 0 {
		return &a.Credentials[i]
	}
	return nil
}
