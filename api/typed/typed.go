// Package typed has the secrets that people read off a screen and type later: app passwords, backup codes and recovery
// keys. Each is shown once. Only its MAC under the pepper is stored. For connectors, it also reads codes as people type them.
//
// Users aren't meant to import this package.
package typed

import (
	"strings"
	"unicode"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
)

// formatInGroups returns a secret as it is shown: groups of four characters, with hyphens.
func formatInGroups(s *hsm.Secret) *hsm.Secret {
	const group = 4
	characters := s.Reveal()
	shown := make([]byte, 0, len(characters)+len(characters)/group)
	for i, b := range characters {
		if i > 0 && i%group == 0 {
			shown = append(shown, '-')
		}
		shown = append(shown, b)
	}
	return hsm.NewSecret(shown)
}

// macMessage returns the message whose MAC under the pepper is stored. The domain string keeps the kinds of secrets apart.
func macMessage(domain, tenant, account string, s *hsm.Secret) []byte {
	return message.Append(message.New(domain, tenant, account), s.Reveal())
}

// normalizeSecret reads a secret of some length, without the spaces and hyphens that people type. next returns the character that
// is meant by one that was typed, or 0 if there is none. The result is nil if the text can't be the secret.
func normalizeSecret(text string, length int, next func(rune) byte) []byte {
	secret := make([]byte, 0, length)
	for _, r := range text {
		if isSeparator(r) {
			continue
		}
		b := next(r)
		if b == 0 || len(secret) == length {
			clear(secret)
			return nil
		}
		secret = append(secret, b)
	}
	if len(secret) != length {
		clear(secret)
		return nil
	}
	return secret
}

func byteIfInAlphabet(alphabet string, r rune) byte {
	if r > unicode.MaxASCII || !strings.ContainsRune(alphabet, r) {
		return 0
	}
	return byte(r)
}
