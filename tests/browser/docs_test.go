//go:build e2e

package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/tests/rig"
)

// TestDocsAreSearchedByKeyboard reads a node's /docs, with its content security policy. A proxy spares the browser the authority.
func TestDocsAreSearchedByKeyboard(t *testing.T) {
	r := power(t)
	config, err := r.Rack.Rack.Operator().TLS()
	rig.Check(t, err)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: r.Chassis[0].APIAddr()})
	proxy.Transport = &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	node := httptest.NewServer(proxy)
	defer node.Close()
	b := r.window(t)
	b.watch()
	search := func(words string) {
		b.pressSlash()
		b.key(words)
	}
	b.do("opening /docs", chromedp.EmulateViewport(1280, 800), chromedp.Navigate(node.URL+"/docs"))
	b.see("#contents", "Begin a sign-in")

	search("begin sign in")
	b.see("#results li:first-child", "Begin a sign-in")
	b.key(kb.Enter)
	b.until("the operation", `location.hash === "#begin-sign-in" && Math.abs(document.getElementById("begin-sign-in").getBoundingClientRect().top) < 2`)

	search("allow_reveal")
	b.see("#results", "Policy allow_reveal")
	b.key(kb.ArrowDown)
	b.until("the focus on a result", `document.activeElement.matches("#results a:focus-visible")`)

	search("too-large")
	b.see("#results", "Errors too-large 413")
	b.key(kb.Escape + "<img src=x onerror=alert(1)> (")
	b.see("#count", "Nothing found")
	b.key(kb.Escape)
	b.see("#contents", "Begin a sign-in")
}
