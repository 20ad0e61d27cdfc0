//go:build cgo

package pkcs11

import (
	"errors"
	"testing"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

func TestNoLoginSpendsTheLastTryOrRepeatsACountedOne(t *testing.T) {
	const (
		wrongPIN = pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)
		general  = pkcs11.Error(pkcs11.CKR_GENERAL_ERROR)
		removed  = pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED)
	)

	for user, of := range pinFlagsByUser {
		low := of.countLow
		for name, c := range map[string]struct {
			before, after uint
			answer, want  error
			tries         int
		}{
			"a right PIN":               {tries: 1},
			"a right PIN after a typo":  {before: low, tries: 1},
			"the last try":              {before: low | of.finalTry, want: hsm.ErrPIN},
			"a wrong PIN without flags": {answer: wrongPIN, want: hsm.ErrPIN, tries: 1},

			"a general error that is counted": {after: low, answer: general, want: hsm.ErrPIN, tries: 1},
			"a general error that isn't":      {answer: general, want: hsm.ErrGone, tries: 1},
			"a general error after a typo":    {before: low, after: low, answer: general, want: hsm.ErrPIN, tries: 1},

			"a disconnection that is counted": {after: low, answer: removed, want: hsm.ErrPIN, tries: 1},
			"a disconnection after a typo":    {before: low, after: low, answer: removed, want: hsm.ErrGone, tries: 1},
		} {
			flags, tries := c.before, 0
			readFlags := func() (uint, error) { return flags, nil }
			err := logInSparingly(user, hsm.NewSecret([]byte("1234")), readFlags, func() error {
				flags, tries = c.after, tries+1
				return c.answer
			})

			isRepeated := errors.Is(err, hsm.ErrGone)
			if !errors.Is(err, c.want) || tries != c.tries || isRepeated != errors.Is(c.want, hsm.ErrGone) {
				t.Errorf("user %d, %s: %v after %d tries", user, name, err, tries)
			}
		}
	}
}
