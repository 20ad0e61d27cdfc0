//go:build e2e

package browser

import "github.com/chromedp/cdproto/emulation"

// contrasts lists the texts of a page whose contrast is below WCAG 2.2's AA: 4.5, or 3 for large text. Backgrounds are
// plain colours here.
const contrasts = `(() => {
  const channel = (v) => (v /= 255) <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4;
  const parse = (c) => c.match(/[\d.]+/g).map(Number);
  const luminance = ([r, g, b]) => 0.2126 * channel(r) + 0.7152 * channel(g) + 0.0722 * channel(b);
  const behind = (e) => { for (; e; e = e.parentElement) { const c = parse(getComputedStyle(e).backgroundColor); if (c.length < 4 || c[3] > 0.99) return c; } return [255, 255, 255]; };
  const faults = [];
  const walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walk.nextNode()) {
    const e = walk.currentNode.parentElement, s = getComputedStyle(e);
    if (!walk.currentNode.textContent.trim() || !e.checkVisibility() || e.closest(".sr, .skip, script, option, svg")) continue;
    const a = luminance(parse(s.color)), b = luminance(behind(e));
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    const size = parseFloat(s.fontSize), large = size >= 24 || size >= 18.66 && s.fontWeight >= 700;
    if (ratio < (large ? 3 : 4.5)) faults.push(walk.currentNode.textContent.trim() + ": " + ratio.toFixed(2));
  }
  return faults;
})()`

// wide says which elements stick out of the window.
const wide = `document.documentElement.scrollWidth > innerWidth ? [...document.querySelectorAll("body *")].filter((e) => e.getBoundingClientRect().right > innerWidth + 1 && !e.closest(".six")).map((e) => e.outerHTML.slice(0, 80)) : []`

// readable judges the page that is shown.
func (b tab) readable(page string) {
	b.t.Helper()
	for _, scheme := range []string{"light", "dark"} {
		b.chooseColours(scheme)
		for _, f := range b.eval[[]string](contrasts) {
			b.t.Errorf("%s, %s: contrast of %s", page, scheme, f)
		}
	}
	b.call("narrowing the window", emulation.SetDeviceMetricsOverride,
		emulation.SetDeviceMetricsOverrideParams{Width: 360, Height: 740, DeviceScaleFactor: 1, Mobile: true})
	for _, f := range b.eval[[]string](wide) {
		b.t.Errorf("%s is too wide for a phone: %s", page, f)
	}
}

// labelFaults lists what a screen reader would miss on a page: labels, names, landmarks and the language.
const labelFaults = `(() => {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const shown = (selector) => all(selector).filter((e) => e.checkVisibility());
  return [
    ...shown("input, select").filter((e) => !e.labels.length).map((e) => "no label: " + e.outerHTML),
    ...shown("button, a").filter((e) => !(e.textContent + e.title).trim()).map((e) => "no name: " + e.outerHTML),
    ...all("[id]").filter((e) => all("#" + CSS.escape(e.id)).length > 1).map((e) => "a repeated id: " + e.id),
    ...["main", "h1"].filter((name) => shown(name).length !== 1).map((name) => "not exactly one " + name),
    ...(document.documentElement.lang ? [] : ["no language"]),
  ];
})()`

// checkLabels judges the page that is shown as a screen reader meets it.
func (b tab) checkLabels(page string) {
	b.t.Helper()
	for _, fault := range b.eval[[]string](labelFaults) {
		b.t.Errorf("%s has %s", page, fault)
	}
}
