// Package portal serves the pages on which people enrol, answer with a second factor, and look after their credentials.
//
// It stores nothing. Sessions and half-finished flows are sealed into cookies and forms, with a secret that all portals
// share. Whatever may be used only once is spent in the cluster.
//
// [Portal] only builds the flows and routes requests to them. Each flow embeds site, copies the settings that it needs from [Config]
// under the same names, and has a field for each flow that it calls. A flow names only flows that stand above it in this list. The few
// calls in the other direction are callbacks: see flows.setCallbacks and stepCallbacks.
//
//	site               pages, flash messages, languages, seals, tickets, the policy
//	people             passwords and owners, by the directory
//	detours            the OpenID request that waits while its person is elsewhere
//	sessions           the session of "my account"
//	secondFactor       the step that asks for a code, a passkey or a device
//	deviceSetup        the device's app, and the way to it
//	phoneNumbers       checks of phone numbers
//	protection         turning two-factor protection on and off
//	oidcRequests       answers to OpenID requests in a browser
//	enrolmentFlow      invitations, first credentials, new passkeys, backup codes
//	ssoSessions        the sessions of single sign-on
//	logoutFlow         ending sessions
//	myAccount          the first page and its changes
//	singleSignOn       sign-in for ordinary OpenID clients
//	expiredPasswords   changing an expired password
//	recoveryFlow       recovering an account
//	passwordResetFlow  setting a password with a device
//	vetoFlow           stopping a change that waits
//	tokenEndpoints     discovery, keys, pushed requests, tokens, userinfo
//	promptFlow         the authorisation endpoint and its second factor
//	notices            mail about the cluster's notices
package portal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/letters"
	"strongroom.internal/appliance/internal/mail"
	"strongroom.internal/appliance/internal/portal/deviceapp"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/internal/texts"
)

// Config describes a portal. Errors name its fields by the keys of the configuration file.
type Config struct {
	URL                    string // at which people reach it
	Company                string
	Logo                   []byte
	Help                   string         // whom to ask
	Texts                  *texts.Catalog // nil: the built-in languages
	Secret                 wire.Secret
	Directory              *directory.Directory // nil: nobody signs in with a password
	EnrolWithPassword      bool
	ChangeExpiredPasswords bool
	PasskeyIsEnough        bool                     // an invitation needn't set up anything that shows codes
	CanReachPhone          func(number string) bool // nil: the gateway sends codes to any number
	StripDomains           []string                 // are removed from names, as for RADIUS
	Mail                   *mail.Server             // nil: nobody is mailed
	WebhookSecret          wire.Secret              // zero: notices are not received
	OIDC                   *oidc.Provider           // nil: no sign-in service sends people here
	Push                   *push.Sender             // nil: no device rings
	ReceiptsFor            string                   // the tenant, if codes need a receipt too; see client.Passkeys
	LogPolicy              string                   // the path of the log's keys; empty: those that most nodes report
	DeviceApp              deviceapp.Settings

	PasswordReset *directory.Delegation // nil: no device sets a password

	Cluster *client.Client // with the key of a front-end
	Watcher *push.Watcher  // wakes the requests that wait for a change of an account
	Log     hclog.Logger
}

const (
	maxLogo = 256 << 10
	// callTimeout bounds the calls of one page. An election takes less.
	callTimeout = 15 * time.Second
)

func (c Config) sender() letters.Sender {
	return letters.Sender{URL: c.URL, Company: c.Company, Help: c.Help, Texts: c.Texts}
}

// Problems lists everything that is wrong with the settings.
func (c Config) Problems() []error {
	problems := c.sender().Problems()
	if c.Logo != nil && (len(c.Logo) > maxLogo || detectImageType(c.Logo) == "") {
		problems = append(problems, fmt.Errorf("logo_file: must be SVG, PNG, JPEG or WebP of at most %d KiB", maxLogo>>10))
	}
	if err := typed.CheckDomains(c.StripDomains); err != nil {
		problems = append(problems, fmt.Errorf("strip_domains: %w", err))
	}
	return problems
}

func detectImageType(image []byte) string {
	if media := http.DetectContentType(image); strings.HasPrefix(media, "image/") {
		return media
	}
	if bytes.Contains(image, []byte("<svg")) {
		return "image/svg+xml"
	}
	return ""
}

// Portal serves the pages. A request's RemoteAddr must be that of the person.
type Portal struct {
	site *site
}

// New makes a portal from a Config without Problems. It asks nobody.
func New(c Config) (*Portal, error) {
	if c.Secret.IsZero() {
		return nil, errors.New("secret_file: is needed")
	}
	c.URL = strings.TrimSuffix(c.URL, "/")
	f := newFlows(c)
	if err := f.addRoutes(c); err != nil {
		return nil, err
	}
	return &Portal{site: f.site}, nil
}

func (f *flows) addRoutes(c Config) error {
	f.site.addSiteRoutes()
	f.deviceSetup.addDeviceAppRoutes()
	f.recovery.addRecoveryCalls()
	f.passwordReset.addPasswordResetRoutes()
	f.secondFactor.addStepRoutes()
	f.enrolment.addEnrolRoutes()
	f.enrolment.addInvitationRoutes()
	f.enrolment.addBackupCodesRoutes()
	f.veto.addVetoRoutes()
	f.protection.addProtectionRoutes()
	f.recovery.addRecoveryRoutes()
	if err := f.notices.addNoticeRoutes(); err != nil {
		return err
	}
	f.myAccount.addSessionRoutes()
	if c.Directory != nil {
		f.expiredPasswords.addRenewalRoutes()
	}
	if c.OIDC != nil {
		f.prompt.addPromptRoutes()
		if c.OIDC.HasOrdinaryClients() {
			f.singleSignOn.addSSORoutes()
			f.tokens.addUserinfoRoutes()
			f.logout.addLogoutRoutes()
		}
		f.prompt.addDetourRoutes()
		f.tokens.addProviderRoutes()
	}
	return nil
}

func (p *Portal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, deviceapp.Path) { // the app limits its calls itself
		ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
		defer cancel()
		r = r.WithContext(ctx)
	}
	if p.site.isHTTPS {
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
	}
	if own := p.site.findOwnAddress(r); own != "" {
		web.Harden(http.RedirectHandler(own, http.StatusFound)).ServeHTTP(w, r)
		return
	}
	web.Harden(p.site.mux).ServeHTTP(w, r)
}
