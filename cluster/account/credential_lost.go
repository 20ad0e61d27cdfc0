package account

import "slices"

// LostDevice is what is remembered of a device that was reported lost or erased. It is for the list of devices.
type LostDevice struct {
	ID            string `cbor:"1,keyasint"`
	Name          string `cbor:"2,keyasint,omitempty"`
	Model         string `cbor:"3,keyasint,omitempty"`
	Serial        string `cbor:"4,keyasint,omitempty"`
	Platform      string `cbor:"5,keyasint,omitempty"`
	SystemVersion string `cbor:"6,keyasint,omitempty"`
	Added         Time   `cbor:"7,keyasint"`
	LastUsed      Time   `cbor:"8,keyasint,omitempty"`
	Erased        bool   `cbor:"9,keyasint,omitempty"` // otherwise lost
	At            Time   `cbor:"10,keyasint"`
	Passkey       bool   `cbor:"11,keyasint,omitempty"` // otherwise a device
}

func (l *LostDevice) validate(v *validation) {
	v.checkText("device", l.ID, 1, MaxID)
	for _, text := range []string{l.Name, l.Model, l.Serial, l.Platform, l.SystemVersion} {
		v.checkText("device", text, 0, MaxText)
	}
	v.check(l.Added >= 0 && l.LastUsed >= 0 && l.At > 0 && l.At <= MaxTime, "device", "its times are out of bounds")
}

func (s *State) lostDeviceIndex(id string) int {
	return slices.IndexFunc(s.Enrolment.Lost, func(l LostDevice) bool { return l.ID == id })
}

// Lose reports that a device was lost or erased. It is no longer trusted and its codes stop working, but it stays in
// the list of devices until it is removed.
type Lose struct {
	Device string `cbor:"1,keyasint"`
	Erased bool   `cbor:"2,keyasint,omitempty"`
	SignIn string `cbor:"3,keyasint,omitempty"` // the step-up, whose sessions go on; see LevelContainment
}

func (q *Lose) operationName() string {
	if q.Erased {
		return "report-device-erased"
	}
	return "report-device-lost"
}

func (q *Lose) validate(v *validation) {
	v.checkText("device", q.Device, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *Lose) fingerprint() (kind uint8, about uint64) {
	return requestLose, digest(q.Device, q.operationName())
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

// recordLostDevice adds to the list of lost devices. s is the new state.
func (s *State) recordLostDevice(lost LostDevice) {
	kept := s.Enrolment.Lost
	if len(kept) == MaxLost {
		kept = kept[1:]
	}
	lost.At = s.Time
	s.Enrolment.Lost = append(slices.Clone(kept), lost)
}

// decideForLostDevice removes a lost device from the list.
func (q *Remove) decideForLostDevice(prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i := prev.lostDeviceIndex(q.Credential)
	if i < 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	}
	next.Enrolment.Lost = slices.Delete(slices.Clone(prev.Enrolment.Lost), i, i+1)
	if len(next.Enrolment.Lost) == 0 {
		next.Enrolment.Lost = nil
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done, credential: q.Credential, subject: q.Credential})
}
