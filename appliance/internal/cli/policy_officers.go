package cli

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

var (
	// keyWithComment matches an entry of officers that has reached the comment of a key.
	keyWithComment = text.NewPattern(` AAAA\S+[ \t]+\S`)
	partOfEntry    = text.NewPattern(`AAAA|account=|\b(ssh-(ed25519|rsa)|ecdsa-sha2)`)
	// nameWithoutKey matches what is left of an entry if `$(cat FILE)` has failed or was forgotten.
	nameWithoutKey = text.NewPattern(`^\s*[\w.-]+ +(\S*(\.pub|/)\S*)?$|^$`)
)

// splitOfficers splits the value of officers= at its commas, except at those in the comment of a key. Where a comma could be of
// either kind, it refuses: a guess could drop an officer, or make one of somebody's second key.
func splitOfficers(value string) (entries []string, _ error) {
	for part := range splitCommas(value) {
		last := len(entries) - 1
		switch {
		case last < 0 || !keyWithComment.MatchString(entries[last]):
			entries = append(entries, part)
		case nameWithoutKey.MatchString(part):
			return nil, fmt.Errorf("entry %d has no key; if it is the end of a key's comment, remove the comma before it", last+2)
		case !partOfEntry.MatchString(part):
			entries[last] += "," + part
		case strings.Contains(entries[last], " account=") && strings.HasPrefix(part, " ") && !strings.Contains(part, " account="):
			return nil, fmt.Errorf("entry %d has a comma that could be in a key's comment or before the next officer; "+
				"remove the comment, or the space after the comma", last+1)
		default:
			entries = append(entries, part)
		}
	}
	return repairKeyComments(entries)
}

// repairKeyComments puts "?" for what isn't valid UTF-8 in the comments of keys, because a request must be UTF-8. Before
// an entry's first key, such a byte is an error.
func repairKeyComments(entries []string) ([]string, error) {
	for i, entry := range entries {
		if beforeKey, _, _ := strings.Cut(entry, " AAAA"); !utf8.ValidString(beforeKey) {
			return nil, fmt.Errorf("entry %d is not valid UTF-8; save the key's file as UTF-8, without a byte-order mark", i+1)
		}
		entries[i] = strings.ToValidUTF8(entry, "?")
	}
	return entries, nil
}
