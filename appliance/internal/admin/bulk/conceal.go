package bulk

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// A report shows a token's account, label and serial number. If the columns of a file are mixed up, one of them is the seed.
// This file keeps it out of the report, and out of the names that a node stores in clear.

// minSeedTextLength is the length of the shortest seed in base32.
const minSeedTextLength = otp.MinSecret * 8 / 5

// dropIfSeedLength returns a text only if it is too short to be a seed.
func dropIfSeedLength(s string) string {
	if len(s) >= minSeedTextLength {
		return ""
	}
	return s
}

// hideIfSecret returns a text, unless it may have a seed in it.
func hideIfSecret(s string) string {
	if tabular.LooksSecret(s) {
		return "(hidden)"
	}
	return s
}

var (
	base32Seed = text.NewPattern(`^([A-Z2-7]{16}|[A-Z2-7]{26,}|[a-z2-7]{26,})=*$`)
	longSeed   = text.NewPattern(`[A-Z2-7]{24}|[a-z2-7]{26}|[0-9a-fA-F]{34}`) // also a part of a text
	hexSeed    = text.NewPattern(`^([0-9a-fA-F]{40}|[0-9a-fA-F]{64,})$`)
)

// looksLikeSeed reports whether a whole text is written as seeds are, and as hardly any name is.
func looksLikeSeed(s string) bool {
	return hexSeed.MatchString(s) || base32Seed.MatchString(s) && strings.ContainsAny(s, "234567")
}

var (
	errSeedInName = errors.New("its secret also appears in its account, label, issuer or serial number; remove it there")
	errSwapped    = errors.New("its account, label or serial number looks like a secret, and its secret doesn't; check the columns")
)

// checkColumns refuses a token whose seed is in one of its names. A long name is valid base32, so it can pass as the seed.
func checkColumns(r *tokenrecord.Record) error {
	seed := r.URI.Secret.Reveal()
	for _, name := range []string{r.Owner, r.Serial, r.URI.Account, r.URI.Issuer} {
		if len(name) < otp.MinSecret {
			continue
		}
		if containsSeed(name, r.URI.Secret) {
			return errSeedInName
		}
		if compact := strings.ReplaceAll(name, " ", ""); tabular.LooksSecret(name) && (longSeed.MatchString(compact) || looksLikeSeed(compact)) {
			drawn := slices.Contains([]int{10, 16, 20, 32, 64}, len(seed)) && strings.ContainsAny(base32.StdEncoding.EncodeToString(seed), "234567")
			if !drawn {
				return errSwapped
			}
		}
	}
	return nil
}

// containsSeed reports whether a text has the start of a seed in it: raw, or in hexadecimal, base32 or base64.
func containsSeed(s string, secret *otp.Secret) bool {
	seed := secret.Reveal()
	if len(s) < otp.MinSecret || len(seed) < otp.MinSecret {
		return false
	}
	start := seed[:otp.MinSecret]
	if len(s) >= len(seed) && strings.Contains(s, string(seed)) || strings.Contains(s, base64.StdEncoding.EncodeToString(start[:9])) {
		return true
	}
	compact := strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, s)
	return strings.Contains(compact, hex.EncodeToString(start)) ||
		strings.Contains(compact, strings.ToLower(base32.StdEncoding.EncodeToString(start)))
}
