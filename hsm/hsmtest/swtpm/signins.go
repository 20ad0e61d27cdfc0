package swtpm

import (
	"slices"

	"github.com/google/go-tpm/tpm2"
)

// SignInCommands has the commands that a node sends to its TPM for one sign-in of each kind. The names are those of
// `strongroom module check`. tests/overload compares them with a real node.
var SignInCommands = map[string][]tpm2.TPMCC{
	"code":              macCommands(1),
	"push":              slices.Concat(testedMAC, macCommands(1)),
	"sms":               slices.Concat(macCommands(3), testedMAC, testedMAC, macCommands(1)),
	"trusted_browser":   slices.Concat(macCommands(3), []tpm2.TPMCC{tpm2.TPMCCLoad, tpm2.TPMCCSign, tpm2.TPMCCFlushContext}),
	"password_and_code": slices.Concat(macCommands(3), macCommands(1)),
	"app_password":      slices.Concat(macCommands(2), macCommands(2)),
	"pam":               slices.Concat([]tpm2.TPMCC{tpm2.TPMCCSign}, macCommands(1)),
}

// testedMAC is a MAC, and the self-test after it.
var testedMAC = slices.Concat(macCommands(1), macCommands(1))

// macCommands load a key, compute some MACs under it, and unload it.
func macCommands(macs int) []tpm2.TPMCC {
	return slices.Concat(
		[]tpm2.TPMCC{tpm2.TPMCCLoad}, slices.Repeat([]tpm2.TPMCC{tpm2.TPMCCHMAC}, macs), []tpm2.TPMCC{tpm2.TPMCCFlushContext})
}
