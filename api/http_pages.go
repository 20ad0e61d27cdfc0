package api

import (
	_ "embed"
	"net/http"
)

// Both are generated from the rows: see api.go.
var (
	//go:embed openapi.json
	openAPIFile []byte
	//go:embed docs.html
	docsFile []byte
)

// Fields has the documentation of every field of package wire, for the flags of the command line. It is a JSON object; a
// name is a type and a field, such as "Policy.browser_days".
//
//go:embed fields.json
var Fields []byte

// pages are for people and machines that look around. They have no name, so the documentation leaves them out.
var pages = []operation{
	page("GET /openapi.json", "application/json", openAPIFile),
	page("GET /docs", "text/html; charset=utf-8", docsFile),
	raw("GET /metrics", operator|auditor, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		a.Metrics().ServeHTTP(w, c.r)
		return nil
	}),
}

// page is a row that always has the same answer.
func page(pattern, media string, body []byte) operation {
	return raw(pattern, anybody, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
		w.Header().Set("Content-Type", media)
		serveBytes(w, c.r, body)
		return nil
	})
}
