//go:build e2e && !race

package tests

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

const iPhoneAgent = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1"

// newTab shares the window's cookies and storage.
func (w window) newTab() window {
	w.t.Helper()
	onBrowser := cdp.WithExecutor(w.ctx, chromedp.FromContext(w.ctx).Browser)
	info, err := target.GetTargetInfo().WithTargetID(chromedp.FromContext(w.tab).Target.TargetID).Do(onBrowser)
	rig.Check(w.t, err)
	id, err := target.CreateTarget("about:blank").WithBrowserContextID(info.BrowserContextID).Do(onBrowser)
	rig.Check(w.t, err)
	tab, closeTab := chromedp.NewContext(w.ctx, chromedp.WithTargetID(id))
	w.t.Cleanup(closeTab)
	chromedp.ListenTarget(tab, w.reportScriptError)
	rig.Check(w.t, chromedp.Run(tab))
	return window{chromium: w.chromium, tab: tab}
}

// becomeInstalledApp makes the window say of itself what an app on an iPhone's Home Screen does.
func (w window) becomeInstalledApp() {
	w.t.Helper()
	w.run(emulation.SetUserAgentOverride(iPhoneAgent))
	w.runOnEachPage(`navigator.standalone = true`)
}

func (w window) runOnEachPage(script string) {
	w.t.Helper()
	w.run(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := cdppage.AddScriptToEvaluateOnNewDocument(script).Do(ctx)
		return err
	}))
}

// leave runs a script such as history.back(), and waits for the next page or screen. That must not be the browser's own error, as when it
// would have to send a form again.
func (w window) leave(script string) {
	w.t.Helper()
	w.useElement("html", fmt.Sprintf(`window.isLeft = true, onpageshow = onhashchange = () => (window.isLeft = false), setTimeout(() => %s), "left"`, script))
	if scheme := w.useElement("html", `window.isLeft ? "" : location.protocol`); scheme == "chrome-error:" {
		w.t.Fatalf("%s leads to the browser's page for errors", script)
	}
}

func (w window) awaitElement(selector string) {
	w.t.Helper()
	w.useElement(selector, `"shown"`)
}

// doubleClick leaves the second click the time to cut the first one's request short.
func (w window) doubleClick(selector string) {
	w.t.Helper()
	w.useElement(selector, `e.click(), setTimeout(() => e.click(), 20), "clicked"`)
}
