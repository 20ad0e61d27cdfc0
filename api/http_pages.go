package api

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"net/http"
)

// These are generated from the rows: see doc.go.
var (
	//go:embed openapi.json
	openAPIFile []byte
	//go:embed openapi-front-end.json
	frontEndFile []byte
	//go:embed docs.html
	docsFile []byte
)

// Fields has the documentation of every field of package wire, for the flags of the command line. It is a JSON object; a
// name is a type and a field, such as "Policy.browser_days".
//
//go:embed fields.json
var Fields []byte

// pageOperations are for people and machines that look around. They have no name, so the documentation leaves them out.
var pageOperations = []operation{
	staticPageOperation("GET /openapi.json", "application/json", openAPIFile),
	staticPageOperation("GET /openapi-front-end.json", "application/json", frontEndFile),
	staticPageOperation("GET /docs", "text/html; charset=utf-8", docsFile),
	newRawOperation("GET /metrics", operator|auditor, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		a.Metrics().ServeHTTP(w, c.r)
		return nil
	}),
}

// staticPageOperation is a row that always has the same answer. A browser may run its one script, and load nothing.
func staticPageOperation(pattern, media string, body []byte) operation {
	policy := "default-src 'none'; style-src 'unsafe-inline'"
	if _, rest, found := bytes.Cut(body, []byte(`<script type="module">`)); found {
		script, _, _ := bytes.Cut(rest, []byte("</script>"))
		sum := sha256.Sum256(script)
		policy += "; script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	}
	return newRawOperation(pattern, anybody, "", "", "", "", func(a *API, w http.ResponseWriter, c *call, _ *none) error {
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("Content-Type", media)
		serveBytes(w, c.r, body)
		return nil
	})
}
