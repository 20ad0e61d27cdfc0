// Package portal serves the pages on which people enrol, answer with a second factor, and look after their credentials.
//
// It stores nothing. Sessions and half-finished flows are sealed into cookies and forms, with a secret that all portals
// share. Whatever may be used only once is spent in the cluster.
package portal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/guard"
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
	Config
	mux                 *http.ServeMux
	app                 *deviceapp.App
	guard               *guard.Guard
	isHTTPS             bool                            // people reach it by HTTPS
	signIns             *client.Passkeys                // begins sign-ins, and verifies codes
	passkeyVerifier     atomic.Pointer[client.Passkeys] // verifies passkeys, always with a receipt
	originWarningPeriod atomic.Int64                    // the ten minutes in which the log last said that the origin is missing
	translatedPages     sync.Map                        // by page and language
	// stepCallbacks say what follows the second factor, by step.For.
	stepCallbacks map[string]stepCallbacks
}

// New makes a portal from a Config without Problems. It asks nobody.
func New(c Config) (*Portal, error) {
	if c.Secret.IsZero() {
		return nil, errors.New("secret_file: is needed")
	}
	c.URL = strings.TrimSuffix(c.URL, "/")
	p := &Portal{
		Config: c, mux: http.NewServeMux(), isHTTPS: strings.HasPrefix(c.URL, "https:"), stepCallbacks: map[string]stepCallbacks{},
		signIns: &client.Passkeys{Client: c.Cluster, Tenant: c.ReceiptsFor, LogPolicy: c.LogPolicy},
	}
	p.guard = newGuard(c, p.isHTTPS)
	p.mux.Handle("GET "+stylePath, style)
	p.mux.Handle("GET /icon.svg", web.Icon())
	p.mux.HandleFunc("GET /logo", p.serveLogo)
	p.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p.showMessage(w, r, http.StatusNotFound, notePage("note.not-found"))
	})
	p.addDeviceAppRoutes()
	p.addRecoveryCalls()
	p.addPasswordResetRoutes()
	p.addStepRoutes()
	p.addEnrolRoutes()
	p.addInvitationRoutes()
	p.addBackupCodesRoutes()
	p.addVetoRoutes()
	p.addProtectionRoutes()
	p.addRecoveryRoutes()
	if err := p.addNoticeRoutes(); err != nil {
		return nil, err
	}
	p.addSessionRoutes()
	if p.OIDC != nil {
		p.addPromptRoutes()
		p.addDetourRoutes()
		p.addProviderRoutes()
	}
	return p, nil
}

func (p *Portal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, deviceapp.Path) { // the app limits its calls itself
		ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
		defer cancel()
		r = r.WithContext(ctx)
	}
	if p.isHTTPS {
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
	}
	if own := p.findOwnAddress(r); own != "" {
		web.Harden(http.RedirectHandler(own, http.StatusFound)).ServeHTTP(w, r)
		return
	}
	web.Harden(p.mux).ServeHTTP(w, r)
}

// handleForm adds the route of a form on one of our pages. Handlers read only r.PostForm: r.PostFormValue would take uploads of
// any size.
func (p *Portal) handleForm(path string, next http.HandlerFunc) {
	p.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		err := p.guard.ReadForm(w, r)
		if errors.Is(err, guard.ErrFormTooLarge) {
			p.showMessage(w, r, http.StatusRequestEntityTooLarge, notePage("note.form-too-large"))
			return
		}
		if err != nil {
			p.showMessage(w, r, http.StatusForbidden, notePage("note.form-refused"))
			return
		}
		next(w, r)
	})
}

func (p *Portal) serveLogo(w http.ResponseWriter, r *http.Request) {
	if p.Logo == nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", detectImageType(p.Logo))
	w.Header().Set("Cache-Control", "public, max-age=3600")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; sandbox") // SVG can have scripts
	_, _ = w.Write(p.Logo)
}
