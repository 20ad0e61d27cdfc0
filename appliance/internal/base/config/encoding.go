package config

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"strongroom.internal/cluster/text"
)

// RepairComments returns a TOML text with "?" for each byte of a comment that isn't valid UTF-8, which the parser
// would refuse. Such a byte in a key or a value is an error. Other errors are left to ParseTOML.
func RepairComments(content []byte) ([]byte, error) {
	if utf8.Valid(content) {
		return content, nil
	}
	repaired := replaceInvalidBytes(content)

	// Outside of quotes, such a byte is an error of syntax. It may be a typographic quote, or a no-break space.
	if syntax, isSyntax := errors.AsType[*toml.DecodeError](toml.Unmarshal(repaired, new(any))); isSyntax {
		number, _ := syntax.Position()
		line := bytes.Split(content, []byte("\n"))[number-1]
		if setting, _, _ := bytes.Cut(line, []byte("#")); !utf8.Valid(setting) {
			return nil, fmt.Errorf("line %d %w", number, text.ErrNotUTF8)
		}
	}

	var parser unstable.Parser
	for parser.Reset(repaired); parser.NextExpression(); {
		if err := checkKeysAndStrings(parser.Expression(), content); err != nil {
			return nil, err
		}
	}
	return repaired, nil
}

// replaceInvalidBytes returns a copy with "?" for each byte that isn't valid UTF-8, so that all offsets stay.
func replaceInvalidBytes(content []byte) []byte {
	replaced := bytes.Clone(content)
	for offset := 0; offset < len(content); {
		r, size := utf8.DecodeRune(content[offset:])
		if r == utf8.RuneError && size == 1 {
			replaced[offset] = '?'
		}
		offset += size
	}
	return replaced
}

// checkKeysAndStrings returns an error if a key or a string of a node isn't valid UTF-8 in the original text.
func checkKeysAndStrings(node *unstable.Node, original []byte) error {
	if node.Kind == unstable.Key || node.Kind == unstable.String {
		start := int(node.Raw.Offset)
		for line := range bytes.Lines(original[start : start+int(node.Raw.Length)]) {
			if !utf8.Valid(line) {
				return fmt.Errorf("line %d %w", 1+bytes.Count(original[:start], []byte("\n")), text.ErrNotUTF8)
			}
			start += len(line)
		}
	}

	for children := node.Children(); children.Next(); {
		if err := checkKeysAndStrings(children.Node(), original); err != nil {
			return err
		}
	}
	return nil
}
