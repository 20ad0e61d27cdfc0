package swtpm

import (
	"slices"

	"github.com/google/go-tpm/tpm2"
)

// SignInCommands has the commands that a cluster sends to its TPMs for one whole sign-in of each kind, without the
// signatures of its log. The names are those of `strongroom module check`. TestSignInsCostWhatTheManualCounts compares
// them with real nodes and connectors.
var SignInCommands = map[string][]tpm2.TPMCC{
	"code":              macCommands(1),
	"push":              slices.Concat(sentCode, macCommands(1)),
	"sms":               slices.Concat(macCommands(3), sentCode, macCommands(1), macCommands(1)),
	"trusted_browser":   macCommands(5),
	"password_and_code": slices.Concat(macCommands(3), macCommands(1)),
	"app_password":      slices.Concat(macCommands(2), macCommands(2)),
	"pam":               slices.Concat([]tpm2.TPMCC{tpm2.TPMCCSign}, macCommands(1)),
}

// sentCode computes a code, and tests the key with a second MAC.
var sentCode = macCommands(2)

// macCommands load a key, compute some MACs under it, and unload it.
func macCommands(macs int) []tpm2.TPMCC {
	return slices.Concat(
		[]tpm2.TPMCC{tpm2.TPMCCLoad}, slices.Repeat([]tpm2.TPMCC{tpm2.TPMCCHMAC}, macs), []tpm2.TPMCC{tpm2.TPMCCFlushContext})
}
