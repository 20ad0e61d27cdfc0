package server

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node/nodetest"
)

func TestOnlyHealthAndStatusAreAnsweredBelowTheFloor(t *testing.T) {
	t.Parallel()
	n, _ := nodetest.NewBelowFloor(t, withBodies)
	r := (&rig{Node: n}).over(t)
	answered := []string{"GET /livez", "GET /readyz", "GET /v1/cluster", "GET /v1/diagnostics", "GET /metrics"}
	pathValue := regexp.MustCompile(`\{.*?\}`)

	for _, o := range allOperations() {
		request := httptest.NewRequestWithContext(t.Context(), o.method(), pathValue.ReplaceAllString(o.path(), "x"), nil)
		answer := httptest.NewRecorder()
		r.api.ServeHTTP(answer, request)

		isRefused := answer.Code == http.StatusServiceUnavailable && strings.Contains(answer.Body.String(), "unavailable")
		if !isRefused && !slices.Contains(answered, o.pattern) {
			t.Errorf("%s: %d %s", o.pattern, answer.Code, answer.Body)
		}
	}
}

func TestReadinessNamesTheFloorUntilTheLevelRises(t *testing.T) {
	t.Parallel()
	n, raiseLevel := nodetest.NewBelowFloor(t, withBodies)
	r := (&rig{Node: n}).over(t)
	operator := r.raw(t, "operator/olga")

	ready := send(t, operator, "GET https://"+r.addr+"/readyz", "")
	if !strings.Contains(ready.body, `"level"`) || !strings.Contains(ready.body, machine.FloorRelease) {
		t.Errorf("readyz: %+v", ready)
	}
	if status := send(t, operator, "GET https://"+r.addr+"/v1/cluster", ""); status.status != http.StatusOK {
		t.Errorf("the status: %+v", status)
	}

	raiseLevel()
	cluster := r.client(t, "operator/olga")
	nodetest.Eventually(t, func() error { return cluster.Readyz(t.Context()) })
}
