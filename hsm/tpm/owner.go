package tpm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm"
)

const ownerCure = "put it into the file that module.owner_password_file or --owner-password-file names, " +
	"or remove it with `tpm2_changeauth -c owner -p PASSWORD`"

var errOwnerPassword = fmt.Errorf("the TPM's owner hierarchy has a password that Strongroom doesn't have: %s: %w", ownerCure, hsm.ErrUnfit)

// explainHierarchy adds advice to an error that means that the TPM's storage hierarchy is disabled. It returns other
// errors unchanged.
func explainHierarchy(err error) error {
	if !errors.Is(err, tpm2.TPMRCHierarchy) {
		return err
	}
	return fmt.Errorf("the TPM's storage hierarchy is off. Turn it on in the firmware's menu: %w", err)
}

// recheckEvery is how often a health check also tries the owner's password, and a session if the last one was refused.
var recheckEvery = 15 * time.Second

// ownerAuthSet is the bit of TPMA_PERMANENT that says that the owner hierarchy has a password.
const ownerAuthSet = 1

// DialAsOwner opens a raw connection to a TPM, like Dial, and also loads the owner hierarchy's password. Package boot
// gets the password from the connection. Pass Config.OwnerPassword as readPassword.
func DialAsOwner(path string, readPassword func() (*hsm.Secret, error)) (transport.TPMCloser, error) {
	l, err := dialShared(path)
	if err != nil {
		return nil, err
	}
	if err := l.loadOwnerPassword(readPassword); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &l, nil
}

// OwnerAuth returns the authorization for the owner hierarchy. Creating primary keys and changing the TPM's persistent
// memory need it.
func (l link) OwnerAuth() tpm2.AuthHandle {
	return tpm2.AuthHandle{Handle: tpm2.TPMRHOwner, Auth: tpm2.PasswordAuth(l.ownerPassword)}
}

// loadOwnerPassword reads the password of the owner hierarchy, verifies it, and keeps it for later commands. If the TPM
// has no owner password, the configured one is ignored. So the password can be configured before it is set in the TPM,
// and a cleared TPM is reported as cleared, not as having a wrong password.
func (l *link) loadOwnerPassword(read func() (*hsm.Secret, error)) error {
	var password []byte
	if read != nil {
		secret, err := read()
		if err != nil {
			return err
		}
		defer secret.Destroy()
		password = secret.Reveal()
	}

	permanent, err := l.readProperty(tpm2.TPMPTPermanent)
	if err != nil {
		return err
	}
	if permanent&ownerAuthSet == 0 {
		password = nil
	} else if err = l.tryOwnerPassword(password); errors.Is(err, errOwnerPassword) && len(password) > 0 {
		// `tpm2_changeauth file:FILE` of tpm2-tools 5.4 makes the file's last newline a part of the password.
		password = slices.Concat(password, []byte("\n"))
		defer clear(password)
		err = l.tryOwnerPassword(password)
	}
	if err != nil {
		return err
	}
	clear(l.ownerPassword)
	l.ownerPassword = bytes.Clone(password)
	return nil
}

// tryOwnerPassword checks a password of the owner hierarchy, without changing anything. A wrong password costs nothing:
// the dictionary lockout doesn't cover the owner hierarchy. It starts no session, because of errSessionNotSaved.
func (l link) tryOwnerPassword(password []byte) error {
	l.ownerPassword = password
	err := l.keepClockRate()
	if errors.Is(err, tpm2.TPMRCCommandCode) { // this is slower, but every TPM has it
		var made *tpm2.CreatePrimaryResponse
		made, err = tpm2.CreatePrimary{PrimaryHandle: l.OwnerAuth(), InPublic: tpm2.New2B(rootKeyTemplate)}.Execute(l)
		if err == nil {
			l.flush(made.ObjectHandle)
		}
	}

	if errors.Is(err, tpm2.TPMRCBadAuth) || errors.Is(err, tpm2.TPMRCSize) { // a password can be too long
		return errOwnerPassword
	}
	if err != nil {
		return fmt.Errorf("trying the password of the TPM's owner hierarchy: %w", explainHierarchy(err))
	}
	return nil
}

// keepClockRate sends TPM2_ClockRateAdjust with TPM_CLOCK_NO_CHANGE, which needs the owner's password and does nothing.
// go-tpm lacks this command.
func (l link) keepClockRate() error {
	const (
		authBeforePassword = 4 + 2 + 1 + 2 // the session's handle, an empty nonce, the attributes, and the password's size
		noChange           = 0
		layerOfLinux       = 11 << 16 // Linux adds it when it answers for a TPM that lacks a command
	)
	authSize := authBeforePassword + len(l.ownerPassword)
	size := headerSize + 4 + 4 + authSize + 1

	command := binary.BigEndian.AppendUint16(make([]byte, 0, size), uint16(tpm2.TPMSTSessions))
	for _, word := range []uint32{
		uint32(size), uint32(tpm2.TPMCCClockRateAdjust), uint32(tpm2.TPMRHOwner), uint32(authSize), uint32(tpm2.TPMRSPW),
	} {
		command = binary.BigEndian.AppendUint32(command, word)
	}
	command = append(command, 0, 0, 0) // the nonce and the attributes
	command = binary.BigEndian.AppendUint16(command, uint16(len(l.ownerPassword)))
	command = append(append(command, l.ownerPassword...), noChange)
	defer clear(command)

	response, err := l.Send(command)
	if err != nil {
		return err
	}
	if code := tpm2.TPMRC(readCode(response) &^ layerOfLinux); code != tpm2.TPMRCSuccess {
		return code
	}
	return nil
}

// checkOwnerPasswordIfDue periodically verifies the configured password of the owner hierarchy, and sets or clears a
// warning. Verifying codes doesn't need that password. So without this check, nobody would notice that it has changed
// until the next start fails.
func (b *Backend) checkOwnerPasswordIfDue() {
	if time.Since(b.ownerCheckedAt) < recheckEvery {
		return
	}
	b.ownerCheckedAt = time.Now()
	switch err := b.tpm.loadOwnerPassword(b.config.OwnerPassword); {
	case err == nil:
		b.ownerWarning.Store(nil)
	case !errors.Is(err, hsm.ErrGone): // the health check reports that
		b.ownerWarning.Store(new("the next start will fail, because " + unfitReason(err) + `. See "An owner password" in tpm.md`))
	}
}
