package portal

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"net/http"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// The factors with which an invitation can begin, as the field "with" names them.
const (
	withPasskey = "passkey"
	withDevice  = "device"
	withApp     = "app"
)

// invitationOffer is what an invitation offers. The cluster ends an invitation with its first factor. So where people need codes, that
// factor must be one that shows them: then no closed window leaves anybody without.
type invitationOffer struct {
	Passkey, Device, App bool
	PasskeyLater         bool // after the app
	Astray               bool // as in passkeyPolicy
}

func (p *enrolmentFlow) addInvitationRoutes() {
	p.addLinkRoutes("invitation", p.redeemInvitation, func(r *http.Request) view {
		return view{Page: "invitation", Title: "invitation.title", Data: p.fetchInvitationOffer(r)}
	})
	p.handleAnyonesForm("/invitation/state", p.tellInvitationState)
	deviceapp.Handle(p.deviceSetup.app, "check-invitation", p.tellAppInvitationState)
	p.mux.HandleFunc("GET /invitation/over", func(w http.ResponseWriter, r *http.Request) {
		p.showMessage(w, r, http.StatusOK, usedInvitationPage)
	})
	p.mux.HandleFunc("GET /invitation/scanned", func(w http.ResponseWriter, r *http.Request) {
		p.showMessage(w, r, http.StatusOK, notePage("note.invitation-scanned"))
	})
}

// fetchInvitationOffer returns the factors that an invitation offers under the current policy.
// If the cluster doesn't answer, it offers an authenticator app, whose form then reports the problem.
func (p *enrolmentFlow) fetchInvitationOffer(r *http.Request) invitationOffer {
	policy, _ := p.fetchTenantPolicy(r)
	keys := policy.Passkeys
	offer := invitationOffer{
		Device: !keys.Required && p.deviceSetup.isDeviceAppOffered(r), App: policy.Offers.Authenticators, Astray: keys.Astray,
	}
	offer.PasskeyLater = keys.Offered && !p.PasskeyIsEnough && (offer.App || offer.Device)
	offer.Passkey = keys.Offered && !offer.PasskeyLater
	offer.App = offer.App || !offer.Passkey && !offer.Device
	return offer
}

// choose returns the factor that was wished for if it is offered, and otherwise the next best. Without a wish, that is the app.
func (o invitationOffer) choose(wish string) string {
	switch {
	case wish == withDevice:
		return withDevice // the app says so if it isn't allowed
	case wish == withPasskey && o.Passkey:
		return withPasskey
	case o.App:
		return withApp
	case o.Device:
		return withDevice
	}
	return withPasskey
}

// invitationState is what the script of an invitation's page learns about its link.
type invitationState struct {
	IsOver  bool     `json:"over"`
	Outlook []string `json:"outlook,omitempty"` // only for a link that works
}

// tellInvitationState answers the script of an invitation's page.
func (p *enrolmentFlow) tellInvitationState(w http.ResponseWriter, r *http.Request) {
	var state invitationState
	if l, isLink := letters.ParseLink(r.PostForm.Get("link")); isLink {
		state = p.checkInvitation(r, l)
	}
	writeJSON(w, http.StatusOK, state)
}

// appInvitation is the invitation that the app was opened with, or the pass from "My account".
type appInvitation struct {
	Account string      `json:"account"`
	Token   wire.Secret `json:"token"`
	Pass    string      `json:"pass"`
}

// tellAppInvitationState answers the app, which asks before it creates a key and the passkey of its lock.
func (p *enrolmentFlow) tellAppInvitationState(ctx context.Context, call deviceapp.Call, q *appInvitation) (any, error) {
	if !wire.IsAccountName(q.Account) {
		return invitationState{IsOver: true}, nil
	}
	if q.Pass != "" {
		return invitationState{IsOver: p.deviceSetup.isDevicePassOver(ctx, q.Account, q.Pass)}, nil
	}
	return p.checkInvitation(call.Request.WithContext(ctx), letters.Link{Account: q.Account, Token: q.Token}), nil
}

// checkInvitation is readInvitationState within the limit on wrong links. It changes nothing, and all wrong links get
// one answer.
func (p *enrolmentFlow) checkInvitation(r *http.Request, l letters.Link) invitationState {
	refund, ok := p.guard.ChargeLink(r, "invitation")
	if !ok {
		return invitationState{}
	}

	state := p.readInvitationState(r, l)
	if !state.IsOver {
		refund()
	}
	return state
}

// readInvitationState returns the state of an invitation. It is zero if the cluster doesn't answer.
func (p *enrolmentFlow) readInvitationState(r *http.Request, l letters.Link) (state invitationState) {
	a, err := p.Cluster.GetAccount(r.Context(), l.Account)
	if name := wire.ProblemName(err); err != nil {
		return invitationState{IsOver: name == "not-found" || name == "invalid"}
	}

	state.IsOver = !hasInvitation(a, p.selfInvitations.readInvitationToken(l))
	if !state.IsOver && r.PostForm.Has("outlook") {
		outlook := p.rules.readOutlook(r.Context(), l.Account)
		state.Outlook = letters.DescribeBeforeEnrolment(p.languageOf(r), outlook)
	}
	return state
}

// claimBrowserForInvitation makes the browser that of the invited user, if the token is right.
func (p *enrolmentFlow) claimBrowserForInvitation(
	w http.ResponseWriter, r *http.Request, account string, token wire.Secret,
) (isRight bool, _ error) {
	a, err := p.Cluster.GetAccount(r.Context(), account)
	if client.IsRejection(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	if !hasInvitation(a, token) {
		return false, nil
	}
	p.browsers.claimBrowser(w, r, account)
	return true, nil
}

func hasInvitation(a *wire.Account, token wire.Secret) bool {
	if a.Invitation == nil {
		return false
	}

	isOfToken := func(fingerprint string) bool {
		return subtle.ConstantTimeCompare([]byte(fingerprint), []byte(wire.FingerprintInvitation(token))) == 1
	}
	return isOfToken(a.Invitation.Fingerprint) || isOfToken(a.Invitation.SecondFingerprint)
}

// nextPasskeyStep is the step of somebody who took so long after their first code that adding a passkey needs another.
const nextPasskeyStep = "next-key"

// saveNextPasskey adds the passkey that follows the app of an invitation.
func (p *enrolmentFlow) saveNextPasskey(w http.ResponseWriter, r *http.Request, c passkeyCreation, response string) {
	a, err := p.Cluster.GetAccount(r.Context(), c.Account)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return
	} else if !c.Record.isValidFor(a) {
		p.showMessage(w, r, http.StatusBadRequest, c.explainExpiry())
		return
	}
	if _, ok := p.people.requireOwner(w, r, c.Account, personRef{}); !ok {
		return
	}
	key := &wire.NewPasskey{SignIn: c.SignIn, Response: response}
	_, err = p.Cluster.AddCredential(client.WithStepUp(web.Once(r), c.StepUp), c.Account, wire.NewCredential{Name: c.Name, Passkey: key})
	switch {
	case err == nil:
		p.leaveEnrolment(w, r, c.Account, enrolledPage)
	case wire.ProblemName(err) == "step-up" && r.URL.Path == "/passkey":
		carry, _ := json.Marshal(waitingPasskey{c, response}) // strings and times
		p.secondFactor.begin(w, r, stepRequest{
			For: nextPasskeyStep, Account: c.Account, Name: c.Login, Change: true, Carry: string(carry),
		})
	default:
		p.showPasskeyCreation(w, r, c, p.explainPasskeyRefusal(err))
	}
}

// waitingPasskey is the Carry of nextPasskeyStep.
type waitingPasskey struct {
	Creation passkeyCreation
	Response string
}

func (p *enrolmentFlow) saveWaitingPasskey(
	w http.ResponseWriter, r *http.Request, s stepRequest, by proof, _ *wire.Account,
) {
	var waiting waitingPasskey
	_ = json.Unmarshal([]byte(s.Carry), &waiting) // saveNextPasskey has written it
	waiting.Creation.StepUp = by.StepUp
	p.saveNextPasskey(w, r, waiting.Creation, waiting.Response)
}
