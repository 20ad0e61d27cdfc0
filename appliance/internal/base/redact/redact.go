// Package redact takes secrets and the names of accounts out of the texts of a support bundle.
//
// It relies on two habits of the nodes' code: a log line has variable text only in its fields, and an error quotes what a
// client has sent.
package redact

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/text"
)

// Mark stands for what was taken out.
const Mark = "(redacted)"

var (
	// anyURL matches up to the next quotation mark, because a password can contain the characters that end a host.
	anyURL = text.NewPattern(`([a-z][a-z0-9+]*://)([^"\\\n]*@)?([^\s"\\/?#]*)([^\s"\\]*)`)
	quoted = text.NewPattern(`"(?:[^"\\]|\\.)*"?`)
)

// URLs leaves the scheme and the host of each URL. SPIFFE IDs stay whole, because they name clients and nodes.
func URLs(text string) string {
	return anyURL.ReplaceAllStringFunc(text, func(url string) string {
		part := anyURL.FindStringSubmatch(url)
		scheme, user, host, rest := part[1], part[2], part[3], part[4]
		switch {
		case scheme == "spiffe://" && user == "":
			return url
		case user == "" && rest == "":
			return scheme + host
		}
		return scheme + host + "/" + Mark
	})
}

// Error takes the quoted parts and the URLs' paths out of an error's text.
func Error(text string) string { return quoted.ReplaceAllLiteralString(URLs(text), Mark) }

// Names replaces each whole word that is one of the names by person-1, person-2 and so on.
func Names(text string, names []string) string {
	for i, name := range names {
		word := regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + `\b`)
		text = word.ReplaceAllLiteralString(text, fmt.Sprint("person-", i+1))
	}
	return text
}

// keptFields are the fields of a log line that keep their values. All others lose them, so a new field is safe.
var keptFields = []string{
	"address", "after", "api", "cluster", "correction", "day", "destination", "entry", "epoch", "error", "file", "files",
	"fips140", "identity", "image", "level", "log_entries", "method", "module_serial", "node", "problem", "reason", "route",
	"socket", "status", "step", "task", "tasks", "tenant", "term", "took", "version", "versions", "voters", "why",
}

var (
	lineHead = text.NewPattern(`^\S+ \[[A-Z]+\] +`)
	field    = text.NewPattern(` ([\w.-]+)=("(?:[^"\\]|\\.)*"|\S*)`)
)

// Log redacts the lines of a node's own log, in text or in JSON. It drops the lines that continue another one.
func Log(lines string) string {
	var out strings.Builder
	for line := range strings.Lines(lines) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "{"):
			out.WriteString(redactJSONLine(line) + "\n")
		case lineHead.MatchString(line):
			out.WriteString(redactTextLine(line) + "\n")
		case strings.HasPrefix(line, "strongroom: "): // the last words of a program
			out.WriteString(Error(line) + "\n")
		}
	}
	return out.String()
}

func redactTextLine(line string) string {
	first := field.FindStringIndex(line)
	if first == nil {
		return Error(line)
	}

	out := Error(line[:first[0]])
	for _, found := range field.FindAllStringSubmatch(line[first[0]:], -1) {
		name, value := found[1], found[2]
		if unquoted, err := strconv.Unquote(value); err == nil {
			value = unquoted
		}
		out += formatField(name, value)
	}
	return out
}

func redactJSONLine(line string) string {
	var fields map[string]any
	if json.Unmarshal([]byte(line), &fields) != nil {
		return Mark
	}

	out := Error(fmt.Sprintf("%v [%v] %v: %v:", fields["@timestamp"], fields["@level"], fields["@module"], fields["@message"]))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !strings.HasPrefix(name, "@") {
			out += formatField(name, fmt.Sprint(fields[name]))
		}
	}
	return out
}

func formatField(name, value string) string {
	if !slices.Contains(keptFields, name) {
		return " " + name + "=" + Mark
	}
	return fmt.Sprintf(" %s=%q", name, Error(value))
}
