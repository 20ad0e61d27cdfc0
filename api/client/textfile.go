package client

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxTextFile bounds a key, a certificate or a policy, in bytes.
const maxTextFile = 1 << 20

// lineEnd matches any line end, and the byte-order mark of a file that was appended after it.
var lineEnd = regexp.MustCompile(`(\r{0,2}\n|\r)\x{FEFF}*`)

// readText reads a file that may have come through Windows: with CRLF, or with a byte-order mark in UTF-8 or UTF-16.
func readText(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxTextFile+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxTextFile {
		return nil, fmt.Errorf("%s is larger than the limit of 1 MiB", path)
	}

	defer clear(content) // it may be a key
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if slices.Contains(decoded[:min(len(decoded), 2)], 0) {
		return nil, fmt.Errorf("%s has a zero byte, as UTF-16 without a byte-order mark does; save it as UTF-8", path)
	}

	defer clear(decoded)
	return lineEnd.ReplaceAllLiteral(decoded, []byte("\n")), nil
}
