//go:build cgo

package pkcs11

import (
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// pinFlags are the flags in which a token says how close a PIN is to being locked.
type pinFlags struct{ countLow, finalTry, locked uint }

var pinFlagsByUser = map[uint]pinFlags{
	pkcs11.CKU_USER: {pkcs11.CKF_USER_PIN_COUNT_LOW, pkcs11.CKF_USER_PIN_FINAL_TRY, pkcs11.CKF_USER_PIN_LOCKED},
	pkcs11.CKU_SO:   {pkcs11.CKF_SO_PIN_COUNT_LOW, pkcs11.CKF_SO_PIN_FINAL_TRY, pkcs11.CKF_SO_PIN_LOCKED},
}

// logInSparingly logs in, unless a wrong PIN would lock the token. It returns hsm.ErrPIN for any failure that the token
// has counted, because some answer a wrong PIN with a general error. It destroys the PIN.
func logInSparingly(user uint, pin *hsm.Secret, readFlags func() (uint, error), logIn func() error) error {
	defer pin.Destroy()
	of := pinFlagsByUser[user]

	before, err := readFlags()
	switch {
	case err != nil:
		return translateError("reading the token's flags", err)
	case before&of.finalTry != 0:
		return fmt.Errorf("%w before, and one more wrong try locks it, so nothing was tried. Make sure of the PIN, and "+
			"log in once with the vendor's tool or `pkcs11-tool --login`, which resets the count", hsm.ErrPIN)
	}

	err = logIn()
	if err == nil || hasErrorCode(err, pkcs11.CKR_USER_ALREADY_LOGGED_IN) { // by another backend of this process
		return nil
	}

	err = translateError("logging in", err)
	after, unread := readFlags()
	if unread == nil && after&(of.countLow|of.finalTry|of.locked) != 0 && !errors.Is(err, hsm.ErrPIN) {
		return fmt.Errorf("%w: the token has counted a wrong try (%s)", hsm.ErrPIN, err.Error()) // and isn't hsm.ErrGone
	}
	return err
}

// logIn is logInSparingly for one of the library's tokens. The caller holds mu for reading.
func (l *library) logIn(slot uint, session pkcs11.SessionHandle, user uint, pin *hsm.Secret) error {
	readFlags := func() (uint, error) {
		token, err := l.ctx.GetTokenInfo(slot)
		return token.Flags, err
	}
	return logInSparingly(user, pin, readFlags, func() error { return l.shim.login(session, user, pin) })
}
