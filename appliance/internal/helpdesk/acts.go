package helpdesk

import (
	"net/url"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// actName is the last part of the path of an act's form.
type actName string

const (
	actStolenPhone    actName = "stolen-phone"
	actSuspend        actName = "suspend"
	actSuspendAccount actName = "suspend-account"
	actPass           actName = "pass"
	actInvite         actName = "invite"
	actReset          actName = "reset"
	actUnlock         actName = "unlock"
	actResume         actName = "resume"
	actResumeAccount  actName = "resume-account"
	actRemove         actName = "remove"
)

// act is something that staff do to an account, or ask officers for.
type act struct {
	Name                       actName
	Title, Explanation, Button string
	// AboutInvitation is a warning for an account that has an open invitation; empty: none is needed.
	AboutInvitation string

	Suspends bool         // at once: the ticked credentials, or the account if the act has no list
	proposes *wire.Resets // what officers are asked for, without its account; nil: nothing
	// lists says which credentials the form has; nil: none. ticks says which of them are ticked at first; nil: only the one in the link.
	lists, ticks func(wire.Credential) bool
	// appliesTo says which accounts the act is offered for; nil: all. One with a list also needs a credential for it.
	appliesTo func(situation) bool
}

const defaultPassHours = 24

// passHours are the choices of the form.
var passHours = []int{8, defaultPassHours, 72, 168}

// canBeReset leaves out the recovery key, which ends with its phone, and the pass.
func canBeReset(k wire.Credential) bool {
	isHeld := credential.IsActive(k) || credential.IsSuspended(k)
	return isHeld && k.Kind != wire.KindRecoveryKey && k.Kind != wire.KindTemporaryPass
}

// canBeStolen has the pass too, which may be in the phone's mail.
func canBeStolen(k wire.Credential) bool { return canBeReset(k) || k.Kind == wire.KindTemporaryPass }

// acts are in the order of their buttons.
var acts = []act{
	{
		Name: actStolenPhone, Title: "This phone is lost or stolen", Button: "Suspend what is ticked",
		Explanation: "All that may be on a phone is ticked. Ask the caller, and untick what is somewhere else, such as a security key or " +
			"their laptop's browser. Backup codes may be among the phone's downloads. What is ticked stops working at once. " +
			"All portal sessions, trusted browsers and app passwords end too.",
		Suspends: true, proposes: &wire.Resets{}, lists: canBeStolen, ticks: mayBeOnPhone,
		AboutInvitation: "Its link goes on working until a reset, and needs no password. If it may be in the phone's mail, suspend the account too.",
	},
	{
		Name: actSuspend, Title: "Suspend a credential", Button: "Suspend what is ticked",
		Explanation: "What is ticked stops working at once, and its portal sessions end. It takes officers to lift that.",
		Suspends:    true, lists: credential.IsActive,
	},
	{
		Name: actSuspendAccount, Title: "Suspend the account", Button: "Suspend the account",
		Explanation: "Nothing signs this person in any more, and their portal sessions end. " +
			"VPN and SSH connections stay open. It takes officers to lift the suspension.",
		Suspends: true, appliesTo: func(s situation) bool { return !isSuspendedByHand(s.Account) },
	},
	{
		Name: actPass, Title: "Temporary pass", Button: "Ask the officers",
		Explanation: "For a phone that was left at home: ten codes, each of which signs in once, with the password. They change nothing, and " +
			"the phone goes on working.",
		proposes: &wire.Resets{PassHours: defaultPassHours}, appliesTo: canUsePass,
	},
	{
		Name: actInvite, Title: "Invitation", Button: "Ask the officers",
		Explanation: "A link with which they add one credential. All that they have goes on working, and an earlier invitation ends.",
		proposes:    &wire.Resets{Invite: true},
	},
	{
		Name: actReset, Title: "Reset", Button: "Ask the officers",
		Explanation: "What is ticked ends for good, with all portal sessions and the lock. " +
			"They get a link with which they set up a new second factor. " +
			"If all is ticked, whatever is added before the last approval ends too.",
		proposes: &wire.Resets{}, lists: canBeReset, ticks: canBeReset,
	},
	{
		Name: actUnlock, Title: "Unlock", Button: "Ask the officers",
		Explanation: "Codes are compared again. If the wrong ones came from somebody else, that person can go on guessing.",
		proposes:    &wire.Resets{Unlock: true}, appliesTo: func(s situation) bool { return s.Account.Locked },
	},
	{
		Name: actResume, Title: "Lift a suspension", Button: "Ask the officers",
		Explanation: "What is ticked works again, for whoever has it now. Make sure that it is back with its owner.",
		proposes:    &wire.Resets{Resume: true}, lists: credential.IsSuspended, ticks: credential.IsSuspended,
	},
	{
		Name: actResumeAccount, Title: "Lift the account's suspension", Button: "Ask the officers",
		Explanation: "All credentials that aren't suspended themselves work again, for whoever has them now.",
		proposes:    &wire.Resets{Resume: true}, appliesTo: func(s situation) bool { return isSuspendedByHand(s.Account) },
		AboutInvitation: "Its link works again too, and needs no password. If a thief may have it, first ask for a reset or a new invitation.",
	},
	{
		// It is proposed on the command line. Officers can decide it here.
		Name: actRemove, Title: "Remove a factor", appliesTo: func(situation) bool { return false },
	},
}

func findAct(name actName) (act, bool) {
	i := slices.IndexFunc(acts, func(a act) bool { return a.Name == name })
	if i < 0 {
		return act{}, false
	}
	return acts[i], true
}

// nameOfProposal says which act officers are asked for. A proposal without Resets links accounts to people, and has no name here.
func nameOfProposal(q *wire.Resets) actName {
	switch {
	case q == nil:
		return ""
	case q.Unlock:
		return actUnlock
	case q.Resume && len(q.Accounts) > 0 && len(q.Accounts[0].Credentials) > 0:
		return actResume
	case q.Resume:
		return actResumeAccount
	case q.Remove:
		return actRemove
	case q.Invite:
		return actInvite
	case q.PassHours != 0:
		return actPass
	}
	return actReset
}

func canUsePass(s situation) bool {
	return !s.takesOnlyPasskeys() && s.Account.Protection.Mode != wire.ProtectionTwoStep
}

func isSuspendedByHand(a *wire.Account) bool {
	return !a.SuspendedAt.IsZero() && (a.Directory == nil || a.Directory.SuspendedAt.IsZero() || a.Directory.AlsoByHand)
}

// caseFile is a situation with the tenant's policy: all that decides which acts are offered.
type caseFile struct {
	situation
	policy tenantPolicy
}

// ObstacleToOfficers says why officers can do nothing for the account; empty: they can.
func (c caseFile) ObstacleToOfficers() string {
	switch a := c.Account; {
	case c.policy.Officers == nil:
		return "Officers can do nothing here, because the tenant isn't managed. " +
			"Operators can lift a suspension or remove a factor."
	case !a.ErasedAt.IsZero():
		return "Officers can do nothing for an account that was deleted."
	case !a.Managed && a.ManagedFrom.After(c.Now):
		return "This account is older than the policy, so officers can act only from " + formatTime(a.ManagedFrom) + "."
	case !a.Managed:
		return "This account is older than the policy, so officers can't act until its owner has been told."
	}
	return ""
}

// canPropose reports whether officers can decide an act. Nobody else can lift a suspension by staff, so they can always do that.
func (c caseFile) canPropose(a act) bool {
	if a.proposes == nil {
		return false
	}
	isOnlyWayBack := a.proposes.Resume && c.policy.Officers != nil && c.Account.HasSuspensionByStaff()
	return isOnlyWayBack || c.ObstacleToOfficers() == ""
}

func (c caseFile) isOffered(a act) bool {
	return c.Account != nil && (a.Suspends || c.ObstacleToOfficers() == "" || c.canPropose(a)) &&
		(a.appliesTo == nil || a.appliesTo(c.situation)) &&
		(a.lists == nil || slices.ContainsFunc(c.Account.Credentials, a.lists))
}

// offer is the button of an act.
type offer struct {
	act
	Path string
}

// makeOffer returns nil if the act isn't offered. credential is ticked in its form, and may be empty.
func (c caseFile) makeOffer(name actName, credential string) *offer {
	a, _ := findAct(name)
	if !c.isOffered(a) {
		return nil
	}
	query := url.Values{"account": {c.Account.Account}}
	if credential != "" {
		query.Set("credential", credential)
	}
	return &offer{act: a, Path: "/acts/" + string(name) + "?" + query.Encode()}
}

// makeOffers leaves out the acts that aren't offered.
func (c caseFile) makeOffers(names ...actName) (offers []*offer) {
	for _, name := range names {
		if o := c.makeOffer(name, ""); o != nil {
			offers = append(offers, o)
		}
	}
	return offers
}
