package account

// Presence says whether a device is signed in, as far as it is known: from sign-ins that were verified on the device,
// and from reports of the front-end. It is only shown to people. No decision depends on it.
type Presence struct {
	State PresenceState `cbor:"1,keyasint,omitempty"`
	Since Time          `cbor:"2,keyasint,omitempty"` // when State last changed; 0: not known
	Seen  Time          `cbor:"3,keyasint,omitempty"` // last sign of the device itself, to within SeenEvery; 0: none
}

// PresenceState says whether a device is signed in.
type PresenceState uint8

// Presence states. A device that has only been enrolled is PresenceUnknown.
const (
	PresenceUnknown PresenceState = iota
	SignedIn
	SignedOut
)

func (p *Presence) validate(v *validation) {
	v.check(p.State <= SignedOut && (p.State == PresenceUnknown) == (p.Since == 0),
		"presence", "its state is unknown, or doesn't match its time")
	v.check(p.Since >= 0 && p.Since <= MaxTime && p.Seen >= 0 && p.Seen <= MaxTime,
		"presence", "its times are out of bounds")
}

// News reports whether a presence report is worth storing: it changes the state, or a signed-in device was last seen at
// least SeenEvery ago.
func (p *Presence) News(signedIn bool, now Time) bool {
	if !signedIn {
		return p.State != SignedOut
	}
	return p.State != SignedIn || now-p.Seen >= SeenEvery
}

// setPresence sets whether a device is signed in. It ignores other credentials. s is the new state.
func (s *State) setPresence(device string, state PresenceState) {
	i := s.credentialIndex(device)
	if i < 0 || s.Credentials[i].Kind != Device {
		return
	}
	s.cloneCredentials()
	presence := &s.Credentials[i].Presence
	if presence.State != state {
		presence.State, presence.Since = state, s.Time
	}
	if state == SignedIn {
		presence.Seen = s.Time
	}
}

// markDeviceSeen records that a device has just shown that it is there. s is the new state.
func (s *State) markDeviceSeen(device string) {
	if i := s.credentialIndex(device); i >= 0 {
		s.cloneCredentials()
		s.Credentials[i].Presence.Seen = s.Time
	}
}

// ReportPresence is a front-end's report that a device is signed in or was signed out. It may come with every request
// of the device: a report that changes nothing has no entry.
type ReportPresence struct {
	Device   string `cbor:"1,keyasint"`
	SignedIn bool   `cbor:"2,keyasint,omitempty"`
}

func (q *ReportPresence) operationName() string {
	if q.SignedIn {
		return "report-device-signed-in"
	}
	return "report-device-signed-out"
}

func (q *ReportPresence) validate(v *validation) { v.checkText("device", q.Device, 1, MaxID) }

func (q *ReportPresence) fingerprint() (kind uint8, about uint64) {
	return requestPresence, digest(q.Device, q.operationName())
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
