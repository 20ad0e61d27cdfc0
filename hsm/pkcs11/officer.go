//go:build cgo

package pkcs11

import (
	"context"
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// TrustTransportKey stores a joining node's public key (RSA, PKIX DER) on the token and marks it as trusted, so that
// the module will export the wrapping key to it and to no other key. It logs in as the security officer, whose PIN is
// in c.PIN. It must run in a process of its own, because a process can't be logged in as both user and officer.
func TrustTransportKey(_ context.Context, c Config, pkix []byte) error {
	key, err := parseTransportKey(pkix)
	if err != nil {
		return err
	}
	return asOfficer(c, func(p *cryptoki, session pkcs11.SessionHandle) error {
		old, err := listTrustedPeerKeys(p, session)
		if err != nil {
			return err
		}
		for _, object := range old { // of a join that was interrupted
			if err := p.DestroyObject(session, object); err != nil {
				return translateError("destroying an older transport key", err)
			}
		}
		_, err = p.CreateObject(session, append(tokenPlacement(peerLabel, 1),
			newAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY),
			newAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_RSA),
			newAttribute(pkcs11.CKA_PRIVATE, false),
			newAttribute(pkcs11.CKA_TRUSTED, true),
			newAttribute(pkcs11.CKA_WRAP, true),
			newAttribute(pkcs11.CKA_ENCRYPT, false),
			newAttribute(pkcs11.CKA_VERIFY, false),
			newAttribute(pkcs11.CKA_MODULUS, key.N.Bytes()),
			newAttribute(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
		))
		return translateError("marking the transport key trusted", err)
	})
}

// asOfficer runs fn in a session of the security officer's.
func asOfficer(c Config, fn func(*cryptoki, pkcs11.SessionHandle) error) error {
	if err := c.Validate(); err != nil {
		return err
	}
	lib, err := loadLibrary(c.Module, c.InitArgs)
	if err != nil {
		return err
	}
	defer lib.release()

	lib.mu.RLock()
	defer lib.mu.RUnlock()
	slot, _, err := lib.findSlot(c)
	if err != nil {
		return err
	}
	session, err := lib.ctx.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return translateError("opening a session", err)
	}
	defer func() { _ = lib.ctx.CloseSession(session) }()

	pin, err := c.PIN()
	if err != nil {
		return fmt.Errorf("reading the security officer's PIN: %w", err)
	}
	if err := lib.logIn(slot, session, pkcs11.CKU_SO, pin); err != nil {
		return fmt.Errorf("as the security officer: %w", err)
	}
	defer func() { _ = lib.ctx.Logout(session) }()
	return fn(lib.ctx, session)
}

// InitToken makes a fresh token in the first slot that has none. It is for virtual hardware: how a real token is prepared is
// in its vendor's guide. It leaves copies of the PINs in memory.
func InitToken(_ context.Context, module, label string, soPIN, userPIN *hsm.Secret) error {
	lib, err := loadLibrary(module, "")
	if err != nil {
		return err
	}
	defer lib.release()

	lib.mu.RLock()
	defer lib.mu.RUnlock()
	p := lib.ctx
	slots, err := p.GetSlotList(true)
	if err != nil {
		return translateError("listing the module's slots", err)
	}

	for _, slot := range slots {
		info, err := p.GetTokenInfo(slot)
		if err != nil || info.Flags&pkcs11.CKF_TOKEN_INITIALIZED != 0 {
			continue
		}
		if err := p.binding.InitToken(slot, string(soPIN.Reveal()), label); err != nil {
			return translateError("initialising a token", err)
		}
		session, err := p.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
		if err != nil {
			return translateError("opening a session", err)
		}
		defer func() { _ = p.CloseSession(session) }()
		if err := p.binding.Login(session, pkcs11.CKU_SO, string(soPIN.Reveal())); err != nil {
			return translateError("logging the security officer in", err)
		}
		defer func() { _ = p.Logout(session) }()
		return translateError("setting the user's PIN", p.binding.InitPIN(session, string(userPIN.Reveal())))
	}
	return errors.New("initialising a token: no slot has an uninitialised token")
}
