package exit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"strongroom.internal/hsm"
)

// Explain returns the text of an error, with the advice on a line below it. The advice may be empty.
func Explain(err error, advice string) string {
	if advice == "" {
		return err.Error()
	}
	return fmt.Sprintf("%v\n  %s", err, advice)
}

// IsAboutModule reports whether the hardware module has caused an error.
func IsAboutModule(err error) bool {
	return errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) || errors.Is(err, hsm.ErrGone)
}

// Advice says what can be done about an error of the module or the system. It is empty if there is nothing to add.
func Advice(err error) string {
	switch {
	case HasCode(err):
		return ""
	case errors.Is(err, hsm.ErrAnotherPIN):
		return "Give the right PIN: correct its file, or type it again if you are sealing it. " +
			"Only if that PIN is gone, as after a purge, and no cluster needs this TPM any " +
			"more, clear the TPM. That also destroys other programs' keys, such as those of encrypted disks: " +
			`see "A cleared TPM" in tpm.md.`
	case errors.Is(err, hsm.ErrPIN):
		return "Correct the PIN, or its file, before you start it again: each start tries the PIN once, and a few refusals lock the token. The " +
			"security officer can unlock it."
	case errors.Is(err, hsm.ErrUnfit) && strings.Contains(err.Error(), "owner_password_file"):
		return "`strongroom setup` takes it as --owner-password-file, and a new safe as --safe-owner-password-file."
	case errors.Is(err, hsm.ErrUnfit):
		return "This hardware doesn't meet the requirements listed above. Use another module, or change its settings."
	case errors.Is(err, hsm.ErrGone):
		return "Is the token there, and do module.token_label and module.serial name it? `pkcs11-tool --module PATH " +
			"-L` lists tokens. The user of a node with a TPM must be in the group tss."
	case errors.Is(err, syscall.EADDRINUSE):
		return "Another program has that port, and `ss -lntup` names it. Stop that program, or change the address in the configuration."
	case errors.Is(err, fs.ErrPermission):
		return "Check who owns the file and its folder. On a node, run commands that have --config as root."
	case errors.Is(err, context.Canceled):
		return "It was interrupted."
	}
	return ""
}
