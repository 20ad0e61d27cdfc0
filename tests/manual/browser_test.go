//go:build e2e

package manual

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// browser sends forms without JavaScript. It comes from browserAddress, and claims another address.
type browser struct {
	t      *testing.T
	client *http.Client
	origin string
	proxy  string // the address to which the origin's name leads

	page     string
	redirect *url.URL // to another origin, which it doesn't follow
}

const browserAddress, claimedAddress = "127.0.0.7", "203.0.113.7"

func (c *company) newBrowser(t *testing.T, host string) *browser {
	jar, err := cookiejar.New(nil)
	rig.Check(t, err)
	b := &browser{t: t, origin: c.portalURL, proxy: c.proxies[host]}
	if host == inner {
		b.origin = c.deskURL
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.authorities}, DisableKeepAlives: true}
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(browserAddress)}}).DialContext(ctx, network, b.proxy)
	}
	b.client = &http.Client{Jar: jar, Timeout: rig.Patience, Transport: transport, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		if !strings.HasPrefix(r.URL.String(), b.origin) {
			b.redirect = r.URL
			return http.ErrUseLastResponse
		}
		return nil
	}}
	return b
}

func (b *browser) send(method, path string, form url.Values) *browser {
	b.t.Helper()
	request, err := http.NewRequestWithContext(b.t.Context(), method, b.origin+path, strings.NewReader(form.Encode()))
	rig.Check(b.t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("X-Forwarded-For", claimedAddress)
	b.redirect = nil
	answer, err := b.client.Do(request)
	rig.Check(b.t, err)
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if b.page = string(page); err != nil || answer.StatusCode >= http.StatusBadRequest {
		b.t.Fatalf("%s: %s, %v:\n%s", path, answer.Status, err, page)
	}
	return b
}

func (b *browser) get(path string) *browser {
	b.t.Helper()
	return b.send(http.MethodGet, path, nil)
}

// find returns the pattern's last group in the page.
func (b *browser) find(pattern string) string {
	b.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(html.UnescapeString(b.page))
	if found == nil {
		b.t.Fatalf("%s isn't on the page:\n%s", pattern, b.page)
	}
	return found[len(found)-1]
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)"[^>]* value="([^"]*)"`)

func (b *browser) submit(action string, entered url.Values) *browser {
	b.t.Helper()
	for _, hidden := range hiddenField.FindAllStringSubmatch(b.find(`(?s)action="`+action+`".*?</form>`), -1) {
		if !entered.Has(hidden[1]) {
			entered.Set(hidden[1], hidden[2])
		}
	}
	return b.send(http.MethodPost, action, entered)
}

func (b *browser) enterPassword(name string) *browser {
	b.t.Helper()
	return b.submit(b.find(`(?s).*action="([^"]*)".*?type="password"`), url.Values{"user": {name}, "password": {rig.Password}})
}

// touchPasskey answers a form with a passkey's Create or Get.
func (b *browser) touchPasskey(action string, respond func(rpID, origin string, challenge []byte) passkeytest.Response) *browser {
	b.t.Helper()
	challenge, err := base64.RawURLEncoding.DecodeString(b.find(`"challenge":"([^"]+)"`))
	rig.Check(b.t, err)
	return b.submit(action, url.Values{"passkey": {respond("localhost", b.origin, challenge).JSON()}})
}

// enrolWithApp uses an invitation, and returns the seed.
func (b *browser) enrolWithApp(link string) (seed string) {
	b.t.Helper()
	seed = b.get("/invitation").submit("/invitation", url.Values{"link": {link}}).find(`secret=([A-Z2-7]+)`)
	b.submit("/enrol", url.Values{"code": {rig.Oathtool(b.t, seed, "--totp")}}).find("Your app is set up")
	return seed
}
