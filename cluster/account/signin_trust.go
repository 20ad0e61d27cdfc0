package account

import "slices"

// decide checks a trusted browser's token, and rotates it. It charges nothing for a wrong token, because a token
// can't be guessed. It also works on a locked account: somebody who guesses codes must not lock out the owner's
// browser.
func (q *CheckBrowser) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: Wrong, clusterKey: PepperKey, macs: q.MACs}
	if prev == nil || prev.Phantom {
		(&Browsers{}).indexOfIDAndDigest(q.ID, q.Digest)
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	i := prev.Browsers.indexOfIDAndDigest(q.ID, q.Digest)
	if i < 0 || !q.Genuine {
		return saveAndRemember(next, cmd, result)
	}

	browser := prev.Browsers.List[i]
	result.subject = browser.ID
	switch {
	case policy.NoBrowserTrust:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case browser.hasExpired(policy.BrowserPolicy, next.Time):
		next.removeBrowsers(func(x *Browser) bool { return x.ID == browser.ID })
		result.outcome = Expired
		return saveAndRemember(next, cmd, result)
	case prev.isBarredByAccount(browser.ID):
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	case q.N == browser.N:
		next.Browsers.List = slices.Clone(prev.Browsers.List)
		next.Browsers.List[i].N++
		next.Browsers.List[i].LastUsed = next.Time
	case q.N+1 == browser.N && next.Time-browser.LastUsed < RotateGrace:
		// Two pages loaded at once, or an answer was lost. The browser gets the token that N names.
	default:
		// Two browsers have had this token. Nobody can tell which one is the thief's.
		next.removeBrowsers(func(x *Browser) bool { return x.ID == browser.ID })
		result.outcome = Reused
		decision := saveAndRemember(next, cmd, result)
		decision.addNotices(cmd, Notice{
			Kind: NoticeBrowserReused, Credential: browser.ID, Name: browser.Name,
			Devices: prev.devicesToNotify(&SignIn{}),
		})
		return decision
	}

	result.outcome, result.credential = Accepted, browser.ID
	if q.IssuesMAC {
		result.macs-- // the token's own entry counts that one
	}
	decision := saveAndRemember(next, cmd, result)
	decision.logTokenSigning(browser.ID, q.IssuesMAC)
	return decision
}

// decide verifies the device's signature over the challenge. It has one outcome for a device that isn't the account's
// and another one for a wrong signature. Front-ends are told the same in both cases; the log entry says which it was.
func (q *CheckDevice) decide(policy Policy, prev *State, cmd *Command) Decision {
	message := TrustMessage(cmd.Tenant, cmd.Account, q)
	result := verdict{outcome: NotFound}
	if prev == nil || prev.Phantom {
		decoyDevice.hasSigned(message, q.Signature)
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	i := prev.credentialIndex(q.Device)
	if i < 0 || prev.Credentials[i].Kind != Device {
		decoyDevice.hasSigned(message, q.Signature)
		return saveAndRemember(next, cmd, result)
	}

	result.key = &prev.Credentials[i]
	if !result.key.hasSigned(message, q.Signature) {
		result.outcome = BadSignature
		return saveAndRemember(next, cmd, result)
	}
	if prev.isBarredByAccountOrPolicy(policy, q.Device) {
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	}
	// it would be a trusted browser by another name
	if policy.Level >= levelWebApps && policy.NoBrowserTrust && result.key.IsWebApp() {
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	}

	next.cloneCredentials()
	next.Credentials[i].LastUsed = next.Time
	result.outcome, result.credential = Accepted, q.Device
	return saveAndRemember(next, cmd, result)
}

// decide waives the second factor if the policy allows that for this account and application. It ignores a lock: there
// is no code to guess, and people try some before they have enrolled.
func (q *Waive) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotEligible, detail: ServiceDetail + q.Application}
	if !prev.IsWaived(policy, cmd.Time) || prev.Person.ID != q.Person ||
		!slices.Contains(policy.EnrolApplications, q.Application) || cmd.Rules == nil {
		return logOnly(prev, cmd, result)
	}
	next := nextState(prev, cmd)
	result.outcome, next.Management.LastWaived = Waived, next.Time
	return saveAndRemember(next, cmd, result)
}
