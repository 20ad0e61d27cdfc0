package portal

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
)

func TestPagesReadNoUpload(t *testing.T) {
	p, err := New(Config{URL: "https://2fa.acme.example", Secret: wire.NewSecret("ours"), Directory: &directory.Directory{}})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/", "/veto"} {
		var body bytes.Buffer
		upload := multipart.NewWriter(&body)
		file, _ := upload.CreateFormFile("f", "large")
		_, _ = file.Write(make([]byte, 1<<20))
		_ = upload.Close()
		size := body.Len()
		r := httptest.NewRequest(http.MethodGet, p.site.URL+path, &body)
		r.Header.Set("Content-Type", upload.FormDataContentType())
		if p.ServeHTTP(httptest.NewRecorder(), r); body.Len() != size {
			t.Errorf("GET %s reads %d bytes of an upload", path, size-body.Len())
		}
	}
}

func TestFormThatIsTooLargeIsToldToShorten(t *testing.T) {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/veto", strings.NewReader("link="+strings.Repeat("x", 200<<10)))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if newPortal(t, "ours").ServeHTTP(w, r); w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "shorten what you entered") {
		t.Errorf("the answer is %d: %s", w.Code, w.Body)
	}
}

func TestEveryRefusalOfAnInvitationIsChargedUnlessItsTokenWasRight(t *testing.T) {
	p := newFlows(Config{URL: "https://2fa.acme.example", Secret: wire.NewSecret("ours"), Log: hclog.NewNullLogger()}).enrolment
	for name, want := range map[string]bool{"invitation": true, "keys-only": true, "idempotency-key-reused": true, "not-eligible": false} {
		refusal := &wire.Problem{Type: wire.ProblemPrefix + name, Status: http.StatusConflict}
		if got := p.showInvitationError(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/invitation", nil), letters.Link{}, refusal); got != want {
			t.Errorf("the problem %s is charged: %v", name, got)
		}
	}
}
