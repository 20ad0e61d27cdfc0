package account

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/hsm/message"
)

// PassID is the id of an account's temporary pass.
const PassID = "temporary-pass"

// Bounds of a temporary pass.
const (
	MaxPassCodes = 10
	MaxPassHours = 7 * 24
)

// Pass is a temporary pass: a few codes that officers give to somebody who has left their phone at home. A code is
// typed and submitted like a backup code, but can only sign in. The pass doesn't count as a factor, its sign-ins can't
// authorise changes (see State.Fresh), and issuing it revokes no credential. The zero value means that there is no
// pass.
//
// Whoever asks for the pass generates its codes. A command carries a hash of the code, called its proof, and the state
// stores the hash of that proof. So a node learns a code only when it is used, and each node can check it.
type Pass struct {
	Left     [][sha256.Size]byte `cbor:"1,keyasint,omitempty"`
	Added    Time                `cbor:"2,keyasint,omitempty"`
	From     Time                `cbor:"3,keyasint,omitempty"` // until then, it waits for a veto
	Expires  Time                `cbor:"4,keyasint,omitempty"`
	LastUsed Time                `cbor:"5,keyasint,omitempty"`
	// SignIns are the ids of the sign-ins that its codes have finished. Their sessions outlast State.SignIns.
	SignIns []string `cbor:"6,keyasint,omitempty"`
}

// IsSignInByPass reports whether a code of the account's temporary pass has finished this sign-in.
func (s *State) IsSignInByPass(signInID string) bool {
	return slices.Contains(s.Pass.SignIns, signInID)
}

func (s *State) validatePass(v *validation) {
	pass := &s.Pass
	v.check(len(pass.Left) <= MaxPassCodes && (pass.Added != 0 || len(pass.Left) == 0), "pass", "has too many codes")
	v.check(pass.Added >= 0 && pass.From >= pass.Added && pass.Expires >= pass.From &&
		pass.Expires <= MaxTime+MaxRecovery && pass.LastUsed >= 0,
		"pass", "its times are out of bounds")
	v.check(len(pass.SignIns) <= MaxPassCodes, "pass", "has too many sign-ins")
	v.check(!s.Phantom || pass.Added == 0, "phantom", "has a pass")
}

// IsOpen reports whether the pass has begun, or will after its wait, and hasn't expired.
func (x *Pass) IsOpen(at Time) bool { return at < x.Expires }

// HasCode reports whether proof, the hash of a code, belongs to an unused code of the pass.
func (x *Pass) HasCode(proof []byte) bool {
	return len(proof) > 0 && slices.Contains(x.Left, sha256.Sum256(proof))
}

// hasWorkingPass reports whether a code of the pass could finish the sign-in.
func (s *State) hasWorkingPass(signIn *SignIn) bool {
	return len(s.Pass.Left) > 0 && s.Pass.IsOpen(signIn.Begun) && s.Pass.From < signIn.Expires &&
		s.SuspendedAt(PassID) == 0 && takesPass(signIn)
}

// takesPass reports whether a temporary pass may finish the sign-in. It can't authorise a change or a password reset.
func takesPass(signIn *SignIn) bool {
	return signIn.Purpose != ForChange && signIn.Purpose != ForPasswordReset
}

// IssuePass gives an account a temporary pass, replacing any earlier one. Like Reset, it has no encoding, so no node
// can propose it.
type IssuePass struct {
	Codes [][sha256.Size]byte // as in Pass.Left
	Hours uint16              // for how long it works after the wait
}

func (*IssuePass) operationName() string { return "issue-pass" }

func (q *IssuePass) validate(v *validation) {
	v.check(len(q.Codes) > 0 && len(q.Codes) <= MaxPassCodes, "pass", "must have 1 to 10 codes")
	v.check(q.Hours > 0 && q.Hours <= MaxPassHours, "pass", "must last 1 to 168 hours")
}

func (*IssuePass) fingerprint() (kind uint8, about uint64) { return requestIssuePass, 0 }

func (q *IssuePass) decide(policy Policy, prev *State, cmd *Command) Decision {
	switch refusal := prev.checkNewActOfOfficers(policy, cmd); {
	case refusal != Done:
		return logOnly(prev, cmd, verdict{outcome: refusal})
	case prev.Passkeys.Only:
		return logOnly(prev, cmd, verdict{outcome: KeysOnly})
	case policy.PasskeyRequired:
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	case prev.Enrolment.Mode == TwoStep:
		return logOnly(prev, cmd, verdict{outcome: TwoStepOn})
	}

	next := nextState(prev, cmd)
	next.liftSuspensions(func(id string) bool { return id == PassID })
	next.endProofsOf(PassID, "") // the new pass has the id of the old one
	from := next.Time + policy.resetWait()
	next.Pass = Pass{Left: q.Codes, Added: next.Time, From: from, Expires: from + Time(q.Hours)*60*60*1000}
	decision := saveState(next, cmd, verdict{
		outcome: Done, subject: PassID, detail: fmt.Sprintf("%d codes for %d hours", len(q.Codes), q.Hours),
	})
	issued := Notice{
		Kind: NoticePassIssued, Ready: from, Expires: next.Pass.Expires, Link: next.passVetoLink(next.Time),
	}
	decision.notifyDevicesAndPhones(cmd, next, issued, next.Pass.Expires)
	return decision
}

// decideForPass decides an attempt with a code of the temporary pass. A code that is refused isn't used up. Like a
// backup code, it works even if the account is locked.
func (q *VerifyBackupCode) decideForPass(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	next := nextState(prev, cmd)
	at := prev.signInIndex(q.SignIn)
	switch {
	case prev.isBarred(PassID):
		result.outcome = Suspended
	case !prev.Pass.IsOpen(next.Time):
		result.outcome = Expired
	case next.Time < prev.Pass.From:
		result.outcome, result.retryAt = NotYet, prev.Pass.From
	case at >= 0 && !takesPass(&prev.SignIns[at]):
		result.outcome = StepUp
	default:
		used := sha256.Sum256(q.PassProof)
		next.Pass.Left = copyWithout(prev.Pass.Left, func(code [sha256.Size]byte) bool { return code == used })
		next.Pass.LastUsed, result.credential = next.Time, PassID
		if at >= 0 && policy.Level >= levelEnforcedStepUps {
			next.Pass.SignIns = append(slices.Clip(prev.Pass.SignIns), q.SignIn)
		}
		decision := new(Enter).completeSignIn(policy, prev, next, cmd, result, at, PassID)
		decision.Entry.Detail = strings.TrimPrefix(decision.Entry.Detail+", "+PassDetail, ", ")
		decision.notifyDevicesAndPhones(cmd, next, Notice{Kind: NoticePassUsed, Credential: PassID}, next.Time+TellFor)
		return decision
	}

	result.detail = PassDetail
	return saveAndRemember(next, cmd, result)
}

// PassDetail is in the detail of each log entry about an attempt with a right code of a pass.
const PassDetail = "temporary pass"

// passVetoLink is the link with which the owner ends the pass; nil if there is none.
func (s *State) passVetoLink(at Time) []byte {
	if !s.Pass.IsOpen(at) {
		return nil
	}
	sum := sha256.Sum256(message.New("strongroom/pass/v1", string(s.Salt), message.Uint64(uint64(s.Pass.Added))))
	return sum[:LinkSize]
}

// cancelPass ends the pass, for a veto or a removal.
func (s *State) cancelPass(cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	next.Pass = Pass{}
	result.subject = PassID
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, Notice{Kind: NoticePassCancelled, Devices: next.devicesToNotify(&SignIn{})})
	return decision
}
