package server

import (
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// normalizeCode returns a code as it is compared and remembered: in ASCII, without separators. Otherwise different
// spellings of one code would count as different attempts.
func normalizeCode(code wire.Secret) wire.Secret {
	if digits := strings.Map(typed.Plain, code.Reveal()); digits != "" && digits != code.Reveal() {
		return wire.NewSecret(digits)
	}
	return code // which is normal already, or is refused as it is
}

// twoStepDigits is the length of codes of two-step verification.
const twoStepDigits = 4

// isTwoStepCode reports whether a normalized code is one of two-step verification. Only its length tells.
func isTwoStepCode(code wire.Secret) bool { return len(code.Reveal()) == twoStepDigits }

func parseCode(field string, typed wire.Secret) (otp.Code, error) {
	code, err := otp.ParseCode(normalizeCode(typed).Reveal())
	if err != nil {
		return code, invalidField(field, "must be 6 to 8 digits")
	}
	return code, nil
}

// classifyTypedCode lets a front-end have one field for all that a user types. It moves a backup code from code to its
// own field. It returns false for a typo: a request whose code can't be right, or that has no proof at all.
func classifyTypedCode(r *wire.Verification) (isPlausible bool) {
	if r.Code.IsZero() {
		return slices.ContainsFunc(proofKinds, func(kind proofKind) bool { return kind.isIn(r) })
	}
	if _, err := otp.ParseCode(r.Code.Reveal()); err == nil {
		return true
	}

	backupCode, err := typed.ParseBackupCode(r.Code.Reveal())
	if err != nil {
		return false
	}
	backupCode.Destroy()

	if !r.BackupCode.IsZero() || r.Credential != "" {
		return false
	}
	r.Code, r.BackupCode = wire.Secret{}, r.Code
	return true
}

// trailingDigits are the digits at the end of a text, which may be a code.
type trailingDigits struct {
	digits string // normalized; at most otp.MaxDigits
	starts []int  // where each of them is in the text
}

func findTrailingDigits(text string) (e trailingDigits) {
	for at := len(text); at > 0 && len(e.digits) < otp.MaxDigits; {
		r, size := utf8.DecodeLastRuneInString(text[:at])
		at -= size
		switch r = typed.Plain(r); {
		case r >= '0' && r <= '9':
			e.digits, e.starts = string(r)+e.digits, slices.Insert(e.starts, 0, at)
		case r != -1:
			return e
		}
	}
	return e
}

// possibleCodes are the codes of each length with which the text may end.
func (e trailingDigits) possibleCodes() (codes []otp.Code) {
	for n := otp.MinDigits; n <= len(e.digits); n++ {
		if code, err := otp.ParseCode(e.digits[len(e.digits)-n:]); err == nil {
			codes = append(codes, code)
		}
	}
	return codes
}

// lengthBeforeCode is the length of the text before a code of so many digits, in bytes.
func (e trailingDigits) lengthBeforeCode(digits int) int {
	return e.starts[max(0, len(e.starts)-digits)]
}
