package guard

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/people/web"
)

// pageKeyCookie begins the name of a cookie with a random key, which lasts until the browser is closed. The rest of the name is random too.
// Otherwise, tabs that open at once would overwrite each other's keys.
const pageKeyCookie = "pages-"

// maxTabsAtOnce bounds the keys and the ids that are tried for one request.
const maxTabsAtOnce = 12

// sealedPage is the plaintext of SealPage.
type sealedPage struct {
	Until int64 // in seconds since 1970
	Value any
}

// compressors are reused, because each has about a megabyte of tables.
var compressors = sync.Pool{New: func() any {
	compressor, _ := flate.NewWriter(nil, flate.DefaultCompression) // the level is valid
	return compressor
}}

// SealPage is Seal for a text that goes into a URL. It is compressed, and opens only with a key in this browser's cookies. So a proxy's
// log gives nothing away, not even together with the site's secret.
func (g *Guard) SealPage(w http.ResponseWriter, r *http.Request, until time.Time, value any) string {
	if len(g.listPageKeys(r)) == 0 {
		ReplaceCookie(r, g.SetCookie(w, pageKeyCookie+rand.Text()[:8], rand.Text(), 0))
	}
	var compressed bytes.Buffer
	compressor := compressors.Get().(*flate.Writer)
	defer compressors.Put(compressor)
	compressor.Reset(&compressed)
	if err := json.NewEncoder(compressor).Encode(sealedPage{until.Unix(), value}); err != nil {
		panic(err) // only our own structs are sealed
	}
	_ = compressor.Close() // a buffer takes everything
	return g.encrypt(pagePurpose(g.listPageKeys(r)[0], g.EnsureBrowserID(w, r)), compressed.Bytes())
}

// UnsealPage is Unseal for a text of SealPage. The rest of the request sees the id that the browser had then, which can be a spare by now.
func (g *Guard) UnsealPage(r *http.Request, text string, value any) bool {
	compressed, browser := g.decryptPage(r, text)
	page, plain := sealedPage{Value: value}, io.LimitReader(flate.NewReader(bytes.NewReader(compressed)), web.MaxForm)
	if browser == "" || json.NewDecoder(plain).Decode(&page) != nil || time.Now().Unix() >= page.Until {
		return false
	}
	ReplaceCookie(r, &http.Cookie{Name: g.CookieName(BrowserCookie), Value: browser})
	return true
}

// decryptPage tries the browser's keys and ids. It returns no id if none fits.
func (g *Guard) decryptPage(r *http.Request, text string) (compressed []byte, browser string) {
	ids := append(r.CookiesNamed(g.CookieName(BrowserCookie)), g.listCookies(r, spareBrowserCookie)...)
	for _, key := range g.listPageKeys(r) {
		for _, id := range ids[:min(len(ids), maxTabsAtOnce)] {
			if compressed, ok := g.decrypt(pagePurpose(key, id.Value), text); ok {
				return compressed, id.Value
			}
		}
	}
	return nil, ""
}

func (g *Guard) listPageKeys(r *http.Request) []*http.Cookie {
	keys := g.listCookies(r, pageKeyCookie)
	return keys[:min(len(keys), maxTabsAtOnce)]
}

func (g *Guard) listCookies(r *http.Request, prefix string) []*http.Cookie {
	return slices.DeleteFunc(r.Cookies(), func(c *http.Cookie) bool { return c.Value == "" || !strings.HasPrefix(c.Name, g.CookieName(prefix)) })
}

func pagePurpose(key *http.Cookie, browser string) string {
	return "page\x00" + key.Value + "\x00" + browser
}
