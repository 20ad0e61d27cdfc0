package portal

import (
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
)

// A passkey that a code has added counts as a code until the cluster says that its wait is over.

// findEndOfAllWaits returns when the account will have a passkey that counts. It is zero if it has one, or none that waits.
func findEndOfAllWaits(a *wire.Account) time.Time {
	var ends []time.Time
	for _, k := range a.Credentials {
		if credential.IsWorkingPasskey(k) {
			ends = append(ends, k.Passkey.WaitsUntil)
		}
	}
	if len(ends) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(ends, time.Time.Compare)
}

func explainPasskeyWait(until time.Time) messagePage {
	return notePage("note.passkey-waits", "time", until)
}

// weighPasskey gives the proof of a passkey that waits its own method. Unless ok, it has refused the step.
func (p *admission) weighPasskey(w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account, by *proof) (ok bool) {
	switch k := findCredential(a, by.Credential); {
	case by.Method != methodPasskey:
	case k == nil: // it was removed just now, and may have waited
		p.refuse(w, r, q, http.StatusBadRequest, signInOverPage)
		return false
	case !credential.IsWaitingPasskey(*k):
	case q.isMethodAllowed(methodNewPasskey):
		by.Method = methodNewPasskey
	default:
		p.refuse(w, r, q, http.StatusForbidden, explainPasskeyWait(k.Passkey.WaitsUntil))
		return false
	}
	return true
}

// explainRefusalByPolicy says why the policy has refused a passkey. The cluster's answer doesn't say which setting did,
// so it looks for a missing PIN or a wait.
func (p *admission) explainRefusalByPolicy(r *http.Request, q stepRequest) flash {
	said := errorFlash(passkeyPolicyText)
	a, err := p.Cluster.GetAccount(r.Context(), q.Account)
	if err != nil {
		return said
	}

	policy, err := p.rules.gate.FetchPolicy(r.Context())
	if err == nil && slices.ContainsFunc(a.Credentials, policy.NeedsPIN) {
		said = errorFlash("passkey.needs-pin")
	}
	if i := slices.IndexFunc(a.Credentials, credential.IsWaitingPasskey); i >= 0 && q.NoCodes {
		return said.followedBy("account.passkeys.waits", "time", a.Credentials[i].Passkey.WaitsUntil)
	}
	return said
}

// explainRefusalByRule returns the message for a proof that an access rule has rejected.
// It mentions the waiting period of a new credential, which may be the cause.
func (p *admission) explainRefusalByRule(r *http.Request, q stepRequest) flash {
	said := errorFlash("problem.refused-by-rule")
	if a, err := p.Cluster.GetAccount(r.Context(), q.Account); err == nil {
		if i := slices.IndexFunc(a.Credentials, access.IsWaiting); i >= 0 {
			return said.followedBy("account.row.waits", "time", a.Credentials[i].Inherited.WaitsUntil)
		}
	}
	return said
}
