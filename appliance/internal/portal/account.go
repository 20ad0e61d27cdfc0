package portal

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/web"
)

// myAccount signs people in to "my account", shows it, and applies their changes.
type myAccount struct {
	*site
	people       *people
	browsers     *browsers
	detours      *detours
	sessions     *sessions
	secondFactor *secondFactor
	deviceSetup  *deviceSetup
	phoneNumbers *phoneNumbers
	protection   *protection
	enrolment    *enrolmentFlow
	logout       *logoutFlow
	admission    *admission
	waivers      *waivers

	Directory              *directory.Directory
	EnrolWithPassword      bool
	ChangeExpiredPasswords bool
	PasskeyIsEnough        bool
}

// accountChange is what a form on "my account" asks for.
type accountChange struct {
	session
	account   *wire.Account
	form      url.Values // "do" names the act, and "id" the credential
	steppedUp bool       // this request has proved a second factor
}

// needsFreshProof says whether a change opens a way into the account, or can take the owner's away for good. Suspending
// needs no code, because the phone may be gone. But a temporary pass only signs in, and can suspend nothing but itself.
// Single sign-on changes nothing by itself. "Report lost" has its own rules: see chooseLossResponse.
func (c accountChange) needsFreshProof() bool {
	if c.isBorrowed {
		return true
	}
	if c.By[passID] != 0 && (c.form.Get("do") != "suspend" || c.form.Get("id") != passID) {
		return true
	}
	// A keys-only account signs the new key, after the browser has made it.
	return c.isFactorRemoval() || c.form.Get("do") == "protection-on" || strings.HasPrefix(c.form.Get("do"), "add-") && !c.account.Protection.KeysOnly
}

// needsOwnStepUp reports whether the change still needs a step-up, however recent the last one is. A dismissal does, so
// that a user whose last factor was too new can choose an older one.
func (c accountChange) needsOwnStepUp() bool {
	return !c.steppedUp && (c.changeToSign() != nil || c.form.Get("do") == doDismissWarnings)
}

func (c accountChange) isFactorRemoval() bool {
	k := findCredential(c.account, c.form.Get("id"))
	return c.endsCredential() && k != nil && credential.IsFactor(*k)
}

func (c accountChange) endsCredential() bool {
	return slices.Contains([]string{"remove", "lost", "erased"}, c.form.Get("do"))
}

// changeToSign returns what a passkey has to sign for the change, or nil.
func (c accountChange) changeToSign() *wire.PasskeyChange {
	switch do := c.form.Get("do"); {
	case do == "keys-only-on":
		on := &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn}
		for _, k := range c.account.Credentials {
			if k.Passkey != nil {
				on.Credentials = append(on.Credentials, k.ID)
			}
		}
		return on
	case !c.account.Protection.KeysOnly:
	case do == doDismissWarnings:
		return &wire.PasskeyChange{Action: wire.ActionDismissWarnings}
	case do == "keys-only-off":
		return &wire.PasskeyChange{Action: wire.ActionKeysOnlyOff}
	case do == "add-created-passkey":
		return &wire.PasskeyChange{Action: wire.ActionAddPasskey, Response: c.form.Get("passkey")}
	case c.endsCredential():
		return &wire.PasskeyChange{Action: wire.ActionRemoveCredential, Credentials: []string{c.form.Get("id")}}
	}
	return nil
}

// refusalReason is the id of a text that says why a change isn't tried; empty: it is.
func (c accountChange) refusalReason() string {
	do, id := c.form.Get("do"), c.form.Get("id")
	k := findCredential(c.account, id)
	isReport := do == "lost" || do == "erased"
	isGone := isReport || k != nil && k.State == wire.StateSuspended
	another := slices.ContainsFunc(c.account.Credentials, func(x wire.Credential) bool {
		// Backup codes run out, so they don't replace a factor that works. But they let people clear away one that is gone.
		return x.ID != id && (credential.IsEverydayFactor(x) || credential.HasBackupCodes(x) && isGone)
	})
	switch name := strings.TrimSpace(c.form.Get("name")); {
	case do == doDismissWarnings && c.account.WarningsVersion == "":
		return "account.refused.no-warning"
	case do == doDismissWarnings && id != c.account.WarningsVersion:
		return "problem.warnings-changed"
	case do == doDismissWarnings:
		return ""
	case do == "keys-only-on" && !hasActivePasskeys(c.account, 2):
		return "account.refused.two-passkeys"
	case do == "protection-on" && findDeviceForProtection(c.account) == "":
		return "account.refused.needs-device"
	case k == nil && do != "protection-on" && !strings.HasPrefix(do, "add-") && !strings.HasPrefix(do, "keys-only-"): // without an id, a suspension would be that of the whole account
		return "account.refused.gone"
	case len(name) > 128 || name == "" && (do == "rename" || do == "add-app-password"):
		return "account.refused.name"
	case c.isFactorRemoval() && !another:
		return "account.refused.only-factor"
	case c.isFactorRemoval() && !isReport && c.leavesOnlyWebApps():
		return "account.refused.only-web-app"
	}
	return ""
}

// findFieldOfRefusal returns the id of the input that has caused a refusalReason; empty if none has.
func (c accountChange) findFieldOfRefusal(reason string) string {
	switch {
	case reason != "account.refused.name":
		return ""
	case c.form.Get("do") == "rename":
		return "name-" + c.form.Get("id")
	}
	return "purpose"
}

func (p *myAccount) handleAccountChange(w http.ResponseWriter, r *http.Request, c accountChange) {
	if c.form.Get("do") == doNewPassword {
		http.Redirect(w, r, newPasswordPath, http.StatusSeeOther)
		return
	}
	if c.form.Get("do") == "lost" {
		p.handleLossReport(w, r, c)
		return
	}
	if reason := cmp.Or(c.refusalReason(), p.findObstacleToPhone(r, c)); reason != "" {
		p.phoneNumbers.keepRefusedNumber(w, c)
		p.redirectHome(w, r, errorFlash(reason).at(c.findFieldOfRefusal(reason)))
		return
	}
	if question := c.findQuestion(); question != "" {
		p.renderPage(w, r, view{Page: "question", Title: question + ".title", Data: p.describeQuestion(r, c, question)})
		return
	}
	if c.needsOwnStepUp() || (c.needsFreshProof() && !p.hasRecentProof(r, c, maxProofAge)) {
		p.beginStepUp(w, r, c)
		return
	}
	if c.addsDevice() {
		p.deviceSetup.handOverToDevice(w, r, c)
		return
	}
	if c.form.Get("do") == "add-passkey" {
		if err := p.enrolment.beginPasskeyCreation(w, r, passkeyCreation{Account: c.account.Account, Login: c.Name}); err != nil {
			p.showCallError(w, r, "beginning to add a passkey", err)
		}
		return
	}
	answer, done, err := p.submitChange(r, c)
	switch do := c.form.Get("do"); {
	case wire.ProblemName(err) == "step-up" && !c.steppedUp:
		p.beginStepUp(w, r, c)
	case err != nil && do == "add-created-passkey":
		p.redirectHome(w, r, p.enrolment.explainPasskeyRefusal(err))
	case err != nil && do == "add-phone":
		p.phoneNumbers.keepRefusedNumber(w, c)
		p.redirectHome(w, r, p.phoneNumbers.explainPhoneRefusal(err))
	case err != nil:
		said, _ := p.logAndExplainError("changing an account", err)
		p.redirectHome(w, r, said)
	case answer.Outcome == wire.Sent:
		p.redirectHome(w, r, infoFlash(codeSentText).followedBy("code.type-under-phones"))
	case answer.Outcome == wire.Ended:
		p.redirectHome(w, r, errorFlash("phone.late"))
	case answer.Outcome != wire.Done && do == "confirm":
		p.redirectHome(w, r, explainRefusal(answer).at("code-"+c.form.Get("id")))
	case answer.Outcome != wire.Done:
		p.redirectHome(w, r, explainRefusal(answer))
	case do == "add-app":
		p.removeUnfinishedApps(r, c, answer.Issued.Credential)
		added := enrolment{Account: c.Account, Login: c.Name, Person: c.Person, Credential: answer.Issued.Credential, ShownIn: c.ref()}
		p.enrolment.showSeed(w, r, added, answer.Issued, flash{})
	case do == "add-backup-codes" && !answer.Issued.BackupCodes.IsZero():
		issued := issuedCodes{Account: c.Account, Login: c.Name, Codes: answer.Issued.BackupCodes.Reveal(), ShownIn: c.ref()}
		p.enrolment.redirectToIssuedCodes(w, r, issued)
	case do == "add-app-password" && !answer.Issued.Password.IsZero():
		v := view{Page: "app-password", Title: "app-password.title", Data: answer.Issued.Password.Reveal(), ShownIn: c.ref()}
		p.keptPages.renderSecretPage(w, r, v)
	case do == "protection-on":
		p.protection.showProtectionIsOn(w, r, c.ref(), answer.Issued)
	default:
		p.redirectHome(w, r, infoFlash(done))
	}
}

// addCreatedPasskey adds the passkey in the form, which the browser has created for the given sign-in.
func (p *myAccount) addCreatedPasskey(w http.ResponseWriter, r *http.Request, signIn string) {
	p.sessions.requireSession(func(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
		r.PostForm.Set("do", "add-created-passkey")
		r.PostForm.Set("sign_in", signIn)
		p.handleAccountChange(w, r, accountChange{session: s, account: a, form: r.PostForm})
	})(w, r)
}

// findObstacleToPhone returns the id of a text that says why a new number would get no code. Otherwise, it would stay unconfirmed.
func (p *myAccount) findObstacleToPhone(r *http.Request, c accountChange) string {
	if c.form.Get("do") != "add-phone" {
		return ""
	}
	if policy, err := p.fetchTenantPolicy(r); err == nil && !policy.Offers.Phones {
		return "problem.policy"
	}
	return p.phoneNumbers.findPhoneProblem(c.form.Get("number"))
}

// removeUnfinishedApps ends the QR codes that a new one replaces. The cluster leaves them under open_enrolment.
func (p *myAccount) removeUnfinishedApps(r *http.Request, c accountChange, newest string) {
	hadUnused := slices.ContainsFunc(c.account.Credentials, func(k wire.Credential) bool { return k.Unused })
	if !hadUnused {
		return
	}

	for _, k := range p.rereadAccount(r, c.account).Credentials {
		if k.Unused && k.ID != newest && findCredential(c.account, k.ID) != nil {
			if _, err := p.Cluster.RemoveCredential(client.WithStepUp(r.Context(), c.StepUp), c.Account, k.ID, wire.Removal{}); err != nil {
				p.Log.Warn("an unfinished app stays until it expires", "account", c.Name, "error", err)
			}
		}
	}
}

// rereadAccount returns the account as a change has left it, or the former one if it can't be read.
func (p *myAccount) rereadAccount(r *http.Request, former *wire.Account) *wire.Account {
	if a, err := p.Cluster.GetAccount(r.Context(), former.Account); err == nil {
		return a
	}
	return former
}

// hasRecentProof reports whether the session rests on a second factor that allows changes, and isn't older than maxAge.
func (p *myAccount) hasRecentProof(r *http.Request, c accountChange, maxAge time.Duration) bool {
	return c.StepUp != "" && c.By[passID] == 0 && time.Since(c.Proved) <= maxAge && !p.lacksRequiredPasskey(r, c)
}

// lacksRequiredPasskey reports that policy demands a passkey, that the account has one by now, and that the session has used none. If
// the policy can't be read, the step-up says so.
func (p *myAccount) lacksRequiredPasskey(r *http.Request, c accountChange) bool {
	passkeys := slices.DeleteFunc(slices.Clone(c.account.Credentials), func(k wire.Credential) bool {
		return !credential.IsAllowedPasskey(k)
	})
	if len(passkeys) == 0 || slices.ContainsFunc(passkeys, func(k wire.Credential) bool { return c.By[k.ID] != 0 }) {
		return false
	}
	policy, err := p.fetchPasskeyPolicy(r)
	return err != nil || policy.Required
}

// beginStepUp asks for a second factor, and then makes the change, so that nothing has to be typed again.
func (p *myAccount) beginStepUp(w http.ResponseWriter, r *http.Request, c accountChange) {
	carry := url.Values{numbersField: c.listTickedNumbers()}
	for _, field := range []string{"do", "id", "name", "number", "channel", "code", "passkey", "sign_in", "sure"} {
		carry.Set(field, c.form.Get(field))
	}

	continues := c.ID
	if c.isBorrowed { // the proof opens the first session on "My account"
		continues = ""
		carry.Set(ssoField, c.ID)
	}
	p.secondFactor.begin(w, r, stepRequest{
		For: accountPurpose, Account: c.Account, Name: c.Name, Person: c.Person, Change: true, Continues: continues,
		Carry: carry.Encode(), changeToSign: c.changeToSign(),
	})
}

// submitChange asks the cluster for a change. done is the id of what the person reads if it went well, and there is no secret to show.
func (p *myAccount) submitChange(r *http.Request, c accountChange) (answer *wire.Answer, done string, err error) {
	ctx := client.WithStepUp(web.Once(r), c.StepUp)
	id, name, channel := c.form.Get("id"), strings.TrimSpace(c.form.Get("name")), c.form.Get("channel")
	done = "account.done.shown-once"
	switch c.form.Get("do") {
	case "add-app":
		answer, err = p.Cluster.AddCredential(ctx, c.Account, p.enrolment.newAuthenticatorRequest(c.Name))
	case "add-created-passkey":
		done = "account.done.passkey-added"
		key := &wire.NewPasskey{SignIn: c.form.Get("sign_in"), Response: c.form.Get("passkey")}
		answer, err = p.Cluster.AddCredential(ctx, c.Account, wire.NewCredential{Name: name, Passkey: key})
	case "keys-only-on":
		done = "account.done.keys-only-on"
		answer, err = p.Cluster.PutProtection(ctx, c.Account, wire.ProtectionChange{KeysOnly: new(true)})
	case "keys-only-off":
		done = "account.done.keys-only-off"
		answer, err = p.Cluster.PutProtection(ctx, c.Account, wire.ProtectionChange{KeysOnly: new(false)})
	case doDismissWarnings:
		done = "account.done.dismissed"
		answer, err = p.Cluster.DismissWarnings(ctx, c.Account, wire.WarningDismissal{WarningsVersion: id})
	case "protection-on":
		device := &wire.Device{ID: findDeviceForProtection(c.account)}
		answer, err = p.Cluster.PutProtection(ctx, c.Account, wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: device})
	case "erased":
		done = "account.done.erased"
		answer, err = p.Cluster.ChangeCredential(ctx, c.Account, id, wire.CredentialChange{State: wire.StateErased})
	case "add-backup-codes":
		answer, err = p.Cluster.AddCredential(ctx, c.Account, wire.NewCredential{BackupCodes: true})
	case "add-app-password":
		answer, err = p.Cluster.AddCredential(ctx, c.Account, wire.NewCredential{Name: name, AppPassword: &wire.AppPassword{}})
	case "add-phone":
		done = "account.done.number-exists"
		number := wire.NewSecret(normalisePhoneNumber(c.form.Get("number")))
		phone := &wire.Phone{Number: number, Channel: channel, Language: p.languageOf(r).Tag}
		answer, err = p.Cluster.AddCredential(ctx, c.Account, wire.NewCredential{Phone: phone})
	case "send":
		answer, err = p.Cluster.SendCode(ctx, c.Account, wire.CodeRequest{Phone: id, Channel: channel, Language: p.languageOf(r).Tag})
	case "confirm":
		done = "account.done.confirmed"
		answer, err = p.Cluster.ConfirmCredential(ctx, c.Account, id, wire.Confirmation{Code: wire.NewSecret(c.form.Get("code"))})
	case "rename":
		done = "account.done.renamed"
		answer, err = p.Cluster.ChangeCredential(ctx, c.Account, id, wire.CredentialChange{Name: &name})
	case "suspend":
		done = "account.done.suspended"
		answer, err = p.Cluster.PutSuspension(ctx, c.Account, wire.AccountSuspension{Suspended: true, Credential: id})
	case "remove":
		done = "account.done.removed"
		answer, err = p.Cluster.RemoveCredential(ctx, c.Account, id, wire.Removal{})
	default:
		err = &wire.Problem{Type: "invalid"}
	}
	return answer, done, err
}

// backupCodesID is the API's id of each set of backup codes.
const backupCodesID = "backup-codes"
