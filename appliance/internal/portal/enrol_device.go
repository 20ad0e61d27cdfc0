package portal

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// deviceSetup serves the device's app, and leads people to it.
type deviceSetup struct {
	*site
	people *people
	rules  *accessRules

	app *deviceapp.App
}

const (
	// addDevicePath is where the app sends a person who sets it up with their password.
	addDevicePath = "/add-device"
	// addDeviceCookie says that the sign-in in this browser is for that, and leads back to the app.
	addDeviceCookie = "add-device"
	// passLife leaves time to install the app. The pass ends sooner if the cluster no longer takes its sign-in as a step-up.
	passLife = 10 * time.Minute
)

// devicePass lets one device into an account, whose owner has just proved a second factor. It is sealed into a QR code, so it is short.
type devicePass struct {
	StepUp   string `json:"SignIn"`
	IssuedMS int64
	Password directory.PasswordMark `json:",omitzero"`
	proofRecord

	// AfterMS is one more than the time at which the account's newest device was added. It tells that the pass is used.
	AfterMS int64 `json:"After,omitzero"`
}

func (p *deviceSetup) addDeviceAppRoutes() {
	addRedrawer(p.site, "device-setup", p.redrawDeviceSetup)
	p.mux.Handle(deviceapp.Path, p.app)
	p.mux.HandleFunc("GET "+addDevicePath, func(w http.ResponseWriter, r *http.Request) {
		p.setCookie(w, addDeviceCookie, "yes", passLife)
		p.redirectHome(w, r, flash{})
	})
}

// isDeviceAppOffered reports whether the policy allows the device app. It is false if the cluster doesn't answer.
func (p *deviceSetup) isDeviceAppOffered(r *http.Request) bool {
	isAllowed, _ := p.app.IsAllowed(r.Context())
	return isAllowed
}

// isComingFromApp reports whether the app has sent the person here, to sign in and come back.
func (p *deviceSetup) isComingFromApp(r *http.Request) bool {
	return p.readCookie(r, addDeviceCookie) != ""
}

// isPhone guesses from the User-Agent whether the browser is on a phone, which needs no QR code to open the app.
func isPhone(r *http.Request) bool { return strings.Contains(r.UserAgent(), "Mobile") }

func devicePassPurpose(account string) string { return "device pass\x00" + account }

// redeemDevicePass reserves the pass for the key, so that an app can repeat its call.
func (p *deviceSetup) redeemDevicePass(ctx context.Context, account, sealed string, publicKey []byte) (none deviceapp.Redemption, _ error) {
	var pass devicePass
	if !p.unseal(devicePassPurpose(account), sealed, &pass) {
		return none, deviceapp.ErrPass
	}
	a, err := p.Cluster.GetAccount(ctx, account)
	if wire.ProblemName(err) == "not-found" || err == nil && !pass.isValidFor(a) {
		return none, deviceapp.ErrPass
	} else if err != nil {
		return none, err
	}
	if _, err := p.people.checkOwner(ctx, a, personRef{Password: pass.Password}); err == directory.ErrOldPassword {
		return none, deviceapp.ErrPass
	} else if err != nil && directory.RefusalOf(err) == "" { // the app itself refuses a leaver
		return none, err
	}
	isReserved, err := p.spendTicket(ctx, account, pass.ticket(publicKey, true))
	spend := func(ctx context.Context) error {
		_, err := p.spendTicket(ctx, account, pass.ticket(publicKey, false))
		return err
	}
	return deviceapp.Redemption{StepUp: pass.StepUp, Account: a, IsSpent: !isReserved, Spend: spend}, err
}

// isDevicePassOver reports whether a pass is known to add no device. It changes nothing.
func (p *deviceSetup) isDevicePassOver(ctx context.Context, account, sealed string) bool {
	var pass devicePass
	if !p.unseal(devicePassPurpose(account), sealed, &pass) {
		return true
	}

	a, err := p.Cluster.GetAccount(ctx, account)
	if err != nil {
		return wire.ProblemName(err) == "not-found"
	}
	isUsed := pass.AfterMS != 0 && findLastAddition(a, wire.KindDevice).UnixMilli() >= pass.AfterMS
	return isUsed || !pass.isValidFor(a)
}

func (pass devicePass) ticket(publicKey []byte, keep bool) wire.Ticket {
	signIn, _, _ := strings.Cut(pass.StepUp, ":")
	return wire.Ticket{
		ID: wire.NewSecret(fmt.Sprint("device pass ", signIn, " ", pass.IssuedMS)), IssuedAt: time.UnixMilli(pass.IssuedMS),
		Holder: wire.NewSecret(fmt.Sprintf("%x", sha256.Sum256(publicKey))), Keep: keep,
	}
}

// deviceSetupPage is the state of the page with the QR code for a phone.
type deviceSetupPage struct {
	Login string
	Link  string // without the portal's URL

	// These are zero for an invitation.
	Account      string
	LastAddition time.Time // of a device, before this one
	Until        time.Time
	Provers      []string `json:",omitzero"` // has the credential that has authorised the addition
}

// showDeviceSetup leads to the app: at once if it is to be set up in this browser, or else by a QR code.
func (p *deviceSetup) showDeviceSetup(w http.ResponseWriter, r *http.Request, page deviceSetupPage, isHere bool) {
	if isHere {
		p.setCookie(w, addDeviceCookie, "", 0)
		http.Redirect(w, r, page.Link, http.StatusSeeOther)
		return
	}

	p.renderPage(w, r, view{
		Page: "device-setup", Title: "device-setup.title", State: page,
		Outlook: p.rules.describeDeviceWaits(r, page),
		Data: map[string]any{
			"Login": page.Login, "Link": page.Link, "QR": p.URL + page.Link, "IsInvitation": page.Account == "",
		},
	})
}

// redrawDeviceSetup shows the page with the QR code again, or redirects if its pass is used or has expired.
// The page's script polls for that with HEAD.
func (p *deviceSetup) redrawDeviceSetup(w http.ResponseWriter, r *http.Request, page deviceSetupPage, _ view) {
	if page.Account == "" {
		p.showDeviceSetup(w, r, page, false)
		return
	}
	switch a, err := p.Cluster.GetAccount(r.Context(), page.Account); {
	case err == nil && findLastAddition(a, wire.KindDevice).After(page.LastAddition):
		p.redirectHome(w, r, infoFlash("account.done.device-added"))
	case time.Now().After(page.Until):
		p.redirectHome(w, r, errorFlash("problem.grant"))
	case r.Method != http.MethodHead:
		p.showDeviceSetup(w, r, page, false)
	}
}

// findLoginForDevice returns the login of an account's owner, or deviceapp.ErrNoOwner if the directory rejects them.
func (p *deviceSetup) findLoginForDevice(ctx context.Context, account string) (login string, err error) {
	login, err = p.people.checkOwnerByName(ctx, account, personRef{})
	if directory.RefusalOf(err) != "" {
		return "", deviceapp.ErrNoOwner
	}
	return login, err
}

// describeDeviceWaits says where the trusted device that a page adds won't work at first.
func (p *accessRules) describeDeviceWaits(r *http.Request, page deviceSetupPage) []string {
	if len(page.Provers) == 0 { // an invited device doesn't wait
		return nil
	}

	waits := p.gate.ForecastDeviceWaits(r.Context(), p.gateways, page.Account, page.Provers)
	p.setShownNames(waits)
	return letters.DescribeWaits(p.languageOf(r), waits)
}
