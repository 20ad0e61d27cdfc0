package naming

import (
	"testing"

	"strongroom.internal/appliance/internal/people/texts"
)

func TestStoredNamesAreTranslatedForTheReader(t *testing.T) {
	german := (*texts.Catalog)(nil).Choose("de")
	for stored, want := range map[string]string{
		NameBrowser("Mozilla/5.0 (X11; Linux) Chrome/140 Safari/537"): "Chrome auf Linux",
		NameBrowser("curl"):     "Ein Browser",
		"Ann's Chrome on Linux": "Ann's Chrome on Linux",
	} {
		if got := TranslateBrowser(stored, german); got != want {
			t.Errorf("the browser %q is %q; want %q", stored, got, want)
		}
	}
	for stored, want := range map[string]string{"My account": "Mein Konto", "Mon compte": "Mein Konto", "Wiki": "Wiki"} {
		if got := TranslateService(stored, german); got != want {
			t.Errorf("the service %q is %q; want %q", stored, got, want)
		}
	}
}
