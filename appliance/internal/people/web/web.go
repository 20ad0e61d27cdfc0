// Package web has what the portal and the help desk share: a style sheet, parts of templates, a strict content security
// policy, protection against CSRF, and plain words for the API's refusals.
package web

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"regexp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

var (
	//go:embed base.css
	baseStyle string
	//go:embed icon.svg
	icon []byte
	//go:embed parts.html
	parts string
	//go:embed passkey.js
	passkeyScript string
	//go:embed show-password.js
	showPasswordScript string
	//go:embed copy.js
	copyScript string
)

// Style serves the base style sheet, followed by a site's own rules. The path changes with the content.
func Style(own []byte) (path string, h http.Handler) {
	sheet := append([]byte(baseStyle), own...)
	return fmt.Sprintf("/style-%.8x.css", sha256.Sum256(sheet)), staticHandler("text/css; charset=utf-8", "max-age=31536000, immutable", sheet)
}

// Icon serves a lock, as SVG.
func Icon() http.Handler { return staticHandler("image/svg+xml", "max-age=86400", icon) }

func staticHandler(media, cache string, body []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", media)
		w.Header().Set("Cache-Control", "public, "+cache)
		_, _ = w.Write(body)
	}
}

// Parts is a new set with the templates "lock" and "hidden". The latter goes into each form, and needs .CSRF.
// The function "drawing" shows the API's QR code, and "seed" shows the seed of an otpauth URI. The template "passkey" needs
// .Nonce, and goes into a form with the attribute data-passkey="{{json OPTIONS}}". That form then sends the field "passkey".
// The template "show-password" needs .Nonce too, and goes below a form with password fields.
// So does "copy", which goes below elements with the attribute data-copy. A site translates or adapts the parts by defining
// the blocks in parts.html.
func Parts() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"key":     rand.Text,
		"seed":    formatSeed,
		"drawing": func(svg wire.Secret) template.HTML { return template.HTML(svg.Reveal()) },
		"json": func(value any) (string, error) {
			text, err := wire.Marshal(value)
			return string(text), err
		},
		"copyScript":         func() template.JS { return template.JS(copyScript) },
		"passkeyScript":      func() template.JS { return template.JS(passkeyScript) },
		"showPasswordScript": func() template.JS { return template.JS(showPasswordScript) },
	}).Parse(parts))
}

var fourLetters = regexp.MustCompile(".{4}")

// formatSeed returns the seed of an otpauth URI, in groups of four letters.
func formatSeed(uri wire.Secret) string {
	u, err := url.Parse(uri.Reveal())
	if err != nil {
		return "" // not the error: it quotes
	}
	return fourLetters.ReplaceAllString(u.Query().Get("secret"), "$0 ")
}

// Page is an HTML page that is never cached, and loads only the styles and images of its own site.
type Page struct {
	Template *template.Template // has the template "layout"
	Data     any
	Nonce    string // random; only scripts with this nonce run
	Policy   string // more directives of the content security policy, among them form-action and frame-ancestors
}

// Write sends the page. If the template fails, it sends status 500, and returns the error for the log.
func (p Page) Write(w http.ResponseWriter, status int) error {
	var b bytes.Buffer
	if err := p.Template.ExecuteTemplate(&b, "layout", p.Data); err != nil {
		http.Error(w, "This page can't be drawn.", http.StatusInternalServerError)
		return err
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Security-Policy",
		"default-src 'none'; style-src 'self'; script-src 'nonce-"+p.Nonce+"'; img-src 'self'; "+p.Policy+"; base-uri 'none'")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes())
	return nil
}

// Harden sets the security headers that all answers have.
func Harden(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Permissions-Policy", "geolocation=(), camera=(), microphone=()")
		next.ServeHTTP(w, r)
	})
}

// CSRF is a secret key that ties forms to the browser that got them. A browser is known by a random cookie.
type CSRF [32]byte

// Token goes into the field "csrf" of each form.
func (k *CSRF) Token(browser string) string {
	mac := hmac.New(sha256.New, k[:])
	mac.Write([]byte("csrf\x00" + browser))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// MaxForm is the size of the largest form in bytes. A new passkey can have 32 KiB, and a form can carry it sealed.
const MaxForm = 128 << 10

// ReadForm parses a URL-encoded form of at most MaxForm bytes, and reports whether it has this browser's token.
func (k *CSRF) ReadForm(w http.ResponseWriter, r *http.Request, browser string) bool {
	r.Body = http.MaxBytesReader(w, r.Body, MaxForm)
	return r.ParseForm() == nil && browser != "" && hmac.Equal([]byte(r.PostForm.Get("csrf")), []byte(k.Token(browser)))
}

// Once gives a call an Idempotency-Key that follows from the request's form, so that a form that is sent twice acts once. The form
// must have been read. The sender chooses the form's key, so the route and the link are a part of the result: otherwise a key that is
// used twice would show which names have an account.
func Once(r *http.Request) context.Context {
	key := r.PostForm.Get("key")
	if key == "" || len(key) > 64 {
		return r.Context()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "strongroom/form-key/v1 %q %q %q", r.URL.Path, r.PostForm.Get("link"), key))
	return client.WithIdempotencyKey(r.Context(), base64.RawURLEncoding.EncodeToString(sum[:]))
}
