package portal

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/naming"
)

// accountPage is what the template of "my account" shows.
type accountPage struct {
	Name        string
	Advice      string // the id of a text
	Credentials []naming.Credential
	Sessions    []sessionRow
	Recovery    *runningRecovery
	Warnings    *openWarnings
	NewFactors  []naming.Credential // to review after a warning

	OpenApplications string // those without back-channel logout

	HasExposedCodes bool // the backup codes may be on a phone that is gone

	Instructions []string // what to type at the gateways
	CodeServices string   // the gateways that take no app password

	Offers        accountOffers
	AsksForNumber bool   // the form for a new phone number is unfolded
	RefusedNumber string // for the person to correct

	Passkeys       passkeyPolicy
	OffersKeysOnly bool
	HasTwoPasskeys bool
	OffersReset    bool // a trusted device can set a new password

	Protection        wire.Protection
	ProtectionStage   protectionStage
	CanUndoProtection bool
}

// accountOffers says what a person can add to their account, and then use.
type accountOffers struct{ Passkeys, Devices, Apps, Phones, BackupCodes, AppPasswords bool }

// HasAny reports whether the person can add anything.
func (o accountOffers) HasAny() bool { return o != accountOffers{} }

// offersFor returns what the policy lets an account add.
func (t tenantPolicy) offersFor(a *wire.Account, offersDevices bool) accountOffers {
	if a.Protection.KeysOnly {
		return accountOffers{Passkeys: t.Passkeys.Offered}
	}

	takesCodes := !t.Passkeys.Required
	return accountOffers{
		Passkeys:     t.Passkeys.Offered,
		Devices:      offersDevices,
		Apps:         t.Offers.Authenticators,
		Phones:       (takesCodes || a.Protection.Mode != wire.ProtectionOff) && t.Offers.Phones,
		BackupCodes:  takesCodes,
		AppPasswords: takesCodes && t.Offers.AppPasswords,
	}
}

// listedKinds are the kinds of credentials that people look after themselves, in the order of the list.
var listedKinds = []string{
	wire.KindDevice, wire.KindPasskey, wire.KindAuthenticator, wire.KindPhone,
	wire.KindBackupCodes, wire.KindAppPassword, wire.KindBrowser,
}

// arrangeCredentials returns the rows of the list. Under "keys only" it has only passkeys, because nothing else signs in.
func arrangeCredentials(all []naming.Credential, isKeysOnly bool) (rows []naming.Credential) {
	for _, kind := range listedKinds {
		for _, k := range all {
			if k.Kind == kind && (kind == wire.KindPasskey || !isKeysOnly) {
				rows = append(rows, k)
			}
		}
	}
	return rows
}

func (p *myAccount) showAccountPage(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	p.keptPages.leaveSecretPages(w, r)

	policy, _ := p.fetchTenantPolicy(r) // without it, the page offers less
	offers := policy.offersFor(a, p.deviceSetup.isDeviceAppOffered(r))

	var outlook access.Outlook
	if rules := p.sessions.rules; len(rules.gateways) > 0 {
		outlook = rules.readOutlook(r.Context(), a.Account)
	}
	codeServices := listCodeServices(outlook.Gateways)

	page := accountPage{
		Name:              s.Name,
		Advice:            adviseOn(a, offers, !p.PasskeyIsEnough || len(codeServices) > 0),
		Credentials:       arrangeCredentials(naming.ListCredentials(a, s.Name, p.languageOf(r)), a.Protection.KeysOnly),
		Sessions:          p.listSessions(w, r, s, a),
		Recovery:          findRunningRecovery(a),
		Warnings:          findOpenWarnings(a),
		OpenApplications:  strings.Join(a.ApplicationsWithoutLogout, ", "),
		Instructions:      letters.DescribeGateways(p.languageOf(r), outlook),
		CodeServices:      strings.Join(codeServices, ", "),
		HasExposedCodes:   offers.BackupCodes && hasExposedCodes(a),
		Offers:            offers,
		Passkeys:          policy.Passkeys,
		OffersKeysOnly:    offers.Passkeys && slices.ContainsFunc(a.Credentials, credential.IsActivePasskey),
		HasTwoPasskeys:    hasActivePasskeys(a, 2),
		OffersReset:       p.offersPasswordReset && policy.Offers.WebPasswordReset,
		Protection:        a.Protection,
		ProtectionStage:   p.protection.findProtectionStage(r, a, policy.Offers),
		CanUndoProtection: policy.Offers.UndoProtection,
	}
	if p.needsReviewOfFactors(r, a) {
		page.NewFactors = listNewFactors(page.Credentials, time.Now())
	}
	if refused := p.phoneNumbers.takeRefusedNumber(w, r); offers.Phones {
		page.RefusedNumber, page.AsksForNumber = refused, refused != "" || r.URL.Query().Get("add") == "phone"
	}

	p.renderPage(w, r, view{Page: "account", Title: "account.title", Said: p.takeFlash(w, r), Data: page})
}

// newFactorPeriod is how long a factor counts as new. Warnings are shown for as long.
const newFactorPeriod = 7 * 24 * time.Hour

// listNewFactors returns the working second factors that were added recently, perhaps by an intruder.
func listNewFactors(all []naming.Credential, now time.Time) (recent []naming.Credential) {
	for _, k := range all {
		if credential.IsWorkingFactor(k.Credential) && now.Sub(k.AddedAt) < newFactorPeriod {
			recent = append(recent, k)
		}
	}
	return recent
}

// listCodeServices names the services that need a code, because none of their gateways takes an app password.
func listCodeServices(gateways []access.Gateway) (names []string) {
	for _, gateway := range gateways {
		takesAppPassword := slices.ContainsFunc(gateways, func(other access.Gateway) bool {
			return other.Name == gateway.Name && slices.Contains(other.Inputs, access.InputAppPassword)
		})
		if !takesAppPassword && !slices.Contains(names, gateway.Name) {
			names = append(names, gateway.Name)
		}
	}
	return names
}

// adviseOn returns the id of a text that says what the account lacks most; empty if it lacks nothing.
func adviseOn(a *wire.Account, offers accountOffers, needsCodes bool) string {
	has := func(fits func(wire.Credential) bool) bool { return slices.ContainsFunc(a.Credentials, fits) }
	switch {
	case a.Protection.KeysOnly:
		return ""
	case !has(credential.IsEverydayFactor) && has(credential.HasBackupCodes):
		return "account.advice.factor"
	case !has(showsCodes) && offers.Apps && needsCodes:
		return "account.advice.code"
	case !has(credential.HasBackupCodes) && offers.BackupCodes:
		return "account.advice.backup-codes"
	}
	return ""
}

// hasExposedCodes reports whether the backup codes are from before a factor was lost or suspended. People save them on their
// phones. The codes don't end by themselves, because they may be the owner's only way in.
func hasExposedCodes(a *wire.Account) bool {
	codes := findCredential(a, backupCodesID)
	if codes == nil || !credential.HasBackupCodes(*codes) {
		return false
	}

	return slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool {
		wasLost := k.State == wire.StateLost && k.ReportedAt.After(codes.AddedAt)
		return wasLost || credential.IsFactor(k) && k.SuspendedAt.After(codes.AddedAt)
	})
}

func showsCodes(k wire.Credential) bool {
	return credential.IsEverydayFactor(k) && k.Kind != wire.KindPasskey
}

// findQuestion returns the id of the texts that ask before a change ends something that works, or may work again; empty: nothing ends.
func (c accountChange) findQuestion() string {
	do, k := c.form.Get("do"), findCredential(c.account, c.form.Get("id"))
	switch {
	case c.form.Get("sure") != "":
		return ""
	case do == "add-backup-codes" && slices.ContainsFunc(c.account.Credentials, credential.HasBackupCodes):
		return "ask.new-codes"
	case k == nil || k.Unused || k.State != wire.StateActive && k.State != wire.StateSuspended:
		return ""
	case do == "suspend" || c.endsCredential():
		return "ask." + do
	}
	return ""
}

// describeQuestion returns the template data of the page that asks before a change.
func (p *myAccount) describeQuestion(r *http.Request, c accountChange, question string) map[string]any {
	id := c.form.Get("id")
	data := map[string]any{"Question": question, "Do": c.form.Get("do"), "ID": id}
	if k, l := findCredential(c.account, id), p.languageOf(r); k != nil {
		named := naming.FindCredential(naming.ListCredentials(c.account, c.Name, l), id)
		data["Name"], data["Added"] = named.Label(), l.FormatValue(k.AddedAt)
		data["MayPromptIt"] = c.isBorrowed && k.Device != nil && k.State == wire.StateActive && data["Do"] != "lost"
	}
	hasBackupCodes := slices.ContainsFunc(c.account.Credentials, credential.HasBackupCodes)
	data["HasBackupCodes"] = hasBackupCodes && !c.account.Protection.KeysOnly
	isAnother := func(k wire.Credential) bool { return k.ID != id && credential.IsWorkingFactor(k) }
	if id != "" && !slices.ContainsFunc(c.account.Credentials, isAnother) {
		data["Warning"] = "ask.locks-out"
	} else if c.By[id] != 0 {
		data["Warning"] = "ask.signs-out"
	} else if c.mayEndTrustOfBrowsers(id) {
		data["Warning"] = "ask.ends-trust"
	}
	return data
}

// mayEndTrustOfBrowsers reports whether a credential is a second factor, and the account has a trusted browser. The
// account doesn't say with which factor a browser was trusted.
func (c accountChange) mayEndTrustOfBrowsers(id string) bool {
	k := findCredential(c.account, id)
	return k != nil && credential.IsWorkingFactor(*k) && hasCredentialOfKind(c.account, wire.KindBrowser)
}

// keepRefusedNumber lets "my account" show the number of a refused change again, so that the person can correct it.
func (p *phoneNumbers) keepRefusedNumber(w http.ResponseWriter, c accountChange) {
	if number := c.form.Get("number"); c.form.Get("do") == "add-phone" && len(number) <= maxRefusedNumber {
		p.setCookie(w, refusedNumberCookie, p.seal(refusedNumberCookie, time.Now().Add(time.Minute), number), 0)
	}
}
