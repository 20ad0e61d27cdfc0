package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/unicode/norm"
)

// No LDAP filter ignores accents on every server, and none has an index for the words inside a name. So a search by
// words reads the names, and compares them here.

// wordSearchTime bounds that in a large directory. The whole search must end within serverTimeout.
const wordSearchTime = time.Second

var nameAttributes = []string{"cn", "displayName", "givenName", "sn"}

// addMatchesByWords adds the people in whose name each word of a text begins a word.
func (d *Directory) addMatchesByWords(conn *ldap.Conn, text string, found *Matches) error {
	wanted := splitName(text)
	isTooShort := len(strings.Join(wanted, "")) < minSearchLetters
	if isTooShort || strings.ContainsAny(text, `@\=0123456789`) { // an address or a login
		return nil
	}

	var matches []string
	names := subtreeSearch{
		base: d.config.BaseDN, filter: d.config.filterForAnyName(), attributes: nameAttributes,
		deadline: time.Now().Add(wordSearchTime),
	}
	err := names.visitEntries(conn, func(entry *ldap.Entry) {
		isListed := slices.ContainsFunc(found.People, func(p Person) bool { return p.DN == entry.DN })
		if !isListed && hasNameWith(entry, wanted) {
			matches = append(matches, entry.DN)
		}
	})
	if _, found.HasMore = errors.AsType[cutShortError](err); err != nil && !found.HasMore {
		return fmt.Errorf("searching under base_dn: %w", err)
	}

	room := MaxSearchResults - len(found.People)
	found.HasMore = found.HasMore || len(matches) > room
	for _, dn := range matches[:min(len(matches), room)] {
		entry, err := readEntryIfShown(conn, dn, d.config.personAttributes()...)
		if err != nil {
			return err
		}
		if entry != nil {
			found.People = append(found.People, d.config.memberFromEntry(entry, time.Now()))
		}
	}
	return nil
}

// hasNameWith reports whether each of the wanted words begins a word of an entry's name.
func hasNameWith(entry *ldap.Entry, wanted []string) bool {
	var words []string
	for _, attribute := range nameAttributes {
		for part := range strings.FieldsSeq(entry.GetEqualFoldAttributeValue(attribute)) {
			pieces := splitName(part)
			words = append(append(words, pieces...), strings.Join(pieces, "")) // O'Brien is also OBrien
		}
	}

	for _, start := range wanted {
		if !slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, start) }) {
			return false
		}
	}
	return true
}

// plainLetters replaces the letters that Unicode doesn't split into a base and an accent.
var plainLetters = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ð", "d", "ı", "i")

// splitName returns the words of a name, in lower case and without accents.
func splitName(name string) []string {
	dropAccent := func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}
	plain := plainLetters.Replace(strings.Map(dropAccent, norm.NFD.String(strings.ToLower(name))))
	return strings.FieldsFunc(plain, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsMark(r) })
}
