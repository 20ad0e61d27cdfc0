// Package brand has the company's own look on the portal, in the app and at the help desk: a logo and one accent colour.
package brand

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
)

// Brand is a company's look. The zero value is the built-in one.
type Brand struct {
	Logo   []byte
	Accent string // such as #0b5fcc
}

const maxLogo = 256 << 10

// Problems lists everything that is wrong with the settings, by the keys of the configuration file.
func (b Brand) Problems() (problems []error) {
	if b.HasLogo() && (len(b.Logo) > maxLogo || detectImageType(b.Logo) == "") {
		problems = append(problems, fmt.Errorf("logo_file: must be SVG, PNG, JPEG or WebP of at most %d KiB", maxLogo>>10))
	}
	if _, ok := parseColour(b.Accent); b.Accent != "" && !ok {
		problems = append(problems,
			fmt.Errorf(`accent_colour: must be # and six hexadecimal digits, such as "#0b5fcc", not %.40q`, b.Accent))
	}
	return problems
}

// HasLogo reports whether /logo serves one.
func (b Brand) HasLogo() bool { return b.Logo != nil }

// AddRoutes serves the logo at /logo, and Style at /brand.css.
func (b Brand) AddRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /logo", b.serveLogo)

	style := b.Style()
	mux.HandleFunc("GET /brand.css", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		w.Header().Set("Cache-Control", "public, max-age=3600")
		_, _ = w.Write(style)
	})
}

func (b Brand) serveLogo(w http.ResponseWriter, r *http.Request) {
	if !b.HasLogo() {
		http.NotFound(w, r)
		return
	}

	w.Header().Set("Content-Type", detectImageType(b.Logo))
	w.Header().Set("Cache-Control", "public, max-age=3600")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; sandbox") // SVG can have scripts
	_, _ = w.Write(b.Logo)
}

func detectImageType(image []byte) string {
	if media := http.DetectContentType(image); strings.HasPrefix(media, "image/") {
		return media
	}
	if bytes.Contains(image, []byte("<svg")) {
		return "image/svg+xml"
	}
	return ""
}
