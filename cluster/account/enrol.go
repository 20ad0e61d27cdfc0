package account

import (
	"encoding/binary"
	"slices"

	"strongroom.internal/hsm/otp"
)

// Enrol adds a credential whose seed a module has sealed. The core sets the credential's Added, LastUsed, Watermark and
// Drift. An empty Seed says that the node saw the refusal coming and made no seed. If nothing is in the way after all,
// the outcome is Stale. If the account has the seed already, the outcome is Exists, with the id of that credential.
type Enrol struct {
	Credential Credential `cbor:"1,keyasint"`
	Door       Door       `cbor:"2,keyasint"`
	MACs       uint32     `cbor:"3,keyasint,omitempty"`
	SignIn     string     `cbor:"33,keyasint,omitempty"` // verified recently, if that is required
	// Guarded says that the device is added on its own, neither with a code nor with protection. Then the account's
	// other devices guard it: see BrowserPolicy.OpenEnrolment. It is false in the enrolments of releases that had no
	// such rule.
	Guarded bool `cbor:"34,keyasint,omitempty"`
	// Invitation is the token of the account's invitation, which takes the place of a proof.
	Invitation string `cbor:"35,keyasint,omitempty"`
	// CreateAccount creates the account in the same step, if there is none and the credential is added. It needs feature level 4.
	CreateAccount bool `cbor:"90,keyasint,omitempty"`
}

func (q *Enrol) operation() string {
	switch q.Door {
	case ImportedDoor:
		return "import-seed"
	case RevealedDoor:
		return "reveal-seed"
	}
	return opSealed
}

func (q *Enrol) validate(v *validation) {
	q.Credential.validateNew(v, q.Door)
	v.text("invitation", q.Invitation, 0, maxInvitation)
	v.text("sign-in", q.SignIn, 0, MaxID)
}

func (q *Enrol) fingerprint() (kind uint8, about uint64) {
	k := &q.Credential
	params := []byte{byte(q.Door), byte(k.Kind), byte(k.Params.Mode), byte(k.Params.Hash), k.Params.Digits}
	params = binary.BigEndian.AppendUint16(params, k.Params.Period)
	params = binary.BigEndian.AppendUint64(params, uint64(k.Counter))
	return requestEnrol, digest(string(params), string(k.PublicKey), k.Name, k.Model, k.Serial, k.Platform,
		k.SystemVersion, k.Issuer, k.Label)
}

func (q *Enrol) macs() uint32 { return q.MACs }

func (q *Enrol) decide(p Policy, s *State, c *Command) Decision {
	if q.Invitation != "" {
		return q.redeem(p, s, c)
	}
	n := next(s, c)
	refused := act{key: &q.Credential, macs: q.MACs}
	switch original := s.original(&q.Credential); {
	case !p.open(q.Door):
		refused.outcome = RefusedByPolicy
		return changed(n, c, refused)
	case q.Guarded && s.guards(p, c, q.SignIn):
		refused.outcome = StepUp
		return changed(n, c, refused)
	case s.index(q.Credential.ID) >= 0, s.lost(q.Credential.ID) >= 0, s.Passkey(q.Credential.ID) != nil: // or Lose would find the old device
		refused.outcome = Conflict
		return changed(n, c, refused)
	case p.Level >= levelRefusesDuplicateSeeds && original != nil: // a copy would accept the codes that the original has spent
		return changed(n, c, act{outcome: Exists, credential: original.ID, key: original, macs: q.MACs})
	}
	var ended []Credential
	if !s.factors() {
		ended = n.endUnused(p)
	}
	had := n.Credentials
	if len(had) >= p.maxCredentials() {
		refused.outcome = TooMany
		return changed(next(s, c), c, refused)
	}
	k := q.Credential
	k.Added, k.Unused = n.Time, p.Level >= levelUnusedSeedIsNoFactor && q.Door == RevealedDoor
	k.Watermark = -1
	if k.Params.Mode == otp.HOTP {
		k.Watermark = k.Counter - 1
	}
	for i := range had {
		if p.Level >= levelSharedSeedsSpendTogether && twin(&had[i], &k) {
			k.spend(had[i].Watermark)
		}
	}
	n.Credentials = append(slices.Clip(had), k)
	if n.cost("")+n.live("", n.Time)*unit[CodeDigits] > Budget {
		// One attempt would have a better chance than the whole budget allows.
		refused.outcome = TooMany
		return changed(next(s, c), c, refused)
	}
	if len(k.Seed) == 0 {
		return stale
	}
	n.Keys++
	if len(had) == 0 {
		n.succeed() // there was nothing that could be guessed before
	}
	n.grown()
	d := changed(n, c, act{outcome: Done, credential: k.ID, key: &k, macs: q.MACs})
	if len(k.Certificate) > 0 && d.Entry != nil {
		signed := *d.Entry
		signed.Operation, signed.Key, signed.Subject, signed.MACs, signed.Coalesced = opSigned, deviceTrustKey, k.ID, 0, 0
		signed.KeyVersion = 1
		d.Also = append(d.Also, &signed)
	}
	d.endedUnused(c, ended)
	d.notify(c, Notice{
		Kind: NoticeDeviceAdded, Credential: k.ID, Name: k.Name, Device: k.described(), Devices: s.deciders(&SignIn{}),
	})
	return d
}

// Door is the way by which a seed comes in. The tenant's policy opens and closes doors.
type Door uint8

// Doors.
const (
	InvalidDoor  Door = iota
	SealedDoor        // the seed is sealed to the device's key: always open
	ImportedDoor      // the seed of an existing token is imported
	RevealedDoor      // the seed is shown once, as a QR code
)

// open reports whether policy lets seeds come in through the door.
func (p Policy) open(d Door) bool {
	switch d {
	case SealedDoor:
		return true
	case ImportedDoor:
		return p.AllowImport
	case RevealedDoor:
		return p.AllowReveal
	}
	return false
}

// validateNew checks a credential that is to be enrolled through a door.
func (c *Credential) validateNew(v *validation, by Door) {
	c.validate(v)
	v.check(c.Counter <= MaxCounter, "counter", "out of bounds")
	device := by == SealedDoor
	v.check(device || by == ImportedDoor || by == RevealedDoor, "door", "not known")
	v.check(device == (c.Kind == Device), "kind", "does not fit the door")
	v.check(!device || len(c.PublicKey) > 0, "public key", "missing: a device has one")
	v.check(c.Added == 0 && c.LastUsed == 0 && c.Watermark == 0 && c.Drift == 0 && c.Presence == Presence{} &&
		!c.Unused && !c.Wide && c.Trend == Trend{},
		"credential", "has a past")
}

// validateDevice checks a new device that is a part of another command.
func (c *Credential) validateDevice(v *validation) {
	c.validateNew(v, SealedDoor)
	v.check(len(c.Seed) > 0, "seed", "missing")
}

// enrolment makes a separate command of the enrolment of a device that is a part of this command.
func (c *Command) enrolment(device *Credential) *Command {
	return &Command{
		Time: c.Time, Tenant: c.Tenant, Account: c.Account, Actor: c.Actor, Salt: c.Salt, Node: c.Node, Module: c.Module,
		Enrol: &Enrol{Credential: *device, Door: SealedDoor, MACs: 1},
	}
}

// guards reports that adding a credential, or adding or removing a phone, needs a second factor that was proved
// recently, and that there is none. Without this rule, anyone with a front-end's certificate could add a device and
// then allow any sign-in with it, or add a phone whose codes let them add a device. An account that has nothing to
// prove it with may add its first factor freely, unless the last one has just been taken away: see bereft. A phone that
// was verified recently is a proof, as for protection. So people can set up a phone and a device one after the other.
func (s *State) guards(p Policy, c *Command, signIn string) bool {
	if covered := s.covers(p, c, signIn); covered || s.Passkeys.Only {
		return !covered
	}
	at, within := now(s, c), p.stepUpWithin()
	owned := s.Enrolment.Mode == TwoFactor || s.Enrolment.Mode == TwoStep ||
		slices.ContainsFunc(s.Credentials, func(k Credential) bool { return k.Kind == Device })
	if !owned && c.Strict {
		owned = (s.factors() || at < s.Removable) && !s.phoneVerifiedSince(at-within)
	}
	return (owned || s.awaitsOfficers(p, at)) && !p.OpenEnrolment && !s.proved(signIn, within, at)
}

// proved reports whether the owner proved a second factor recently, by the account's own scheme: in this sign-in, or
// with two-step verification.
func (s *State) proved(signIn string, within, now Time) bool {
	if s.Enrolment.Mode == TwoStep {
		return s.StepFresh(now)
	}
	return s.Fresh(signIn, within, now)
}

// stepUpWithin is the maximum age of the proof, where one is required whatever policy says.
func (p SignInPolicy) stepUpWithin() Time {
	return Time(or(p.StepUpMinutes, DefaultStepUpMinutes, 24*60)) * 60 * 1000
}

// roomFor reports whether the account may have one more credential that adds this cost to each attempt.
func (s *State) roomFor(p Policy, cost uint32) bool {
	sum := cost + s.live("", s.Time)*unit[CodeDigits]
	if len(s.Credentials) > 0 {
		sum += s.cost("")
	}
	return len(s.Credentials) < p.maxCredentials() && sum <= Budget
}

// deviceCost is what a device with 6-digit codes adds to the cost of an attempt.
const deviceCost = (2*skew + 1) * 100
