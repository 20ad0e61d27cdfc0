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
	records          *browserRecords
	browsers         *browsers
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
	admission        *admission
	waivers          *waivers
}

// newFlows builds each flow after those that it names. A call in the other direction is a callback.
func newFlows(c Config) *flows {
	f := &flows{site: newSite(c)}
	f.site.keptPages = &keptPages{site: f.site, redrawers: map[string]func(http.ResponseWriter, *http.Request, keptPage){}}

	f.people = &people{site: f.site, Directory: c.Directory, StripDomains: c.StripDomains}
	f.detours = &detours{site: f.site, OIDC: c.OIDC}
	f.rules = newAccessRules(c, f)
	f.ssoSessions = &ssoSessions{
		site:      f.site,
		people:    f.people,
		Directory: c.Directory,
		OIDC:      c.OIDC,
	}
	f.sessions = &sessions{
		site:        f.site,
		people:      f.people,
		detours:     f.detours,
		rules:       f.rules,
		ssoSessions: f.ssoSessions,
		Directory:   c.Directory,
		OIDC:        c.OIDC,
	}
	f.records = &browserRecords{site: f.site, ssoSessions: f.ssoSessions}
	f.browsers = &browsers{
		site:        f.site,
		sessions:    f.sessions,
		ssoSessions: f.ssoSessions,
		detours:     f.detours,
		records:     f.records,
	}

	registered := purposes{}
	f.admission = &admission{site: f.site, people: f.people, rules: f.rules, purposes: registered}
	f.secondFactor = &secondFactor{
		site:            f.site,
		people:          f.people,
		sessions:        f.sessions,
		admission:       f.admission,
		records:         f.records,
		Watcher:         c.Watcher,
		ReceiptsFor:     c.ReceiptsFor,
		LogPolicy:       c.LogPolicy,
		purposes:        registered,
		openSignIns:     &openSignIns{site: f.site, detours: f.detours, purposes: registered},
		trustedBrowsers: &trustedBrowsers{site: f.site, records: f.records},
		signIns:         &client.Passkeys{Client: c.Cluster, Tenant: c.ReceiptsFor, LogPolicy: c.LogPolicy},
	}

	f.deviceSetup = &deviceSetup{site: f.site, people: f.people, rules: f.rules}
	f.deviceSetup.app = newDeviceApp(c, f)
	f.phoneNumbers = &phoneNumbers{site: f.site, CanReachPhone: c.CanReachPhone}
	f.protection = &protection{
		site:          f.site,
		people:        f.people,
		sessions:      f.sessions,
		phoneNumbers:  f.phoneNumbers,
		WebhookSecret: c.WebhookSecret,
	}
	f.enrolment = &enrolmentFlow{
		site:            f.site,
		people:          f.people,
		browsers:        f.browsers,
		selfInvitations: &selfInvitations{site: f.site},
		detours:         f.detours,
		sessions:        f.sessions,
		secondFactor:    f.secondFactor,
		deviceSetup:     f.deviceSetup,
		protection:      f.protection,
		rules:           f.rules,
		admission:       f.admission,
		PasskeyIsEnough: c.PasskeyIsEnough,
	}

	f.requests = &oidcRequests{
		site:              f.site,
		admission:         f.admission,
		enrolment:         f.enrolment,
		OIDC:              c.OIDC,
		EnrolWithPassword: c.EnrolWithPassword,
	}
	f.waivers = newWaivers(c, f)
	f.logout = &logoutFlow{
		site:        f.site,
		browsers:    f.browsers,
		requests:    f.requests,
		ssoSessions: f.ssoSessions,
		OIDC:        c.OIDC,
	}
	f.singleSignOn = &singleSignOn{
		site:                   f.site,
		people:                 f.people,
		browsers:               f.browsers,
		secondFactor:           f.secondFactor,
		requests:               f.requests,
		ssoSessions:            f.ssoSessions,
		rules:                  f.rules,
		admission:              f.admission,
		OIDC:                   c.OIDC,
		StripDomains:           c.StripDomains,
		ChangeExpiredPasswords: c.ChangeExpiredPasswords,
	}
	f.tokens = &tokenEndpoints{site: f.site, people: f.people, ssoSessions: f.ssoSessions, rules: f.rules, OIDC: c.OIDC}
	f.prompt = &promptFlow{
		site:         f.site,
		people:       f.people,
		browsers:     f.browsers,
		detours:      f.detours,
		secondFactor: f.secondFactor,
		requests:     f.requests,
		singleSignOn: f.singleSignOn,
		tokens:       f.tokens,
		rules:        f.rules,
		admission:    f.admission,
		waivers:      f.waivers,
		OIDC:         c.OIDC,
		ReceiptsFor:  c.ReceiptsFor,
	}

	f.myAccount = &myAccount{
		site:                   f.site,
		people:                 f.people,
		browsers:               f.browsers,
		detours:                f.detours,
		sessions:               f.sessions,
		secondFactor:           f.secondFactor,
		deviceSetup:            f.deviceSetup,
		phoneNumbers:           f.phoneNumbers,
		protection:             f.protection,
		enrolment:              f.enrolment,
		logout:                 f.logout,
		admission:              f.admission,
		waivers:                f.waivers,
		Directory:              c.Directory,
		EnrolWithPassword:      c.EnrolWithPassword,
		ChangeExpiredPasswords: c.ChangeExpiredPasswords,
		PasskeyIsEnough:        c.PasskeyIsEnough,
	}

	f.expiredPasswords = &expiredPasswords{
		site:                   f.site,
		people:                 f.people,
		secondFactor:           f.secondFactor,
		singleSignOn:           f.singleSignOn,
		admission:              f.admission,
		waivers:                f.waivers,
		OIDC:                   c.OIDC,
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
	f.passwordReset = &passwordResetFlow{
		site:          f.site,
		rules:         f.rules,
		Directory:     c.Directory,
		PasswordReset: c.PasswordReset,
		app:           f.deviceSetup.app,
	}

	f.recovery = &recoveryFlow{
		site:         f.site,
		people:       f.people,
		browsers:     f.browsers,
		Directory:    c.Directory,
		StripDomains: c.StripDomains,
		app:          f.deviceSetup.app,
	}
	f.veto = &vetoFlow{
		site:         f.site,
		people:       f.people,
		Directory:    c.Directory,
		StripDomains: c.StripDomains,
	}
	f.notices = &notices{
		site:              f.site,
		Directory:         c.Directory,
		Mail:              c.Mail,
		WebhookSecret:     c.WebhookSecret,
		people:            f.people,
		rules:             f.rules,
		denialMails:       ratelimit.New(),
		composeNoticeMail: c.composeNoticeMail,
	}

	f.setCallbacks()
	return f
}

// setCallbacks connects flows to those that are built after them.
// Call it once all are built: a method value keeps the pointer that it was taken from.
func (f *flows) setCallbacks() {
	f.site.findDetour = f.detours.describeDetour
	f.site.keptPages.hasSessionEnded = f.sessions.hasSessionEnded
	f.sessions.resumePrompt = f.prompt.resumePrompt
	f.enrolment.addPasskey = f.myAccount.addCreatedPasskey
}
