package tabular

import (
	"strings"

	"strongroom.internal/cluster/text"
)

// minSecretText is the length of the shortest seed, 10 bytes, in base32.
const minSecretText = 16

// secretText matches hexadecimal, base32, both in groups, and base64 with its padding.
var secretText = text.NewPattern(`[0-9a-fA-F]{20}|[A-Z2-7]{16}|[a-z2-7]{16}|([0-9a-fA-F]{2}[ :-]){9}|` +
	`([A-Z2-7]{4}[ -]){3}[A-Z2-7]{4}|([a-z2-7]{4}[ -]){3}[a-z2-7]{4}|([0-9a-fA-F]{4,8} ){4}|[A-Za-z0-9+/]{14}=`)

// LooksSecret reports whether a text may contain a seed. It errs towards yes, but doesn't count long words in lower
// case as seeds.
func LooksSecret(s string) bool {
	if len(s) < minSecretText {
		return false
	}
	for _, match := range secretText.FindAllString(s, -1) {
		if strings.Trim(match, "abcdefghijklmnopqrstuvwxyz -") != "" {
			return true
		}
	}
	return false
}
