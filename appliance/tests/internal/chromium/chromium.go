//go:build e2e && !race

// Package chromium opens the pages of a site in a real browser.
package chromium

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// Browser is a real browser, for what takes days on the node's clock. tests/browser has all others, whose nodes keep
// the machine's time.
type Browser struct {
	T        *testing.T
	Ctx      context.Context
	Language string
	// Inspect is called for each screen: light, dark and with forced colours; nil: nothing is.
	Inspect func(w Window, screen string)
	// ExpectedError is a part of the messages in the console that a test provokes; empty: there are none.
	ExpectedError string
}

func Start(t *testing.T, language string) *Browser {
	t.Helper()
	program := need.Chromium(t)
	dir, err := os.MkdirTemp("", "strongroom-browser-")
	rig.Check(t, err)
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(program), chromedp.UserDataDir(dir), chromedp.Env("HOME=" + dir),
		chromedp.Headless, chromedp.DisableGPU, chromedp.NoFirstRun,
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("accept-lang", language), chromedp.Flag("hide-scrollbars", true),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0),
	}
	allocator, release := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, _ := chromedp.NewContext(allocator)
	t.Cleanup(func() {
		_ = chromedp.Cancel(ctx) // waits for Chromium to end
		release()
		_ = os.RemoveAll(dir)
	})
	rig.Check(t, chromedp.Do(ctx))
	return &Browser{T: t, Ctx: ctx, Language: language}
}

// Window is a phone's browser, with cookies, storage and a fingerprint reader of its own.
type Window struct {
	*Browser
	Tab    context.Context
	Reader webauthn.AuthenticatorID
}

func (c *Browser) NewWindow() Window {
	c.T.Helper()
	w := c.openTab(c.Ctx, chromedp.WithNewBrowserContext())
	w.Do(chromedp.EmulateViewport(375, 667))

	reader := &webauthn.VirtualAuthenticatorOptions{
		Protocol: webauthn.AuthenticatorProtocolCtap2, Transport: webauthn.AuthenticatorTransportInternal,
		HasResidentKey: true, HasUserVerification: true,
		IsUserVerified: true, HasPrf: true, AutomaticPresenceSimulation: true,
	}
	w.Call(webauthn.Enable, webauthn.EnableParams{})
	added := w.Call(webauthn.AddVirtualAuthenticator, webauthn.AddVirtualAuthenticatorParams{Options: reader})
	w.Reader = added.AuthenticatorID
	return w
}

// openTab opens a tab that closes when the test ends.
func (c *Browser) openTab(parent context.Context, option chromedp.ContextOption) Window {
	c.T.Helper()
	tab, closeTab := chromedp.NewContext(parent, option, chromedp.WithListener(c.ReportScriptError))
	c.T.Cleanup(closeTab)
	rig.Check(c.T, chromedp.Do(tab)) // the first run's context is the tab's life: it has no deadline
	return Window{Browser: c, Tab: tab}
}

// ReportScriptError also reports what the content security policy forbids.
func (c *Browser) ReportScriptError(event any) {
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		c.T.Errorf("a script has failed: %v", &chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails})
	case *log.EventEntryAdded:
		isExpected := c.ExpectedError != "" && strings.Contains(e.Entry.Text, c.ExpectedError)
		if e.Entry.Level == log.EntryLevelError && e.Entry.Source != log.EntrySourceNetwork && !isExpected {
			c.T.Errorf("the browser says: %s", e.Entry.Text)
		}
	}
}

// Run returns an action's result. If the action fails, so does the test.
func (w Window) Run[T any](action chromedp.Action[T]) T {
	w.T.Helper()
	ctx, cancel := context.WithTimeout(w.Tab, rig.Patience)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	rig.Check(w.T, err)
	return result
}

// Do runs actions that have no result, in order.
func (w Window) Do(steps ...chromedp.Action[chromedp.Void]) {
	w.T.Helper()
	w.Run(chromedp.Steps(steps...))
}

// Call sends a command of the DevTools protocol to the tab, and returns its result.
func (w Window) Call[P, R any](command cdp.Command[P, R], params P) R {
	w.T.Helper()
	return w.Run(func(ctx context.Context, target *chromedp.Target) (R, error) {
		return cdp.Call(ctx, target, command, params)
	})
}

// SetOffline cuts the window's network off, or restores it. One command stops requests, the other sets navigator.onLine.
func (w Window) SetOffline(isOffline bool) {
	w.T.Helper()
	const unlimited = -1
	everyRequest := &network.Conditions{Offline: isOffline, DownloadThroughput: unlimited, UploadThroughput: unlimited}
	w.Call(network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
		EmulateOfflineServiceWorker: new(isOffline), MatchedNetworkConditions: []*network.Conditions{everyRequest},
	})
	w.Call(network.OverrideNetworkState, network.OverrideNetworkStateParams{
		Offline: isOffline, DownloadThroughput: unlimited, UploadThroughput: unlimited,
	})
}

// Open loads a page anew, also if only its fragment differs.
func (w Window) Open(address string) {
	w.T.Helper()
	w.Do(chromedp.Navigate("about:blank"), chromedp.Navigate(address))
}

// AwaitScript runs a script until it returns a text that isn't empty. Pages are left and loaded meanwhile.
func (w Window) AwaitScript(script string) (result string) {
	w.T.Helper()
	rig.Eventually(w.T, func(context.Context) (err error) {
		ctx, cancel := context.WithTimeout(w.Tab, 5*time.Second)
		defer cancel()
		result, err = chromedp.Run(ctx, chromedp.Evaluate[string](script))
		if err != nil {
			return err
		}
		if result != "" {
			return nil
		}
		shown, _ := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body.innerText`))
		return fmt.Errorf("nothing comes of %s on:\n%s", script, shown)
	})
	return result
}

// UseElement waits until a page is loaded and shows an element, and then evaluates an expression about it, which calls it e.
func (w Window) UseElement(selector, expression string) string {
	w.T.Helper()
	return w.AwaitScript(fmt.Sprintf(
		`((e) => document.readyState === "complete" && e?.checkVisibility() ? (%s) : "")(document.querySelector(%q))`,
		expression, selector))
}

// Click waits for an element, and clicks it once.
//
// The click follows in a task of its own. Otherwise, a page that it leaves quickly, as by history.back, could take the
// script's answer with it, and UseElement would try again on the next page.
func (w Window) Click(selector string) {
	w.T.Helper()
	w.UseElement(selector, `window.isClickDue = true, setTimeout(() => (window.isClickDue = false, e.click())), "due"`)
	w.AwaitScript(`window.isClickDue ? "" : "clicked"`)
}

// Unfold clicks a summary, unless its details are open already.
func (w Window) Unfold(selector string) {
	w.T.Helper()
	w.UseElement(selector, `e.parentElement.open || e.click(), "open"`)
}

func (w Window) Fill(selector, text string) {
	w.T.Helper()
	w.UseElement(selector, fmt.Sprintf(`e.value = %q, "filled"`, text))
}

func (w Window) Read(selector string) string {
	w.T.Helper()
	return w.UseElement(selector, `e.innerText`)
}

// See waits for English words or their translation, and then inspects the screen under a name.
// If STRONGROOM_SCREENSHOTS names a folder, it keeps pictures there.
func (w Window) See(screen, text string) {
	w.T.Helper()
	translations, _ := json.Marshal(site.Translate(text, w.Language))
	w.UseElement("body",
		fmt.Sprintf(`%s.some((text) => e.innerText.replace(/\s+/g, " ").includes(text)) ? "seen" : ""`, translations))
	if marked := w.UseElement("html", "e.lang"); marked != w.Language {
		w.T.Errorf("%s is marked as %s", screen, marked)
	}
	if overflow := w.UseElement("html", `String(e.scrollWidth - innerWidth)`); overflow != "0" {
		w.T.Errorf("%s is %s pixels too wide for a phone", screen, overflow)
	}
	folder := os.Getenv("STRONGROOM_SCREENSHOTS")
	if folder == "" && w.Inspect == nil {
		return
	}
	for _, scheme := range []string{"forced", "dark", "light"} {
		w.emulateScheme(scheme)
		if folder != "" {
			picture := w.Run(chromedp.FullScreenshot(100))
			rig.Write(w.T, filepath.Join(folder, screen+"-"+scheme+".png"), string(picture))
		}
		if w.Inspect != nil {
			w.Inspect(w, screen+", "+scheme)
		}
	}
}

// emulateScheme takes light, dark, or forced for a dark scheme with forced colours.
func (w Window) emulateScheme(scheme string) {
	w.T.Helper()
	forced := "none"
	if scheme == "forced" {
		scheme, forced = "dark", "active"
	}
	w.Call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
		{Name: "prefers-color-scheme", Value: scheme},
		{Name: "forced-colors", Value: forced},
		{Name: "prefers-reduced-motion", Value: "reduce"},
	}})
}

// KeepViewport keeps a picture of what is in view, if STRONGROOM_SCREENSHOTS names a folder.
func (w Window) KeepViewport(screen string) {
	w.T.Helper()
	if folder := os.Getenv("STRONGROOM_SCREENSHOTS"); folder != "" {
		picture := w.Run(chromedp.CaptureScreenshot())
		rig.Write(w.T, filepath.Join(folder, screen+".png"), string(picture))
	}
}
