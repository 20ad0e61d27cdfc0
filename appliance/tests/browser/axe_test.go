//go:build e2e && interop && !race

package browser

import (
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestInteropAxeOnSelfService(t *testing.T) { walkSelfService(startChromiumWithAxe(t)) }

func TestInteropAxeOnJourneys(t *testing.T) { walkJourneys(startChromiumWithAxe(t)) }

func TestInteropAxeOnSharedComputer(t *testing.T) { walkSharedComputer(startChromiumWithAxe(t)) }

func TestInteropAxeOnMyAccount(t *testing.T) { walkMyAccount(startChromiumWithAxe(t)) }

func TestInteropAxeOnWaysToSignIn(t *testing.T) { walkWays(startChromiumWithAxe(t), newBrandedSite(t)) }

func TestInteropAxeOnSingleSignOn(t *testing.T) {
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	signedIn := s.NewBrowser()
	signedIn.Authorise(site.TicketsClient).EnterSSOPassword("ann").EnterCode(app.NextCode())

	w := addAxe(chromium.Start(t, "de")).NewWindow()
	w.Open(s.PortalURL + "/oidc/authorize?" + site.NewAuthorisation(site.TicketsClient).Encode())
	w.See("sso-password", "You are signing in to")
	for name, value := range signedIn.Cookies {
		w.Call(network.SetCookie, network.SetCookieParams{Name: name, Value: value, URL: s.PortalURL})
	}
	w.Open(s.PortalURL + "/oidc/logout")
	w.See("logout", "Sign out?")
	w.Click("#sign-out")
	w.See("logged-out", "You are signed out")
}

func TestInteropAxeOnReport(t *testing.T) {
	s := site.Start(t, site.Config{})
	staff := s.OpenReportDesk()
	s.AddPeopleForReport()
	s.Node.FillAccounts(t, site.Tenant, 40)
	w := startChromiumWithAxe(t).NewWindow()
	for name, value := range staff.Cookies {
		w.Call(network.SetCookie, network.SetCookieParams{Name: name, Value: value, URL: staff.Server})
	}
	w.Open(staff.Server + "/report")
	w.See("report-phone", "The last seven days")
	w.Do(chromedp.EmulateViewport(1100, 800))
	w.See("report", "The last seven days")
}

func startChromiumWithAxe(t *testing.T) *chromium.Browser { return addAxe(chromium.Start(t, "en")) }

// axeResult is the value of rig.RunAxe.
type axeResult struct {
	Passes     []struct{}
	Violations []struct {
		ID    string
		Nodes []struct{ HTML string }
	}
}

// addAxe has a browser check the accessibility of each screen that a test sees.
func addAxe(c *chromium.Browser) *chromium.Browser {
	t := c.T
	t.Helper()
	axe := rig.Shell(t, t.TempDir(), "npm install --silent --prefix . axe-core@4 && cat node_modules/axe-core/axe.min.js")
	c.Inspect = func(w chromium.Window, screen string) {
		w.Do(chromedp.Evaluate[chromedp.Void](axe))
		result := w.Run(chromedp.Evaluate[axeResult](rig.RunAxe, chromedp.EvalAwaitPromise))
		t.Logf("%s: %d rules pass, %d violations", screen, len(result.Passes), len(result.Violations))
		if len(result.Violations) > 0 {
			t.Errorf("%s: %+v", screen, result.Violations)
		}
	}
	return c
}
