//go:build !race

package account

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A trusted browser, an unused seed and an unconfirmed phone rest on the factor whose proof has added them. "Which proofs
// still count" in SIGNINS.md and "The first factor" in account-rules.md say when they end.

// closesFactor reports whether the deed suspends, removes or replaces a factor.
func (x *deed) closesFactor(id string) bool {
	isReplaced := id == BackupCodesID && x.c.MakeBackupCodes != nil && x.done()
	isRemoved := !x.after.hasCredential(id)
	isSuspended := x.isSuspendedThen(id) && !x.book.suspended[id]
	return x.before.hasCredential(id) && (isReplaced || isRemoved || isSuspended)
}

// findStepUpOfRemoval returns the recent sign-in for a change with which the deed removes a credential, or nil.
func (x *deed) findStepUpOfRemoval() *SignIn {
	isRemoval := x.c.Remove != nil || (x.c.EditPhone != nil && x.c.EditPhone.Remove)
	if signIn := x.c.FindStepUp(); isRemoval && x.isRecentSignInForChange(signIn) {
		return x.before.SignIn(signIn)
	}
	return nil
}

// endsDependentBrowser reports whether a browser ends with its factor. One that is suspended stays.
func (x *deed) endsDependentBrowser(id string) bool {
	return !x.isSuspendedThen(id) && x.closesFactor(x.book.dependants[id])
}

// endsDependentEnrolment reports whether an unused seed or an unconfirmed phone ends with the proof that has added it.
// It stays if it is suspended, or if that proof's factor authorises its own removal.
func (x *deed) endsDependentEnrolment(id string) bool {
	factor := x.book.dependants[id]
	if factor == "" || x.isSuspendedThen(id) {
		return false
	}
	if stepUp := x.findStepUpOfRemoval(); stepUp != nil && stepUp.Prover() == factor {
		return false
	}
	return x.endsAllProofs() || x.closesFactor(factor)
}

// revokedSeeds are the unused seeds that end with an event, with a new QR code, or with their proof.
func (x *deed) revokedSeeds() []string {
	if len(x.book.unused) == 0 || x.after == nil {
		return nil
	}

	_, hasFactor := x.factorsThen()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.book.unused)), func(id string) bool {
		isReported := x.c.Suspend != nil && slices.Contains(x.c.Suspend.Credentials, id) // the reset is to name it
		isRevoked := x.revokes(unusedSeedAccess) && hasFactor && !isReported
		return !isRevoked && !x.reveals() && !x.endsDependentEnrolment(id)
	})
}

// isVeryFirstFactor reports whether the deed gives a factor to an account to which anybody could add things.
func (x *deed) isVeryFirstFactor() bool { return x.firstFactor() && x.at >= x.book.removable }

// endsPendingPhones reports whether the deed ends the unconfirmed phones of both schemes.
func (x *deed) endsPendingPhones() bool {
	isForSecurity := x.c.ChangePassword != nil && x.c.ChangePassword.Security && x.done()
	return isForSecurity || x.bindsAnew() || x.isVeryFirstFactor()
}

// pendingThen are the unconfirmed phones that must be there after the deed.
func (x *deed) pendingThen() []string {
	if x.endsPendingPhones() {
		return nil
	}

	then := copyWithout(x.book.pending, func(id string) bool {
		isConfirmed := x.c.VerifyPhone != nil && x.accepted() && x.c.VerifyPhone.Phone == id
		pending := x.before.Phone(id)
		isImported := pending != nil && slices.Contains(slices.Collect(maps.Values(x.listImportedPhones())), pending.Number)
		return isConfirmed || isImported || x.removedPhone() == id || x.endsDependentEnrolment(id)
	})
	if x.c.AddPhone != nil && x.done() {
		then = append(then, x.c.AddPhone.Phone.ID)
	}
	return then
}

// removedPhone is the phone that the deed removes on request, or "".
func (x *deed) removedPhone() string {
	if q := x.c.EditPhone; q != nil && q.Remove && x.done() {
		return q.Phone
	}
	return ""
}

// dependantsThen gives the factor of each dependant after the deed. It is "" for one that was added without a proof.
func (x *deed) dependantsThen() map[string]string {
	factor := ""
	if stepUp := x.before.SignIn(x.c.FindStepUp()); stepUp != nil && stepUp.End == Verified {
		factor = stepUp.Prover()
	}

	isAdded := x.reveals() || (x.done() && (x.c.TrustBrowser != nil || x.c.AddPhone != nil))
	isAddedAgain := x.c.AddPhone != nil && x.r.Outcome == Exists && factor != ""
	if !isAdded && !isAddedAgain {
		return x.book.dependants
	}

	then := maps.Clone(x.book.dependants)
	then[x.r.Credential] = factor
	return then
}

func (x *deed) keepsOtherPendingPhones() string {
	if x.after == nil {
		return ""
	}

	var got []string
	for _, phone := range x.after.Phones {
		if phone.Verified == 0 {
			got = append(got, phone.ID)
		}
	}

	slices.Sort(got)
	if want := slices.Sorted(slices.Values(x.pendingThen())); !slices.Equal(got, want) {
		return fmt.Sprintf("they are %q, and must be %q", got, want)
	}
	return ""
}

func (x *deed) endsStepUpOfRemoval() string {
	if stepUp := x.findStepUpOfRemoval(); stepUp != nil && x.after.SignIn(stepUp.ID) == nil {
		return stepUp.ID + " has ended"
	}
	return ""
}

// misrecordsUse checks the times of last use of seeds and phones.
func (x *deed) misrecordsUse() string {
	if x.before == nil || x.after == nil || x.bindsAnew() {
		return ""
	}

	by, _ := x.prover()
	used := by[strings.Index(by, "/")+1:]
	if x.c.Decide != nil && !x.c.Decide.Allow {
		used = ""
	}
	if x.c.VerifyPhone != nil && x.turnsOn() != nil { // it counts for the device that turns protection on
		used = x.r.Credential
	}

	before := listLastUses(x.before)
	for id, is := range listLastUses(x.after) {
		was, existed := before[id]
		if id == used && x.accepted() && is != x.at {
			return fmt.Sprintf("a code of %s was right, and its last use is at %d", id, is)
		}
		if id != used && existed && is != was {
			return id + " counts as used"
		}
	}
	return ""
}

func listLastUses(s *State) map[string]Time {
	uses := map[string]Time{}
	for _, seed := range s.Credentials {
		uses[seed.ID] = seed.LastUsed
	}
	for _, phone := range s.Phones {
		uses[phone.ID] = phone.LastUsed
	}
	return uses
}

// countRareCases tallies the cases of these rules that the deed is, so that TestPromises can tell that it reaches them.
func (x *deed) countRareCases() {
	count := func(rareCase string, isReached bool) {
		if isReached {
			x.house.tally[rareCase]++
		}
	}

	for _, e := range x.events {
		count(string(e), true)
	}
	for id := range x.book.browsers {
		count("a browser ends with its factor", !x.revokes(browserAccess) && x.endsDependentBrowser(id))
	}
	for id := range x.book.unused {
		count("a seed ends with its proof", !x.revokes(unusedSeedAccess) && x.endsDependentEnrolment(id))
	}

	stepUp := x.findStepUpOfRemoval()
	count("a phone ends with its proof", slices.ContainsFunc(x.book.pending, x.endsDependentEnrolment))
	count("the first factor ends an app password", len(x.book.passwords) > 0 && x.isVeryFirstFactor())
	count("the last phone is removed", len(x.book.phones) == 1 && x.book.phones[x.removedPhone()] != "")
	count("a step-up outlives its factor", stepUp != nil && x.closesFactor(stepUp.Prover()))
	count("a step-up is borrowed", x.borrowsStepUp())
}
