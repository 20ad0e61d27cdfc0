package account

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"
	"strings"
)

// decide trusts the browser if its sign-in was verified recently. An unknown name gets the same answer as an account
// whose sign-in isn't verified.
func (q *TrustBrowser) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: StepUp, subject: q.Browser.ID, clusterKey: PepperKey, macs: q.MACs}
	if policy.NoBrowserTrust {
		result.outcome = RefusedByPolicy
	}
	if prev == nil || prev.Phantom {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	at := prev.signInIndex(q.SignIn)
	switch {
	case policy.NoBrowserTrust, !prev.Fresh(q.SignIn, TrustWithin, next.Time), prev.SignIns[at].Trusted:
		return saveAndRemember(next, cmd, result)
	case prev.SignIns[at].Purpose != ForBrowser:
		result.outcome = NotEligible
		return saveAndRemember(next, cmd, result)
	case prev.Browsers.indexOfID(q.Browser.ID) >= 0:
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	}

	signIn := next.cloneSignIn(at)
	signIn.Trusted = true
	next.removeBrowsers(func(browser *Browser) bool {
		return browser.hasExpired(policy.BrowserPolicy, next.Time) ||
			subtle.ConstantTimeCompare(browser.Digest, q.Browser.Digest) == 1
	})
	var gone []string
	if len(next.Browsers.List) >= MaxBrowsers { // the browser that was used longest ago will need a code again
		oldest := slices.MinFunc(next.Browsers.List, func(x, y Browser) int {
			return int(max(x.Added, x.LastUsed) - max(y.Added, y.LastUsed))
		})
		gone = next.removeBrowsers(func(b *Browser) bool { return b.ID == oldest.ID })
	}

	browser := q.Browser
	browser.N, browser.Added, browser.Expires =
		firstTokenNumber(cmd.Salt), next.Time, next.Time+policy.browserTrustLifetime()
	next.Browsers.List = append(next.Browsers.List, browser)
	result.outcome, result.credential = Done, browser.ID

	decision := saveAndRemember(next, cmd, result)
	if len(gone) > 0 && decision.Entry != nil {
		decision.Entry.Detail = "in the place of " + strings.Join(gone, " ")
	}
	decision.logTokenSigning(browser.ID, q.IssuesMAC)
	notice := signInNotice(NoticeBrowserTrusted, signIn)
	notice.Credential, notice.Name, notice.Nonce, notice.Expires = browser.ID, browser.Name, nil, browser.Expires
	notice.Devices = prev.devicesToNotify(signIn)
	decision.addNotices(cmd, notice)
	return decision
}

// firstTokenNumber is the number of a browser's first token. It is random, so that a later number doesn't tell how often the
// browser was used.
func firstTokenNumber(salt []byte) uint32 {
	var b [4]byte
	copy(b[:], salt)
	return binary.BigEndian.Uint32(b[:])>>2 + 1
}

// logTokenSigning adds a log entry for a trusted browser's new token, which is given out once this decision is
// committed. The token is one MAC under the pepper, or else a signature of the device-trust key.
func (d *Decision) logTokenSigning(id string, isMAC bool) {
	key, macs := deviceTrustKey, uint32(0)
	if isMAC {
		key, macs = PepperKey, 1
	}

	if d.addEntry(opSignToken, key, id); len(d.Also) > 0 {
		entry := d.Also[len(d.Also)-1]
		entry.MACs, entry.Detail = macs, ""
	}
}

func (q *EndTrust) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if q.Device != "" {
		return q.signOutDevice(policy, prev, next, cmd)
	}

	ended := next.removeBrowsers(func(browser *Browser) bool {
		switch {
		case q.Browser != "":
			return browser.ID == q.Browser
		case len(q.Digest) > 0:
			return string(browser.Digest) == string(q.Digest)
		}
		return true
	})

	result := verdict{outcome: Done, subject: q.Browser, credential: q.Browser, macs: q.MACs}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}
	if q.Browser != "" && len(ended) == 0 {
		result.outcome, result.credential = NotFound, ""
	}

	decision := saveAndRemember(next, cmd, result)
	if q.Browser == "" && decision.Entry != nil {
		decision.Entry.Detail = strings.Join(ended, " ")
	}
	return decision
}

// signOutDevice removes a device. It wasn't lost, so it isn't in the list of lost devices.
func (q *EndTrust) signOutDevice(policy Policy, prev, next *State, cmd *Command) Decision {
	device := prev.Find(q.Device)
	if device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}
	next.removeCredential(policy, prev.credentialIndex(device.ID))
	waitStarted := next.startWaitIfNoFactor(policy, prev, cmd, "")
	decision := saveAndRemember(next, cmd, verdict{outcome: Done, credential: device.ID, key: device})
	decision.addNotices(cmd, credentialRemovedNotice(prev, device))
	if waitStarted {
		decision.notifyOfRemovalWait(cmd, prev)
	}
	return decision
}
