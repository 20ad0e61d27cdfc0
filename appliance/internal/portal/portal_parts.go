package portal

import (
	"net/http"
	"strings"

	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

func newSite(c Config) *site {
	isHTTPS := strings.HasPrefix(c.URL, "https:")
	return &site{
		URL:                 c.URL,
		Company:             c.Company,
		Brand:               c.Brand,
		Texts:               c.Texts,
		Cluster:             c.Cluster,
		Log:                 c.Log,
		mux:                 http.NewServeMux(),
		guard:               newGuard(c, isHTTPS),
		isHTTPS:             isHTTPS,
		hasAccountPage:      c.Directory != nil,
		offersPasswordReset: c.PasswordReset != nil,
		offersNewPassword:   c.ChangeExpiredPasswords,
		chooseLanguage:      c.chooseLanguage,
	}
}

// newGuard returns the guard for the portal's seals, cookies and forms.
// Its keys and cookie names never change, so that sessions and trusted browsers survive an upgrade.
func newGuard(c Config, isHTTPS bool) *guard.Guard {
	return guard.New(guard.Config{
		Site: "portal", CookiePrefix: "strongroom-", Secret: c.Secret, IsHTTPS: isHTTPS, TakesCrossSitePosts: true,
	})
}

func newAccessRules(c Config, f *flows) *accessRules {
	gate := &access.Gate{Cluster: c.Cluster, Directory: c.Directory, StripDomains: c.StripDomains}
	return &accessRules{site: f.site, gate: gate, applications: c.ListApplications(), gateways: c.Gateways}
}

func newDeviceApp(c Config, f *flows) *deviceapp.App {
	setup := f.deviceSetup
	return deviceapp.New(deviceapp.Config{
		Settings: c.DeviceApp, Company: c.Company, Help: c.Help, Texts: c.Texts, IsHTTPS: setup.isHTTPS, CanSignIn: c.Directory != nil,
		Cluster: c.Cluster, Watcher: c.Watcher, Push: c.Push, Log: c.Log,
		Seal: setup.seal, Unseal: setup.unseal, RedeemPass: setup.redeemDevicePass, FindLogin: setup.findLoginForDevice,
		MarkBrowser: f.secondFactor.markDeviceBrowser, CanResetPassword: c.PasswordReset != nil,
		CanChangePassword: c.ChangeExpiredPasswords,
		ClaimBrowser:      f.browsers.claimBrowser,
		Brand:             c.Brand,
		HasGateways:       len(c.Gateways) > 0,
		AdmitInvitation:   setup.rules.admitDeviceInvitation,
		DescribeOutlook:   setup.rules.describeAfterEnrolment,
		ChargeAttempt: func(r *http.Request) (func(), bool) {
			return setup.guard.ChargeLink(r, "invitation")
		},
	})
}

func newWaivers(c Config, f *flows) *waivers {
	return &waivers{
		site: f.site, rules: f.rules, sessions: f.sessions, admission: f.admission, enrolment: f.enrolment,
		requests: f.requests, records: f.records, purposes: f.secondFactor.purposes,
		Directory: c.Directory, Mail: c.Mail, sender: c.sender(),
	}
}
