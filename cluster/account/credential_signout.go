package account

import "strings"

// EndTrust ends the trust in one browser, in all browsers, or in a device from which the owner signed out completely.
// At most one of Browser, Digest and Device is set. If none is, the trust in all browsers ends.
type EndTrust struct {
	Browser string `cbor:"1,keyasint,omitempty"` // its id
	Digest  []byte `cbor:"2,keyasint,omitempty"` // MAC of the front-end's id of the browser that was signed out
	Device  string `cbor:"3,keyasint,omitempty"` // the device that was signed out
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
}

func (q *EndTrust) operationName() string {
	switch {
	case q.Device != "":
		return "sign-out-device"
	case len(q.Digest) > 0:
		return "sign-out-browser"
	case q.Browser != "":
		return "revoke-browser"
	}
	return "revoke-browsers"
}

func (q *EndTrust) validate(v *validation) {
	v.checkText("browser", q.Browser, 0, MaxID)
	v.checkText("device", q.Device, 0, MaxID)
	v.check(len(q.Digest) == 0 || len(q.Digest) == MACSize, "browser", "its digest must have 32 bytes")
	set := 0
	for _, isSet := range []bool{q.Browser != "", q.Device != "", len(q.Digest) > 0} {
		if isSet {
			set++
		}
	}
	v.check(set <= 1, "trust", "only one can be named")
}

func (q *EndTrust) fingerprint() (kind uint8, about uint64) {
	return requestEndTrust, digest(q.operationName(), q.Browser, string(q.Digest), q.Device)
}

func (q *EndTrust) macCount() uint32 { return q.MACs }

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
