package portal

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/deviceapp"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/portal/push"
)

// Config describes a portal. Errors name its fields by the keys of the configuration file.
type Config struct {
	URL                    string // at which people reach it
	Company                string
	Brand                  brand.Brand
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

	Gateways    []access.Gateway // about which people are told when they enrol
	WaiverGroup string           // as in access.Application

	PasswordReset *directory.Delegation // nil: no device sets a password

	Cluster *client.Client // with the key of a front-end
	Watcher *push.Watcher  // wakes the requests that wait for a change of an account
	Log     hclog.Logger
}

func (c Config) sender() letters.Sender {
	return letters.Sender{URL: c.URL, Company: c.Company, Help: c.Help, Texts: c.Texts}
}

// Problems lists everything that is wrong with the settings.
func (c Config) Problems() []error {
	problems := append(c.sender().Problems(), c.Brand.Problems()...)
	if err := typed.CheckDomains(c.StripDomains); err != nil {
		problems = append(problems, fmt.Errorf("strip_domains: %w", err))
	}
	return problems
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
		f.passwordChange.addPasswordChangeRoutes()
		f.waivers.addWaiverRoutes()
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
	r = r.WithContext(client.WithRules(r.Context(), wire.RulesExempt)) // accessRules replaces that for whatever opens an application
	r = r.WithContext(client.WithSource(r.Context(), guard.DescribeSource(r)))
	if p.site.isHTTPS {
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
	}
	if own := p.site.findOwnAddress(r); own != "" {
		web.Harden(http.RedirectHandler(own, http.StatusFound)).ServeHTTP(w, r)
		return
	}
	web.Harden(p.site.mux).ServeHTTP(w, r)
}

func (c Config) chooseLanguage(preferenceLists ...string) texts.Language {
	return c.sender().ChooseLanguage(preferenceLists...)
}
