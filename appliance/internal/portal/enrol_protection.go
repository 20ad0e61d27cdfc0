package portal

import (
	"net/http"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/people/web"
)

// protection serves the pages that turn two-factor protection on and off.
type protection struct {
	*site
	people       *people
	sessions     *sessions
	phoneNumbers *phoneNumbers

	WebhookSecret wire.Secret
}

// protectionStage is what "my account" says about two-factor protection. Empty: nothing.
type protectionStage string

const (
	protectionIsOn        protectionStage = "on"
	protectionIsPending   protectionStage = "pending" // the account was created with it, and has no phone yet
	protectionIsExcluded  protectionStage = "excluded"
	protectionNeedsDevice protectionStage = "needs-device"
	protectionNeedsPhone  protectionStage = "needs-phone"
	protectionIsReady     protectionStage = "ready"
)

func (p *protection) addProtectionRoutes() {
	p.addLinkRoutes(letters.ProtectionOffPage, p.turnProtectionOff, func(*http.Request) view {
		return view{Page: "protection-off", Title: "protection-off.title"}
	})
	p.handleForm("/first-phone", p.handleFirstPhoneForm)
}

func (p *protection) findProtectionStage(r *http.Request, a *wire.Account, offers wire.Offers) protectionStage {
	switch mode := a.Protection.Mode; {
	case mode == wire.ProtectionTwoFactor:
		return protectionIsOn
	case mode == wire.ProtectionPending && offers.Phones:
		return protectionIsPending
	case mode != wire.ProtectionOff || !offers.Protection:
		return ""
	case p.isClassExcluded(r, a):
		return protectionIsExcluded
	case findDeviceForProtection(a) == "":
		return protectionNeedsDevice
	case len(a.Protection.Missing) > 0:
		return protectionNeedsPhone
	}
	return protectionIsReady
}

// isClassExcluded reports whether the policy excludes the account's class from protection.
// It is false if the cluster doesn't answer; the form then reports the problem.
func (p *protection) isClassExcluded(r *http.Request, a *wire.Account) bool {
	if a.Class == "" {
		return false
	}
	e, err := p.Cluster.GetEligibility(r.Context(), wire.EligibilityQuery{Account: a.Account})
	return err == nil && slices.Contains(e.Reasons, "class_excluded")
}

// findDeviceForProtection returns the id of a device that shows codes; empty if there is none.
func findDeviceForProtection(a *wire.Account) string {
	for _, k := range a.Credentials {
		if credential.IsWorkingDevice(k) {
			return k.ID
		}
	}
	return ""
}

// showProtectionIsOn confirms that protection is on.
// It shows the link that turns it off only if the portal doesn't email it.
func (p *protection) showProtectionIsOn(w http.ResponseWriter, r *http.Request, in sessionRef, issued *wire.Issued) {
	data := map[string]any{"SignedIn": true}
	if issued != nil && !issued.LinkToken.IsZero() {
		data["UndoEndsAt"] = p.languageOf(r).FormatValue(texts.Day(issued.ExpiresAt))
		if p.WebhookSecret.IsZero() {
			data["Link"] = letters.Link{Account: in.Account, Token: issued.LinkToken}.ProtectionOff(p.URL)
		}
	}
	p.keptPages.renderSecretPage(w, r, view{Page: "protection-on", Title: "protection-on.title", Data: data, ShownIn: in})
}

// turnProtectionOff handles the link that turns protection off.
// All rejections get the same page, so that they don't reveal whether the account exists.
func (p *protection) turnProtectionOff(w http.ResponseWriter, r *http.Request, l letters.Link) (wrong bool) {
	var answer *wire.Answer
	_, err := p.people.checkOwnerByName(r.Context(), l.Account, personRef{})
	if err == nil {
		answer, err = p.Cluster.PutProtection(web.Once(r), l.Account, wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: l.Token})
	}
	switch {
	case directory.RefusalOf(err) != "" || client.IsRejection(err) || err == nil && answer.Outcome != wire.Done:
		p.showMessage(w, r, http.StatusForbidden, notePage("note.protection-link"))
		return true
	case err != nil:
		p.showCallError(w, r, "turning protection off", err)
	default:
		p.Log.Info("protection turned off", "account", p.people.findLogin(r.Context(), l.Account), "entry", answer.Entry, "address", clientAddress(r))
		p.showMessage(w, r, http.StatusOK, notePage("note.protection-off"))
	}
	return false
}
