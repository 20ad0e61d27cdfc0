package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// ParseTOML reads a configuration or a policy. It refuses a private key as a value, because messages about a value may quote it.
func ParseTOML(content []byte) (map[string]any, error) {
	content, err := RepairComments(content)
	if err != nil {
		return nil, err
	}

	var table map[string]any
	if err := toml.Unmarshal(content, &table); err != nil {
		return nil, explainSyntax(err, string(content))
	}
	for _, s := range listSettings("", "", table) {
		if secret := textfile.SecretInValue(s.Value); secret != "" {
			return nil, fmt.Errorf("%s: has %s; a secret belongs in a file of its own, which a setting names", s.Key, secret)
		}
	}
	return table, nil
}

// explainSyntax adds the place to an error in the syntax, and its cause if that is hard to see.
func explainSyntax(err error, content string) error {
	message, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "toml: "), ": strconv.") // which quotes the value
	var syntax interface{ Position() (line, column int) }
	if !errors.As(err, &syntax) {
		return errors.New(message)
	}

	number, column := syntax.Position()
	if repetitionPattern.MatchString(message) { // the message names the key
		return fmt.Errorf("line %d: %s", number, message)
	}

	message = rewordSyntax(message)
	var line string
	if lines := strings.Split(content, "\n"); number >= 1 && number <= len(lines) {
		line = strings.Trim(strings.ReplaceAll(lines[number-1], "\t", " "), " ")
	}
	switch invisible := textfile.DescribeInvisible([]byte(line)); {
	case strings.ContainsAny(line, "“”„‘’‚«»"):
		message = `the line has typographic quotes, and TOML needs straight ones: " or '`
	case invisible != "":
		message = "the line " + invisible + ": type it again"
	case strings.Contains(line, `\`):
		message += "; " + backslashAdvice
	}
	return fmt.Errorf("line %d, column %d: %s", number, column, message)
}

// repetitionPattern matches the parser's messages about a key or a table that the file has twice.
var repetitionPattern = text.NewPattern(`^(key|table) .* (already|should be a table)`)

// syntaxAdvice replaces the parser's messages, which say what it has tried, and not what to write.
var syntaxAdvice = []struct{ pattern, advice string }{
	{`escape`, "a backslash here has no meaning"},
	{`keyword|must be quoted`, valueAdvice},
	{`string`, "a quote isn't closed"},
	{`inline table`, `a table needs commas and a closing brace, as in { one = 1, two = 2 }`},
	{`key|table name|end of input`, "a line must be KEY = VALUE, a [table], or a # comment"},
	{`array`, `a list needs commas and a closing bracket, as in ["one", "two"]`},
	{`date|time|hour|minute|second`, "this is no day such as 2031-03-01, and no time such as 2031-03-01T08:00:00Z"},
	{`number|integer|float|digit|expected`, valueAdvice},
}

const valueAdvice = "the value can't be read: " +
	"text needs quotes, unlike a whole number, true, false, or a day such as 2031-03-01"

func rewordSyntax(message string) string {
	for _, entry := range syntaxAdvice {
		if regexp.MustCompile(entry.pattern).MatchString(message) {
			return entry.advice
		}
	}
	return message
}
