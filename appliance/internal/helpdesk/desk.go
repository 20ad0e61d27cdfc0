package helpdesk

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/people/report"
	"strongroom.internal/appliance/internal/people/web"
)

// Config describes a help desk.
type Config struct {
	URL    string         // at which staff reach it
	Portal letters.Sender // the public portal, for links and mails
	Brand  brand.Brand
	Secret wire.Secret // the same for all desks, and unknown to the portal

	Directory    *directory.Directory // nil: StaffAccounts sign in, without a password
	StripDomains []string
	// StaffGroup is the group of Directory whose members get in, spelled by directory.NormalGroup.
	StaffGroup    string
	StaffAccounts []string

	Mail             *mail.Server // nil: nobody is mailed
	OfficerAddresses []string     // get each proposal, as the officers in Directory do
	// Listen is the address of this process. With the host's name, it tells a restarted desk from another one.
	Listen string

	Keys      Keys
	LogPolicy string // the path of the log's keys; empty: those that most nodes report
	Log       hclog.Logger
}

// callTimeout bounds the calls of one page. An election takes less.
const callTimeout = 15 * time.Second

// Desk serves the pages. A request's RemoteAddr must be that of the person.
type Desk struct {
	Config
	tenant  string
	mux     *http.ServeMux
	guard   *guard.Guard
	signIns *client.Passkeys
	outbox  *outbox
	reports *report.Reader
}

// New makes a desk for the tenant that Keys.Check has returned. It asks nobody.
func New(c Config, tenant string) *Desk {
	c.URL = strings.TrimSuffix(c.URL, "/")
	d := &Desk{
		Config: c, tenant: tenant, mux: http.NewServeMux(),
		outbox: newOutbox(c.Listen), reports: newReportReader(c.Keys.Helpdesk),
		signIns: &client.Passkeys{Client: c.Keys.Verifier, Tenant: tenant, LogPolicy: c.LogPolicy},
	}
	d.guard = guard.New(guard.Config{Site: "helpdesk", CookiePrefix: "strongroom-desk-", Secret: c.Secret, IsHTTPS: d.isHTTPS()})

	d.mux.Handle("GET "+stylePath, style)
	d.mux.Handle("GET /icon.svg", web.Icon())
	d.Brand.AddRoutes(d.mux)
	d.mux.HandleFunc("POST /sign-in", d.requireForm(d.handleNameForm))
	d.mux.HandleFunc("POST /sign-in/passkey", d.requireForm(d.handlePasskeyForm))
	d.mux.HandleFunc("POST /sign-out", d.requireForm(d.signOut))

	d.addStaffPage("/", d.showNoSuchPage)
	d.addStaffPage("/{$}", d.showHome)
	d.addStaffPage("/search", d.showSearch)
	d.addStaffPage("/person", d.showPerson)
	d.addStaffPage("/access", d.showAccess)
	d.addStaffPage("/acts/{act}", d.showActForm)
	d.addStaffForm("/end-session", d.handleEndSessionForm)
	d.addStaffForm("/acts/{act}", d.handleActForm)
	d.addStaffPage("/proposals/{id}", d.showProposal)
	d.addStaffForm("/proposals/{id}/vote", d.handleVote)
	d.addStaffForm("/proposals/{id}/show", d.showHandoverOnce)
	d.addStaffForm("/proposals/{id}/mail", d.mailHandoverAgain)
	d.addStaffPage("/report", d.showReport)
	d.addStaffPage("/report.csv", d.downloadReport)
	return d
}

func (d *Desk) isHTTPS() bool { return strings.HasPrefix(d.URL, "https:") }

func (d *Desk) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	ctx = client.WithRules(ctx, wire.RulesExempt) // no access rule holds here

	if d.isHTTPS() {
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
	}
	web.Harden(d.mux).ServeHTTP(w, r.WithContext(ctx))
}

// visit is one request, with its answer.
type visit struct {
	w     http.ResponseWriter
	r     *http.Request
	staff *session // nil: nobody is signed in
}

func (v visit) context() context.Context { return v.r.Context() }

func (v visit) redirect(path string) { http.Redirect(v.w, v.r, path, http.StatusSeeOther) }

// handler answers a visit, or returns an error and leaves the answer to showError.
type handler func(visit) error

func (d *Desk) serveVisit(v visit, next handler) {
	if err := next(v); err != nil {
		d.showError(v, err)
	}
}

// addStaffPage adds a page that only staff see.
func (d *Desk) addStaffPage(path string, next handler) {
	d.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { d.serveVisit(visit{w: w, r: r}, d.requireStaff(next)) })
}

// addStaffForm adds the route of a form that only staff can send.
func (d *Desk) addStaffForm(path string, next handler) {
	d.mux.HandleFunc("POST "+path, d.requireForm(d.requireStaff(next)))
}

// requireForm accepts only forms of our own pages. Handlers read them from r.PostForm.
func (d *Desk) requireForm(next handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		d.serveVisit(visit{w: w, r: r}, func(v visit) error {
			switch err := d.guard.ReadForm(w, r); {
			case errors.Is(err, guard.ErrFormTooLarge):
				return refusal{http.StatusRequestEntityTooLarge, "That is more than 128 KiB. Go back, and shorten what you entered."}
			case err != nil:
				return refusal{http.StatusForbidden, "Allow cookies for this site. Then go back, load the page again, and send the form once more."}
			}
			return next(v)
		})
	}
}

func (d *Desk) showNoSuchPage(visit) error {
	return refusal{http.StatusNotFound, "There is no such page."}
}
