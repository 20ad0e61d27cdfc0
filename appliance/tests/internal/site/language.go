package site

import (
	"cmp"
	"html"
	"regexp"
	"slices"
	"strings"
	"sync"

	"strongroom.internal/appliance/internal/people/texts"
)

// Languages are the built-in ones.
var Languages = []string{"en", "de", "fr", "es"}

// phrase is one text, with the longest piece of it that has no placeholder, in English and in another language.
type phrase struct{ id, englishText, english, translated string }

var valuePattern = regexp.MustCompile(`\{\w+\}|[\[\]]`)

func findLongestPiece(text string) string {
	longest := slices.MaxFunc(valuePattern.Split(text, -1), func(x, y string) int { return cmp.Compare(len(x), len(y)) })
	return normaliseSpaces(longest)
}

func normaliseSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }

// phrasebooks has all texts, by language.
var phrasebooks = sync.OnceValue(func() map[string][]phrase {
	var builtIn *texts.Catalog
	readAll := func(tag string) map[string]string {
		return builtIn.Choose(tag).ForCompany("{company}", "{help}").Group("")
	}
	books, english := map[string][]phrase{}, readAll("en")
	for _, tag := range Languages {
		for id, text := range readAll(tag) {
			books[tag] = append(books[tag], phrase{id, english[id], findLongestPiece(english[id]), findLongestPiece(text)})
		}
	}
	return books
})

// Translate returns what a reader of a language may see where an English one sees these words. So tests name only the English.
func Translate(words, language string) (translations []string) {
	for _, p := range phrasebooks()[language] {
		if language != "en" && strings.Contains(p.englishText, words) {
			translations = append(translations, p.translated)
		}
	}
	if len(translations) == 0 { // such as a name
		return []string{words}
	}
	return translations
}

var (
	leftoverPattern = regexp.MustCompile(`\{[a-z_]+\}`)
	scriptValues    = strings.NewReplacer("{origin}", "", "{error}", "") // the script of passkeys fills these
)

// removeScripts leaves only the opening tag of each script.
func removeScripts(markup string) string {
	var kept strings.Builder
	for piece := range strings.SplitSeq(markup, "</script>") {
		if start := strings.Index(piece, "<script"); start >= 0 {
			piece = piece[:start+strings.Index(piece[start:], ">")+1]
		}
		kept.WriteString(piece)
	}
	return kept.String()
}

// checkLanguage fails the test unless a page is wholly in the language that its browser expects, also in its title and attributes.
func (p *Page) checkLanguage() {
	t, language := p.Browser.Site.T, p.Browser.Language
	t.Helper()
	if language == "" || p.Name() == "" {
		return
	}
	if !strings.Contains(p.HTML, `<html lang="`+language+`"`) {
		t.Errorf("%v is not marked as %s", p, language)
	}
	shown := normaliseSpaces(html.UnescapeString(removeScripts(p.HTML)))
	if placeholder := leftoverPattern.FindString(scriptValues.Replace(shown)); placeholder != "" {
		t.Errorf("%v has the placeholder %s", p, placeholder)
	}
	index := untranslatedTexts()
	for i := range len(shown) - prefixLength + 1 {
		for _, text := range index[shown[i:i+prefixLength]] {
			if !strings.HasPrefix(shown[i:], text) {
				continue
			}
			if id, isID := strings.CutPrefix(text, ">"); isID {
				t.Errorf("%v has the id %s in the place of its text", p, id)
			} else if language != "en" {
				t.Errorf("%v has the English %q", p, text)
			}
		}
	}
}

// prefixLength is that of the shortest text with two words.
const prefixLength = 3

// untranslatedTexts has each English phrase of several words, and each id with ">" before it, by their first bytes. With this index,
// checkLanguage reads a page once, and not once for each text.
var untranslatedTexts = sync.OnceValue(func() map[string][]string {
	index := map[string][]string{}
	add := func(text string) { index[text[:prefixLength]] = append(index[text[:prefixLength]], text) }
	for _, p := range phrasebooks()["en"] {
		if strings.Contains(p.english, " ") {
			add(p.english)
		}
		if strings.Contains(p.id, ".") {
			add(">" + p.id)
		}
	}
	return index
})
