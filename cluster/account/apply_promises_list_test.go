//go:build !race

package account

import (
	"bytes"
	"fmt"
	"slices"
)

// promise is one thing that holds after every command. broken says what is wrong, and is empty if nothing is.
type promise struct {
	says, from string
	broken     func(*deed) string
}

// promises are all that TestPromises looks at. Each names the part of this package's documents that explains it, or one
// of the five promises of the README.
var promises = []promise{
	{"a state has one encoding, and every state can be read again", "Invariants", (*deed).unreadable},
	{"Apply is a function, writes to no argument, and knows no roles", "Invariants", (*deed).impure},
	{"no tenant, and no account, has a part in another's", "Invariants", (*deed).mixed},
	{"a code opens once, in any life of the account", "promise 2", (*deed).twice},
	{"what is heard is in its window, live and evaluated on this state", "Invariants", (*deed).unheard},
	{"a right code opens, and only this state is what it is compared with", "One attempt with a code", (*deed).deaf},
	{"windows move with accepted codes, and Keys with windows", "Time, drift and Keys", (*deed).displaced},
	{"only a device's signature allows, denies, fetches and speaks for it", "Sign-ins: decisions; Trust", (*deed).unsigned},
	{"a sign-in that ended stays so, and ends in time", "Sign-ins: states", (*deed).reopened},
	{"devices are asked until three sign-ins were denied within an hour, or five ignored within ten minutes", "Sign-ins: prompts", (*deed).harassed},
	{"a web app that policy refuses isn't added, isn't asked and proves nothing", "Web apps", (*deed).trustsRefusedWebApp},
	{"a web app resets a password only if policy allows it, and it is locked, unlocked and old", "Web apps", (*deed).resetsByUnfitWebApp},
	{"a device's push changes only on request, and its lock never", "Web apps", (*deed).changesPushOrLock},
	{"what was taken away is dead, and nothing comes by itself", "Trust", (*deed).undead},
	{"N guesses cost N, over all kinds together", "promise 2", (*deed).undercharged},
	{"what is free of delay stays within the budget, then delays double", "The guess budget", (*deed).overdrawn},
	{"a locked account hears nothing, and tells nothing", "What a locked account refuses", (*deed).listening},
	{"a request repeated has one effect and one answer", "Requests", (*deed).repeated},
	{"no result without its record, and each key use is in it", "promise 3", (*deed).unrecorded},
	{"nobody can hurry a wait", "Getting an account back", (*deed).hurried},
	{"two_factor ends by the link within 14 days only, and has a phone", "Protection", (*deed).unprotected},
	{"the log says nothing of a person", "Refused attempts and the log", (*deed).indiscreet},
	{"only trusted devices are told", "Notices", (*deed).overheard},
	{"codes are sent as often as policy says at most", "Phones", (*deed).flooded},
	{"an app password opens what it was made for, while it is there", "App passwords", (*deed).outOfScope},
	{"phones change after a second factor where policy asks for it", "Phones: StepUpMinutes", (*deed).unproved},
	{"a browser is trusted from a proof to its end, by its newest token", "Trust", (*deed).mistrusted},
	{"two-step verification begins, is proved and ends by its doors", "Two-step verification", (*deed).missteps},
	{"an answer is worth what was proved, and two steps aren't two factors", "Two-step verification: worth", (*deed).overrated},
	{"a recovery comes on its date, to who waited for it", "Getting an account back", (*deed).recovered},
	{"a grant is redeemed once, in time, for what it was given", "Getting an account back: grants", (*deed).granted},
	{"a device is signed in by a sign-in or a report", "Presence", (*deed).present},
	{"nobody who can't prove to be the owner removes an account with factors before the wait is over, and its devices are told", "Removing an account", (*deed).removed},
	{"what is suspended proves nothing until that is lifted, and its owner is told", "Suspension", (*deed).unsuspended},
	{"a seed that was shown is no factor before its first code, and one that anybody could add ends with the first factor", "Unused seeds", (*deed).planted},
	{"the same wrong code counts once, and stays refused", "The same wrong code", (*deed).recharged},
	{"a code's MAC counts only under the present key, and other MACs under the pepper", "Requests", (*deed).confusesFingerprintKeys},
	{"a guess costs its chance, with drift too, and a right clock counts", "Time, drift and Keys", (*deed).misjudged},
	{"backup codes take a fresh second factor, and each opens once, also on a locked account", "Backup codes", (*deed).backedUp},
	{"an event revokes what the manual says, an ended proof stays so, and no other ends", "Which proofs still count", (*deed).revivesProof},
	{"a seed that was never used expires", "Unused seeds", (*deed).usesExpiredSeed},
	{"an unconfirmed phone ends with its proof and with the first factor", "Which proofs still count", (*deed).keepsOtherPendingPhones},
	{"a step-up outlives the removal that it authorises", "Which proofs still count", (*deed).endsStepUpOfRemoval},
	{"a right code is a use of its credential, and a denial is none", "Which proofs still count", (*deed).misrecordsUse},
	{"a session and its tokens last as long as their proof, or until a sign-out", "Sessions and ID tokens", (*deed).misjudgesSession},
	{"a valid session's signature gets one token", "Sessions and ID tokens", (*deed).misjudgesGrant},
	{"only the holder of a sign-in's key or secret uses it as a step-up", "Permits: Step-ups", (*deed).takesBorrowedStepUp},
	{"warnings are dismissed only with a step-up", "Warnings and origins", (*deed).dismissesWithoutStepUp},
	{"the password isn't enough after a factor, or while suspended", "Permits: The verdict", (*deed).forgetsFactor},
	{"a new sign-in finds a place", "Sign-ins", (*deed).findsNoPlace},
	{"a name without an account has nothing", "Names without an account", (*deed).haunted},
}

func (x *deed) unreadable() string {
	if x.codec != nil {
		return x.codec.Error() // decoders compare with what is encoded again
	}
	return ""
}

func (x *deed) impure() string {
	switch {
	case x.touched:
		return "an argument is not what it was"
	case x.differs:
		return "the same command of another actor is decided otherwise"
	}
	return ""
}

func (x *deed) mixed() string {
	n := names[int(x.index)%len(names)] // one at a time: encoding is most of what this test takes
	if s := x.house.states[n]; n != x.name && s != nil && !bytes.Equal(EncodeState(s), x.house.encoded[n]) {
		return fmt.Sprintf("%v was changed", n)
	}
	salt := x.c.Salt
	if x.before != nil {
		salt = x.before.Salt
	}
	for _, e := range x.d.Entries() {
		whose := x.house.ledger.pseudonyms[e.Account]
		switch {
		case e.Tenant != x.name.tenant || e.Account != Pseudonym(salt, x.name.tenant, x.name.account):
			return fmt.Sprintf("the entry is %s's of %s", e.Account, e.Tenant)
		case whose != "" && whose != x.name.tenant+"/"+x.name.account:
			return "the entry has the pseudonym of " + whose
		case e.Actor != x.c.Actor || e.Node != x.c.Node || e.Module != x.c.Module:
			return fmt.Sprintf("the entry is of %s, %s, %s", e.Actor, e.Node, e.Module)
		}
	}
	for _, n := range x.d.Notices {
		if n.Account != x.name.account {
			return "a notice is about " + n.Account
		}
	}
	return ""
}

func (x *deed) haunted() string {
	if x.before != nil && !x.before.Phantom || x.c.Create != nil {
		return ""
	}
	pretended := slices.Contains([]string{"Begin", "Send", "Cancel", "Spend", "SendTwoStep", "StartRecovery", "RecoveryAct"}, x.kind)
	switch s := x.after; {
	case x.accepted() || x.done() && !pretended || len(x.d.Notices) > 0:
		return "something was done"
	case s != nil && (!s.Phantom || len(s.Credentials)+len(s.Phones)+len(s.AppPasswords.List)+len(s.Enrolment.Lost)+len(s.Browsers.List)+len(s.TwoStep.Phones)+len(s.Access.Grants) > 0 || s.Enrolment.Mode != Unprotected):
		return "it has come to be"
	}
	return ""
}
