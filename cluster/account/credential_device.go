package account

import "slices"

func (q *UpdateDevice) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i := prev.credentialIndex(q.Device)
	// that works for an authenticator and a passkey too
	renames := policy.Level >= levelRenamesAnyCredential && q.Name != "" && q.SystemVersion == ""
	if i < 0 && renames && prev.Passkey(q.Device) != nil {
		next.clonePasskey(q.Device).Name = q.Name
		return saveAndRemember(next, cmd, verdict{outcome: Done, credential: q.Device, subject: q.Device})
	}
	if i < 0 || prev.Credentials[i].Kind != Device && !renames {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}

	next.cloneCredentials()
	device := &next.Credentials[i]
	if q.Name != "" {
		device.Name = q.Name
	}
	if q.SystemVersion != "" {
		device.SystemVersion = q.SystemVersion
	}
	if q.changesPush() {
		device.Push = q.Push
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done, credential: device.ID, subject: device.ID})
}

func (q *ReportPresence) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	device := prev.Find(q.Device)
	if device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}
	if !device.Presence.News(q.SignedIn, next.Time) {
		return Decision{Result: Result{Outcome: Done, Credential: device.ID}}
	}
	state := SignedOut
	if q.SignedIn {
		state = SignedIn
	}
	next.setPresence(device.ID, state)
	return saveAndRemember(next, cmd, verdict{outcome: Done, credential: device.ID, subject: device.ID})
}

// decide removes the device. Nobody knows what else was on a lost one, so its first report ends that too.
func (q *Lose) decide(policy Policy, prev *State, cmd *Command) Decision {
	decision := q.removeDevice(policy, prev, cmd)
	isNewLoss := !q.Erased && decision.Result.Outcome == Done && prev.lostDeviceIndex(q.Device) < 0
	if isNewLoss && policy.Level >= LevelContainment {
		decision.revokeAccess(policy, cmd, prev, eventLostPhone, q.SignIn)
	}
	return decision
}

// removeDevice removes the device as Remove does, and remembers that it was there.
func (q *Lose) removeDevice(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if i := prev.lostDeviceIndex(q.Device); i >= 0 {
		next.Enrolment.Lost = slices.Clone(prev.Enrolment.Lost)
		lost := &next.Enrolment.Lost[i]
		if q.Erased && !lost.Erased { // it was erased remotely after it was reported lost
			lost.Erased, lost.At = true, next.Time
		}
		return saveAndRemember(next, cmd, verdict{outcome: Done, credential: lost.ID, subject: lost.ID})
	}

	if passkey := prev.Passkey(q.Device); passkey != nil {
		return prev.decidePasskeyRemoval(policy, cmd, passkey, q.SignIn, q)
	}

	device := prev.Find(q.Device)
	if device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}

	next.recordLostDevice(LostDevice{
		ID: device.ID, Name: device.Name, Model: device.Model, Serial: device.Serial,
		Platform: device.Platform, SystemVersion: device.SystemVersion,
		Added: device.Added, LastUsed: device.LastUsed, Erased: q.Erased,
	})
	told := prev.devicesToNotify(&SignIn{Own: device.ID}) // not the device itself, which a stranger may have
	next.removeCredential(policy, prev.credentialIndex(device.ID))
	waitStarted := next.startWaitIfNoFactor(policy, prev, cmd, "")

	decision := saveAndRemember(next, cmd, verdict{
		outcome: Done, credential: device.ID, key: device, subject: device.ID,
	})
	decision.addNotices(cmd, Notice{
		Kind: NoticeDeviceLost, Credential: device.ID, Name: device.Name,
		Device: device.noticeDescription(), Devices: told,
	})
	if waitStarted {
		decision.notifyOfRemovalWait(cmd, prev)
	}
	return decision
}
