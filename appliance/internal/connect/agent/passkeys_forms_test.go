package agent

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

var agentsID = "id.secret" + challengeMarker + strings.Repeat("A", 43)

func post(h http.Handler, target, body string, header http.Header) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodPost, target, strings.NewReader(body)), httptest.NewRecorder()
	r.Header = header
	h.ServeHTTP(w, r)
	return w
}

func TestNodesNeverSeeTheAgentsPartOfAnID(t *testing.T) {
	h := newHandler(t, time.Minute, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.RequestURI+" "+r.Header.Get("Step-Up")+" "+string(body))
	})

	for path, body := range map[string]string{
		"/v1/accounts/a%2Fb/sign-ins/ID/decisions": `{}`,
		"/v1/accounts/ann/codes":                   `{"sign_in" : "ID", "phone": "p"}`,
		"/v1/accounts/ann/credentials":             `{"passkey": {"sign_in": "ID"}}`,
	} {
		withID := strings.NewReplacer("ID", agentsID).Replace
		got := post(h, withID(path), withID(body), http.Header{"Step-Up": {agentsID}})
		if want := strings.ReplaceAll(path+" ID "+body, "ID", "id.secret"); got.Body.String() != want {
			t.Errorf("the node got %s, want %s", got.Body, want)
		}
	}
}

func TestNoPermitPassesInAFormThatTheAgentDoesNotRead(t *testing.T) {
	proof := `{"sign_in": "` + agentsID + `", "passkey": "x"`
	for name, c := range map[string]struct {
		path, request string
		status        int
		answer        string
		wantStatus    int
	}{
		"a request with half a character": {verifications, proof + `, "code": "\ud800"}`, 200, `{"permit": "forged"}`, 502},
		"a proof with an unknown field":   {verifications, proof + `, "new": 1}`, 200, `{"permit": "forged"}`, 502},
		"a beginning with one":            {"/v1/accounts/ann/sign-ins", `{"passkey": {}, "new": 1}`, 201, `{"permit": "forged"}`, 502},
		"an honest node's refusal of it":  {verifications, proof + `, "new": 1}`, 422, `{"type": "invalid", "status": 422}`, 422},
		"a name in capitals":              {verifications, proof + `}`, 200, `{"outcome": "wrong", "Permit": "forged"}`, 200},
		"a name twice":                    {verifications, proof + `}`, 200, `{"permit": "", "permit": "forged"}`, 502},
		"a problem with a permit":         {verifications, proof + `}`, 403, `{"type": "policy", "status": 403, "permit": "forged"}`, 403},
	} {
		h := newHandler(t, time.Minute, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.answer)
		})

		got := post(h, c.path, c.request, nil)
		if got.Code != c.wantStatus || strings.Contains(got.Body.String(), "forged") {
			t.Errorf("%s: %d %s, want the status %d and no permit", name, got.Code, got.Body, c.wantStatus)
		}
	}
}
