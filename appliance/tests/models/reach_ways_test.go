//go:build e2e && !race

package models

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// This file has what pages and gateways offer to the person of reach_test.go.

const reachPhone = "+41445550100"

func (k *holding) isUsedUp() bool {
	return k.method == wire.MethodBackupCode && !k.isSession && len(k.backupCodes) == 0
}

// listApplications lists those that can take a holding.
func (k *holding) listApplications() []string {
	switch {
	case k.isSession:
		return []string{site.ChatClient, detourClient, wire.MyAccount}
	case k.browser != nil, k.passkey != nil:
		return reachPages
	case k.appPassword != "":
		return []string{"wifi"}
	case k.phone != "":
		return append([]string{"vpn", "plugin"}, reachPages...)
	}
	return reachApplications
}

// readCode takes the time at which a text message was asked for.
func (h *reachHistory) readCode(k *holding, asked time.Time) string {
	switch {
	case k.app != nil:
		return k.app.NextCode()
	case k.phone != "":
		return h.site.AwaitCode(k.phone, asked)
	}
	return k.backupCodes[0]
}

// judgeTry compares a try with the oracle. It keeps refused codes from locking the account, which would hide what comes later.
func (h *reachHistory) judgeTry(k *holding, to destination, want expectation, got outcome) (hasOpened bool) {
	subject := fmt.Sprintf("a %s (session: %t, device: %t) at %v", k.method, k.isSession, k.device != nil, to)
	h.note("%s opens: %t", subject, got.opened)
	h.compare(subject, want, got)
	h.tally[fmt.Sprint(k.method, " ", got.opened)]++

	if got.opened && k.backupCodes != nil {
		k.backupCodes = k.backupCodes[1:]
	}
	if !got.opened && h.site.ReadAccount(h.name).Failures > 1 {
		h.site.UnlockAccount(h.name)
	}
	return got.opened
}

func (h *reachHistory) tryHolding(k *holding, to destination) {
	switch {
	case k.isUsedUp():
	case !slices.Contains(reachPages, to.application):
		h.judgeTry(k, to, h.model.expectEntry(k, to), h.askGateway(k, to))
	case k.isSession:
		b := k.browser.Clone()
		b.Address = to.address
		shown := b.Get("/")
		if to.application != wire.MyAccount {
			shown = b.Authorise(to.application, site.Fields{"prompt": "none"})
		}
		h.judgeArrival(k, to, shown)
	case k.browser != nil:
		k.browser.Restart()
		h.signInAtPage(k.browser, k, to)
	default:
		h.signInAtPage(h.site.NewBrowser(), k, to)
	}
}

// addAndTryHolding takes something new to every application at once.
func (h *reachHistory) addAndTryHolding(k *holding) {
	h.addHolding(k)
	for _, application := range k.listApplications() {
		h.tryHolding(k, h.drawDestination(application))
	}
}

func (h *reachHistory) askGateway(k *holding, to destination) outcome {
	s := h.site
	s.Clock.Advance(2 * time.Second) // the wait between two text messages
	began := s.Clock.Now()

	switch to.application {
	case "wifi":
		text := k.appPassword
		if text == "" {
			text = rig.Password + "," + h.readCode(k, began)
		}
		reply := s.JoinWiFi(h.name, text)
		return outcome{opened: reply.IsAccept(), answer: reply}
	case "vpn":
		request := site.RADIUSRequest{Gateway: site.VPNGateway, Name: h.name, Typed: rig.Password, Address: to.address}
		return answerGateway(h, k, began, s.AskRADIUS(request))
	}
	return answerGateway(h, k, began, s.BeginPlugin(h.name))
}

// gatewayReply is a site.RADIUSReply or a site.PluginReply.
type gatewayReply[Next any] interface {
	fmt.Stringer
	IsChallenge() bool
	IsAccept() bool
	EnterCode(string) Next
}

func answerGateway[Reply gatewayReply[Reply]](h *reachHistory, k *holding, began time.Time, reply Reply) outcome {
	signIn := h.site.FindNewestSignIn(h.name, began)
	sendsText := signIn != nil && len(signIn.Phones) > 0
	if sendsText {
		h.textCount++
	}

	if k.phone != "" && strings.Contains(reply.String(), "type sms") {
		reply = reply.EnterCode("sms")
	}
	if reply.IsChallenge() && (k.phone == "" || sendsText) {
		reply = reply.EnterCode(h.readCode(k, began))
	}
	return outcome{opened: reply.IsAccept(), answer: reply}
}

// givePassword returns the page that follows the first factor.
func (h *reachHistory) givePassword(b *site.Browser, to destination) *site.Page {
	switch b.Address = to.address; to.application {
	case wire.MyAccount:
		return b.EnterPassword(h.name)
	case site.OIDCClientID:
		return b.OpenPrompt(h.name)
	}
	return b.Authorise(to.application).EnterSSOPassword(h.name)
}

// giveSecondFactor also sends a code for which the page has no field.
func (h *reachHistory) giveSecondFactor(p *site.Page, k *holding) *site.Page {
	byText := site.Fields{"channel": wire.ChannelText}
	switch {
	case k.device != nil:
		return site.OwnApp{TrustedDevice: k.device, Browser: k.browser}.SignIfAsked(p)
	case p.Name() != "step":
	case k.passkey != nil && p.HasForm("/step/passkey", nil):
		return p.UsePasskey(k.passkey)
	case k.phone != "" && p.HasForm("/step/send", byText):
		h.textCount++
		return p.PostCode(h.site.ReceiveCode(k.phone, func() { p.Submit("/step/send", byText).RequireText("requested a code") }))
	case k.app != nil, k.backupCodes != nil:
		return p.PostCode(h.readCode(k, time.Time{}))
	}
	return p
}

func (h *reachHistory) judgeArrival(k *holding, to destination, p *site.Page) (hasOpened bool) {
	got := h.judgePage(p, p.Name() == "account" || p.GivesToken(to.application))
	p.CancelSignIn()
	return h.judgeTry(k, to, h.model.expectEntry(k, to), got)
}

// signInAtPage keeps some of the sessions that it gets.
func (h *reachHistory) signInAtPage(b *site.Browser, k *holding, to destination) (hasOpened bool) {
	hasOpened = h.judgeArrival(k, to, h.giveSecondFactor(h.givePassword(b, to), k))
	if hasOpened && to.application != site.OIDCClientID && h.isOneIn(3) {
		h.held = append(h.held, k.describeSession(b))
	}
	return hasOpened
}

// describeSession returns a copy of the session that a holding has opened in a browser.
func (k *holding) describeSession(b *site.Browser) *holding {
	return &holding{method: k.method, added: k.added, ceiling: k.ceiling, isSession: true, browser: b.Clone()}
}

func (h *reachHistory) trustNewBrowser(by *holding) {
	b := h.site.NewBrowser()
	b.TicksTrust = true
	if h.signInAtPage(b, by, h.drawDestination(wire.MyAccount, pick(h.history, reachPages))) {
		h.addAndTryHolding(&holding{method: wire.MethodBrowser, browser: b})
	}
}

// addRandomCredential goes to "My account": directly, or from an application's sign-in and back.
func (h *reachHistory) addRandomCredential(by *holding) {
	b, from := h.site.NewBrowser(), h.drawDestination(wire.MyAccount, detourClient)
	p := h.givePassword(b, from)
	isDetour := from.application == detourClient
	if isDetour && !p.HasForm("/step/account", nil) {
		return
	} else if isDetour {
		p = p.Submit("/step/account", nil)
	}
	if !h.judgeArrival(by, destination{wire.MyAccount, from.address}, h.giveSecondFactor(p, by)) {
		return
	}

	home := b.Get("/")
	added, lastProof := h.submitRandomAddition(b, by)
	if isDetour {
		h.judgeArrival(lastProof.describeSession(b), from, home.Submit("/oidc/resume", nil))
	}
	for _, k := range added {
		h.addAndTryHolding(k)
	}
}

// submitRandomAddition also returns what has given the browser's last proof.
func (h *reachHistory) submitRandomAddition(b *site.Browser, by *holding) (added []*holding, lastProof *holding) {
	hasPhone := slices.ContainsFunc(h.held, func(k *holding) bool { return k.phone != "" })

	switch kind := h.random.IntN(6); {
	case kind == 0:
		qrCode := b.ChangeAccount(site.Fields{"do": "add-app"})
		k := &holding{method: wire.MethodOTP, app: qrCode.ScanSeed()}
		qrCode.EnterFirstCode(k.app).RequireText("Your app is set up")
		return []*holding{k}, k
	case kind == 1:
		own := b.ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode().OpenInBrowser()
		signature := &holding{method: wire.MethodBrowser, browser: own.Browser, device: own.TrustedDevice}
		return []*holding{{method: wire.MethodOTP, app: own.Offline}, signature}, by
	case kind == 2:
		codes := b.ChangeAccount(site.Fields{"do": "add-backup-codes"}).RequireText("Save your backup codes").ReadBackupCodes()
		h.held = site.Filter(h.held, func(k *holding) bool { return k.method != wire.MethodBackupCode })
		return []*holding{{method: wire.MethodBackupCode, backupCodes: codes}}, by
	case kind == 3:
		shown := b.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).RequireName("app-password")
		return []*holding{{method: wire.MethodAppPassword, appPassword: shown.ReadAppPassword()}}, by
	case kind == 4 && !hasPhone:
		b.AddPhone(reachPhone)
		return []*holding{{method: wire.MethodPhone, phone: reachPhone}}, by
	}
	return []*holding{{method: wire.MethodPasskey, passkey: b.AddPasskey()}}, by
}

// enrolAsNewcomer asks for an enrolment at each page that takes a password, and may finish the last one.
func (h *reachHistory) enrolAsNewcomer() {
	var offer *site.Page
	for _, address := range []string{outsideAddress, officeAddress} {
		for _, application := range append([]string{wire.MyAccount}, reachClients...) {
			to := destination{application, address}
			offer = h.givePassword(h.site.NewBrowser(), to)
			h.compare(fmt.Sprint("an enrolment at ", to), h.model.expectChange(nil, to),
				h.judgePage(offer, site.IsEnrolment(offer)))
		}
	}
	if !site.IsEnrolment(offer) || h.isOneIn(2) {
		h.drawRules()
		return
	}

	myAccount, isAtMyAccount := destination{wire.MyAccount, officeAddress}, h.isOneIn(2)
	if isAtMyAccount {
		offer = h.givePassword(h.site.NewBrowser(), myAccount)
	}
	qrCode := offer.Submit("/invitation", nil)
	first := &holding{method: wire.MethodOTP, app: qrCode.ScanSeed()} // with no time of addition: it doesn't wait
	qrCode.EnterFirstCode(first.app).RequireText("Your app is set up")
	h.held, h.model.earned[first.method] = []*holding{first}, time.Time{}
	if isAtMyAccount {
		h.tryHolding(first.describeSession(qrCode.Browser), myAccount)
	}
}

// tryPasswordChange follows a mail's link with each factor, as far as the form for a new password.
// They send the last form, and try its session at each application.
func (h *reachHistory) tryPasswordChange() {
	for _, k := range h.listFactors() {
		b, to := h.site.NewBrowser(), h.drawDestination(wire.MyAccount)
		b.Address = to.address
		p := h.giveSecondFactor(b.Get("/new-password").Submit("/", site.Fields{"user": h.name, "password": rig.Password}), k)
		h.judgeTry(k, to, h.model.expectChange(k, to), h.judgePage(p, p.Name() == "new-password"))
		p.CancelSignIn()
	}
}

// tryExpiredPassword ends a history. With each factor, the person goes as far as the form for a new password.
func (h *reachHistory) tryExpiredPassword() {
	h.note("the password expires")
	h.site.Directory.ExpirePassword(h.name)

	sendLastForm := func() {}
	for _, k := range h.listFactors() {
		to := h.drawDestination(wire.MyAccount, site.ChatClient, detourClient)
		p := h.giveSecondFactor(h.givePassword(h.site.NewBrowser(), to), k)
		if h.judgeTry(k, to, h.model.expectChange(k, to), h.judgePage(p, p.Name() == "new-password")) {
			sendLastForm = func() { h.sendNewPassword(p, k, to) }
		}
	}
	sendLastForm()
}

func (h *reachHistory) sendNewPassword(form *site.Page, by *holding, to destination) {
	arrival := form.Submit("/password", site.PasswordChange)
	session := by.describeSession(form.Browser)
	if !h.judgeArrival(session, to, arrival) {
		h.t.Errorf("the sign-in stops after the new password: %v", arrival)
	}

	for _, application := range session.listApplications() {
		h.tryHolding(session, h.drawDestination(application))
	}
}
