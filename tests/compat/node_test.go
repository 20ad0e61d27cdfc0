//go:build e2e

package compat

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// otherRoutes are those whose answers the OpenAPI document doesn't describe, each with its listener.
var otherRoutes = []string{
	"api GET /docs", "api GET /openapi.json", "api GET /metrics", "api GET /livez", "api GET /readyz", "api GET /v1/log",
	"api GET /v1/log/{tree}/checkpoint", "api GET /v1/log/{tree}/tile/0/000.p/{size}", "api GET /v1/log/{tree}/tile/entries/000.p/{size}",
	"api DELETE /v1/log", "api GET /openapi-front-end.json",
	"monitoring GET /metrics", "monitoring GET /livez", "monitoring GET /readyz",
	"public GET /log", "public OPTIONS /log", "public GET /log/{tree}/checkpoint", "public OPTIONS /log/{tree}/checkpoint",
	"public GET /log/{tree}/tile/0/000.p/{size}", "public GET /log/{tree}/tile/entries/000.p/{size}",
}

type answer struct {
	status int
	header http.Header
	body   string
}

// ask sends "LISTENER METHOD PATH" to the node, as an auditor.
func (p *product) ask(t *testing.T, route string) answer {
	t.Helper()
	node, words := p.rack.Chassis[0], strings.Fields(route)
	credentials, err := p.rack.IssueClient(rig.Deadline(t, rig.Patience), firmwaresim.Auditor, "", "test")
	rig.Check(t, err)
	tls, err := credentials.TLS()
	rig.Check(t, err)
	base := map[string]string{
		"api": "https://" + node.APIAddr(), "monitoring": "http://" + node.MetricsAddr(), "public": strings.TrimSuffix(node.LogURL(), "/log"),
	}
	q, err := http.NewRequestWithContext(rig.Deadline(t, rig.Patience), words[1], base[words[0]]+words[2], nil)
	rig.Check(t, err)
	a, err := (&http.Transport{TLSClientConfig: tls, DisableKeepAlives: true}).RoundTrip(q)
	rig.Check(t, err)
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	rig.Check(t, err)
	return answer{a.StatusCode, a.Header, string(body)}
}

func observeRoutes(t *testing.T, p *product, _ facts) facts {
	head := p.rack.Signed(t, 0, p.rack.Head(t))
	fill := strings.NewReplacer("{tree}", p.rack.Newest(t).Name, "{size}", fmt.Sprint(head.Size))
	f := facts{}
	for _, route := range otherRoutes {
		a := p.ask(t, fill.Replace(route))
		f.add(route, fmt.Sprint("status ", a.status))
		if media, _, _ := strings.Cut(a.header.Get("Content-Type"), ";"); media != "" {
			f.add(route, "type "+media)
		}
		for _, name := range []string{"Connection", "Content-Length", "Content-Type", "Date"} { // net/http decides these
			a.header.Del(name)
		}
		for name := range a.header {
			f.add(route, "header "+name)
		}
	}
	return f
}

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (strongroom_\w+) (\w+)$`)
	metricLabels = regexp.MustCompile(`(?m)^(strongroom_\w+?)(?:_bucket|_sum|_count)?(\{.*\}) \S+$`)
	metricLabel  = regexp.MustCompile(`[{,](\w+)="([^"]*)"`)
)

func observeMetrics(t *testing.T, p *product, _ facts) facts {
	page, f := p.ask(t, "monitoring GET /metrics").body, facts{}
	for _, m := range metricType.FindAllStringSubmatch(page, -1) {
		f.add(m[1], "type "+m[2])
	}
	for _, m := range metricLabels.FindAllStringSubmatch(page, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			f.add(m[1], "label "+label[1])
			if label[1] == "check" { // alerts select by these values
				f.add(m[1], "check "+label[2])
			}
		}
	}
	addConnectorMetrics(t, p, f)
	return f
}
