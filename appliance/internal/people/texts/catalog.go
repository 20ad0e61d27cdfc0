package texts

import (
	"embed"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/text/language"

	"strongroom.internal/appliance/internal/base/config"
)

//go:embed languages
var builtInFiles embed.FS

// File has the texts of one language, by id.
type File map[string]string

const (
	english       = "en"
	fileExtension = ".toml"
	// maxPreferences bounds a list of languages from outside, in bytes.
	maxPreferences = 256
)

// builtIn has the files that come with the program, by language tag.
var builtIn = sync.OnceValue(func() map[string]File {
	files := map[string]File{}
	names, _ := fs.Glob(builtInFiles, "languages/*"+fileExtension) // the pattern is right
	for _, name := range names {
		content, _ := builtInFiles.ReadFile(name) // embedded files can be read
		table, err := config.ParseTOML(content)
		if err != nil {
			panic(name + ": " + err.Error())
		}
		file := File{}
		for id, text := range table {
			file[id] = text.(string)
		}
		files[strings.TrimSuffix(path.Base(name), fileExtension)] = file
	}
	return files
})

// Catalog has the languages that are offered. A nil Catalog has the built-in ones, with English as the default.
type Catalog struct {
	languages []Language // the default comes first
	matcher   language.Matcher
}

var builtInCatalog = sync.OnceValue(func() *Catalog {
	return newCatalog(builtIn(), english, slices.Sorted(maps.Keys(builtIn())))
})

// IsTranslation reports whether words are the text with this id in any built-in language.
func IsTranslation(id, words string) bool {
	for _, file := range builtIn() {
		if file[id] == words {
			return true
		}
	}
	return false
}

// English has the built-in English texts, without a company's changes.
func English() Language { return builtInCatalog().languages[0] }

// newCatalog takes files by their language tags. Each language that is offered must have one, and the default must be offered.
func newCatalog(files map[string]File, defaultTag string, offered []string) *Catalog {
	others := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(offered))), func(tag string) bool { return tag == defaultTag })
	c := &Catalog{}
	var tags []language.Tag
	for _, tag := range append([]string{defaultTag}, others...) {
		l := Language{Tag: tag}
		for _, fallback := range []string{tag, baseOf(tag), defaultTag, baseOf(defaultTag), english} {
			if file, exists := files[fallback]; exists {
				l.layers = append(l.layers, layer{language.Make(fallback), file})
			}
		}
		c.languages, tags = append(c.languages, l), append(tags, language.Make(tag))
	}
	c.matcher = language.NewMatcher(tags)
	return c
}

// baseOf returns de for de-CH.
func baseOf(tag string) string {
	base, _, _ := strings.Cut(tag, "-")
	return base
}

// Languages lists all languages, the default first.
func (c *Catalog) Languages() []Language {
	if c == nil {
		c = builtInCatalog()
	}
	return c.languages
}

// Choose returns the best language for the first list that names one which is offered, or else the default.
func (c *Catalog) Choose(preferenceLists ...string) Language {
	for _, list := range preferenceLists {
		if l, found := c.Match(list); found {
			return l
		}
	}
	return c.Languages()[0]
}

// Match reads a list in the form of Accept-Language or of ui_locales. It skips what it can't read.
func (c *Catalog) Match(preferences string) (_ Language, found bool) {
	if c == nil {
		c = builtInCatalog()
	}
	for _, wanted := range parsePreferences(preferences) {
		// The matcher also proposes a neighbour's language, such as Spanish for Basque. The next wish counts more.
		_, index, confidence := c.matcher.Match(wanted)
		base, _ := wanted.Base()
		if l := c.languages[index]; confidence >= language.High && baseOf(l.Tag) == base.String() || confidence == language.Exact {
			return l, true
		}
	}
	return Language{}, false
}

// parsePreferences returns the tags of a list, the preferred one first.
func parsePreferences(list string) []language.Tag {
	list = list[:min(len(list), maxPreferences)]
	if tags, _, err := language.ParseAcceptLanguage(list); err == nil {
		return tags
	}
	var tags []language.Tag
	for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ' ' || r == ',' }) {
		name, _, _ := strings.Cut(item, ";")
		if tag, err := language.Parse(name); err == nil {
			tags = append(tags, tag)
		}
	}
	return tags
}

// Exists reports whether there is a text with this id.
func Exists(id string) bool {
	_, exists := builtIn()[english][id]
	return exists
}
