package portal

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// deviceStep is a step in the browser that holds the app. The app's key signs a challenge in the place of a code. That counts exactly
// where a trusted browser does: the key is no better protected, and no receipt can confirm its signature.
type deviceStep struct {
	Step      step
	Device    string
	Challenge string
	Issued    time.Time
	Record    proofRecord // so that a suspension ends this page, as it ends an open sign-in
}

const (
	// deviceCookie has the id of the device that was set up in this browser. It proves nothing. It only says that a signature is worth
	// asking for before any device rings.
	deviceCookie       = "device"
	deviceStepLifetime = 5 * time.Minute
	// usedChallengeCookie has the last challenge that this browser has spent, so that Back doesn't offer it again.
	usedChallengeCookie = "used-challenge"
)

// markDeviceBrowser sets deviceCookie, or deletes it if the id is empty.
func (p *secondFactor) markDeviceBrowser(w http.ResponseWriter, id string) {
	p.setCookie(w, deviceCookie, id, year)
}

// findOwnDevice returns the account's device in this browser, or nil if it has none that works.
func (p *secondFactor) findOwnDevice(r *http.Request, a *wire.Account, offers wire.Offers) *wire.Credential {
	k := findCredential(a, p.readCookie(r, deviceCookie))
	if k == nil || !credential.IsWorkingDevice(*k) || k.Device.Platform != wire.PlatformWeb || !offers.WebDevices {
		return nil
	}
	return k
}

func (p *secondFactor) showDeviceStep(w http.ResponseWriter, r *http.Request, s step, a *wire.Account, device *wire.Credential) {
	d := deviceStep{
		Step: s, Device: device.ID, Challenge: rand.Text(), Issued: time.Now(),
		Record: newProofRecord(a, proof{Credential: device.ID, Generation: device.Generation}),
	}
	p.renderPage(w, r, d.view(p.seal(p.bindToBrowser(w, r, "device step"), d.Issued.Add(wayBackLife), d)))
}

func (d deviceStep) view(flow string) view {
	return view{
		Page: "device-step", Title: "device-step.title", Back: d.Step.Back, Flow: flow, State: d,
		Data: map[string]any{"Name": d.Step.Name, "Device": d.Device, "Challenge": d.Challenge},
	}
}

// redrawDeviceStep shows the page of a deviceStep again.
// If the page was already used, it leads to the account, or to the code prompt that the user chose instead.
func (p *secondFactor) redrawDeviceStep(w http.ResponseWriter, r *http.Request, d deviceStep, _ view) {
	switch s := d.Step; {
	case p.purposes.findTerms(s.stepRequest).page.endsAtHome && p.readCookie(r, sessionCookie) != "":
		p.redirectHome(w, r, flash{})
	case time.Since(d.Issued) > deviceStepLifetime:
		p.admission.expire(w, r, s.stepRequest)
	case p.readCookie(r, usedChallengeCookie) != d.Challenge:
		p.renderPage(w, r, d.view(p.seal(p.bindToBrowser(w, r, "device step"), d.Issued.Add(wayBackLife), d)))
	case p.openSignIns.resumeSignIn(w, r, &s) != nil:
		s.hasAskedDevice = true
		p.beginStep(w, r, s)
	default:
		p.leaveFinishedStep(w, r, s)
	}
}

// handleDeviceForm receives the device's signature. It restarts the step, so that the current account and policy apply.
// Without a valid signature, the step asks for a code.
func (p *secondFactor) handleDeviceForm(w http.ResponseWriter, r *http.Request) {
	var d deviceStep
	isSealed := p.unseal(p.bindToBrowser(w, r, "device step"), r.PostForm.Get("flow"), &d)
	if !isSealed || !p.purposes.canComplete(d.Step.stepRequest) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	isOpen, err := p.spendDeviceStep(r, d)
	if err != nil {
		p.showCallError(w, r, "spending a device's challenge", err)
		return
	} else if !isOpen {
		p.admission.expire(w, r, d.Step.stepRequest)
		return
	}
	p.setCookie(w, usedChallengeCookie, d.Challenge, deviceStepLifetime)
	if r.PostForm.Get("missing") != "" { // the browser has erased the key
		p.markDeviceBrowser(w, "")
	}
	d.Step.hasAskedDevice, d.Step.deviceSignature = true, readDeviceSignature(r, d)
	p.beginStep(w, r, d.Step)
}

// spendDeviceStep lets the page work once. Nodes don't remember challenges, so they would accept the same signature again.
func (p *secondFactor) spendDeviceStep(r *http.Request, d deviceStep) (isOpen bool, _ error) {
	a, err := p.Cluster.GetAccount(r.Context(), d.Step.Account)
	if wire.ProblemName(err) == "not-found" {
		return false, nil
	} else if err != nil || time.Since(d.Issued) > deviceStepLifetime || !d.Record.isValidFor(a) {
		return false, err
	}
	return p.spendTicket(r.Context(), a.Account, wire.Ticket{ID: wire.NewSecret(d.Challenge), IssuedAt: d.Issued})
}

// readDeviceSignature returns the device's signature from the form, or nil if it is missing or malformed.
func readDeviceSignature(r *http.Request, d deviceStep) *wire.Signed {
	const maxSignature, maxTimeBits = 72, 47 // P-256 in DER; milliseconds until the year 6429
	signature, signatureErr := base64.StdEncoding.DecodeString(r.PostForm.Get("signature"))
	timeMS, timeErr := strconv.ParseUint(r.PostForm.Get("time_ms"), 10, maxTimeBits)
	if signatureErr != nil || timeErr != nil || timeMS == 0 || len(signature) == 0 || len(signature) > maxSignature {
		return nil
	}
	return &wire.Signed{By: d.Device, Challenge: []byte(d.Challenge), TimeMS: int64(timeMS), Signature: signature}
}
