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
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// recoveryFlow serves the pages and the app's calls with which a person recovers their account.
type recoveryFlow struct {
	*site
	people   *people
	browsers *browsers

	Directory    *directory.Directory
	StripDomains []string

	app *deviceapp.App
}

// recoveryPass belongs to the person who has started a recovery. The cluster lets any front-end finish one that is ready. Without the
// pass, somebody else who knows the password could wait for the owner's recovery, and finish it first.
type recoveryPass struct {
	Account, Recovery string
	Name              string // as it was typed with the password
}

const (
	// recoveryPath always asks for a password or a link, because the last user of this browser may have left.
	recoveryPath = "/recovery"
	// followParameter is added to it for the page of the recovery in recoveryCookie, which lasts as long as a session.
	followParameter = "follow"
	recoveryCookie  = "recovery"

	// recoveryPassLifetime is more than the longest wait that a policy can set, and the two weeks in which a recovery can be finished.
	recoveryPassLifetime = 120 * 24 * time.Hour

	// The purposes of a sealed pass. One for withdrawing is given to anybody who knows the password.
	forFollowing   = "recovery"
	forWithdrawing = "withdrawing a recovery"
)

var (
	noRecoveryPage   = notePage("note.no-recovery")
	recoveryLinkPage = notePage("note.recovery-link")
)

// recoveryOverPages say how a recovery has ended, by its state.
var recoveryOverPages = map[string]messagePage{
	wire.RecoveryCompleted: notePage("note.recovery-completed"),
	wire.RecoveryCancelled: notePage("note.recovery-cancelled"),
	wire.RecoveryWithdrawn: notePage("note.recovery-withdrawn"),
	wire.RecoveryExpired:   notePage("note.recovery-expired"),
}

func (p *recoveryFlow) addRecoveryRoutes() {
	p.mux.HandleFunc("GET "+recoveryPath, p.showRecoveryPage)
	p.mux.HandleFunc("GET /lost", p.showLostPage)
	p.handleForm(recoveryPath, p.followRecoveryLink)
	p.handleAnyonesForm("/recovery/start", p.startRecovery)
	p.handleForm("/recovery/send", p.requireRecoveryPass(forFollowing, p.sendRecoveryCode))
	p.handleForm("/recovery/code", p.requireRecoveryPass(forFollowing, p.confirmRecoveryByCode))
	p.handleForm("/recovery/withdraw", p.requireRecoveryPass(forWithdrawing, p.handleStopForm))
}

// offersRecovery reports whether a recovery can be started and finished here. It ends with a new web app.
func (p *recoveryFlow) offersRecovery(policy tenantPolicy) bool {
	return p.Directory != nil && policy.Offers.Recovery && policy.Offers.WebDevices
}

// showLostPage names the ways in without a phone. It is the same for everybody, so it tells nothing about a name.
func (p *recoveryFlow) showLostPage(w http.ResponseWriter, r *http.Request) {
	policy, _ := p.fetchTenantPolicy(r)          // without it, the other ways are still right
	w.Header().Del("Cross-Origin-Opener-Policy") // a sign-in in a pop-up goes on afterwards
	p.renderPage(w, r, view{Page: "lost", Title: "lost.title", Data: p.offersRecovery(policy)})
}

// requireRecoveryOffer reports whether account recovery is available. If not, it shows a page with the reason.
func (p *recoveryFlow) requireRecoveryOffer(w http.ResponseWriter, r *http.Request) bool {
	policy, err := p.fetchTenantPolicy(r)
	if err != nil {
		p.showCallError(w, r, "reading the policy", err)
	} else if !p.offersRecovery(policy) {
		p.showMessage(w, r, http.StatusForbidden, noRecoveryPage)
	}
	return err == nil && p.offersRecovery(policy)
}

func (p *recoveryFlow) showRecoveryPage(w http.ResponseWriter, r *http.Request) {
	var pass recoveryPass
	isAsked := r.URL.Query().Has(followParameter)

	switch {
	case !p.requireRecoveryOffer(w, r):
	case isAsked && p.unseal(forFollowing, p.readCookie(r, recoveryCookie), &pass) && p.browsers.belongsTo(r, pass.Account):
		p.showRecovery(w, r, pass, p.takeFlash(w, r))
	default:
		p.showRecoveryStart(w, r, flash{}, http.StatusOK)
	}
}

func (p *recoveryFlow) showRecoveryStart(w http.ResponseWriter, r *http.Request, said flash, status int) {
	p.renderPage(w, r, view{Page: "recovery-start", Title: "recovery-start.title", Status: status, Said: said, Data: r.PostForm.Get("user")})
}

// startRecovery handles the form that starts an account recovery.
// It requires the password, so that a name alone neither notifies a phone nor reveals whether it exists.
func (p *recoveryFlow) startRecovery(w http.ResponseWriter, r *http.Request) {
	r = withRetryPage(r, func(said flash, status int) { p.showRecoveryStart(w, r, said, status) })
	if !p.requireRecoveryOffer(w, r) {
		return
	}

	name := readUserName(r)
	a, refusal := p.findAccountToRecover(w, r, name, wire.NewSecret(r.PostForm.Get("password")))
	if refusal.Bad {
		p.showRecoveryStart(w, r, refusal, http.StatusForbidden)
		return
	}

	p.browsers.claimBrowser(w, r, a.Account)
	answer, err := p.Cluster.StartRecovery(web.Once(r), a.Account)
	switch {
	case err != nil:
		p.showCallError(w, r, "starting a recovery", err)
	case answer.Outcome == wire.Running:
		p.showRunningRecovery(w, r, a.Account, answer.Recovery)
	case answer.Outcome != wire.Done:
		p.showMessage(w, r, http.StatusConflict, notePage("note.recovery-too-soon", "time", answer.RetryAt))
	default:
		p.Log.Info("recovery started", "account", directory.LoginOf(a), "entry", answer.Entry, "address", clientAddress(r))
		pass := recoveryPass{Account: a.Account, Recovery: answer.Recovery.ID, Name: name}
		p.redirectToRecovery(w, r, pass, flash{})
	}
}

// showRunningRecovery answers the password of a user whose recovery runs already. Without its pass, they can only stop it.
func (p *recoveryFlow) showRunningRecovery(w http.ResponseWriter, r *http.Request, account string, recovery *wire.Recovery) {
	for _, name := range []string{savedPassCookieName(account), recoveryCookie} {
		var pass recoveryPass
		if p.unseal(forFollowing, p.readCookie(r, name), &pass) && pass.Recovery == recovery.ID {
			p.redirectToRecovery(w, r, pass, flash{})
			return
		}
	}

	p.renderPage(w, r, view{
		Page: "recovery-running", Title: "recovery-running.title", Data: p.languageOf(r).FormatValue(recovery.StartedAt),
		Flow: p.seal(forWithdrawing, time.Now().Add(sessionLifetime), recoveryPass{Account: account, Recovery: recovery.ID}),
	})
}

// savedPassCookieName names the cookie that keeps a pass for its user, who needs their password to use it. It differs for
// each account, because users share computers.
func savedPassCookieName(account string) string {
	return fmt.Sprintf("recovery-%.6x", sha256.Sum256([]byte(account)))
}

// forgetRecoveryPass deletes the cookies of a recovery that is over.
func (p *recoveryFlow) forgetRecoveryPass(w http.ResponseWriter, account string) {
	p.setCookie(w, recoveryCookie, "", 0)
	p.setCookie(w, savedPassCookieName(account), "", 0)
}

// redirectToRecovery answers a form with the page of a recovery. Only call it with a pass for following.
func (p *recoveryFlow) redirectToRecovery(w http.ResponseWriter, r *http.Request, pass recoveryPass, said flash) {
	sealed := p.sealRecoveryPass(pass)
	p.setCookie(w, recoveryCookie, sealed, sessionLifetime)
	p.setCookie(w, savedPassCookieName(pass.Account), sealed, recoveryPassLifetime)

	address := recoveryPath + "?" + followParameter
	if r.URL.Path == "/recovery/send" || r.URL.Path == "/recovery/code" && said.Bad {
		address += "&sent"
	}
	p.storeFlash(w, r, said)
	http.Redirect(w, r, address, http.StatusSeeOther)
}

// findAccountToRecover checks the password, and returns the person's account if a recovery can help them.
func (p *recoveryFlow) findAccountToRecover(w http.ResponseWriter, r *http.Request, name string, password wire.Secret) (_ *wire.Account, refusal flash) {
	person, refusal, _ := p.people.checkPassword(w, r, name, password)
	if refusal.Bad {
		return nil, refusal
	}
	var a *wire.Account
	account, err := person.FindConfirmedAccount(r.Context(), p.Cluster)
	if err == nil {
		a, err = p.Cluster.GetAccount(r.Context(), account)
	}
	switch {
	case directory.RefusalOf(err) != "":
		p.Log.Warn("refused", "login", person.Login, "reason", err)
		return nil, flash{Sentences: twoAccountsPage.Body, Bad: true}
	case err != nil && wire.ProblemName(err) != "not-found":
		refusal, _ = p.logAndExplainError("reading an account", err)
		return nil, refusal
	case err != nil || isNewcomer(a) || a.Managed && !slices.ContainsFunc(a.Credentials, credential.IsFactor):
		return nil, errorFlash("recovery.refused.no-factor")
	case !a.SuspendedAt.IsZero():
		return nil, errorFlash("recovery.refused.suspended")
	case a.AwaitsOwner:
		return nil, errorFlash("recovery.refused.reset")
	case a.Protection.KeysOnly:
		return nil, errorFlash("recovery.refused.keys-only")
	}
	return a, flash{}
}

func (p *recoveryFlow) sealRecoveryPass(pass recoveryPass) string {
	return p.seal(forFollowing, time.Now().Add(recoveryPassLifetime), pass)
}

// unsealRecoveryLink reads a link that may have been broken into lines.
func (p *recoveryFlow) unsealRecoveryLink(link string) (pass recoveryPass, ok bool) {
	_, sealed, _ := strings.Cut(strings.Trim(strings.Join(strings.Fields(link), ""), `<>()[]"'.,;`), "token=")
	ok = p.unseal(forFollowing, sealed, &pass)
	return pass, ok
}

func (p *recoveryFlow) followRecoveryLink(w http.ResponseWriter, r *http.Request) {
	pass, ok := p.unsealRecoveryLink(r.PostForm.Get("link"))
	if !ok {
		p.showMessage(w, r, http.StatusForbidden, recoveryLinkPage)
		return
	}

	p.browsers.claimBrowser(w, r, pass.Account)
	p.redirectToRecovery(w, r, pass, flash{})
}

// requireRecoveryPass wraps a handler whose form must carry a recovery pass for the given purpose.
// A pass for following is accepted for every purpose.
func (p *recoveryFlow) requireRecoveryPass(purpose string, next func(http.ResponseWriter, *http.Request, recoveryPass)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var pass recoveryPass
		if sealed := r.PostForm.Get("flow"); !p.unseal(forFollowing, sealed, &pass) && !p.unseal(purpose, sealed, &pass) {
			p.showMessage(w, r, http.StatusBadRequest, recoveryLinkPage)
			return
		}
		if _, ok := p.people.requireOwner(w, r, pass.Account, personRef{}); ok {
			next(w, r, pass)
		}
	}
}

// showRecovery shows where a recovery stands. Only call it with a pass for following: the page has one.
func (p *recoveryFlow) showRecovery(w http.ResponseWriter, r *http.Request, pass recoveryPass, said flash) {
	if _, ok := p.people.requireOwner(w, r, pass.Account, personRef{}); !ok {
		return
	}
	recovery, err := p.readAndVouchForRecovery(r, pass)
	if err != nil && wire.ProblemName(err) != "not-found" {
		p.showCallError(w, r, "reading a recovery", err)
		return
	}
	if err != nil {
		p.showRecoveryIsOver(w, r, pass, recoveryLinkPage)
		return
	}
	if page, isOver := recoveryOverPages[recovery.State]; isOver {
		p.showRecoveryIsOver(w, r, pass, page)
		return
	}
	sealed := p.sealRecoveryPass(pass)
	canBeSooner := recovery.State == wire.RecoveryWaiting && recovery.ReadyAt.After(recovery.FloorAt)
	finish := deviceapp.Path + "#recover?token=" + sealed
	p.renderPage(w, r, view{Page: "recovery", Title: "recovery.title", Said: said, Flow: sealed, Data: map[string]any{
		"Name":        pass.Name,
		"Recovery":    recovery,
		"Link":        p.URL + recoveryPath + "#token=" + sealed,
		"Finish":      finish,
		"QR":          p.URL + finish,
		"PhoneHelps":  canBeSooner && recovery.Hours["phone_code"] > 0 && len(recovery.Phones) > 0,
		"DeviceHelps": canBeSooner && recovery.Hours["device"] > 0,
		"CodeSent":    r.URL.Query().Has("sent") && recovery.Hours["phone_code"] > 0,
	}})
}

// readAndVouchForRecovery gives the password as evidence if that is still missing. The pass says that it was checked.
func (p *recoveryFlow) readAndVouchForRecovery(r *http.Request, pass recoveryPass) (*wire.Recovery, error) {
	const evidence = "password"
	recovery, err := p.Cluster.GetRecovery(r.Context(), pass.Account, pass.Recovery)
	if err != nil {
		return nil, err
	}
	if _, isOver := recoveryOverPages[recovery.State]; isOver || slices.Contains(recovery.Evidence, evidence) {
		return recovery, nil
	}
	answer, err := p.Cluster.DecideRecovery(r.Context(), pass.Account, pass.Recovery, wire.Decision{Decision: wire.Confirm, Vouched: evidence})
	if err != nil {
		return nil, err
	}
	return answer.Recovery, nil
}

func (p *recoveryFlow) showRecoveryIsOver(w http.ResponseWriter, r *http.Request, pass recoveryPass, page messagePage) {
	p.forgetRecoveryPass(w, pass.Account)
	p.showMessage(w, r, http.StatusOK, page)
}

func (p *recoveryFlow) sendRecoveryCode(w http.ResponseWriter, r *http.Request, pass recoveryPass) {
	q := wire.CodeRequest{Recovery: pass.Recovery, Phone: r.PostForm.Get("phone"), Channel: r.PostForm.Get("channel")}
	q.Language = p.languageOf(r).Tag
	answer, err := p.Cluster.SendCode(web.Once(r), pass.Account, q)
	p.redirectToRecovery(w, r, pass, p.explainRecoveryAnswer(answer, err, codeSentText))
}

func (p *recoveryFlow) confirmRecoveryByCode(w http.ResponseWriter, r *http.Request, pass recoveryPass) {
	q := wire.Decision{Decision: wire.Confirm, Code: wire.NewSecret(r.PostForm.Get("code"))}
	answer, err := p.Cluster.DecideRecovery(web.Once(r), pass.Account, pass.Recovery, q)
	p.redirectToRecovery(w, r, pass, p.explainRecoveryAnswer(answer, err, "recovery.shortened"))
}

func (p *recoveryFlow) explainRecoveryAnswer(answer *wire.Answer, err error, success string) flash {
	switch {
	case err != nil:
		said, _ := p.logAndExplainError("giving evidence for a recovery", err)
		return said
	case answer.Outcome == wire.Done || answer.Outcome == wire.Sent:
		return infoFlash(success)
	case answer.Outcome == wire.Ended:
		return errorFlash("recovery.code-too-old")
	}
	return explainRefusal(answer)
}

// handleStopForm stops a recovery. Only a stop by its own link waives the pause before the next one. Otherwise, a
// stranger whose recovery was stopped could start another the next day.
func (p *recoveryFlow) handleStopForm(w http.ResponseWriter, r *http.Request, pass recoveryPass) {
	flow := r.PostForm.Get("flow")
	hasLink := p.unseal(forFollowing, flow, &recoveryPass{})

	switch {
	case hasLink && r.PostForm.Get("sure") == "":
		p.renderPage(w, r, view{Page: "recovery-stop", Title: "recovery-stop.title", Flow: flow})
	case hasLink:
		p.withdrawRecovery(w, r, pass)
	case p.people.requireRecoveryStopped(w, r, pass.Account, pass.Recovery):
		p.showMessage(w, r, http.StatusOK, recoveryStoppedPage)
	}
}

func (p *recoveryFlow) withdrawRecovery(w http.ResponseWriter, r *http.Request, pass recoveryPass) {
	err := p.Cluster.WithdrawRecovery(web.Once(r), pass.Account, pass.Recovery)
	switch name := wire.ProblemName(err); {
	case name == "ended" || name == "not-found":
		p.showRecoveryIsOver(w, r, pass, recoveryWasOverPage)
	case err != nil:
		p.showCallError(w, r, "withdrawing a recovery", err)
	default:
		p.Log.Info("recovery withdrawn", "account", p.people.findLogin(r.Context(), pass.Account), "address", clientAddress(r))
		p.showRecoveryIsOver(w, r, pass, recoveryOverPages[wire.RecoveryWithdrawn])
	}
}
