//go:build e2e && interop && !race

package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

const (
	shortTokenLife = time.Minute // the least that token_minutes allows
	clickInterval  = 5 * time.Second
)

// refreshSite is a site with the client of one recipe, whose tokens last for shortTokenLife.
type refreshSite struct {
	*site.Site
	recipes *recipes
}

func startRefreshSite(t *testing.T, clientBlock string, addresses map[string]string) *refreshSite {
	r := &recipes{t: t, addresses: addresses}
	s := site.Start(t, site.Config{
		HasFixedAddresses: true,
		Company:           true, People: []string{"ann", "bob", "cyd"},
		PortalTables: func(*rig.Directory) string {
			return r.readClientTable(clientBlock) + "token_minutes = 1\n" + site.RuledClientTable(site.ChatClient, "")
		},
	})
	r.portalURL = s.PortalURL
	s.Directory.AddGroup("Staff", s.Config.People...)
	return &refreshSite{Site: s, recipes: r}
}

// visitor is a user with a session at the portal, and cookies of the application.
type visitor struct {
	*site.SSOUser
	web *http.Client // follows no redirect
}

// applicationPage is an application's answer.
type applicationPage struct {
	status         int
	location, body string
}

// send gets a page, or posts a form if there is one.
func (v *visitor) send(address string, form url.Values) applicationPage {
	v.Site.T.Helper()
	send := v.web.Get
	if form != nil {
		send = func(address string) (*http.Response, error) { return v.web.PostForm(address, form) }
	}
	response, err := send(address)
	rig.Check(v.Site.T, err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	rig.Check(v.Site.T, err)
	return applicationPage{status: response.StatusCode, location: response.Header.Get("Location"), body: string(body)}
}

// signIn opens the application's first page, and follows it through the portal and back.
func (s *refreshSite) signIn(login, home string) *visitor {
	s.T.Helper()
	jar, err := cookiejar.New(nil)
	rig.Check(s.T, err)
	web := *s.Web
	web.Jar = jar
	v := &visitor{SSOUser: &site.SSOUser{Browser: s.NewBrowser(), Login: login}, web: &web}
	v.App, _ = s.EnrolApp(s.InviteWithID(login))

	request, err := url.Parse(v.send(home, nil).location)
	rig.Check(s.T, err)
	answer := v.SignInAgain(v.Get(request.RequestURI())).ReadRedirect()
	if back := v.send(request.Query().Get("redirect_uri")+"?"+answer.Encode(), nil); back.status != http.StatusFound {
		s.T.Fatalf("the application answers the code with status %d", back.status)
	}
	return v
}

// workday is what three signed-in users do in an application.
type workday struct {
	home                           string
	bystander, suspended, excluded *visitor
	work                           func(*visitor) error // reads a page and sends a form, without any redirect
}

// runWorkday has the users work through three token lifetimes. After the first one, the bystander signs in again for
// another client, and the other two lose their access.
func (s *refreshSite) runWorkday(day workday) {
	clicks := time.NewTicker(clickInterval)
	defer clicks.Stop()
	workFor := func(duration time.Duration, mustWork []*visitor, mayWork ...*visitor) {
		for end := time.Now().Add(duration); time.Now().Before(end); <-clicks.C {
			for _, v := range mustWork {
				if err := day.work(v); err != nil {
					s.T.Fatalf("%s is interrupted: %v", v.Login, err)
				}
			}
			for _, v := range mayWork {
				_ = day.work(v)
			}
		}
	}
	workFor(shortTokenLife, []*visitor{day.bystander, day.suspended, day.excluded})

	forced := day.bystander.Authorise(site.ChatClient, site.Fields{"prompt": "login"})
	day.bystander.SignInAgain(forced).RequireTokens(site.ChatClient)
	s.SuspendAccount(day.suspended.Login)
	s.Directory.RemoveMember("Staff", day.excluded.Login)
	workFor(shortTokenLife, []*visitor{day.bystander}, day.suspended, day.excluded)

	for _, v := range []*visitor{day.suspended, day.excluded} {
		if day.work(v) == nil {
			s.T.Errorf("%s still works after a token lifetime", v.Login)
		}
		if page := v.send(day.home, nil); !strings.HasPrefix(page.location, s.PortalURL) {
			s.T.Errorf("%s isn't sent to the portal, but gets status %d", v.Login, page.status)
		}
	}
	workFor(shortTokenLife+clickInterval, []*visitor{day.bystander})
}

func TestInteropProxyRefreshesItsSessions(t *testing.T) {
	t.Parallel()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s wrote %s", r.Header.Get("X-Forwarded-Email"), r.PostFormValue("text"))
	}))
	t.Cleanup(upstream.Close)
	address := rig.FreeAddress(t)
	s := startRefreshSite(t, "block:oauth2-proxy-client",
		map[string]string{proxyOrigin: address, upstreamOrigin: upstream.Listener.Addr().String()})

	// cookie_refresh keeps its share of the token's lifetime.
	settings := strings.Replace(s.recipes.readBlock("block:oauth2-proxy-settings"), `"4m"`, `"48s"`, 1)
	path := rig.Write(t, filepath.Join(t.TempDir(), "proxy.cfg"), settings)
	rig.Start(t, "oauth2-proxy", "--config", path, "--http-address", address)
	rig.AwaitPort(t, address)

	home := s.recipes.urlOf(proxyOrigin) + "/"
	day := workday{home: home, bystander: s.signIn("ann", home), suspended: s.signIn("bob", home)}
	day.excluded = s.signIn("cyd", home)
	day.work = func(v *visitor) error {
		page := v.send(home, url.Values{"text": {"a draft"}})
		if page.body != v.Login+"@mail.example wrote a draft" {
			return fmt.Errorf("the form gets status %d", page.status)
		}
		return nil
	}

	// An attacker keeps a cookie that oauth2-proxy has deleted.
	homeURL, err := url.Parse(home)
	rig.Check(t, err)
	kept := day.suspended.web.Jar.Cookies(homeURL)
	s.runWorkday(day)
	day.suspended.web.Jar.SetCookies(homeURL, kept)
	if day.work(day.suspended) == nil {
		t.Error("a kept cookie outlives the suspension")
	}
}
