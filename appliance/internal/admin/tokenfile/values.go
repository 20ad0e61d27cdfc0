package tokenfile

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// params are the values that decide a code, as a file writes them. Defaults: totp, SHA1, 6 digits, 30 s.
type params struct{ mode, hash, digits, period, counter string }

// wholeNumber matches a number to which a spreadsheet has added a fraction. 1.000 is not one: it may be a thousand.
var wholeNumber = text.NewPattern(`^(\d+)[.,]00?$`)

// withUnit matches a period such as "30 s".
var withUnit = text.NewPattern(`^(\d+) ?(s|sec|seconds)$`)

const (
	noteNoPeriod = "the file has no period; 30 s is taken"
	noteNoHash   = "the file has no hash; SHA-1 is taken"
	noteLongSeed = "the file doesn't name the hash; SHA-1 is taken, though the seed is as long as one for SHA-256 or SHA-512"
)

func (p params) parseInto(record *tokenrecord.Record) error {
	if err := tabular.CheckValues(p.mode, p.hash, p.digits, p.period, p.counter); err != nil {
		return err
	}

	u := &record.URI
	switch strings.ToLower(p.mode) {
	case "", "totp":
		u.Params.Mode = otp.TOTP
	case "hotp":
		u.Params.Mode = otp.HOTP
	default:
		return errors.New("its mode must be totp or hotp")
	}

	if err := spreadsheet.Damage(p.counter); err != nil {
		return fmt.Errorf("its counter is damaged in the file: %w", err)
	}
	value := func(s, note string) string {
		if tabular.IsNull(s) {
			if note != "" {
				record.Note("%s", note)
			}
			return ""
		}
		if m := wholeNumber.FindStringSubmatch(s); m != nil {
			return m[1]
		}
		return s
	}

	if m := withUnit.FindStringSubmatch(p.period); m != nil {
		p.period = m[1]
	}
	switch {
	case u.Params.Mode == otp.HOTP: // a table has both columns for all tokens
		p.period = ""
	case p.mode != "":
		p.counter = ""
	}
	if p.period = value(p.period, ""); p.period == "" && u.Params.Mode == otp.TOTP {
		record.Note(noteNoPeriod)
	}
	return u.ParseParams(
		value(p.hash, noteNoHash), value(p.digits, "the file has no number of digits; 6 is taken"),
		p.period, value(p.counter, ""),
	)
}

// rounded matches a long number of which a spreadsheet has kept 15 digits.
var rounded = text.NewPattern(`^[1-9]\d{14}0{5,}$`)

var hexSeparators = strings.NewReplacer(" ", "", "\u00a0", "", ":", "", "-", "")

func parseHexSecret(s string) (*otp.Secret, error) {
	if err := checkSecretIntact(s); err != nil {
		return nil, err
	}
	s = hexSeparators.Replace(strings.TrimPrefix(strings.TrimPrefix(s, "0x"), `\x`)) // the latter is PostgreSQL's
	b, err := hex.DecodeString(s)
	switch {
	case errors.Is(err, hex.ErrLength) && strings.Trim(s, "0123456789") == "":
		return nil, errors.New("its secret has an odd number of digits: a spreadsheet may have dropped zeros at its start")
	case err != nil: // which quotes a byte
		return nil, errors.New("its secret is not hexadecimal")
	}
	return otp.NewSecret(b), nil
}

func parseBase32Secret(s string, record *tokenrecord.Record) (*otp.Secret, error) {
	if err := checkSecretIntact(s); err != nil {
		return nil, err
	}
	if isSentence(s) {
		return nil, errors.New("its secret is a remark, and not a seed: its words have different lengths")
	}
	secret, err := otp.ParseBase32(s)
	if err == nil {
		noteUnusualLength(s, record)
	}
	return secret, err
}

// noteUnusualLength adds a warning to the record if its base32 secret has a length that no encoder produces. Either a
// site has drawn the characters at random, or some are lost.
func noteUnusualLength(base32 string, record *tokenrecord.Record) {
	n := 0
	for _, c := range base32 {
		if c > ' ' && c <= 'z' && c != '-' && c != '=' {
			n++
		}
	}
	if n%8 == 1 || n%8 == 3 || n%8 == 6 {
		record.Note("its secret has an unusual length, and is read as apps read it; try a code, because it may be cut off")
	}
}

func checkSecretIntact(s string) error {
	if err := tabular.CheckValues(s); err != nil {
		return err
	}
	if err := spreadsheet.Damage(s); err != nil {
		return fmt.Errorf("its secret is damaged in the file: %w", err)
	}
	switch {
	case s == "":
		return errors.New("it has no secret")
	case rounded.MatchString(s):
		return errors.New("its secret is damaged in the file: a spreadsheet has rounded it to 15 digits; " +
			"start from the original")
	}
	return nil
}

// isSentence reports whether a text has only letters, in words of uneven length. A seed is written in equal groups.
func isSentence(s string) bool {
	words := strings.Fields(s)
	if len(words) < 2 || strings.ContainsAny(s, "234567=") {
		return false
	}

	size, last := len(words[0]), len(words)-1
	return len(words[last]) > size || slices.ContainsFunc(words[:last], func(word string) bool { return len(word) != size })
}
