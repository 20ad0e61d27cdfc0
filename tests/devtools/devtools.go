// Package devtools defines the commands of the DevTools protocol that Chromium refuses in cdproto's encoding.
package devtools

import (
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/webauthn"
)

// AddPasskey is WebAuthn.addCredential: it puts a passkey into a virtual authenticator.
var AddPasskey = cdp.Command[AddPasskeyParams, cdp.Empty]{Method: webauthn.CommandAddCredential}

// AddPasskeyParams are the parameters of AddPasskey.
type AddPasskeyParams struct {
	AuthenticatorID webauthn.AuthenticatorID `json:"authenticatorId"`
	Passkey         Passkey                  `json:"credential"`
}

// Passkey is a credential whose encoding leaves generateCmtgKeyOnNextOperation out. cdproto sends that field even if it
// is false, and Chromium then answers "CMTG is not supported by this authenticator".
type Passkey struct {
	*webauthn.Credential
	GenerateCmtgKeyOnNextOperation bool `json:"generateCmtgKeyOnNextOperation,omitzero"` // hides the embedded field
}
