package tabular

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

// maxEntryValues bounds an entry of LDIF. A large group has a value for each member.
const maxEntryValues = 200_000

// Entry is one record of an LDIF file, such as a person or a group in an LDAP directory.
type Entry struct {
	Line       int                 // where it begins, from 1
	Attributes map[string][]string // by name in lower case, with dn; values may be binary

	notUTF8 map[string]int // by name: a line whose value is neither in base64 nor valid UTF-8
}

// CheckUTF8 returns an error if one of the attributes is written as text that isn't valid UTF-8. A value in base64 may
// have any bytes.
func (e Entry) CheckUTF8(names ...string) error {
	for _, name := range names {
		if line := e.notUTF8[strings.ToLower(name)]; line > 0 {
			return fmt.Errorf("%s in line %d %w", name, line, text.ErrNotUTF8)
		}
	}
	return nil
}

// Get returns the first value of an attribute, or "".
func (e Entry) Get(name string) string {
	if values := e.Attributes[strings.ToLower(name)]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// HasClass reports whether the entry has one of the object classes.
func (e Entry) HasClass(classes ...string) bool {
	return slices.ContainsFunc(e.Attributes["objectclass"], func(class string) bool {
		return slices.ContainsFunc(classes, func(wanted string) bool { return strings.EqualFold(class, wanted) })
	})
}

var (
	startOfLDIF   = text.NewPattern(`^(?i:dn::? *[\w-]+|version: *1\s*$|search: \d+\s*$)`)
	attributeName = text.NewPattern(`^[A-Za-z0-9][\w.-]*(;[\w=*-]+)*$`)
)

// IsLDIF reports whether a text begins as LDIF does.
func IsLDIF(content []byte) bool {
	isComment := false
	for line := range bytes.Lines(content) {
		if isComment = line[0] == '#' || isComment && line[0] == ' '; !isComment && len(bytes.TrimSpace(line)) > 0 {
			return startOfLDIF.Match(line[:min(len(line), 100)])
		}
	}
	return false
}

// Entries reads LDIF (RFC 2849) as ldapsearch, slapcat and ldifde write it. An error ends the entries, and quotes nothing. It
// never follows a URL in a value.
func Entries(content []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var entry Entry
		values := 0
		for number, line := range unfoldLines(content) {
			if len(bytes.TrimSpace(line)) == 0 {
				if entry.Line > 0 && !yield(entry, nil) {
					return
				}
				entry, values = Entry{}, 0
				continue
			}
			if line[0] == '#' {
				continue
			}
			err := entry.addLine(number, line)
			if values++; values > maxEntryValues {
				err = fmt.Errorf("its entry has more than the limit of %d values; export only the attributes that are needed", maxEntryValues)
			}
			if err != nil {
				yield(Entry{}, fmt.Errorf("line %d of the LDIF: %w", number, err))
				return
			}
		}
		if entry.Line > 0 {
			yield(entry, nil)
		}
	}
}

// unfoldLines joins each line with those after it that begin with a space. A line is valid until the next one is asked for.
func unfoldLines(content []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		var joined []byte
		number, start := 0, 0
		for line := range bytes.Lines(content) {
			number++
			line = bytes.TrimSuffix(line, []byte("\n"))
			if rest, isFolded := bytes.CutPrefix(line, []byte(" ")); isFolded && len(joined) > 0 {
				joined = append(joined, rest...)
				continue
			}
			if start > 0 && !yield(start, joined) {
				return
			}
			joined, start = append(joined[:0], line...), number
		}
		if start > 0 {
			yield(start, joined)
		}
	}
}

func (e *Entry) addLine(number int, line []byte) error {
	name, value, err := parseAttribute(string(line))
	switch {
	case err != nil:
		return err
	case name == "dn" && e.Line > 0:
		return errors.New("an empty line must come before each entry")
	case name == "dn":
		e.Line, e.Attributes, e.notUTF8 = number, map[string][]string{}, map[string]int{}
	case name == "changetype" && value != "add":
		return errors.New("this is a change record, not an entry; export the entries")
	case e.Line > 0:
	case name == "result" && !strings.HasPrefix(value, "0 "):
		return errors.New("the search has failed or met a limit, so entries are missing; search again, with `-E pr=500/noprompt` for many")
	case slices.Contains([]string{"version", "search", "result", "ref", "control", "pagedresults", "text", "matcheddn"}, name):
		return nil // what ldapsearch prints between the entries
	default:
		return errors.New("an entry must begin with dn")
	}
	e.Attributes[name] = append(e.Attributes[name], value)
	if !utf8.Valid(line) {
		e.notUTF8[name] = number
	}
	return nil
}

func parseAttribute(line string) (name, value string, err error) {
	name, value, found := strings.Cut(line, ":")
	if !found || !attributeName.MatchString(name) {
		return "", "", errors.New("it is not an attribute with a value; if it is a message of ldapsearch, entries may be missing")
	}
	name, _, _ = strings.Cut(strings.ToLower(name), ";")
	if strings.HasPrefix(value, "<") {
		return "", "", errors.New("its value is in another file; export again, without -t")
	}
	encoded, isEncoded := strings.CutPrefix(value, ":")
	if !isEncoded { // a value with a space at an end is written in base64
		return name, strings.Trim(value, " \t"), nil
	}
	decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(encoded))
	if err != nil {
		return "", "", errors.New("its value is not base64; the file may be cut off")
	}
	return name, string(decoded), nil
}
