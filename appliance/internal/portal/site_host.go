package portal

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/portal/deviceapp"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// movedParameter marks a request that was redirected. Otherwise, a proxy that replaces the header Host would cause a loop.
const movedParameter = "moved"

// findOwnAddress returns the address under the portal's url of a page that was asked for under another host name, where no passkey
// works. It is empty if the request is to be answered. Programs may use any name, and so may a proxy on the same machine. An app has
// its key under the name from which it was installed.
func (p *site) findOwnAddress(r *http.Request) string {
	own, err := url.Parse(p.URL)
	asked := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	isForPrograms := slices.Contains([]string{oidc.DiscoveryPath, oidc.KeysPath, oidc.UserinfoPath}, r.URL.Path)
	switch {
	case err != nil, r.Method != http.MethodGet, isForPrograms, strings.HasPrefix(r.URL.Path, deviceapp.Path), !strings.HasPrefix(r.URL.Path, "/"):
		return ""
	case strings.EqualFold(asked, own.Hostname()), letters.IsLoopbackHost(asked), strings.EqualFold(r.Header.Get("X-Forwarded-Host"), own.Host):
		return ""
	case r.URL.Query().Has(movedParameter):
		return ""
	}
	return p.URL + r.URL.EscapedPath() + "?" + strings.TrimPrefix(r.URL.RawQuery+"&"+movedParameter+"=1", "&")
}
