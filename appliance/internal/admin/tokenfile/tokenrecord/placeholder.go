package tokenrecord

import (
	"encoding/base32"

	"strongroom.internal/cluster/text"
)

// maxPlaceholderValues is the most different bytes that a placeholder has. Eight characters of base32 are five bytes.
// A random seed of ten bytes has so few once in 14 million times, and a longer one practically never.
const maxPlaceholderValues = 5

var placeholderWord = text.NewPattern(`REDACTED|REMOVED|HIDDEN|MASKED|CHANGEME|PLACEHOLDER|UNKNOWN|ENCRYPTED|DONOTUSE|YOURSECRET`)

// isPlaceholder recognises what people and programs write in place of a seed, such as XXXXXXXX, zeros or REDACTED.
func isPlaceholder(seed []byte) bool {
	values := map[byte]bool{}
	for _, value := range seed {
		values[value] = true
	}

	text := base32.StdEncoding.AppendEncode(nil, seed)
	defer clear(text)
	return len(values) <= maxPlaceholderValues || placeholderWord.Match(text)
}
