//go:build !race

package account

import (
	"fmt"
	"maps"
	"slices"
)

// proofLedger is what an onlooker knows of proofs. A model calls observe and then check after each command.
type proofLedger struct {
	endedGenerations map[string]string    // the credential of each
	risks            map[string]*riskPage // by the account's salt
}

// transition is one command with the states around it. after is nil if the account was erased.
type transition struct {
	before, after *State
	command       *Command
	decision      *Decision
	events        []event
}

func newProofLedger() proofLedger {
	return proofLedger{endedGenerations: map[string]string{}, risks: map[string]*riskPage{}}
}

// observe notes a command, and returns it with the events that it is.
func (l *proofLedger) observe(before, after *State, c *Command, d *Decision) transition {
	x := transition{before: before, after: after, command: c, decision: d}
	if before != nil && after != nil {
		x.events = l.riskOf(after).follow(x)
	}
	if before != nil && after == nil { // a copy of the command that has created the account would bring its salt back
		delete(l.risks, string(before.Salt))
	}
	return x
}

func (l *proofLedger) riskOf(s *State) *riskPage {
	if l.risks[string(s.Salt)] == nil {
		l.risks[string(s.Salt)] = &riskPage{}
	}
	return l.risks[string(s.Salt)]
}

// check says what is wrong: a proof has outlasted an event that ends it, has come back, or has ended without such an event.
func (l *proofLedger) check(p Policy, x transition) string {
	if wrong := checkLogouts(p, x.before, x.command); wrong != "" {
		return wrong
	}
	if x.before == nil || x.before.Phantom {
		return ""
	}
	if wrong := x.checkRevocations(); wrong != "" {
		return wrong
	}
	if x.after != nil && x.after.AtRiskSince() != l.riskOf(x.after).since() {
		return fmt.Sprintf("it is at risk since %d, after %+v", x.after.AtRiskSince(), *l.riskOf(x.after))
	}

	for _, id := range listProvers(x.before) {
		was, is := x.before.ProofGeneration(id), ""
		if x.after != nil {
			is = x.after.ProofGeneration(id)
		}
		switch ends := x.endsProofsOf(id); {
		case l.endedGenerations[is] != "":
			return "an ended generation of " + id + " has come back"
		case was != "" && ends == (is == was):
			return fmt.Sprintf("the proofs of %s must end: %v, and its generation goes from %q to %q", id, ends, was, is)
		case id != BackupCodesID && id != PassID && (x.after == nil || !x.after.hasCredential(id)):
			// It was removed. Nodes never draw its id again, but the model does.
			maps.DeleteFunc(l.endedGenerations, func(_, credential string) bool { return credential == id })
		case was != "" && ends:
			l.endedGenerations[was] = id
		}
	}
	for i := range x.before.SignIns {
		y := &x.before.SignIns[i]
		if y.End == Verified && x.endsProofsOf(y.Prover()) && !x.spares(y) && x.after.SignIn(y.ID) != nil {
			return "the sign-in " + y.ID + " outlasts its proof"
		}
	}
	return ""
}

func listProvers(s *State) []string {
	ids := []string{BackupCodesID, PassID}
	for _, k := range s.Credentials {
		ids = append(ids, k.ID)
	}
	for _, k := range s.Passkeys.List {
		ids = append(ids, k.ID)
	}
	for _, k := range s.Phones {
		ids = append(ids, k.ID)
	}
	for _, k := range s.Browsers.List {
		ids = append(ids, k.ID)
	}
	return ids
}

func (x transition) isDone() bool {
	return x.decision.Result.Outcome == Done && !x.decision.Result.Replayed
}

func (x transition) endsAllProofs() bool {
	switch c := x.command; {
	case x.before == nil:
		return false
	case x.after == nil, x.before.Management.Erase == 0 && x.after.Management.Erase != 0, x.revokes(sessionAccess):
		return true
	case !x.isDone():
		return false
	case c.Veto != nil: // of a new passkey
		return len(x.after.Suspensions) > len(x.before.Suspensions)
	case c.Reset != nil:
		return !c.Reset.Unlock
	case c.SetKeysOnly != nil:
		return c.SetKeysOnly.On
	case c.EndTwoStep != nil:
		return x.before.hasFactor() && !x.after.hasFactor()
	default:
		return c.RedeemGrant != nil
	}
}

func (x transition) endsProofsOf(id string) bool {
	if x.endsAllProofs() || x.before.hasCredential(id) && !x.after.hasCredential(id) {
		return true
	}
	if q := x.command.Suspend; q != nil && x.isDone() && !q.Lift {
		return slices.ContainsFunc(append([]string{q.Credential}, q.Credentials...), func(named string) bool {
			return x.before.SuspendedAt(named) == 0 && (named == id || hasSameSeed(x.before.Find(id), x.before.Find(named)))
		})
	}
	return x.isDone() && (x.command.MakeBackupCodes != nil && id == BackupCodesID || x.command.IssuePass != nil && id == PassID)
}

// spares reports whether a verified sign-in is the one with which the owner has made the change, and may go on.
func (x transition) spares(y *SignIn) bool {
	c := x.command
	switch {
	case c.RedeemGrant != nil:
		return c.RedeemGrant.Purpose == GrantReset && y.Granted
	case y.ID != c.FindStepUp():
		return false
	case c.Lose != nil: // the finder may have signed in with the lost device
		return y.Prover() != c.Lose.Device
	case c.Remove != nil, c.EditPhone != nil:
		return y.Purpose == ForChange
	}
	return c.SetKeysOnly != nil || c.ChangePassword != nil || c.MakeBackupCodes != nil
}

func (x *deed) revivesProof() string { return x.house.proofs.check(x.policy, x.transition) }

// isExpiredSeed says that a seed was shown 30 days ago, and never used.
func (x *deed) isExpiredSeed(id string) bool { return x.isExpiredSeedAt(id, x.at) }

func (x *deed) isExpiredSeedAt(id string, at Time) bool {
	if !x.book.unused[id] {
		return false
	}

	life := 30 * day
	if x.book.dependants[id] != "" {
		life = hour
	}
	return at >= x.before.Find(id).Added+life
}

// expiredSeeds are the unused seeds that must be gone after the deed, if it has an entry that can record that.
func (x *deed) expiredSeeds() []string {
	if x.d.Next == nil || x.d.Entry == nil {
		return nil
	}

	// A refusal for a lock doesn't advance the state's time.
	isValid := func(id string) bool { return !x.isExpiredSeedAt(id, x.d.Next.Time) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.book.unused)), isValid)
}

func (x *deed) usesExpiredSeed() string {
	if id, _ := x.used(); x.isExpiredSeed(id) {
		return id + " has expired, and its code is accepted"
	}
	return ""
}

func (x *deed) findsNoPlace() string {
	if x.c.Begin != nil && (x.r.Outcome == TooMany || x.r.Outcome == Full) {
		return "other sign-ins, or notices that wait, keep it out"
	}
	return ""
}
