package portal

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// stepPage is the state of the page that asks for a second factor.
type stepPage struct {
	step
	Trust, Coding bool   // as they were in the form
	Way           string `json:",omitzero"` // the way that the user has tried; empty: none

	// drawStep sets these.
	Ways         []string `json:"-"`
	Awaited      string   `json:"-"`
	Title, Lead  string   `json:"-"` // as in pageTerms
	HidesLostWay bool     `json:"-"`
}

// redrawTimeout bounds the check whether a page's work is done. Without an answer the page is drawn, and its form says what is wrong.
const redrawTimeout = 5 * time.Second

var stepFinishedPage = notePage("note.step-finished")

func (p *secondFactor) showStep(w http.ResponseWriter, r *http.Request, s step, said flash, status int) {
	page := stepPage{
		step: s, Trust: r.PostForm.Get("trust") != "",
		Coding: r.URL.Path == "/step/code" || r.URL.Path == "/step/send",
		Way:    findWayOfForm(r),
	}
	p.drawStep(w, r, page, view{Said: said, Status: status})
}

// drawStep renders the page that asks for a second factor. It uses only Status and Said of v.
func (p *secondFactor) drawStep(w http.ResponseWriter, r *http.Request, page stepPage, v view) {
	s := page.step
	page.Ways = page.listWays()
	if !slices.Contains(page.Ways, page.Way) {
		page.Way = page.chooseFirstWay()
	}

	t := p.purposes.findTerms(s.stepRequest).page
	page.Title, page.Lead, page.HidesLostWay = t.title, t.lead, t.hidesLostWay
	page.Awaited = p.sealAwaitedSignIn(w, r, s)

	p.renderPage(w, r, view{
		Page: "step", Title: page.FindHeading(page.Way), Status: v.Status, Said: v.Said, Data: page, State: page,
		Back: s.Back, OffersVeto: !s.Change, OffersAccount: t.offersDetour, EndsRecovery: s.EndsRecovery,
		Flow: p.seal(p.bindToBrowser(w, r, "step"), s.Until.Add(wayBackLife), s),
	})
}

func (p *secondFactor) redrawStep(w http.ResponseWriter, r *http.Request, page stepPage, v view) {
	ctx, cancel := context.WithTimeout(r.Context(), redrawTimeout)
	defer cancel()
	switch state := p.readSignInState(r.WithContext(ctx), awaitedSignIn{page.Account, page.SignIn}); {
	case isAwaitingProof(state), state == signInForgotten && time.Now().Before(page.Until): // see reopenStep
		p.drawStep(w, r, page, v)
	case state != wire.SignInFinished:
		p.showEndedStep(w, r, page.step)
	case v.Status >= http.StatusInternalServerError: // the portal may have refused a proof that the cluster has accepted
		p.drawStep(w, r, page, v)
	default:
		p.leaveFinishedStep(w, r, page.step)
	}
}

// leaveFinishedStep answers a user who returns to a completed step.
// It sends nothing to the application, which already has its answer.
func (p *secondFactor) leaveFinishedStep(w http.ResponseWriter, r *http.Request, s step) {
	if p.purposes.findTerms(s.stepRequest).page.endsAtApplication && strings.HasPrefix(s.Back, "https://") {
		p.renderPage(w, r, view{Page: "step-finished", Title: stepFinishedPage.Title, Back: s.Back, Data: s.Service})
		return
	}
	p.keptPages.leaveFinishedPage(w, r, stepFinishedPage)
}
