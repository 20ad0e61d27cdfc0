package connect

import (
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/texts"
)

// languageSettings are those of each connector that writes to people.
type languageSettings struct {
	// The fallback language. Default: `en`. Limits: one of `languages`.
	DefaultLanguage string `toml:"default_language" example:"\"de\""`
	// The languages that are offered. Default: `en`, `de`, `fr`, `es`, and those in `texts_dir`.
	Languages []string `toml:"languages" example:"[\"en\", \"de\"]"`
	// The folder with your own texts, in one file for each language, such as `de.toml`. See [Languages](portal.md#languages). Limits: 32
	// files of 1 MiB; a text has up to 1,000 bytes.
	TextsDir string `toml:"texts_dir" path:""`
}

// loadTexts loads the texts of the configured languages. It returns nil after reporting a problem.
func (s languageSettings) loadTexts(report config.Report) *texts.Catalog {
	catalog, problems := texts.Settings{Default: s.DefaultLanguage, Offered: s.Languages, Folder: s.TextsDir}.Load()
	report.Add(problems...)
	return catalog
}
