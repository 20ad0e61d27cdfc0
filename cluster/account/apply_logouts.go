package account

import (
	"bytes"
	"cmp"
	"slices"
)

// revocation compares an account before and after a decision, to find the sessions of applications that have lost
// their proof. It doesn't know the command, so no kind of command can be forgotten. decision.Next must be set.
type revocation struct {
	policy   Policy
	prev     *State
	decision *Decision
}

// endsAnyProof reports whether applyTo may have work to do. It doesn't need the account's sessions.
func (r revocation) endsAnyProof() bool {
	return r.isEverywhere() || r.endsWaiver() || slices.ContainsFunc(r.prev.listCredentialIDs(), r.endsProofsOf)
}

// isEverywhere reports whether the decision is about all sessions, whatever their credential. That includes each report
// of a lost or erased device, because nobody knows which applications were open on it.
func (r revocation) isEverywhere() bool {
	next, result := r.decision.Next, r.decision.Result
	isNewSuspension := r.prev.Suspended == 0 && next.Suspended != 0
	isLossReport := result.Outcome == Done && next.lostDeviceIndex(result.Credential) >= 0

	return next.EndedProofs.All != r.prev.EndedProofs.All || isNewSuspension || isLossReport
}

// endsWaiver reports whether the account has stopped being the one that a waiver can name, as with its first factor.
// It ignores the waiver's deadline, which an application's session may have outlived.
func (r revocation) endsWaiver() bool {
	next := r.decision.Next
	former := r.prev.WaiverID(r.policy, next.Time)
	return former != "" && former != next.WaiverID(r.policy, next.Time)
}

// endsProofsOf reports whether the decision ends a credential's generation, on which IsSessionValid rests.
func (r revocation) endsProofsOf(credential string) bool {
	former := r.prev.generationOf(credential)
	return former.canProve && former != r.decision.Next.generationOf(credential)
}

// applyTo logs out the applications that have lost their proof. r.prev.Sessions must have been read.
func (r revocation) applyTo(change *ApplicationChange) {
	change.Next.List = copyAndEdit(change.Next.List, func(x *ApplicationSession) {
		x.Credential = cmp.Or(r.findRenewalOf(x.Credential), x.Credential)
	})
	change.logOut(r.endsApplication)
}

// endsApplication judges one application. Its portal session may have expired long ago, or may have passed it on to a
// successor. So it ends both with its present session, and with the credential that has earned it.
func (r revocation) endsApplication(x ApplicationSession) bool {
	next, isEverywhere := r.decision.Next, r.isEverywhere()
	before := r.listValidCredentials(r.prev, &r.prev.Sessions, x.Session)
	after := r.listValidCredentials(next, cmp.Or(r.decision.Sessions, &r.prev.Sessions), x.Session)

	hadSession := slices.ContainsFunc(before, func(credential string) bool { return r.findRenewalOf(credential) == "" })
	switch {
	case len(after) == 0 && (hadSession || isEverywhere):
		return true
	case x.Credential == noCredential:
		return r.endsWaiver()
	case !r.endsProofsOf(x.Credential) || r.dropsExpiredBrowser(x.Credential):
		return false
	case !next.canProve(x.Credential):
		return true
	}

	// The credential has a new generation. Only the session that has made the change goes on: see keepActingSession.
	return !isEverywhere && !slices.Contains(after, x.Credential)
}

// listValidCredentials returns the credential of each key of a session that is valid at the time of the decision.
func (r revocation) listValidCredentials(state *State, sessions *Sessions, id string) (credentials []string) {
	for i := range sessions.List {
		key := &sessions.List[i]
		if key.ID == id && state.IsSessionValid(r.policy, key, r.decision.Next.Time) {
			credentials = append(credentials, key.Credential)
		}
	}
	return credentials
}

// findRenewalOf returns the new id of a browser that the decision has trusted again, or "". The applications move to
// that id. Otherwise, signing in again with "Trust this browser" would log the user out of them.
func (r revocation) findRenewalOf(credential string) string {
	former := r.prev.Browser(credential)
	if former == nil {
		return ""
	}

	for _, browser := range r.decision.Next.Browsers.List {
		if r.isNewBrowser(browser) && bytes.Equal(browser.Digest, former.Digest) {
			return browser.ID
		}
	}
	return ""
}

// dropsExpiredBrowser reports whether a browser is removed only because its trust has run out. That happens when it
// returns, or when another browser is trusted.
func (r revocation) dropsExpiredBrowser(credential string) bool {
	browser, next := r.prev.Browser(credential), r.decision.Next
	if browser == nil || !browser.hasExpired(r.policy.BrowserPolicy, next.Time) {
		return false
	}
	return r.decision.Result.Outcome == Expired || slices.ContainsFunc(next.Browsers.List, r.isNewBrowser)
}

func (r revocation) isNewBrowser(browser Browser) bool { return r.prev.Browser(browser.ID) == nil }
