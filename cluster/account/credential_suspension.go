package account

import (
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// Suspend suspends an account or one of its credentials, or lifts the suspension. Suspending needs
// neither a second-factor proof nor a waiting period, because it gives nobody access: a suspended credential can't
// sign in, but still counts as a factor, so nobody can enrol a "first" factor in its place. It needs feature level 4.
type Suspend struct {
	Credential string `cbor:"1,keyasint,omitempty"` // of any kind; empty: the whole account
	Lift       bool   `cbor:"2,keyasint,omitempty"`
	// Directory is true if the command sets or lifts the DirectorySuspension, which is for people who have left the
	// directory. It needs feature level 5.
	Directory bool `cbor:"3,keyasint,omitempty"`
	// Credentials names several credentials at once, instead of Credential. They need LevelHelpDesk.
	Credentials []string `cbor:"4,keyasint,omitempty"`
	// Stolen says that Credentials may be in other hands. All proofs end, and the next reset ends what is added from now on.
	Stolen bool `cbor:"5,keyasint,omitempty"`
	// SignIn is the sign-in of the user who asks. Only Policy.EnforceStepUps reads it. It needs levelEnforcedStepUps.
	SignIn string `cbor:"6,keyasint,omitempty"`
}

// listCredentials returns the credentials that the command names, or nil if it is about the whole account.
func (q *Suspend) listCredentials() []string {
	if q.Credential != "" {
		return []string{q.Credential}
	}
	return q.Credentials
}

// resumesCredential reports whether the command lifts the suspension of at least one credential.
func (q *Suspend) resumesCredential(state *State) bool {
	isSuspended := func(id string) bool { return state.SuspendedAt(id) != 0 }
	return q.Lift && slices.ContainsFunc(q.listCredentials(), isSuspended)
}

func (q *Suspend) operationName() string {
	verb := "suspend"
	if q.Lift {
		verb = "resume"
	}
	if q.Credential == "" && len(q.Credentials) == 0 {
		return verb + "-account"
	}
	return verb + "-credential"
}

func (q *Suspend) validate(v *validation) {
	v.checkText("credential", q.Credential, 0, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.check(!q.Directory || q.Credential == "", "directory", "suspends only whole accounts")
	v.check(len(q.Credentials) == 0 || q.Credential == "" && !q.Directory, "credentials",
		"can't be combined with credential or directory")
	v.check(!q.Stolen || len(q.Credentials) > 0 && !q.Lift, "stolen", "is only allowed when suspending credentials")
	v.check(len(q.Credentials) <= MaxSuspendedAtOnce, "credentials", "too many")
	for _, id := range q.Credentials {
		v.checkText("credential", id, 1, MaxID)
	}
}

func (q *Suspend) fingerprint() (kind uint8, about uint64) {
	if q.Directory {
		return requestSuspend, digest(q.operationName(), "", "directory")
	}
	if q.Stolen {
		return requestSuspend, digest(append([]string{"stolen"}, q.Credentials...)...)
	}
	return requestSuspend, digest(append([]string{q.operationName(), q.Credential}, q.Credentials...)...)
}

func (q *Suspend) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(q.Credentials) > 0 {
		return q.decideForSeveral(policy, prev, cmd)
	}
	if !q.sharesSuspension(prev) {
		return q.decideAlone(policy, prev, cmd)
	}
	decision := q.decideShared(policy, prev, cmd)
	if q.Directory {
		decision.Entry.Detail = "by the directory"
	}
	if policy.Level >= levelSignInFacts && q.Lift && decision.Next.Suspended != 0 {
		decision.Entry.Detail = strings.TrimPrefix(decision.Entry.Detail+", "+audit.DetailStillSuspended, ", ")
	}
	return decision
}

// decideAlone suspends or resumes the account or one credential, without regard to a separate suspension by the
// directory synchronisation. It sends no notice if nothing changes. It works even if too many notices wait: a full
// outbox must not block a suspension.
func (q *Suspend) decideAlone(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: Done, credential: q.Credential, subject: q.Credential}
	since := prev.Suspended
	if q.Credential != "" {
		since = prev.SuspendedAt(q.Credential)
	}

	switch {
	case policy.Level < levelSuspensions:
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy, subject: q.Credential})
	case q.Credential != "" && !prev.hasCredential(q.Credential):
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Credential})
	case q.Lift == (since == 0):
		return saveAndRemember(next, cmd, result)
	}

	kind := NoticeSuspended
	if q.Lift {
		kind = NoticeResumed
	}
	next.setSuspension(q.Credential, !q.Lift)

	decision := saveAndRemember(next, cmd, result)
	if policy.Level >= levelProofsEndForGood {
		q.endPendingAccess(policy, prev, cmd, &decision)
	}
	decision.notifyOfSuspension(cmd, kind, q.Credential)
	return decision
}

// setSuspension suspends a credential that isn't suspended yet, or lifts its suspension. If credential is empty, it
// does that for the whole account. s is the new state.
func (s *State) setSuspension(credential string, isSuspended bool) {
	switch {
	case !isSuspended && credential == "":
		s.Suspended = 0
	case !isSuspended:
		s.liftSuspensions(func(id string) bool { return id == credential })
		if len(s.Suspensions) == 0 {
			s.Management.Theft = 0 // all has turned up
		}
	case credential == "":
		s.Suspended = s.Time
	default:
		s.Suspensions = append(slices.Clip(s.Suspensions), Suspension{credential, s.Time})
		if s.isTwoStepCredential(credential) {
			s.TwoStep.Proved = 0 // it doesn't say what the proof was
		}
	}

	if !isSuspended {
		s.WrongTexts = nil // some may be right now
	}
}

// endPendingAccess revokes what a thief may have begun and could finish after the suspension. Resuming a credential
// revokes the codes that were sent to it.
func (q *Suspend) endPendingAccess(policy Policy, prev *State, cmd *Command, decision *Decision) {
	switch next := decision.Next; {
	case q.Lift: // only now, so that the log could tell a right code from a wrong one meanwhile
		next.revokeChannelCodes(PhoneChannel(q.Credential))
		next.revokeChannelCodes(DeviceChannel(q.Credential))
	case q.Directory:
		decision.revokeAccess(policy, cmd, prev, eventDisabledUser, "")
	case q.Credential == "":
		decision.revokeAccess(policy, cmd, prev, eventSuspension, "")
	}
}

// notifyOfSuspension tells all devices and phones, the suspended ones too. Otherwise a thief with a front-end's key
// could keep the news from the owner. d.Next must be set.
func (d *Decision) notifyOfSuspension(cmd *Command, kind NoticeKind, credential string) {
	next := d.Next
	d.addNotices(cmd, next.suspensionNotice(kind, credential))
	d.notifyPhones(cmd, next, Notice{About: kind, Credential: credential, Expires: next.Time + TellFor})
}

func (s *State) suspensionNotice(kind NoticeKind, credentialID string) Notice {
	notice := Notice{Kind: kind, Credential: credentialID, Devices: s.devicesToNotify(&SignIn{})}
	if credential := s.Find(credentialID); credential != nil {
		notice.Name, notice.Device = credential.Name, credential.noticeDescription()
	} else if passkey := s.Passkey(credentialID); passkey != nil {
		return s.passkeyNotice(kind, passkey)
	}
	return notice
}

// Suspension says since when a credential is suspended.
type Suspension struct {
	Credential string `cbor:"1,keyasint"`
	Since      Time   `cbor:"2,keyasint"`
}

func (s *State) validateSuspensions(v *validation) {
	v.check(s.Suspended >= 0 && s.Suspended <= MaxTime, "suspension", "its time is out of bounds")
	v.check(len(s.Suspensions) <= maxSuspensions, "suspensions", "too many")
	v.check(!s.Phantom || s.Suspended == 0 && len(s.Suspensions) == 0, "phantom", "is suspended")
	for _, suspension := range s.Suspensions {
		v.checkText("suspension", suspension.Credential, 1, MaxID)
		v.check(suspension.Since > 0 && suspension.Since <= MaxTime, "suspension", "its time is out of bounds")
	}
}

// SuspendedAt returns when a credential of any kind was suspended, or 0 if it isn't suspended. It doesn't consider a
// suspension of the whole account.
func (s *State) SuspendedAt(credential string) Time {
	for _, suspension := range s.Suspensions {
		if suspension.Credential == credential {
			return suspension.Since
		}
	}
	return 0
}

// isBarred reports whether a credential other than a passkey is unusable now, because of a suspension or because the
// account accepts only passkeys. by is the credential's id, or its name as a recipient of codes (see DeviceChannel and
// PhoneChannel).
func (s *State) isBarred(by string) bool { return s.Passkeys.Only || s.isSuspended(by) }

// isSuspended reports that a credential is suspended, or another one with its seed is, or the account is.
func (s *State) isSuspended(by string) bool {
	if s.Suspended != 0 {
		return true
	}
	id := credentialOfChannel(by)
	return slices.ContainsFunc(s.Suspensions, func(suspension Suspension) bool {
		return suspension.Credential == id || hasSameSeed(s.Find(suspension.Credential), s.Find(id))
	})
}

// wrongOrSuspended returns the outcome of a refused proof: Suspended if the proof was right, and Wrong otherwise.
func wrongOrSuspended(right bool) Outcome {
	if right {
		return Suspended
	}
	return Wrong
}

// RecoveryKeyID is the id of the recovery key. An account has at most one.
const RecoveryKeyID = "recovery-key"

// hasCredential reports whether the account has a credential of any kind with this id.
func (s *State) hasCredential(id string) bool {
	return s.Find(id) != nil || s.Phone(id) != nil || s.Browser(id) != nil || s.AppPassword(id) != nil || s.isTwoStepCredential(id) ||
		s.Passkey(id) != nil || id == BackupCodesID && s.BackupCodes.Added != 0 || id == PassID && s.Pass.Added != 0
}

func (s *State) isTwoStepCredential(id string) bool {
	return id == RecoveryKeyID && s.TwoStep.KeyAt != 0 ||
		slices.ContainsFunc(s.TwoStep.Phones, func(p StepPhone) bool { return p.ID == id })
}

// liftSuspensions ends the suspensions of some credentials. s is the new state.
func (s *State) liftSuspensions(shouldLift func(credential string) bool) {
	var kept []Suspension
	for _, suspension := range s.Suspensions {
		if !shouldLift(suspension.Credential) {
			kept = append(kept, suspension)
		}
	}
	s.Suspensions = kept
}
