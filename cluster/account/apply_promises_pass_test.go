//go:build !race

package account

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"pgregory.net/rapid"
)

// passLedger is what an onlooker knows of an employee's temporary passes.
type passLedger struct {
	proofs      [][]byte // of all codes so far
	unused      [][]byte // those of the pass that hasn't ended
	from, until Time
}

// issuePass gives the account a pass with two codes.
func (e *employee) issuePass(rt *rapid.T) {
	h := e.hand(rt, e.name)
	h.c.IssuePass = &IssuePass{Hours: evenly([]uint16{2, MaxPassHours}).Draw(rt, "hours")}
	for range 2 {
		proof := h.secret(MACSize)
		e.pass.proofs, h.c.IssuePass.Codes = append(e.pass.proofs, proof), append(h.c.IssuePass.Codes, sha256.Sum256(proof))
	}
	e.deliver(h.c)
}

// usePass tries a recent code, alone or in a new sign-in of any purpose. Then it tries to change the account with that sign-in.
func (e *employee) usePass(rt *rapid.T) {
	if len(e.pass.proofs) == 0 {
		return
	}
	begin := generators["Begin"](e.hand(rt, e.name))
	e.deliver(begin)
	h := e.hand(rt, e.name)
	proof := evenly(e.pass.proofs[max(0, len(e.pass.proofs)-3):]).Draw(rt, "code")
	signIn := h.one("", begin.Begin.SignIn, begin.Begin.SignIn)
	h.c.VerifyBackupCode = &VerifyBackupCode{MAC: h.secret(MACSize), SignIn: signIn, PassAdded: h.s.Pass.Added, PassProof: proof}
	e.deliver(h.c)
	for _, kind := range []string{"Enrol", "MakeBackupCodes", "TrustBrowser"} {
		c := generators[kind](e.hand(rt, e.name))
		switch {
		case c.Enrol != nil:
			c.Enrol.SignIn = signIn
		case c.MakeBackupCodes != nil:
			c.MakeBackupCodes.SignIn = signIn
		default:
			c.TrustBrowser.SignIn = signIn
		}
		e.deliver(c)
	}
}

// check says what is wrong about a pass after a command, and notes what the command has done to it.
func (l *passLedger) check(p Policy, x transition) string {
	c, at := x.command, committedTime(x.before, x.command)
	if wrong := l.checkAttempt(x, at); wrong != "" {
		return wrong
	}
	if x.isDone() && x.before != nil && x.after != nil {
		if y := x.before.SignIn(signInOfChange(c)); y != nil && y.By == PassID && x.before.hasFactor() && x.before.Enrolment.Mode != TwoStep {
			return "a sign-in with a pass is a step-up"
		}
		opens := c.IssuePass != nil || c.InviteToAdd != nil || c.Resume != nil
		isEnded := func(id string) bool {
			k := x.before.Find(id)
			return x.before.hasCredential(id) && !x.after.hasCredential(id) && (k == nil || !k.Unused)
		}
		if opens && (slices.ContainsFunc(listProvers(x.before), isEnded) || x.before.hasFactor() != x.after.hasFactor()) {
			return "it ends a credential, or is a factor"
		}
	}
	switch {
	case c.IssuePass != nil && x.isDone():
		l.unused, l.from = slices.Clone(l.proofs[len(l.proofs)-2:]), at+expectedResetWait(p)
		l.until = l.from + Time(c.IssuePass.Hours)*hour
	case x.after == nil, x.isDone() && c.Reset != nil && !c.Reset.Unlock, x.after.Management.Erase != 0:
		l.unused = nil
	case x.isDone() && (c.Veto != nil || c.RedeemGrant != nil) && x.after.Pass.Added == 0:
		l.unused = nil
	}
	return ""
}

func (l *passLedger) checkAttempt(x transition, at Time) string {
	q := x.command.VerifyBackupCode
	if q == nil || q.PassProof == nil || x.before == nil {
		return ""
	}
	i := slices.IndexFunc(l.unused, func(proof []byte) bool { return slices.Equal(proof, q.PassProof) })
	y := x.before.SignIn(q.SignIn)
	onlySignsIn := q.SignIn == "" || y != nil && y.Open(at) && y.Purpose != ForChange && y.Purpose != ForPasswordReset
	isBarred := x.before.Suspended != 0 || x.before.SuspendedAt(PassID) != 0 || x.before.Enrolment.Mode == TwoStep
	opens := i >= 0 && at >= l.from && at < l.until && onlySignsIn && !isBarred
	if got := x.decision.Result.Outcome; opens != (got == Accepted) {
		return fmt.Sprintf("a code of a pass is %v, and must open: %v", got, opens)
	}
	if opens {
		l.unused = slices.Delete(l.unused, i, i+1)
	}
	return ""
}

// signInOfChange is the sign-in that a command names as its step-up.
func signInOfChange(c *Command) string {
	switch {
	case c.Enrol != nil && c.Enrol.Invitation == "":
		return c.Enrol.SignIn
	case c.MakeBackupCodes != nil:
		return c.MakeBackupCodes.SignIn
	case c.TrustBrowser != nil:
		return c.TrustBrowser.SignIn
	}
	return ""
}
