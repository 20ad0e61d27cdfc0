package account

import (
	"crypto/subtle"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AppPasswords are an account's app passwords, oldest first, and what it remembers of wrong ones.
type AppPasswords struct {
	List []AppPassword `cbor:"1,keyasint,omitempty"` // at most MaxAppPasswords
	// Wrong is the start of the MAC of the last password that was refused. A mail program that goes on using a revoked
	// password doesn't guess, so it is charged only once. Only before feature level 4.
	Wrong []byte `cbor:"2,keyasint,omitempty"`
}

// AppPassword is a password for an application that can't ask for a second factor. Only its MAC is stored: HMAC-SHA-256
// under the pepper, a secret key inside the node's HSM or TPM.
type AppPassword struct {
	ID       string `cbor:"1,keyasint"`
	Label    string `cbor:"2,keyasint,omitempty"` // the owner's name for the application
	MAC      []byte `cbor:"3,keyasint"`
	Service  string `cbor:"4,keyasint,omitempty"` // the only service that it opens; empty: any
	Network  string `cbor:"5,keyasint,omitempty"` // the only network from which it works, as CIDR; empty: any
	Expires  Time   `cbor:"6,keyasint,omitempty"` // when it stops working; 0: never
	Added    Time   `cbor:"7,keyasint,omitempty"`
	LastUsed Time   `cbor:"8,keyasint,omitempty"` // 0: never
	LastFrom string `cbor:"9,keyasint,omitempty"` // address of the last use, if the front-end gave it

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

// CreateAppPassword adds an app password. The core sets its Added, LastUsed and LastFrom. The MAC is empty if the node
// expected the policy to refuse, and so didn't compute it. If the policy allows it after all, the outcome is Stale, and
// the node tries again.
type CreateAppPassword struct {
	Password AppPassword `cbor:"1,keyasint"`
	MACs     uint32      `cbor:"2,keyasint,omitempty"`
	SignIn   string      `cbor:"3,keyasint,omitempty"` // verified recently, if the account is protected
}

func (*CreateAppPassword) operationName() string { return "create-app-password" }

func (q *CreateAppPassword) validate(v *validation) {
	password := &q.Password
	password.validate(v)
	v.check(len(password.MAC) == 0 || len(password.MAC) == MACSize, "app password", "its MAC must have 32 bytes")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.check(password.Added == 0 && password.LastUsed == 0 && password.LastFrom == "", "app password",
		"is new, so its times and usage fields must be empty")
}

func (q *CreateAppPassword) fingerprint() (kind uint8, about uint64) {
	password := &q.Password
	return requestCreateAppPassword,
		digest(password.Label, password.Service, password.Network, strconv.FormatInt(int64(password.Expires), 10))
}

func (q *CreateAppPassword) macCount() uint32 { return q.MACs }

func (q *CreateAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	password := q.Password
	refuse := func(outcome Outcome) Decision {
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{
			outcome: outcome, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
		})
	}
	switch {
	case !policy.AllowAppPasswords:
		return refuse(RefusedByPolicy)
	case cmd.Strict && prev.Enrolment.Mode >= TwoFactor && prev.lacksProofToAdd(policy, cmd, q.SignIn): // or TwoStep
		return refuse(StepUp)
	case len(password.MAC) == 0:
		return staleDecision
	case prev.AppPasswords.indexOfID(password.ID) >= 0:
		return refuse(Conflict)
	case len(prev.AppPasswords.List) >= policy.maxAppPasswords():
		return refuse(TooMany)
	}

	next := nextState(prev, cmd)
	password.Added = next.Time
	next.AppPasswords.List = append(slices.Clip(prev.AppPasswords.List), password)

	decision := saveAndRemember(next, cmd, verdict{
		outcome: Done, credential: password.ID, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
	})
	if cmd.Strict {
		decision.addNotices(cmd, Notice{
			Kind: NoticeDeviceAdded, Credential: password.ID, Name: password.Label,
			Device:  NewDevice{Kind: "app_password"},
			Devices: prev.devicesToNotify(&SignIn{}),
		})
	}
	return decision
}

// RevokeAppPassword revokes one app password, or all of them.
type RevokeAppPassword struct {
	ID string `cbor:"1,keyasint,omitempty"` // empty: all
}

func (*RevokeAppPassword) operationName() string { return "revoke-app-password" }

func (q *RevokeAppPassword) validate(v *validation) { v.checkText("app password", q.ID, 0, MaxID) }

func (q *RevokeAppPassword) fingerprint() (kind uint8, about uint64) {
	return requestRevokeAppPassword, digest(q.ID)
}

func (q *RevokeAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	id := q.ID
	if id == "" {
		revoked := next.revokeAppPasswords()
		decision := saveAndRemember(next, cmd, verdict{outcome: Done, clusterKey: PepperKey})
		if decision.Entry != nil {
			decision.Entry.Detail = strings.Join(revoked, " ") // 25 ids of 16 bytes are far below audit.MaxDetail
		}
		decision.notifyOfRevokedAppPasswords(policy, cmd, prev.AppPasswords.List)
		return decision
	}

	i := prev.AppPasswords.indexOfID(id)
	if i < 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, clusterKey: PepperKey, subject: id})
	}

	next.AppPasswords.List = slices.Delete(slices.Clone(prev.AppPasswords.List), i, i+1)
	if len(next.AppPasswords.List) == 0 {
		next.AppPasswords.List = nil
	}

	decision := saveAndRemember(next, cmd, verdict{outcome: Done, credential: id, clusterKey: PepperKey, subject: id})
	decision.notifyOfRevokedAppPasswords(policy, cmd, prev.AppPasswords.List[i:i+1])
	return decision
}

// revokeAppPasswords revokes all app passwords and returns their ids. s is the new state.
func (s *State) revokeAppPasswords() (ids []string) {
	ids = s.AppPasswords.listIDs()
	s.AppPasswords.List = nil
	return ids
}

func (a *AppPasswords) listIDs() (ids []string) {
	for i := range a.List {
		ids = append(ids, a.List[i].ID)
	}
	return ids
}

// notifyOfRevokedAppPasswords tells the owner which app passwords have ended. A Wi-Fi or mail client doesn't say why it
// can no longer connect. d.Next must be set.
func (d *Decision) notifyOfRevokedAppPasswords(policy Policy, cmd *Command, revoked []AppPassword) {
	if policy.Level < LevelContainment {
		return
	}

	for i := range revoked {
		d.addNotices(cmd, Notice{
			Kind: NoticeDeviceRemoved, Credential: revoked[i].ID, Name: revoked[i].Label,
			Device: NewDevice{Kind: "app_password"}, Devices: d.Next.devicesToNotify(&SignIn{}),
		})
	}
}

// VerifyAppPassword is one attempt to sign in with an app password. The node computes one MAC for each key version in
// State.AppPasswordPeppers, however many app passwords the account has.
type VerifyAppPassword struct {
	// MAC of what was typed. It is empty if the node saw that the account was locked or the request was answered, and
	// asked no module. If neither is true after all, the outcome is Stale.
	MAC     []byte `cbor:"1,keyasint,omitempty"`
	Service string `cbor:"2,keyasint,omitempty"` // the service that is being opened; empty: not known
	Source  string `cbor:"3,keyasint,omitempty"` // the application's address; empty: not known
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
}

func (*VerifyAppPassword) operationName() string { return "verify-app-password" }

func (q *VerifyAppPassword) validate(v *validation) {
	v.check(len(q.MAC) == 0 || len(q.MAC) == MACSize, "MAC", "must have 32 bytes")
	v.checkText("service", q.Service, 0, MaxID)
	v.check(q.Source == "" || isCanonicalAddress(q.Source), "source", "must be an IP address in canonical form")
}

func (q *VerifyAppPassword) fingerprint() (kind uint8, about uint64) {
	return requestVerifyAppPassword, digest(q.Service, q.Source)
}

func (q *VerifyAppPassword) macCount() uint32 { return q.MACs }

func (*VerifyAppPassword) decidesAnyName() {}

// decide checks an app password. A right one doesn't reset the count of wrong codes. Otherwise a mail program that asks
// every five minutes would give somebody who guesses codes a new budget each time. From feature level 4 on, it ignores
// the lock and charges nothing, because nobody can guess an app password: see ENROLMENT.md.
func (q *VerifyAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked && policy.Level < levelAppPasswordsIgnoreLock {
		return refuseLocked(prev, cmd, verdict{outcome: Locked, retryAt: retryAt, macs: q.MACs, clusterKey: PepperKey})
	}
	if len(q.MAC) == 0 {
		return staleDecision
	}

	next := nextState(prev, cmd)
	i := prev.AppPasswords.indexOfMAC(q.MAC)
	if i < 0 {
		next.chargeWrongAppPassword(policy, q.MAC)
		return saveAndRemember(next, cmd, verdict{outcome: Wrong, macs: q.MACs, clusterKey: PepperKey})
	}

	password := &prev.AppPasswords.List[i]
	outcome := Accepted
	switch {
	case !policy.AllowAppPasswords:
		outcome = RefusedByPolicy
	case password.Expires != 0 && next.Time >= password.Expires:
		outcome = Expired
	case !password.isInScope(q.Service, q.Source):
		outcome = OutOfScope
	case prev.isBarred(password.ID):
		outcome = Suspended
	}

	if outcome != Accepted {
		// It costs as much as a wrong one. Otherwise the lock would tell that it was right.
		next.chargeWrongAppPassword(policy, q.MAC)
		return saveAndRemember(next, cmd, verdict{
			outcome: outcome, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
		})
	}

	next.AppPasswords.List = slices.Clone(prev.AppPasswords.List)
	used := &next.AppPasswords.List[i]
	used.LastUsed, used.LastFrom = next.Time, q.Source
	return saveAndRemember(next, cmd, verdict{
		outcome: Accepted, credential: password.ID, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
	})
}

// chargeWrongAppPassword counts a wrong app password towards the lockout, unless it repeats the last one. It does
// nothing from feature level 4 on. s is the new state.
func (s *State) chargeWrongAppPassword(policy Policy, mac []byte) {
	if policy.Level >= levelAppPasswordsIgnoreLock ||
		subtle.ConstantTimeCompare(s.AppPasswords.Wrong, mac[:WrongSize]) == 1 {
		return
	}
	s.AppPasswords.Wrong = slices.Clone(mac[:WrongSize])
	s.chargeMinorFailure(appPasswordCost)
}

// decoyMAC is compared instead of a MAC that doesn't exist, so that the check takes the same time.
var decoyMAC [MACSize]byte

// indexOfMAC finds the password with this MAC; -1: there is none. It always makes MaxAppPasswords comparisons.
func (a *AppPasswords) indexOfMAC(mac []byte) int {
	found := -1
	for i := range MaxAppPasswords {
		stored, there := decoyMAC[:], 0
		if i < len(a.List) {
			stored, there = a.List[i].MAC, 1
		}
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(stored, mac)&there, i, found)
	}
	return found
}

func (a *AppPasswords) indexOfID(id string) int {
	return slices.IndexFunc(a.List, func(k AppPassword) bool { return k.ID == id })
}

// AppPassword returns the app password with this id, or nil. Don't write to the result.
func (s *State) AppPassword(id string) *AppPassword {
	if s != nil {
		if i := s.AppPasswords.indexOfID(id); i >= 0 {
			return &s.AppPasswords.List[i]
		}
	}
	return nil
}

// isInScope reports whether the password may be used for this service from this address. If it is restricted to a
// service or a network and the front-end didn't supply that value, the result is false.
func (k *AppPassword) isInScope(service, source string) bool {
	if k.Service != "" && k.Service != service {
		return false
	}
	if k.Network == "" {
		return true
	}
	network, err := netip.ParsePrefix(k.Network)
	if err != nil {
		return false // validate refuses it
	}
	address, err := netip.ParseAddr(source)
	return err == nil && network.Contains(address)
}

// isCanonicalNetwork accepts networks in their one canonical form: masked, and IPv4 as IPv4.
func isCanonicalNetwork(s string) bool {
	p, err := netip.ParsePrefix(s)
	return err == nil && p == p.Masked() && !p.Addr().Is4In6() && p.String() == s
}

// isCanonicalAddress accepts addresses in their one canonical form: without a zone, and IPv4 as IPv4.
func isCanonicalAddress(s string) bool {
	a, err := netip.ParseAddr(s)
	return err == nil && a.Zone() == "" && !a.Is4In6() && a.String() == s
}

func (k *AppPassword) validate(v *validation) {
	v.checkText("app password", k.ID, 1, MaxID)
	v.checkText("label", k.Label, 0, MaxText)
	v.checkText("service", k.Service, 0, MaxID)
	v.check(k.Network == "" || isCanonicalNetwork(k.Network), "network", "must be a CIDR network in canonical form")
	v.check(k.LastFrom == "" || isCanonicalAddress(k.LastFrom), "last from", "must be an IP address in canonical form")
	for _, t := range []Time{k.Expires, k.Added, k.LastUsed} {
		v.check(t >= 0 && t <= MaxTime, "time", "out of bounds")
	}
}

func (a *AppPasswords) validate(v *validation) {
	v.check(len(a.List) <= MaxAppPasswords, "app passwords", "too many")
	v.check(len(a.Wrong) == 0 || len(a.Wrong) == WrongSize, "wrong app password", "must have 16 bytes")
	for i := range a.List {
		password := &a.List[i]
		password.validate(v)
		v.check(len(password.MAC) == MACSize, "app password", "its MAC must have 32 bytes")
		v.check(a.indexOfID(password.ID) == i, "app password", "its id is used twice")
	}
}
