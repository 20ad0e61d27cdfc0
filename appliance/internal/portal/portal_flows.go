package portal

import (
	"net/http"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/ratelimit"
)

// flows holds the parts of a portal while it is built. No handler can reach it.
type flows struct {
	site             *site
	people           *people
	detours          *detours
	sessions         *sessions
	secondFactor     *secondFactor
	deviceSetup      *deviceSetup
	phoneNumbers     *phoneNumbers
	protection       *protection
	requests         *oidcRequests
	enrolment        *enrolmentFlow
	ssoSessions      *ssoSessions
	logout           *logoutFlow
	myAccount        *myAccount
	singleSignOn     *singleSignOn
	expiredPasswords *expiredPasswords
	passwordChange   *passwordChange
	recovery         *recoveryFlow
	passwordReset    *passwordResetFlow
	veto             *vetoFlow
	tokens           *tokenEndpoints
	prompt           *promptFlow
	notices          *notices
	rules            *accessRules
	waivers          *waivers
}

// newFlows builds each flow after those that it names. A call in the other direction is a callback.
func newFlows(c Config) *flows {
	f := &flows{site: newSite(c)}
	f.site.keptPages = &keptPages{site: f.site, redrawers: map[string]func(http.ResponseWriter, *http.Request, keptPage){}}
	f.people = &people{site: f.site, Directory: c.Directory, StripDomains: c.StripDomains}
	f.detours = &detours{site: f.site, OIDC: c.OIDC}
	f.sessions = &sessions{
		site:      f.site,
		people:    f.people,
		detours:   f.detours,
		Directory: c.Directory,
		OIDC:      c.OIDC,
	}
	f.secondFactor = &secondFactor{
		site:          f.site,
		people:        f.people,
		detours:       f.detours,
		sessions:      f.sessions,
		Watcher:       c.Watcher,
		ReceiptsFor:   c.ReceiptsFor,
		LogPolicy:     c.LogPolicy,
		openSignIns:   &openSignIns{site: f.site},
		signIns:       &client.Passkeys{Client: c.Cluster, Tenant: c.ReceiptsFor, LogPolicy: c.LogPolicy},
		stepCallbacks: map[string]stepCallbacks{},
	}
	f.deviceSetup = &deviceSetup{site: f.site, people: f.people, secondFactor: f.secondFactor}
	f.deviceSetup.app = newDeviceApp(c, f.deviceSetup, f.secondFactor)
	f.phoneNumbers = &phoneNumbers{site: f.site, CanReachPhone: c.CanReachPhone}
	f.protection = &protection{
		site:          f.site,
		people:        f.people,
		sessions:      f.sessions,
		phoneNumbers:  f.phoneNumbers,
		WebhookSecret: c.WebhookSecret,
	}
	f.requests = &oidcRequests{site: f.site, secondFactor: f.secondFactor, OIDC: c.OIDC}
	f.enrolment = &enrolmentFlow{
		site:              f.site,
		people:            f.people,
		detours:           f.detours,
		sessions:          f.sessions,
		secondFactor:      f.secondFactor,
		deviceSetup:       f.deviceSetup,
		protection:        f.protection,
		requests:          f.requests,
		OIDC:              c.OIDC,
		EnrolWithPassword: c.EnrolWithPassword,
		PasskeyIsEnough:   c.PasskeyIsEnough,
	}
	f.ssoSessions = &ssoSessions{
		site:      f.site,
		people:    f.people,
		Directory: c.Directory,
		OIDC:      c.OIDC,
	}
	f.logout = &logoutFlow{
		site:        f.site,
		detours:     f.detours,
		sessions:    f.sessions,
		requests:    f.requests,
		ssoSessions: f.ssoSessions,
		OIDC:        c.OIDC,
	}
	f.myAccount = &myAccount{
		site:                   f.site,
		people:                 f.people,
		detours:                f.detours,
		sessions:               f.sessions,
		secondFactor:           f.secondFactor,
		deviceSetup:            f.deviceSetup,
		phoneNumbers:           f.phoneNumbers,
		protection:             f.protection,
		enrolment:              f.enrolment,
		logout:                 f.logout,
		Directory:              c.Directory,
		EnrolWithPassword:      c.EnrolWithPassword,
		ChangeExpiredPasswords: c.ChangeExpiredPasswords,
		PasskeyIsEnough:        c.PasskeyIsEnough,
	}
	f.singleSignOn = &singleSignOn{
		site:                   f.site,
		people:                 f.people,
		secondFactor:           f.secondFactor,
		requests:               f.requests,
		enrolment:              f.enrolment,
		ssoSessions:            f.ssoSessions,
		OIDC:                   c.OIDC,
		StripDomains:           c.StripDomains,
		ChangeExpiredPasswords: c.ChangeExpiredPasswords,
	}
	f.expiredPasswords = &expiredPasswords{
		site:                   f.site,
		people:                 f.people,
		secondFactor:           f.secondFactor,
		singleSignOn:           f.singleSignOn,
		Directory:              c.Directory,
		ChangeExpiredPasswords: c.ChangeExpiredPasswords,
	}
	f.passwordChange = &passwordChange{
		site:             f.site,
		people:           f.people,
		sessions:         f.sessions,
		logout:           f.logout,
		myAccount:        f.myAccount,
		expiredPasswords: f.expiredPasswords,
	}
	f.recovery = &recoveryFlow{
		site:         f.site,
		people:       f.people,
		Directory:    c.Directory,
		StripDomains: c.StripDomains,
		app:          f.deviceSetup.app,
	}
	f.passwordReset = &passwordResetFlow{
		site:          f.site,
		secondFactor:  f.secondFactor,
		Directory:     c.Directory,
		PasswordReset: c.PasswordReset,
		app:           f.deviceSetup.app,
	}
	f.veto = &vetoFlow{
		site:         f.site,
		people:       f.people,
		Directory:    c.Directory,
		StripDomains: c.StripDomains,
	}
	f.tokens = &tokenEndpoints{site: f.site, people: f.people, ssoSessions: f.ssoSessions, OIDC: c.OIDC}
	f.prompt = &promptFlow{
		site:         f.site,
		people:       f.people,
		detours:      f.detours,
		secondFactor: f.secondFactor,
		requests:     f.requests,
		enrolment:    f.enrolment,
		singleSignOn: f.singleSignOn,
		tokens:       f.tokens,
		OIDC:         c.OIDC,
		ReceiptsFor:  c.ReceiptsFor,
	}
	f.notices = &notices{
		site:              f.site,
		Directory:         c.Directory,
		Mail:              c.Mail,
		WebhookSecret:     c.WebhookSecret,
		people:            f.people,
		denialMails:       ratelimit.New(),
		composeNoticeMail: c.composeNoticeMail,
	}
	f.rules = newAccessRules(c, f)
	f.waivers = newWaivers(c, f)
	f.setCallbacks()
	return f
}

// setCallbacks connects flows to those that are built after them.
// Call it once all are built: a method value keeps the pointer that it was taken from.
func (f *flows) setCallbacks() {
	f.secondFactor.rules, f.sessions.rules, f.tokens.rules = f.rules, f.rules, f.rules
	f.notices.rules = f.rules
	f.secondFactor.waivers = f.waivers
	f.site.findDetour = f.detours.readDetour
	f.site.keptPages.hasSessionEnded = f.sessions.hasSessionEnded
	f.sessions.readSSOSession = f.ssoSessions.readSSOSession
	f.sessions.resumePrompt = f.prompt.resumePrompt
	f.secondFactor.reopenPrompt = f.prompt.reopenPrompt
	f.enrolment.handleAccountChange = f.myAccount.handleAccountChange
}
