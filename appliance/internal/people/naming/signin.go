package naming

import (
	"strings"

	"strongroom.internal/appliance/internal/people/texts"
)

// The log stores the names of our own services and of browsers in English, so that an auditor finds one name for each.
// Pages and messages translate them for their reader.

// ownServices has the ids of the texts that name our own services.
var ownServices = []string{"account.title", "account.sessions.desk", "history.app-setup", "app.password.title"}

// TranslateService returns a stored service name in the reader's language. Applications keep their names.
// It also recognises the translations that earlier releases have stored.
func TranslateService(stored string, l texts.Language) string {
	for _, id := range ownServices {
		if texts.IsTranslation(id, stored) {
			return l.Text(id)
		}
	}
	return stored
}

// browserMarks and systemMarks pair a part of User-Agent with a name. The first that matches counts.
var (
	browserMarks = [][2]string{
		{"Edg", "Edge"},
		{"Firefox", "Firefox"},
		{"FxiOS", "Firefox"},
		{"Chrome", "Chrome"},
		{"CriOS", "Chrome"},
		{"Safari", "Safari"},
	}
	systemMarks = [][2]string{
		{"Windows", "Windows"},
		{"Android", "Android"},
		{"iPhone", "iPhone"},
		{"iPad", "iPad"},
		{"Mac OS", "macOS"},
		{"Linux", "Linux"},
	}
)

// NameBrowser returns the name to store for a browser, such as "Chrome on Linux". None of the header's own text gets
// into it.
func NameBrowser(userAgent string) string {
	return describeBrowser(findMarked(browserMarks, userAgent), findMarked(systemMarks, userAgent), texts.English())
}

// TranslateBrowser returns a name from NameBrowser in the reader's language. Any other name stays as it is.
func TranslateBrowser(stored string, l texts.Language) string {
	browser, system := findNamed(browserMarks, stored), findNamed(systemMarks, stored)
	if stored != describeBrowser(browser, system, texts.English()) {
		return stored
	}
	return describeBrowser(browser, system, l)
}

// describeBrowser takes empty names for what is unknown.
func describeBrowser(browser, system string, l texts.Language) string {
	if browser == "" {
		browser = l.Text("browser.unknown")
	}
	if system == "" {
		return browser
	}
	return l.Text("browser.on-system", "browser", browser, "system", system)
}

func findMarked(marks [][2]string, userAgent string) (name string) {
	for _, mark := range marks {
		if strings.Contains(userAgent, mark[0]) {
			return mark[1]
		}
	}
	return ""
}

func findNamed(marks [][2]string, stored string) (name string) {
	for _, mark := range marks {
		if strings.Contains(stored, mark[1]) {
			return mark[1]
		}
	}
	return ""
}
