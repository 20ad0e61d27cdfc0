package deviceapp

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"fmt"
	"html"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/cluster/text"
)

//go:embed static
var static embed.FS

// contentPolicy lets the app load and call only its own site.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; manifest-src 'self'; " +
	"worker-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// mediaTypes maps file extensions to content types.
// Unlike package mime, it doesn't depend on the machine's configuration.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".json": "application/json", ".webmanifest": "application/manifest+json", ".svg": "image/svg+xml", ".png": "image/png",
}

const (
	startPage    = "index.html"
	worker       = "worker.js"
	textsFile    = "texts.json"
	manifestFile = "app.webmanifest"
	// releasePlaceholder in the worker is replaced with a hash of all other files. So browsers see each new file or setting.
	releasePlaceholder = "{release}"
)

var bordersLine = text.NewPattern(`(?m)^<path id="borders".*\n`)

// buildFiles returns all that the app loads in the default language, by name.
func (c Config) buildFiles() map[string][]byte {
	files := map[string][]byte{"settings.json": c.encodeSettings(), manifestFile: c.encodeManifest(Path)}
	_ = fs.WalkDir(static, "static", func(name string, _ fs.DirEntry, _ error) error { // embedded files can be read
		if content, isFolder := static.ReadFile(name); isFolder == nil {
			files[strings.TrimPrefix(name, "static/")] = content
		}
		return nil
	})
	files["app.css"] = append(files["app.css"], c.Brand.Style()...)
	if c.HideBorders {
		files["map.svg"] = bordersLine.ReplaceAll(files["map.svg"], nil)
	}
	release := sha256.New()
	for _, l := range c.Texts.Languages() {
		fmt.Fprintf(release, "%x\n", sha256.Sum256(c.translateFiles(l)[textsFile]))
	}
	maps.Copy(files, c.translateFiles(c.Texts.Choose()))
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		fmt.Fprintf(release, "%s %x\n", name, sha256.Sum256(files[name]))
	}
	files[worker] = bytes.Replace(files[worker], []byte(releasePlaceholder), fmt.Appendf(nil, "%.8x", release.Sum(nil)), 1)
	files["files.json"] = encodeJSON(slices.DeleteFunc(names, func(name string) bool { return name == worker || name == startPage }))
	return files
}

// translateFiles returns those files that have texts, by name.
func (c Config) translateFiles(l texts.Language) map[string][]byte {
	l = l.ForCompany(c.Company, strings.TrimSuffix(c.Help, ".")) // it ends sentences
	group := l.Group("app.")
	group["language"] = l.Tag
	page, _ := static.ReadFile("static/" + startPage) // embedded files can be read
	fill := strings.NewReplacer("{language}", l.Tag, "{direction}", l.Direction(),
		"{title}", html.EscapeString(l.Text("app.title")), "{noscript}", html.EscapeString(l.Text("app.noscript")))
	return map[string][]byte{textsFile: encodeJSON(group), startPage: []byte(fill.Replace(string(page)))}
}

// encodeSettings returns what static/settings.js reads.
func (c Config) encodeSettings() []byte {
	settings := map[string]any{"company": c.Company, "help": c.Help, "require_lock": c.RequireLock, "can_sign_in": c.CanSignIn}
	settings["can_reset_password"] = c.CanResetPassword
	settings["can_change_password"] = c.CanChangePassword
	settings["has_gateways"] = c.HasGateways
	settings["has_logo"] = c.Brand.HasLogo()
	if c.Push != nil {
		settings["push_key"] = c.Push.PublicKey()
	}
	return encodeJSON(settings)
}

// encodeManifest returns the web app manifest. Its id never changes, so an installed app stays the same app.
func (c Config) encodeManifest(scope string) []byte {
	return encodeJSON(map[string]any{
		"id": Path, "start_url": Path, "scope": scope, "name": c.Company, "display": "standalone",
		"background_color": "#f2f2f7", "theme_color": "#f2f2f7",
		"icons": []map[string]string{
			{"src": "icon-192.png", "sizes": "192x192", "type": "image/png"},
			{"src": "icon-512.png", "sizes": "512x512", "type": "image/png"},
			{"src": "icon-512.png", "sizes": "512x512", "type": "image/png", "purpose": "maskable"},
		},
	})
}

func encodeJSON(value any) []byte {
	text, _ := json.Marshal(value) // only texts and flags
	return text
}

func (app *App) addFileRoutes() {
	for name, content := range app.buildFiles() {
		route := name
		if name == startPage {
			route = "{$}"
		}
		handler := newFileHandler(mediaTypes[path.Ext(name)], content)
		if name == startPage || name == textsFile {
			handler = app.newTranslatedFileHandler(name)
		}
		if name == manifestFile {
			handler = app.newManifestHandler()
		}
		app.mux.Handle("GET "+Path+route, handler)
	}
}

// newManifestHandler serves the manifest with the scope that suits the browser.
//
// Android opens each link within the scope in the installed app, so that must not include single sign-on. An app on
// Apple's systems shares no storage with Safari, so there the password pages have to stay inside it.
func (app *App) newManifestHandler() http.HandlerFunc {
	media := mediaTypes[path.Ext(manifestFile)]
	onlyApp, wholePortal := newFileHandler(media, app.encodeManifest(Path)), newFileHandler(media, app.encodeManifest("/"))
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "User-Agent")
		if isAppleWebKit(r.UserAgent()) {
			wholePortal(w, r)
			return
		}
		onlyApp(w, r)
	}
}

// isAppleWebKit reports whether a browser is Safari, or any browser on iOS. An iPad claims to be a Mac.
func isAppleWebKit(userAgent string) bool {
	return strings.Contains(userAgent, "Mac OS X") && !strings.Contains(userAgent, "Chrome/")
}

// newTranslatedFileHandler serves a file in the browser's language.
func (app *App) newTranslatedFileHandler(name string) http.HandlerFunc {
	handlers := map[string]http.HandlerFunc{}
	for _, l := range app.Texts.Languages() {
		handlers[l.Tag] = newFileHandler(mediaTypes[path.Ext(name)], app.translateFiles(l)[name])
	}
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Accept-Language")
		handlers[app.Texts.Choose(r.Header.Get("Accept-Language")).Tag](w, r)
	}
}

// newFileHandler serves one static file, which browsers revalidate on each use.
// The service worker caches the app for offline use.
func newFileHandler(media string, content []byte) http.HandlerFunc {
	tag := fmt.Sprintf(`W/"%.8x"`, sha256.Sum256(content))
	compressed := sync.OnceValue(func() []byte { return compress(content) })
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Type", media)
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", tag)
		h.Add("Vary", "Accept-Encoding")
		body := content
		if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			h.Set("Content-Encoding", "gzip")
			body = compressed()
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}

func compress(content []byte) []byte {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, _ = writer.Write(content) // a buffer takes everything
	_ = writer.Close()
	return compressed.Bytes()
}
