//go:build e2e

package compat

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// facts maps each subject, such as a route or a flag, to the claims that hold for it. A claim is one of three kinds:
//
//   - A demand begins with "requires". It may go, but an old subject must not get a new one.
//   - A limit is a word that begins with "min" or "max", and a number. It may go or get looser.
//   - Everything else is a promise. It must stay.
type facts map[string][]string

func (f facts) add(subject string, claims ...string) {
	all := append(f[subject], claims...)
	slices.Sort(all)
	f[subject] = slices.Compact(all)
}

const separator = " | "

// String has one line for each subject.
func (f facts) String() string {
	var b strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(f)) {
		b.WriteString(strings.Join(append([]string{subject}, f[subject]...), separator) + "\n")
	}
	return b.String()
}

func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		parts := strings.Split(strings.TrimSuffix(line, "\n"), separator)
		f.add(parts[0], parts[1:]...)
	}
	return f
}

// breaks lists the differences that would break a program that relies on the old facts.
func breaks(old, now facts) (found []string) {
	var gone []string
	for _, subject := range slices.Sorted(maps.Keys(old)) {
		claims, exists := now[subject]
		if !exists {
			if !slices.ContainsFunc(gone, func(g string) bool { return partOf(subject, g) }) {
				gone, found = append(gone, subject), append(found, subject+": removed")
			}
			continue
		}
		for _, claim := range old[subject] {
			if _, _, isLimit := limit(claim); !isLimit && !isDemand(claim) && !slices.Contains(claims, claim) {
				found = append(found, fmt.Sprintf("%s: no longer has %q; it has %q", subject, claim, claims))
			}
		}
		for _, claim := range claims {
			if isDemand(claim) && !slices.Contains(old[subject], claim) {
				found = append(found, subject+": now "+claim)
			}
			if tighter(claim, old[subject]) {
				found = append(found, subject+": has the tighter limit "+claim)
			}
		}
	}
	return found
}

func partOf(subject, whole string) bool {
	return strings.HasPrefix(subject, whole+" ") || strings.HasPrefix(subject, whole+".")
}

func isDemand(claim string) bool { return strings.HasPrefix(claim, "requires ") }

func limit(claim string) (name string, value float64, ok bool) {
	name, number, _ := strings.Cut(claim, " ")
	value, err := strconv.ParseFloat(number, 64)
	return name, value, err == nil && (strings.HasPrefix(name, "min") || strings.HasPrefix(name, "max"))
}

// tighter reports whether a claim is a limit that refuses something that the old claims allowed.
func tighter(claim string, old []string) bool {
	name, value, ok := limit(claim)
	return ok && !slices.ContainsFunc(old, func(c string) bool {
		oldName, was, _ := limit(c)
		return oldName == name && (value == was || (value > was) == strings.HasPrefix(name, "max"))
	})
}

func TestFactsBreakOnlyWhenAProgramWould(t *testing.T) {
	for _, c := range []struct{ name, old, now, want string }{
		{"new subject with demands", "a", "a\nb | requires x | maxLength 1", ""},
		{"new promise", "a | value x", "a | value x | value y", ""},
		{"demand dropped", "a | requires x", "a", ""},
		{"limit dropped", "a | maxLength 3", "a", ""},
		{"looser limits", "a | maxLength 3 | minimum 2", "a | maxLength 10 | minimum 1", ""},
		{"removal, reported once", "a\na --flag\na.field\nab", "ab", "a: removed"},
		{"changed type", "a | type string", "a | type integer", `a: no longer has "type string"; it has ["type integer"]`},
		{"new demand", "a", "a | requires x", "a: now requires x"},
		{"lower maximum", "a | maxLength 10", "a | maxLength 9", "a: has the tighter limit maxLength 9"},
		{"higher minimum", "a | minimum 1", "a | minimum 2", "a: has the tighter limit minimum 2"},
		{"new limit", "a | maxItems 9", "a | maxItems 9 | maxLength 9", "a: has the tighter limit maxLength 9"},
	} {
		got := strings.Join(breaks(parseFacts(c.old), parseFacts(parseFacts(c.now).String())), "\n")
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}
