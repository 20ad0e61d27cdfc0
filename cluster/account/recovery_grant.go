package account

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"strongroom.internal/hsm/message"
)

// Grant lets a front-end do one thing once, such as set a new password. Its token is a MAC of a GrantMessage under the
// pepper. It is computed for each answer and never stored.
type Grant struct {
	Purpose GrantPurpose `cbor:"1,keyasint"`
	By      string       `cbor:"2,keyasint"` // the device or channel that proved who asks, or the recovery
	Random  []byte       `cbor:"3,keyasint"`
	Expires Time         `cbor:"4,keyasint"`
}

// GrantPurpose is what a grant is for.
type GrantPurpose uint8

// The purposes for which a front-end can get a single-use Grant.
const (
	InvalidGrant GrantPurpose = iota
	GrantReset                // to set a new password
	GrantRecovery
)

var grantNames = [...]string{"invalid", "password-reset", "recovery"}

// String is the purpose's name in a GrantMessage: never change one.
func (p GrantPurpose) String() string {
	if int(p) >= len(grantNames) {
		return grantNames[0]
	}
	return grantNames[p]
}

// GrantMessage is what the pepper MACs to make a grant's token, which is the first GrantTokenSize bytes of the MAC. It
// binds the token to tenant, account, purpose and the proof for which it was given.
func GrantMessage(tenant, account string, grant *Grant) []byte {
	return message.New("strongroom/grant/v1", tenant, account, grant.Purpose.String(), grant.By, string(grant.Random))
}

// Handle returns a short id of the grant, which is no secret, for a command's Result. So a request that is repeated
// gets the token of its own grant, or none.
func (g *Grant) Handle() string {
	sum := sha256.Sum256(message.New("strongroom/grant-handle/v1", string(g.Random)))
	return hex.EncodeToString(sum[:8])
}

func (g *Grant) validate(v *validation) {
	v.check(g.Purpose > InvalidGrant && int(g.Purpose) < len(grantNames), "grant", "its purpose is not known")
	v.checkText("grant", g.By, 1, MaxChannel)
	v.check(len(g.Random) == GrantSize, "grant", "must have 16 bytes")
	v.check(g.Expires > 0 && g.Expires <= MaxTime+GrantLife, "grant", "its time is out of bounds")
}

func (a *Access) findGrant(purpose GrantPurpose) *Grant {
	if i := slices.IndexFunc(a.Grants, func(g Grant) bool { return g.Purpose == purpose }); i >= 0 {
		return &a.Grants[i]
	}
	return nil
}

// Grant returns the grant of this purpose if it can be redeemed now, otherwise nil. Don't write to the result.
func (s *State) Grant(purpose GrantPurpose, now Time) *Grant {
	if s == nil {
		return nil
	}
	grant := s.Access.findGrant(purpose)
	if grant == nil || max(now, s.Time) >= grant.Expires || !s.isGrantProofValid(grant, max(now, s.Time)) {
		return nil
	}
	return grant
}

// isGrantProofValid reports whether the proof for which a grant was issued still counts. For example, a grant is void
// if the device that asked for it has been removed or suspended since.
func (s *State) isGrantProofValid(grant *Grant, now Time) bool {
	switch {
	case grant.Purpose == GrantRecovery:
		return !s.isSuspended(grant.By) && s.Access.Recovery.ID == grant.By && s.Access.Recovery.Running(now)
	case s.Passkey(grant.By) != nil:
		return !s.isSuspended(grant.By)
	case s.isBarred(grant.By):
		return false
	}

	if grant.By == BackupCodesID && s.hasCredential(grant.By) {
		return true
	}
	if id, is := strings.CutPrefix(grant.By, phonePrefix); is {
		return s.Phone(id) != nil
	}
	return s.Find(strings.TrimPrefix(grant.By, devicePrefix)) != nil
}

// issueGrant adds a grant, in place of an earlier one for the same purpose, and returns its handle. s is the new state.
func (s *State) issueGrant(purpose GrantPurpose, by string, random []byte) string {
	s.revokeGrant(purpose)
	grant := Grant{Purpose: purpose, By: by, Random: random, Expires: s.Time + GrantLife}
	s.Access.Grants = append(s.Access.Grants, grant)
	return grant.Handle()
}

// revokeGrant removes the grant of a purpose. s is the new state.
func (s *State) revokeGrant(purpose GrantPurpose) {
	s.Access.Grants = slices.DeleteFunc(slices.Clone(s.Access.Grants), func(g Grant) bool {
		return g.Purpose == purpose
	})
	if len(s.Access.Grants) == 0 {
		s.Access.Grants = nil
	}
}

// RedeemGrant uses a grant, which works once.
type RedeemGrant struct {
	Purpose GrantPurpose `cbor:"1,keyasint"`
	// Random is the Random of the grant that was evaluated; empty: there was none. Matched says that the token was
	// right.
	Random  []byte `cbor:"2,keyasint,omitempty"`
	Matched bool   `cbor:"3,keyasint,omitempty"`
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
	Token   uint64 `cbor:"5,keyasint,omitempty"` // digest of the token, for the fingerprint
	// Recovery, Device and Key are for recoveries: the recovery's id, the account's new device, and a digest of its
	// public key, for the fingerprint. The device is made only after the token was right: until then it is nil.
	Recovery string      `cbor:"6,keyasint,omitempty"`
	Device   *Credential `cbor:"7,keyasint,omitempty"`
	Key      uint64      `cbor:"8,keyasint,omitempty"`
}

func (q *RedeemGrant) operationName() string {
	if q.Purpose == GrantRecovery {
		return "redeem-recovery"
	}
	return "redeem-password-reset"
}

func (q *RedeemGrant) validate(v *validation) {
	v.check(q.Purpose > InvalidGrant && int(q.Purpose) < len(grantNames), "grant", "its purpose is not known")
	v.check(len(q.Random) == 0 || len(q.Random) == GrantSize, "grant", "must have 16 bytes")
	v.check(len(q.Random) > 0 || !q.Matched, "matched", "is set, but nothing was compared")
	v.check((q.Purpose == GrantRecovery) == (q.Recovery != ""), "recovery",
		"is required for a recovery's grant, and not allowed otherwise")
	v.checkText("recovery", q.Recovery, 0, MaxID)
	if q.Device != nil {
		v.check(q.Purpose == GrantRecovery, "device", "is only allowed in a command that registers a device")
		q.Device.validateNewDevice(v)
	}
}

func (q *RedeemGrant) fingerprint() (kind uint8, about uint64) {
	return requestRedeemGrant, digest(q.Purpose.String(), q.Recovery, message.Uint64(q.Token), message.Uint64(q.Key))
}

func (q *RedeemGrant) macCount() uint32 { return q.MACs }

func (*RedeemGrant) decidesAnyName() {}

// decide redeems the grant if its token is right, which completes a password reset or a recovery. It charges nothing
// for a wrong token, because 160 bits can't be guessed.
func (q *RedeemGrant) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev == nil || prev.Phantom { // the answer of an account that has no grant
		return logOnly(prev, cmd, verdict{outcome: Wrong, subject: q.Recovery, macs: q.MACs})
	}

	next := nextState(prev, cmd)
	result := verdict{macs: q.MACs, subject: q.Recovery}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}

	grant := prev.Grant(q.Purpose, cmd.Time)
	switch {
	case grant == nil || q.Purpose == GrantRecovery && grant.By != q.Recovery:
		result.outcome = Wrong // used, late, revoked or never given: the answer is the same
		old := prev.Access.findGrant(q.Purpose)
		if old != nil && next.Time >= old.Expires && q.Matched && bytes.Equal(old.Random, q.Random) {
			result.outcome = Expired
		}
	case !bytes.Equal(q.Random, grant.Random):
		return staleDecision
	case !q.Matched:
		result.outcome = Wrong
	case q.Purpose == GrantRecovery && prev.refusesRecovery(policy, next.Time):
		result.outcome = RefusedByPolicy
	case q.Purpose == GrantRecovery:
		return q.completeRecovery(policy, prev, cmd, result)
	case prev.refusesWebGrant(policy, grant, next.Time):
		result.outcome = RefusedByPolicy
	default:
		result.outcome, result.credential = Done, grant.By
		next.revokeGrant(GrantReset)
		revoked := prev.AppPasswords.listIDs()
		cancelled := next.cancelSignIns(prev)
		decision := saveAndRemember(next, cmd, result)
		if len(revoked) > 0 && decision.Entry != nil {
			decision.Entry.Detail = "app passwords revoked: " + strings.Join(revoked, " ")
		}
		decision.addNotices(cmd, cancelled...)
		event := next.settlePasswordChange(policy, next.Time, eventPortalPasswordChange)
		decision.revokeAccess(policy, cmd, prev, event, prev.findSignInOfGrant(grant))
		decision.addNotices(cmd, Notice{
			Kind: NoticePasswordReset, Credential: grant.By, Devices: prev.devicesToNotify(&SignIn{}),
		})
		return decision
	}
	return saveAndRemember(next, cmd, result)
}

// findSignInOfGrant returns the id of the sign-in that has led to a password reset, and so didn't begin with the old password.
func (s *State) findSignInOfGrant(grant *Grant) string {
	for _, signIn := range slices.Backward(s.SignIns) {
		if signIn.Granted && signIn.By == grant.By {
			return signIn.ID
		}
	}
	return ""
}

// completeRecovery completes an account recovery. It adds the new device and, in the same step, removes what a stranger
// may have: all other credentials, passkeys, backup codes, app passwords, trusted browsers, and verified sign-ins, with
// which one could add a device.
//
// It also turns off two-step verification, the older scheme. The person has no other way to do that: if they still had
// that scheme's phones or recovery key, they wouldn't need a recovery. The phones of two-factor protection stay,
// because that protection needs a phone. The new device can remove them.
func (q *RedeemGrant) completeRecovery(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	if q.Device == nil {
		return staleDecision // the node didn't know yet that the token is right
	}

	next := nextState(prev, cmd)
	told := prev.devicesToNotify(&SignIn{})
	var dropped []string
	for len(next.Credentials) > 0 {
		dropped = append(dropped, next.Credentials[0].ID)
		next.removeCredential(policy, 0)
	}
	next.removePasskeys(func(id string) bool {
		dropped = append(dropped, id)
		return true
	})

	next.resetFailures() // NIST SP 800-63B, Section 5.2.2: a new credential is bound
	if next.removeBackupCodes() {
		dropped = append(dropped, BackupCodesID)
	}
	passwords := next.revokeAppPasswords()
	browsers := next.removeBrowsers(everyBrowser) // a stranger may have their tokens
	stepped := next.Enrolment.Mode == TwoStep
	next.turnOffTwoStep()

	cancelled := next.cancelSignIns(prev)
	next.removeVerifiedSignIns("")
	if cmd.Strict {
		next.removePendingPhones()
	}
	next.revokeGrant(GrantReset)
	next.revokeGrant(GrantRecovery)
	next.Removable = 0
	recovery := &next.Access.Recovery
	recovery.End, recovery.Ended = RecoveryEndCompleted, next.Time

	before := prev.Refused // they go into the first entry
	next.Refused = Refused{}
	enrolled := dispatch(policy, next, cmd.enrolCommandFor(q.Device))
	if enrolled.Result.Outcome != Done {
		result.outcome = enrolled.Result.Outcome
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}
	next = enrolled.Next
	next.Refused = before

	result.outcome, result.credential = Done, q.Device.ID
	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = "credentials removed: " + strings.Join(dropped, " ")
		if len(browsers) > 0 {
			decision.Entry.Detail += ", browsers: " + strings.Join(browsers, " ")
		}
		if len(passwords) > 0 {
			decision.Entry.Detail += ", app passwords: " + strings.Join(passwords, " ")
		}
	}

	decision.Also = append(decision.Also, enrolled.Entries()...)
	decision.Notices = append(decision.Notices, enrolled.Notices...)
	decision.addNotices(cmd, cancelled...)
	decision.endPendingWaysIn(policy, cmd, prev, "", "by a recovery")
	if stepped {
		decision.reportTwoStepEnded(cmd, next)
	}
	decision.notifyOfRecovery(policy, cmd, prev, NoticeRecoveryCompleted, told)
	return decision
}
