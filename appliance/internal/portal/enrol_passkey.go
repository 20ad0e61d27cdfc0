package portal

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/push"
)

// passkeyCreation is a passkey that a browser is about to create. It is sealed into the form.
type passkeyCreation struct {
	Account, SignIn string
	Login           string
	Options         *wire.PasskeyCreate
	Until           time.Time
	Link            string      // of the invitation; empty on "my account"
	StepUp          string      // the sign-in of an invitation's app, which this passkey follows
	Record          proofRecord // of that sign-in
	Required        bool
	OffersApp       bool      // the invitation can set up an app instead
	OffersDevice    bool      // or a trusted device
	LastAddition    time.Time // of a passkey, before this one
	Name            string    // as it was in the form
}

var (
	passkeyIsSetUpPage = notePage("note.passkey-set-up")
	creationOverPage   = notePage("note.creation-over")
)

// beginPasskeyCreation shows the page that creates a passkey, unless it fails. The cluster checks an invitation before it begins a sign-in.
// c says whose passkey it is, and what allows it.
func (p *enrolmentFlow) beginPasskeyCreation(w http.ResponseWriter, r *http.Request, c passkeyCreation) error {
	l, isInvited := letters.ParseLink(c.Link)
	in, _, err := p.secondFactor.signIns.Begin(r.Context(), c.Account, wire.NewSignIn{
		Purpose: wire.PurposeChange, Device: &wire.Device{Kind: push.CodelessKind},
		Passkey: &wire.PasskeyRequest{Invitation: p.selfInvitations.readInvitationToken(l)},
	})
	if err != nil {
		return err
	} else if in.Passkey == nil || in.Passkey.Create == nil {
		return &wire.Problem{Type: "policy"}
	}
	c.SignIn, c.Options, c.Required = in.ID, in.Passkey.Create, in.Passkey.Required
	c.Until = time.Now().Add(in.ExpiresAt.Sub(in.BegunAt))
	if isInvited {
		offer := p.fetchInvitationOffer(r)
		c.OffersApp, c.OffersDevice = offer.App, offer.Device
	}
	c.Options.RP.Name, c.Options.User.Name, c.Options.User.DisplayName = p.Company, c.Login, c.Login
	a, err := p.Cluster.GetAccount(r.Context(), c.Account)
	if err != nil {
		return err
	}
	c.LastAddition = findLastAddition(a, wire.KindPasskey)
	// A new phone has the suspended passkey of the lost one by sync. It would refuse to make another.
	if !slices.ContainsFunc(a.Credentials, credential.IsActivePasskey) {
		c.Options.ExcludeCredentials = []wire.PasskeyDescriptor{}
	}
	p.showPasskeyCreation(w, r, c, flash{})
	return nil
}

func (p *enrolmentFlow) showPasskeyCreation(w http.ResponseWriter, r *http.Request, c passkeyCreation, said flash) {
	flow := p.seal(p.bindToBrowser(w, r, "creation"), c.Until, c)
	p.renderPage(w, r, view{Page: "passkey", Title: "passkey.title", Said: said, Flow: flow, Data: c, State: c})
}

// redrawPasskeyCreation shows the page that creates a passkey again, unless it has expired or a passkey was added
// since. Otherwise, the browser would create a passkey that the account rejects.
func (p *enrolmentFlow) redrawPasskeyCreation(w http.ResponseWriter, r *http.Request, c passkeyCreation, v view) {
	switch a, err := p.Cluster.GetAccount(r.Context(), c.Account); {
	case time.Now().After(c.Until):
		p.showMessage(w, r, http.StatusBadRequest, c.explainExpiry())
	case err != nil || !findLastAddition(a, wire.KindPasskey).After(c.LastAddition):
		p.showPasskeyCreation(w, r, c, v.Said)
	case c.Link != "" && c.leadsToBackupCodes(a):
		p.showUntriedPasskey(w, r, c.Account)
	default:
		p.keptPages.leaveFinishedPage(w, r, passkeyIsSetUpPage)
	}
}

// explainExpiry returns the page for a creation that can't go on. After an invitation's app, that invitation is used.
func (c passkeyCreation) explainExpiry() messagePage {
	if c.StepUp != "" {
		return notePage("note.passkey-later")
	}
	return creationOverPage
}

func (c passkeyCreation) leadsToBackupCodes(a *wire.Account) bool {
	return !c.Required && !a.Protection.KeysOnly && !slices.ContainsFunc(a.Credentials, credential.HasBackupCodes)
}

func (p *enrolmentFlow) showUntriedPasskey(w http.ResponseWriter, r *http.Request, account string) {
	v := view{Page: "untried-passkey", Title: "enrolled.passkey.title"}
	p.admission.showRefusal(w, r, stepRequest{For: untriedPasskeyStep, Account: account, Back: p.URL}, v)
}

func (p *enrolmentFlow) savePasskey(w http.ResponseWriter, r *http.Request) {
	var c passkeyCreation
	if !p.guard.UnsealAt(time.Time{}, p.bindToBrowser(w, r, "creation"), r.PostForm.Get("flow"), &c) {
		p.showMessage(w, r, http.StatusBadRequest, creationOverPage)
		return
	}
	if time.Now().After(c.Until) {
		p.showMessage(w, r, http.StatusBadRequest, c.explainExpiry())
		return
	}

	response, said := readPasskeyResponse(r)
	if c.Name = strings.TrimSpace(r.PostForm.Get("name")); len(c.Name) > 128 {
		c.Name, said = "", errorFlash("passkey.name-too-long").at("name")
	}
	l, invited := letters.ParseLink(c.Link)
	switch {
	case said.Bad:
		p.showPasskeyCreation(w, r, c, said)
	case c.StepUp != "":
		p.saveNextPasskey(w, r, c, response)
	case invited:
		if p.admission.requireEnrolmentAllowed(w, r, l) {
			q := wire.NewCredential{Name: c.Name, Invitation: p.selfInvitations.readInvitationToken(l)}
			q.Passkey = &wire.NewPasskey{SignIn: c.SignIn, Response: response}
			p.saveFirstPasskey(w, r, c, q)
		}
	default:
		p.addPasskey(w, r, c.SignIn)
	}
}

// saveFirstPasskey redeems an invitation. Then it asks for the new passkey, because making backup codes needs a sign-in.
func (p *enrolmentFlow) saveFirstPasskey(w http.ResponseWriter, r *http.Request, c passkeyCreation, q wire.NewCredential) {
	if _, ok := p.people.requireOwner(w, r, c.Account, personRef{}); !ok {
		return
	}
	answer, err := p.Cluster.AddCredential(web.Once(r), c.Account, q)
	if name := wire.ProblemName(err); name == "invalid" || name == "policy" {
		p.showPasskeyCreation(w, r, c, p.explainPasskeyRefusal(err))
		return
	} else if err != nil {
		p.showInvitationError(w, r, letters.Link{Account: c.Account}, err)
		return
	}
	p.Log.Info("enrolled", "account", c.Login, "credential", answer.Issued.Credential, "entry", answer.Entry, "address", clientAddress(r))
	a, err := p.Cluster.GetAccount(r.Context(), c.Account)
	if err != nil || !c.leadsToBackupCodes(a) {
		p.leaveEnrolment(w, r, c.Account, passkeyIsSetUpPage)
		return
	}
	p.tryFirstPasskey(w, r, c.Account)
}

func (p *enrolmentFlow) tryFirstPasskey(w http.ResponseWriter, r *http.Request, account string) {
	p.secondFactor.begin(w, r, stepRequest{For: firstProofStep, Account: account, Change: true, NoCodes: true})
}

// explainPasskeyRefusal says why a new passkey wasn't added.
func (p *enrolmentFlow) explainPasskeyRefusal(err error) flash {
	said, _ := p.logAndExplainError("adding a passkey", err)
	if problem, ok := errors.AsType[*client.Problem](err); ok && problem.Named("invalid") && len(problem.Errors) > 0 {
		return errorFlash("passkey.invalid", "reason", problem.Errors[0].Reason)
	} else if wire.ProblemName(err) == "policy" {
		return errorFlash(passkeyPolicyText)
	}
	return said
}
