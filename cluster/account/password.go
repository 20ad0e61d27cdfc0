package account

import (
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/hsm/message"
)

// ChangePassword says that the account's password was changed. That revokes the app passwords and ends open sign-ins,
// because they go back to the old password.
type ChangePassword struct {
	// Security says that somebody else may have had the password. Then all browsers and devices lose their trust,
	// except the device at hand. From feature level 4 on, authenticators and backup codes are suspended.
	Security bool   `cbor:"1,keyasint,omitempty"`
	Device   string `cbor:"2,keyasint,omitempty"` // the device or authenticator at hand, if it is one of the account's
	SignIn   string `cbor:"3,keyasint,omitempty"` // the verified sign-in at hand, which stays valid for other changes
}

func (q *ChangePassword) operation() string {
	if q.Security {
		return "change-password-for-security"
	}
	return "change-password"
}

func (q *ChangePassword) validate(v *validation) {
	v.text("device", q.Device, 0, MaxID)
	v.text("sign-in", q.SignIn, 0, MaxID)
}

func (q *ChangePassword) fingerprint() (kind uint8, about uint64) {
	return requestChangePassword, digest(q.operation(), q.Device, q.SignIn)
}

// decide can remove all devices. A protected account always has a verified phone left for the next sign-in. Any other
// account may have no factor left: see bereft.
func (q *ChangePassword) decide(p Policy, s *State, c *Command) Decision {
	n := next(s, c)
	if k := s.Find(q.Device); q.Device != "" && (k == nil || k.Kind != Device) &&
		(p.Level < levelPasswordChangeSuspends || k == nil && q.Device != BackupCodesID && s.Passkey(q.Device) == nil) {
		return changed(n, c, act{outcome: NotFound, subject: q.Device})
	}
	detail := []string{"app-passwords"}
	detail = append(detail, n.revokeAppPasswords()...)
	notices := n.cancelSignIns(s)
	if q.Security {
		detail = append(append(detail, "browsers"), n.without(everyBrowser)...)
		detail = append(detail, "devices")
		for i := range s.Credentials {
			if k := &s.Credentials[i]; k.Kind == Device && k.ID != q.Device {
				n.drop(p, n.index(k.ID))
				detail = append(detail, k.ID)
				notices = append(notices, removedNotice(s, k))
			}
		}
		if suspended := q.suspend(p, n); len(suspended) > 0 {
			detail = append(append(detail, "suspended"), suspended...)
			for _, id := range suspended {
				notices = append(notices, n.suspensionNotice(NoticeSuspended, id))
			}
		}
		n.forgetVerified(q.SignIn)
		if c.Strict {
			n.dropPending()
		}
	}
	bereft := n.bereft(p, s, c, q.SignIn)
	d := changed(n, c, act{outcome: Done, subject: q.Device})
	if d.Entry != nil {
		d.Entry.Detail = strings.Join(detail, " ")
	}
	notices = append(notices, Notice{Kind: NoticePasswordChanged, Credential: q.Device, Devices: s.deciders(&SignIn{})})
	d.notify(c, notices...)
	if q.Security {
		d.endAllProofs(p, c, s, q.SignIn)
	}
	if bereft {
		d.tellOfRemoval(c, s)
	}
	return d
}

// suspend suspends the authenticators, passkeys and backup codes, and returns their ids: whoever had the password may have added
// them. It spares the one at hand, and the one that verified the sign-in at hand. They aren't removed, because a token
// can't be enrolled again as a device can. n is the new state.
func (q *ChangePassword) suspend(p Policy, n *State) (suspended []string) {
	ids, prover := []string{BackupCodesID}, ""
	for i := range n.Credentials {
		ids = append(ids, n.Credentials[i].ID)
	}
	for i := range n.Passkeys.List {
		if !n.Passkeys.Only { // then no password has added one
			ids = append(ids, n.Passkeys.List[i].ID)
		}
	}
	if x := n.SignIn(q.SignIn); x != nil && x.End == Verified {
		prover = x.By
	}
	for _, id := range ids {
		spared := id == q.Device || id == prover || sameSeed(n.Find(id), n.Find(q.Device)) || sameSeed(n.Find(id), n.Find(prover))
		if p.Level >= levelPasswordChangeSuspends && !spared && n.has(id) && n.SuspendedAt(id) == 0 {
			n.Suspensions = append(slices.Clip(n.Suspensions), Suspension{id, n.Time})
			suspended = append(suspended, id)
		}
	}
	return suspended
}

// cancelSignIns cancels the open sign-ins, which began with the old password. The notices go to the devices of the
// former state. s is the new state.
func (s *State) cancelSignIns(former *State) (notices []Notice) {
	for i := range s.SignIns {
		if s.SignIns[i].Open(s.Time) {
			notice := noticeOf(NoticeCancelled, s.end(i, Cancelled, ""))
			notice.Devices = former.deciders(&s.SignIns[i])
			notices = append(notices, notice)
		}
	}
	return notices
}

// forgetVerified removes the verified sign-ins, except one if it is named. So somebody who signed in with the old
// password has no proof of a second factor left. s is the new state.
func (s *State) forgetVerified(but string) {
	s.SignIns = slices.DeleteFunc(slices.Clone(s.SignIns), func(x SignIn) bool { return x.End == Verified && x.ID != but })
	if len(s.SignIns) == 0 {
		s.SignIns = nil
	}
}

// ResetPassword asks for a grant to set a new password, in a sign-in that was begun for this purpose. Either the device
// on which the person signs in signs for it or, if policy allows that, the sign-in was verified by a code.
type ResetPassword struct {
	SignIn string `cbor:"1,keyasint"`
	Device string `cbor:"2,keyasint,omitempty"` // empty: it was verified by a code
	// Present says that the owner unlocked the device for this. It is signed.
	Present   bool   `cbor:"3,keyasint,omitempty"`
	Time      Time   `cbor:"4,keyasint,omitempty"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"5,keyasint,omitempty"`
	Random    []byte `cbor:"6,keyasint"` // 16 random bytes for the grant
}

func (*ResetPassword) operation() string { return "grant-password-reset" }

func (q *ResetPassword) validate(v *validation) {
	v.text("sign-in", q.SignIn, 1, MaxID)
	v.text("device", q.Device, 0, MaxID)
	v.check(len(q.Random) == GrantSize, "grant", "must have 16 bytes")
	if q.Device == "" {
		v.check(!q.Present && q.Time == 0 && len(q.Signature) == 0, "signature", "goes with a device")
		return
	}
	v.signature(q.Time, q.Signature)
}

func (q *ResetPassword) signature() uint64 {
	if q.Device == "" {
		return 0
	}
	return signatureDigest(q.Time, q.Signature, strconv.FormatBool(q.Present))
}

func (q *ResetPassword) fingerprint() (kind uint8, about uint64) {
	return requestResetPassword, digest(q.SignIn, q.Device)
}

func (*ResetPassword) forAnyName() {}

func (q *ResetPassword) decide(p Policy, s *State, c *Command) Decision {
	a := act{outcome: NotFound, subject: q.SignIn}
	i := s.signIn(q.SignIn)
	if i < 0 || s.SignIns[i].Purpose != ForPasswordReset {
		return unchanged(s, c, a)
	}
	n := next(s, c)
	x := &s.SignIns[i]
	by := x.By
	if q.Device == "" {
		switch {
		case !p.Reset.ByCode:
			a.outcome = RefusedByPolicy
		case x.End == Verified && (x.Granted || x.By == x.Own):
			a.outcome = Ended
		case !s.Fresh(q.SignIn, GrantLife, n.Time) && !s.signed(q.SignIn, GrantLife, n.Time) || s.Phantom:
			a.outcome = StepUp // it isn't verified yet, or that was too long ago
		default:
			a.outcome = Done
		}
	} else {
		k := s.Find(q.Device)
		if k == nil || k.Kind != Device {
			return changed(n, c, a)
		}
		a.key, by = k, k.ID
		switch {
		case !k.signedBy(ResetMessage(c.Tenant, c.Account, x, q), q.Signature):
			a.outcome = BadSignature
		case s.barred(k.ID):
			a.outcome = Suspended
		case x.Own != k.ID || !p.ShowsCodes(k): // only the device on which the person signs in may ask
			a.outcome = NotEligible
		case p.Reset.LocalPresence && !q.Present:
			a.outcome = RefusedByPolicy
		case !x.Open(n.Time):
			a.outcome = Ended // each sign-in leads to one grant
		default:
			a.outcome = Done
		}
	}
	if a.outcome != Done {
		return changed(n, c, a)
	}
	if q.Device != "" {
		n.end(i, Verified, by)
	}
	n.ownSignIn(i).Granted = true
	a.credential = n.give(GrantReset, by, q.Random)
	d := changed(n, c, a)
	d.also(opMakeGrant, PepperKey, q.SignIn)
	if q.Device != "" {
		notice := noticeOf(NoticeVerified, &n.SignIns[i])
		notice.Credential, notice.Devices = by, s.deciders(x)
		d.notify(c, notice)
		d.ownerSeen(p, c, by)
	}
	return d
}

const resetDomain = "strongroom/password-reset/v1"

// ResetMessage is what a device signs to ask for a password reset: the domain string, tenant, account, sign-in, nonce,
// device, "present" or "absent", and the time in Unix milliseconds as eight bytes, encoded like a DecisionMessage.
func ResetMessage(tenant, account string, x *SignIn, q *ResetPassword) []byte {
	presence := "absent"
	if q.Present {
		presence = "present"
	}
	return message.New(resetDomain, tenant, account, x.ID, string(x.Nonce), q.Device, presence,
		message.Uint64(uint64(q.Time)))
}
