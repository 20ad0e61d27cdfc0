//go:build e2e && !race

package chromium

import (
	"context"
	"fmt"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"strongroom.internal/tests/rig"
)

const IPhoneAgent = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 " +
	"(KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1"

// NewTab shares the window's cookies and storage.
func (w Window) NewTab() Window {
	w.T.Helper()
	onBrowser := cdp.WithExecutor(w.Ctx, chromedp.FromContext(w.Ctx).Browser)
	info, err := target.GetTargetInfo().WithTargetID(chromedp.FromContext(w.Tab).Target.TargetID).Do(onBrowser)
	rig.Check(w.T, err)
	id, err := target.CreateTarget("about:blank").WithBrowserContextID(info.BrowserContextID).Do(onBrowser)
	rig.Check(w.T, err)
	tab, closeTab := chromedp.NewContext(w.Ctx, chromedp.WithTargetID(id))
	w.T.Cleanup(closeTab)
	chromedp.ListenTarget(tab, w.ReportScriptError)
	rig.Check(w.T, chromedp.Run(tab))
	return Window{Browser: w.Browser, Tab: tab}
}

// BecomeInstalledApp makes the window say of itself what an app on an iPhone's Home Screen does.
func (w Window) BecomeInstalledApp() {
	w.T.Helper()
	w.Run(emulation.SetUserAgentOverride(IPhoneAgent))
	w.RunOnEachPage(`navigator.standalone = true`)
}

func (w Window) RunOnEachPage(script string) {
	w.T.Helper()
	w.Run(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := cdppage.AddScriptToEvaluateOnNewDocument(script).Do(ctx)
		return err
	}))
}

// Leave runs a script such as history.back(), and waits for the next page or screen. That must not be the browser's own
// error, as when it would have to send a form again.
func (w Window) Leave(script string) {
	w.T.Helper()
	w.UseElement("html", fmt.Sprintf(
		`window.isLeft = true, onpageshow = onhashchange = () => (window.isLeft = false), setTimeout(() => %s), "left"`,
		script))
	if scheme := w.UseElement("html", `window.isLeft ? "" : location.protocol`); scheme == "chrome-error:" {
		w.T.Fatalf("%s leads to the browser's page for errors", script)
	}
}

func (w Window) AwaitElement(selector string) {
	w.T.Helper()
	w.UseElement(selector, `"shown"`)
}

// DoubleClick leaves the second click the time to cut the first one's request short.
func (w Window) DoubleClick(selector string) {
	w.T.Helper()
	w.UseElement(selector, `window.isClickDue = true,
		setTimeout(() => (window.isClickDue = false, e.click(), setTimeout(() => e.click(), 20))), "due"`)
	w.AwaitScript(`window.isClickDue ? "" : "clicked"`)
}
