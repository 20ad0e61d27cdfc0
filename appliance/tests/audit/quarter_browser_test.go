//go:build e2e && !race

package audit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/tests/rig"
)

func TestAuditReportFiltersInABrowserAndSendsNothing(t *testing.T) {
	t.Parallel()
	q := liveThroughQuarter(t)
	address := "file://" + q.path("q.html")
	w := chromium.Start(t, "en").NewWindow()
	err := chromedp.Listen(w.Tab, func(event any) {
		// The icon of Chromium's own date field is a data URL.
		if e, is := event.(*network.EventRequestWillBeSent); is && e.Request.URL != address && !strings.HasPrefix(e.Request.URL, "data:") {
			t.Errorf("the page asks for %s", e.Request.URL)
		}
	})
	rig.Check(t, err)

	w.Open(address)
	filter := func(list, name, value string) {
		w.UseElement(fmt.Sprintf("#%s [name=%s]", list, name),
			fmt.Sprintf(`e.value = %q, e.dispatchEvent(new Event("input", {bubbles: true})), "set"`, value))
	}
	expectColumn := func(list string, column int, want ...string) {
		t.Helper()
		got := w.UseElement("#"+list+" tbody",
			fmt.Sprintf(`"|" + [...e.rows].filter((row) => row.checkVisibility()).map((row) => row.cells[%d].textContent).join("|")`, column))
		if got != "|"+strings.Join(want, "|") || len(want) == 0 {
			t.Errorf("%s shows %q, want %q", list, got, want)
		}
	}

	filter("sign-ins", "person", "<SCRIPT>")
	expectColumn("sign-ins", 2, scriptName, scriptName)
	expectColumn("sign-ins", 6, "Portal", hostileService)
	if got := w.AwaitScript(`String(document.querySelectorAll("script, img").length)`); got != "1" {
		t.Errorf("the page has %s scripts and images, want its own script only", got)
	}

	var entries []string
	for _, row := range q.rows["sign-ins"] {
		if row[0] >= q.date(60) && row[0] <= q.date(84) && row[2] == "ann" && row[3] == "Accepted" {
			entries = append(entries, row[1])
		}
	}
	for name, value := range map[string]string{"person": "ann", "from": q.date(60), "to": q.date(84), "result": "Accepted"} {
		filter("sign-ins", name, value)
	}
	expectColumn("sign-ins", 0, entries...)
	q.expectText(w.Read("#sign-ins output"), fmt.Sprintf("%d of %d rows", len(entries), len(q.rows["sign-ins"])))

	filter("changes", "kind", "reset")
	expectColumn("changes", 4, "ben", "ann")
	filter("changes", "client", "frontend web of acme")
	expectColumn("changes", 4, "ann")
}
