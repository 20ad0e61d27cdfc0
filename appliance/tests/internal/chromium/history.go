//go:build e2e && !race

package chromium

import (
	"fmt"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

const IPhoneAgent = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 " +
	"(KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1"

// NewTab shares the window's cookies and storage.
func (w Window) NewTab() Window {
	w.T.Helper()
	return w.openTab(w.Tab, chromedp.WithNewWindow(false))
}

// BecomeInstalledApp makes the window say of itself what an app on an iPhone's Home Screen does.
func (w Window) BecomeInstalledApp() {
	w.T.Helper()
	w.Call(emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: IPhoneAgent})
	w.RunOnEachPage(`navigator.standalone = true`)
}

func (w Window) RunOnEachPage(script string) {
	w.T.Helper()
	w.Call(cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: script})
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
		setTimeout(() => (window.isClickDue = false, e.click(), setTimeout(() => e.click(), 100))), "due"`)
	w.AwaitScript(`window.isClickDue ? "" : "clicked"`)
}

// DelayRequests slows the window's network down, so that the second click of a double click comes before any answer.
func (w Window) DelayRequests() {
	w.T.Helper()
	const milliseconds, unlimited = 150, -1
	everyRequest := &network.Conditions{Latency: milliseconds, DownloadThroughput: unlimited, UploadThroughput: unlimited}
	w.Call(network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
		MatchedNetworkConditions: []*network.Conditions{everyRequest},
	})
}
