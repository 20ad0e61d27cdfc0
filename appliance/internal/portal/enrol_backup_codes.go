package portal

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/letters"
)

// issuedCodes are backup codes that their owner hasn't saved yet, or the end of an enrolment that has made none. They are sealed into a
// cookie, because the cluster shows them once, and people reload pages.
type issuedCodes struct {
	Account, Login string
	Codes          string
	Enrolled       string // "app" or "passkey"; empty for a new set on "my account"
	Failed         bool
	OffersPasskey  bool // the invitation has put the app first
	Proof          proof
	Record         proofRecord // of Proof, after an enrolment
	ShownIn        sessionRef  `json:",omitzero"`
}

func (c issuedCodes) isValidFor(a *wire.Account) bool {
	if c.Enrolled != "" {
		return c.Record.isValidFor(a)
	}
	return a.SuspendedAt.IsZero() && slices.ContainsFunc(a.Credentials, credential.HasBackupCodes)
}

func (p *enrolmentFlow) addBackupCodesRoutes() {
	p.mux.HandleFunc("GET "+issuedCodesPath, p.showIssuedCodes)
	p.handleForm(issuedCodesPath, p.leaveIssuedCodes)
}

func (p *enrolmentFlow) redirectToIssuedCodes(w http.ResponseWriter, r *http.Request, issued issuedCodes) {
	p.setCookie(w, issuedCodesCookie, p.seal(p.bindToBrowser(w, r, issuedCodesCookie), time.Now().Add(issuedCodesLife), issued), 0)
	http.Redirect(w, r, issuedCodesPath, http.StatusSeeOther)
}

// readIssuedCodes returns the backup codes in the browser's cookie, and their account.
// The account is nil if there are none, or if they are no longer valid.
func (p *enrolmentFlow) readIssuedCodes(w http.ResponseWriter, r *http.Request) (issued issuedCodes, _ *wire.Account, _ error) {
	if !p.unseal(p.bindToBrowser(w, r, issuedCodesCookie), p.readCookie(r, issuedCodesCookie), &issued) {
		return issuedCodes{}, nil, nil
	}
	if p.sessions.hasSessionEnded(w, r, issued.ShownIn) {
		return issuedCodes{}, nil, nil
	}

	a, err := p.Cluster.GetAccount(r.Context(), issued.Account)
	if wire.ProblemName(err) == "not-found" || err == nil && !issued.isValidFor(a) {
		return issuedCodes{}, nil, nil
	}
	return issued, a, err
}

func (p *enrolmentFlow) showIssuedCodes(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has(leftParameter) {
		p.sessions.forgetIssuedCodes(w, r)
	}

	issued, a, err := p.readIssuedCodes(w, r)
	if err != nil { // the codes are in the cookie, and may be all that the person has
		p.Log.Error("reading an account", "error", err)
	} else if a == nil {
		p.showMessage(w, r, http.StatusGone, notePage("note.codes-gone"))
		return
	}
	v := view{Page: "backup-codes", Title: "backup-codes.title"}
	if issued.Codes != "" {
		v.SecretID = fmt.Sprintf("%.12x", sha256.Sum256([]byte(p.readCookie(r, issuedCodesCookie))))
	}
	if issued.Enrolled != "" {
		v.Title = "enrolled." + issued.Enrolled + ".title"
	}
	if issued.Enrolled != "" && err == nil {
		v.Flow = p.protection.offerFirstPhone(w, r, a, issued.Proof)
	}
	if issued.Enrolled != "" && (v.Flow != "" || p.hasPlaceToReturnTo(w, r)) { // enrolledPage won't follow
		v.Outlook = p.rules.describeAfterEnrolment(r, issued.Account)
	}

	heading := p.languageOf(r).Text("backup-codes.file", "name", issued.Login)
	hasGateways := len(p.rules.gateways) > 0
	if hasGateways {
		heading += " " + p.languageOf(r).Text("app.backup.comma")
	}
	v.Data = struct {
		issuedCodes
		HasGateways bool
		File        string
	}{issued, hasGateways, heading + "\n\n" + strings.Join(strings.Fields(issued.Codes), "\n")}
	p.renderPage(w, r, v)
}

// leaveIssuedCodes goes on after the person has saved the codes.
func (p *enrolmentFlow) leaveIssuedCodes(w http.ResponseWriter, r *http.Request) {
	issued, a, err := p.readIssuedCodes(w, r)
	p.sessions.forgetIssuedCodes(w, r)
	if err == nil && a != nil && issued.OffersPasskey {
		next := passkeyCreation{Account: issued.Account, Login: issued.Login, StepUp: issued.Proof.StepUp, Record: issued.Record}
		if err = p.beginPasskeyCreation(w, r, next); err == nil {
			return
		}
		p.Log.Error("offering a passkey after an enrolment", "error", err)
	}
	p.leaveEnrolment(w, r, issued.Account, enrolledPage)
}

var enrolledPage = notePage("note.enrolled")

// leaveEnrolment goes back to where the person came from, or says that they are done.
func (p *enrolmentFlow) leaveEnrolment(w http.ResponseWriter, r *http.Request, account string, done messagePage) {
	if p.hasPlaceToReturnTo(w, r) {
		p.sessions.leaveToStart(w, r)
		return
	}

	outlook := p.rules.readOutlookAfterEnrolment(r.Context(), account)
	if outlook.LacksCodesForGateway() {
		done = notePage("note.app-needed")
	} else if outlook.NeedsNewPassword {
		done = notePage("note.password-needed")
	}

	v := done.view(http.StatusOK)
	v.Outlook = letters.DescribeAfterEnrolment(p.languageOf(r), outlook)
	p.renderPage(w, r, v)
}

// hasPlaceToReturnTo reports whether the person has come from an application or from "my account".
func (p *enrolmentFlow) hasPlaceToReturnTo(w http.ResponseWriter, r *http.Request) bool {
	_, hasDetour := p.detours.readDetour(w, r)
	_, hasSession := p.sessions.readSession(w, r)
	return hasDetour || hasSession
}
