package lemonldap

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
)

func TestHandlerNamesTheLimitOfARequest(t *testing.T) {
	var log strings.Builder
	h := &Handler{Secret: wire.NewSecret("secret"), Log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	request := httptest.NewRequest(http.MethodPost, "/begin", strings.NewReader(strings.Repeat(" ", maxRequest+1)))
	request.SetBasicAuth("", "secret")

	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, request)

	const want = "larger than 4096 bytes"
	if answer.Code != http.StatusBadRequest || !strings.Contains(answer.Body.String(), want) {
		t.Errorf("got %d %s", answer.Code, answer.Body)
	}
	if !strings.Contains(log.String(), want) {
		t.Errorf("the log has %q", log.String())
	}
}
