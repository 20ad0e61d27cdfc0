package machine

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/cluster/account"
)

// HasAccountInOtherCase reports whether the tenant has an account whose name differs from this one only by case. It
// needs no index: it follows only those spellings with which some stored name begins. No command may depend on it,
// because Unicode's tables change with Go's release.
func (s State) HasAccountInOtherCase(tenant, name string) (bool, error) {
	return s.hasSpelling(accountKey(tenant, ""), name, accountKey(tenant, name))
}

// hasSpelling reports whether an account other than the one at ownKey has a key that is prefix, and then rest in any case.
func (s State) hasSpelling(prefix []byte, rest string, ownKey []byte) (bool, error) {
	if rest == "" {
		if bytes.Equal(prefix, ownKey) {
			return false, nil
		}
		return s.isAccountAt(prefix)
	}

	letter, size := utf8.DecodeRuneInString(rest)
	for _, spelling := range listCases(letter) {
		longer := utf8.AppendRune(slices.Clip(prefix), spelling)
		isUsed := false
		if err := s.Scan(longer, longer, func(_, _ []byte) bool { isUsed = true; return false }); err != nil {
			return false, err
		}
		if !isUsed {
			continue
		}

		isFound, err := s.hasSpelling(longer, rest[size:], ownKey)
		if err != nil {
			return false, err
		}
		if isFound {
			return true, nil
		}
	}
	return false, nil
}

// isAccountAt reports whether the record with this key is an account, and not a phantom.
func (s State) isAccountAt(key []byte) (bool, error) {
	raw, err := s.Get(key)
	if err != nil {
		return false, err
	}
	if raw == nil {
		return false, nil
	}

	state, err := account.DecodeState(raw)
	if err != nil {
		return false, err
	}
	return !state.Phantom, nil
}

// listCases returns a letter in each of its cases.
func listCases(letter rune) []rune {
	cases := []rune{letter}
	for other := unicode.SimpleFold(letter); other != letter; other = unicode.SimpleFold(other) {
		cases = append(cases, other)
	}
	return cases
}
