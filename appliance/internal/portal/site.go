package portal

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/people/web"
)

// site is what every flow embeds: pages, flash messages, languages, seals, tickets and the tenant's policy.
type site struct {
	URL     string
	Company string
	Brand   brand.Brand
	Texts   *texts.Catalog
	Cluster *client.Client
	Log     hclog.Logger

	keptPages           *keptPages
	mux                 *http.ServeMux
	guard               *guard.Guard
	isHTTPS             bool         // people reach it by HTTPS
	hasAccountPage      bool         // the first page signs people in
	offersPasswordReset bool         // pages that ask for a password link to its reset
	offersNewPassword   bool         // people can change a password that they know
	originWarningPeriod atomic.Int64 // the ten minutes in which the log last said that the origin is missing
	overloadLogMinute   atomic.Int64 // in which it last said that the cluster is overloaded
	idlePages           sync.Map     // a sync.Pool of templates for each page

	chooseLanguage func(preferenceLists ...string) texts.Language
	// findDetour is a callback with which each page leads back to the service whose request waits.
	findDetour func(http.ResponseWriter, *http.Request) (service, origin string, ok bool)
}

// callTimeout bounds the calls of one page. An election takes less.
const callTimeout = 15 * time.Second

func (p *site) addSiteRoutes() {
	p.mux.Handle("GET "+stylePath, style)
	p.mux.Handle("GET /icon.svg", web.Icon())
	p.mux.HandleFunc("GET "+keptPagePath, p.keptPages.showKeptPage)
	p.Brand.AddRoutes(p.mux)
	p.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p.showMessage(w, r, http.StatusNotFound, notePage("note.not-found"))
	})
}

// handleForm adds the route of a form on one of our pages. The form ends when its user signs out, or another one signs
// in. Handlers read only r.PostForm: r.PostFormValue would take uploads of any size.
func (p *site) handleForm(path string, next http.HandlerFunc) {
	p.addFormRoute(path, next, func(w http.ResponseWriter, r *http.Request) {
		p.showMessage(w, r, http.StatusGone, pageGonePage)
	})
}

// handleAnyonesForm is handleForm for a form that has nothing of a user, or only ends something. It keeps working in an
// old tab.
func (p *site) handleAnyonesForm(path string, next http.HandlerFunc) {
	p.addFormRoute(path, next, next)
}

func (p *site) addFormRoute(path string, ifCurrent, ifFormer http.HandlerFunc) {
	p.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		switch err := p.guard.ReadForm(w, r); {
		case err == nil:
			ifCurrent(w, r)
		case errors.Is(err, guard.ErrFormerForm):
			ifFormer(w, r)
		case errors.Is(err, guard.ErrFormTooLarge):
			p.showMessage(w, r, http.StatusRequestEntityTooLarge, notePage("note.form-too-large"))
		default:
			r.PostForm = nil // so the answer gets no address of its own, which would need cookies
			p.showMessage(w, r, http.StatusForbidden, notePage("note.form-refused"))
		}
	})
}

func (p *site) spendTicket(ctx context.Context, account string, t wire.Ticket) (ok bool, _ error) {
	answer, err := p.Cluster.Verify(ctx, account, wire.Verification{Ticket: &t})
	return err == nil && answer.Outcome == wire.Done, err
}

// isUnknownToCluster reports whether a call may have been refused because some nodes still run the previous release.
func isUnknownToCluster(err error) bool {
	name := wire.ProblemName(err)
	return name == "feature-level" || name == "invalid"
}

func writeJSON(w http.ResponseWriter, status int, value any) {
	body, _ := json.Marshal(value) // our own values
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body))) // Entra ID demands it
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Pragma", "no-cache") // RFC 6749, Section 5.1
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
