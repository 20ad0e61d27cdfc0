package server

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"net/http"
)

// Specifications are the OpenAPI files that a node serves. They are in the folder api, which go:embed can't reach from here.
type Specifications struct{ Full, FrontEnd []byte }

// docsFile is the HTML page that documents the API. It is generated from the definitions of the operations: see doc.go.
//
//go:embed docs.html
var docsFile []byte

// Fields has the documentation of every field of package wire, for the flags of the command line. It is a JSON object; a
// name is a type and a field, such as "Policy.browser_days".
//
//go:embed fields.json
var Fields []byte

// pageOperations are the routes of the OpenAPI files, the documentation and the metrics. They have no name, so the
// documentation leaves them out.
var pageOperations = []operation{
	staticPageOperation("GET /openapi.json", "application/json", pagePolicy,
		func(a *API) []byte { return a.specifications.Full }),
	staticPageOperation("GET /openapi-front-end.json", "application/json", pagePolicy,
		func(a *API) []byte { return a.specifications.FrontEnd }),
	staticPageOperation("GET /docs", "text/html; charset=utf-8", allowOwnScript(docsFile),
		func(*API) []byte { return docsFile }),
	newRawOperation("GET /metrics", operator|auditor, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		a.Metrics().ServeHTTP(w, c.r)
		return nil
	}).withoutFloor(),
}

// staticPageOperation returns an operation that serves fixed content to anybody.
func staticPageOperation(pattern, media, policy string, body func(*API) []byte) operation {
	return newRawOperation(pattern, anybody, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("Content-Type", media)
		serveBytes(w, c.r, body(a))
		return nil
	})
}

// pagePolicy is the Content-Security-Policy of a static page: a browser may load nothing.
const pagePolicy = "default-src 'none'; style-src 'unsafe-inline'"

// allowOwnScript returns a Content-Security-Policy that also allows the page's one inline script, by its hash.
func allowOwnScript(page []byte) string {
	_, rest, _ := bytes.Cut(page, []byte(`<script type="module">`))
	script, _, _ := bytes.Cut(rest, []byte("</script>"))
	sum := sha256.Sum256(script)
	return pagePolicy + "; script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
