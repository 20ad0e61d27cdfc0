// Package console serves the console's pages to one person's browser, on loopback.
//
// The pages are the files in static, as they are. They ask /api for data, and this process asks the cluster with the person's
// key. Nothing here changes the cluster.
//
// Other users of the machine and other web sites can reach a loopback port too. So /api needs a token. The browser gets it
// for a ticket, which is in the link and works once: a link stays in the browser's history. The token is no cookie,
// because browsers send cookies to all ports of a host.
package console

import (
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"strongroom.internal/api/wire"
)

//go:embed static
var static embed.FS

// Source answers a question of the pages. An io.ReadCloser is sent as it is, and closed. Everything else is sent as JSON.
type Source func(*http.Request) (any, error)

// Config is what a console is made of. All of it is required.
type Config struct {
	Sources map[string]Source  // by their paths below /api/
	Explain func(error) string // for the person
	// Ticket gets the fragment for a link: the first one at once, and the next one whenever one was used.
	Ticket func(fragment string)
}

type console struct {
	Config
	token string

	mu     sync.Mutex
	ticket string
}

// New makes the handler.
func New(config Config) http.Handler {
	c := &console{Config: config, token: rand.Text()}
	c.issueTicket()
	files, _ := fs.Sub(static, "static") // the name is valid
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("POST /api/token", c.redeemTicket)
	for name, source := range c.Sources {
		mux.HandleFunc("GET /api/"+name, func(w http.ResponseWriter, r *http.Request) { c.serveSource(w, r, source) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "+
			"require-trusted-types-for 'script'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

func (c *console) issueTicket() {
	c.ticket = rand.Text()
	c.Ticket("#ticket=" + c.ticket)
}

// requireBearerSecret reports whether a request has the secret. If not, it refuses the request.
func requireBearerSecret(w http.ResponseWriter, r *http.Request, secret string) bool {
	shown := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	if subtle.ConstantTimeCompare([]byte(shown), []byte(secret)) == 1 {
		return true
	}
	http.Error(w, "Open the newest link that strongroom console has printed. Each link works once. If you haven't used this one "+
		"before, somebody else has: start the console again.", http.StatusForbidden)
	return false
}

func (c *console) redeemTicket(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if requireBearerSecret(w, r, c.ticket) {
		c.issueTicket()
		_, _ = io.WriteString(w, c.token)
	}
}

func (c *console) serveSource(w http.ResponseWriter, r *http.Request, source Source) {
	if !requireBearerSecret(w, r, c.token) {
		return
	}
	answer, err := source(r)
	if file, is := answer.(io.ReadCloser); is && err == nil {
		defer file.Close()
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = io.Copy(w, file)
		return
	}
	var body []byte
	if err == nil {
		body, err = wire.Marshal(answer)
	}
	if err != nil {
		http.Error(w, c.Explain(err), http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}
