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

// disconnections are the answers of a token that has lost its connection, such as a network HSM.
var disconnections = []pkcs11.Error{
	pkcs11.CKR_DEVICE_REMOVED, pkcs11.CKR_TOKEN_NOT_PRESENT, pkcs11.CKR_SESSION_CLOSED, pkcs11.CKR_SESSION_HANDLE_INVALID,
}

// logInSparingly logs in, unless a wrong PIN would lock the token. It returns hsm.ErrPIN for any failure that the token
// may have counted, because some answer a wrong PIN with a general error. It destroys the PIN.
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

	failure := translateError("logging in", err)
	after, unread := readFlags()
	if unread != nil || errors.Is(failure, hsm.ErrPIN) {
		return failure
	}

	signs := after & (of.countLow | of.finalTry | of.locked)
	if hasErrorCode(err, disconnections...) {
		signs &^= before // those are from an earlier typo
	}
	if signs != 0 {
		// The failure isn't wrapped, because hsm.ErrGone would have the PIN tried again.
		return fmt.Errorf("%w: the token has counted a wrong try (%s)", hsm.ErrPIN, failure.Error())
	}
	return failure
}

// logIn is logInSparingly for one of the library's tokens. The caller holds mu for reading.
func (l *library) logIn(slot uint, session pkcs11.SessionHandle, user uint, pin *hsm.Secret) error {
	readFlags := func() (uint, error) {
		token, err := l.ctx.GetTokenInfo(slot)
		return token.Flags, err
	}
	return logInSparingly(user, pin, readFlags, func() error { return l.shim.login(session, user, pin) })
}
