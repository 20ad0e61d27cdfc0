package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

// Bounds of SearchPeople.
const (
	MaxSearchText    = 128 // bytes
	MaxSearchResults = 20
	maxSearchWords   = 4
	minSearchLetters = 2 // servers index no shorter start of a value
)

// Matches are the people whom a search has found. Each has what those of Members have.
type Matches struct {
	People  []Person // first the one who would sign in with the text as their name, and then the others by login
	HasMore bool     // the search was cut off
}

// SearchPeople finds those whose login, name or address starts with a text, and those in whose name each of its words
// begins a word, with or without accents. No character of the text is special. People who have left are found too.
func (d *Directory) SearchPeople(ctx context.Context, text string, stripDomains ...string) (found Matches, err error) {
	if text = strings.Join(strings.Fields(text), " "); text == "" || len(text) > MaxSearchText || !utf8.ValidString(text) {
		return found, fmt.Errorf("a search must have 1 to %d bytes of text", MaxSearchText)
	}
	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		exact, _, err := d.searchByTypedName(conn, text, stripDomains)
		if err != nil && RefusalOf(err) == "" {
			return true, err
		}
		if found, err = d.searchByStart(conn, text); err == nil && !found.HasMore {
			err = d.addMatchesByWords(conn, text, &found)
		}
		slices.SortFunc(found.People, func(a, b Person) int { return cmp.Compare(a.Login, b.Login) })
		if err == nil && exact != nil {
			found.putFirst(d.config.memberFromEntry(exact, time.Now()))
		}
		return true, err
	})
	return found, err
}

func (m *Matches) putFirst(first Person) {
	others := slices.DeleteFunc(m.People, func(p Person) bool { return p.DN == first.DN })
	m.People = append([]Person{first}, others[:min(len(others), MaxSearchResults-1)]...)
	m.HasMore = m.HasMore || len(others) >= MaxSearchResults
}

func (d *Directory) searchByStart(conn *ldap.Conn, text string) (found Matches, _ error) {
	if utf8.RuneCountInString(text) < minSearchLetters {
		return Matches{HasMore: true}, nil
	}
	result, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: allOf(d.config.filterForSearch(text), d.config.filterForAnyName()),
		Attributes: d.config.personAttributes(), SizeLimit: MaxSearchResults, EnforceSizeLimit: true,
	})
	// Samba ignores the limit. Then the library ends the search, with an error of its own.
	isCutOff := ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) || errors.Is(err, ldap.ErrSizeLimitExceeded)
	found.HasMore = isCutOff && result != nil
	if err != nil && !found.HasMore {
		return Matches{}, fmt.Errorf("searching under base_dn: %w", stripServerText(err))
	}
	for _, entry := range result.Entries {
		found.People = append(found.People, d.config.memberFromEntry(entry, time.Now()))
	}
	return found, nil
}

// filterForSearch compares only the starts of values, which servers answer from their indexes.
func (c Config) filterForSearch(text string) string {
	attributes := []string{"cn", "displayName", "givenName", "sn", c.mailAttribute()}
	comparisons, _ := c.nameComparisons()
	for _, comparison := range comparisons {
		attributes = append(attributes, comparison.attribute)
	}
	slices.Sort(attributes)
	attributes = slices.Compact(attributes)
	startsWith := func(start string) string {
		var terms []string
		for _, attribute := range attributes {
			terms = append(terms, "("+attribute+"="+ldap.EscapeFilter(start)+"*)")
		}
		return anyOf(terms...)
	}
	words := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(words) < 2 || len(words) > maxSearchWords {
		return startsWith(text)
	}
	var eachWord []string
	for _, word := range words {
		eachWord = append(eachWord, startsWith(word))
	}
	return anyOf(startsWith(text), allOf(eachWord...))
}
