package portal

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/internal/portal/oidc"
)

func TestStepThatWasLeftOpenForHoursStillLeadsToItsApplication(t *testing.T) {
	for name, c := range map[string]struct {
		asksPassword bool
		age          time.Duration
		want         string
	}{
		"single sign-on":            {true, 3 * time.Hour, `action="/oidc/password"`},
		"another client":            {false, 3 * time.Hour, `action="/step/back"`},
		"a request that is too old": {true, 24*time.Hour + time.Minute, `action="/step/back"`},
		"a form that is too old":    {true, 48 * time.Hour, `id="done" href="/"`},
	} {
		p := newFlowsWithRoutes(t).secondFactor
		request := oidc.Request{Client: "wiki", RedirectURI: "https://wiki.example/callback", AskPassword: c.asksPassword}
		request.Issued = time.Now().Add(-c.age)

		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/step/code", nil)
		flow := p.seal(p.bindToBrowser(w, r, "step"), request.Issued.Add(wayBackLife), step{stepRequest: newPromptStep(request)})
		r.PostForm = url.Values{"flow": {flow}}
		p.answerUnsealedStep(w, r)

		if page, _, _ := strings.Cut(w.Body.String(), "</main>"); !strings.Contains(page, c.want) {
			t.Errorf("%s: the page lacks %s:\n%s", name, c.want, page)
		}
	}
}
