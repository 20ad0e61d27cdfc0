package portal

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// stepRequest is what a flow passes in when it asks for a second factor. step embeds it, so the sealed JSON is flat.
type stepRequest struct {
	For   string // the name of its purpose
	Carry string // up to 64 KiB, which only the purpose reads

	Account string
	Person  personRef
	Name    string // shown to the person; default: their login
	Login   string // for the log; secondFactor sets it

	Notice  string // the id of a text for the top of the first page
	Service string // trusted devices show it; default: see nameOwnService
	Back    string // as in view

	// The account, the policy and the access rules can add to these demands.
	Change  bool     // a step-up: a trusted browser isn't enough
	Fresh   bool     // a sign-in for which a trusted browser isn't enough
	NoCodes bool     // only a passkey counts
	Refused []string // the methods of a proof that don't count

	Continues string `json:",omitzero"` // the id of the session that steps up

	// These last for one request, and must never be sealed.
	changeToSign *wire.PasskeyChange   // the change that a passkey has to sign, if any
	isJustFound  bool                  // the directory has given Person in this request, so it isn't asked again
	onShown      func(until time.Time) // optional; runs before the first page, with the end of its sign-in
}

// isMethodAllowed reports whether the step takes a method of a proof.
func (q stepRequest) isMethodAllowed(method string) bool { return !slices.Contains(q.Refused, method) }

// nameService returns what trusted devices and the log call the application of a step.
func (q stepRequest) nameService() string {
	return cmp.Or(q.Service, nameOwnService())
}

// purpose is a flow's part in its steps. The answer comes in a later request, perhaps at another portal. So a flow
// registers its purpose once, and each step names it. A purpose that only leads back from a refusal has only onLeft.
type purpose struct {
	// describe returns the terms of a step. It may read only For and Carry.
	describe func(stepRequest) terms

	// onProved answers the request with the proof. It is called at most once for a step, because the cluster finishes a
	// sign-in once. The account is as this request has read it after the proof, or nil.
	onProved func(http.ResponseWriter, *http.Request, stepRequest, proof, *wire.Account)

	// onLeft answers a user who cancels a step, or goes back from one that was refused or has expired.
	onLeft func(http.ResponseWriter, *http.Request, stepRequest)

	// offerRetry may answer a user whose step has expired with the page of the first factor. It is optional.
	offerRetry func(http.ResponseWriter, *http.Request, stepRequest) (answered bool)

	// offerInstead may answer in the place of the step, for an account that exists and isn't suspended. It is optional.
	// Neither the directory nor the access rules have been asked yet.
	offerInstead func(http.ResponseWriter, *http.Request, stepRequest, *wire.Account) (answered bool)

	// reopen returns the request with which a step begins again, if its terms have canReopen. It answers nothing.
	reopen func(http.ResponseWriter, *http.Request, stepRequest) (again stepRequest, ok bool)
}

// purposes has the registered purposes, by the name that steps have in For. Those names are sealed, and never change.
type purposes map[string]purpose

// findTerms returns the terms of a step. They are zero if its purpose describes none.
func (all purposes) findTerms(q stepRequest) terms {
	if describe := all[q.For].describe; describe != nil {
		return describe(q)
	}
	return terms{}
}

// canComplete reports whether this portal can act on a step's proof. One with other settings may have sealed the step.
func (all purposes) canComplete(q stepRequest) bool { return all[q.For].onProved != nil }

// canLeave reports whether this portal knows the way back from a step.
func (all purposes) canLeave(q stepRequest) bool { return all[q.For].onLeft != nil }

// leave leads back from a step for which canLeave is true.
func (all purposes) leave(w http.ResponseWriter, r *http.Request, q stepRequest) {
	all[q.For].onLeft(w, r, q)
}

// terms are all that a step knows about its purpose. They are derived in each request, and never sealed: a portal
// of the previous release drops unknown fields when it seals a step again, and so would drop a check.
type terms struct {
	client        string // the id of the application whose access rules apply; empty: the portal's own pages
	loggedAs      string // the service for which a refusal is logged; default: that of the step
	ifNotAdmitted string // the purpose that leads back after the rules have refused the user; default: the same

	changesAccount bool // the rules of the portal's own pages apply too, as in access.Request
	skipsRules     bool // the step opens nothing by itself; its sessions meet the rules when they are used
	rechecksRules  bool // the rules apply again after the proof

	// followsPassword is true if the user has just passed the first factor, here or at the application, unless the step
	// is a Change. Wrong codes then warn the owner that somebody knows the password.
	followsPassword bool

	isNamedByClient          bool // the application may have named the account itself: see checkNamedOwner
	takesCodeForFirstPasskey bool // where passkeys are required, a code still counts until the account has one
	canReopen                bool // a reload would begin the step again, so it survives the eviction of its sign-in

	opens    sessionWish
	identity requestIdentity
	page     pageTerms
}

// requestIdentity tells an application's request from others. Steps share a sign-in only if they agree in it.
// Its length and order are an input of digestStep, and never change.
type requestIdentity [6]string

// pageTerms are the wording, the links and the ways back of a step's pages.
type pageTerms struct {
	title, lead  string // ids of texts that replace those of the methods
	whyFactor    string // the id of a text that tells a user without a second factor why they need one
	hidesLostWay bool   // the page has no link for users who have lost their phone

	offersDetour bool // the page has a button with which the user abandons the step, to look after their factors
	addsFactors  bool // the step leads to where factors are added, so a refusal can't send the user there

	endsAtHome        bool // it leads to the portal's first page; so a refusal has a way back even without Back
	endsAtApplication bool // it leads to the site in Back
}
