package main

import (
	"regexp"
	"strings"
)

// alertMarker is the first line of a quotation that GitHub shows as a box, such as "> [!WARNING]".
const alertMarker = `\[!(NOTE|TIP|IMPORTANT|WARNING|CAUTION)\]`

var (
	alertInText = regexp.MustCompile(alertMarker + " ")
	// alertInHTML can't match code or text, because their < is escaped.
	alertInHTML = regexp.MustCompile(`<blockquote>\n<p>` + alertMarker + `(\n|</p>)`)
)

// renderAlerts turns the marked quotations of a rendered page into boxes with a title.
func renderAlerts(html string) string {
	return alertInHTML.ReplaceAllStringFunc(html, func(start string) string {
		marker := alertInHTML.FindStringSubmatch(start)[1]
		kind := strings.ToLower(marker)
		title := marker[:1] + kind[1:]

		box := `<blockquote class="alert ` + kind + `" role="note"><p>` + title + "</p>"
		if strings.HasSuffix(start, "</p>") {
			return box
		}
		return box + "\n<p>"
	})
}
