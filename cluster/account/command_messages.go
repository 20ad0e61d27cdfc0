package account

import (
	"crypto/sha256"

	"strongroom.internal/hsm/message"
)

// DecisionMessage is what a device signs to decide a sign-in: the domain string, tenant, account, sign-in, nonce,
// device, "allow" or "deny", and the time in Unix milliseconds as eight bytes, high byte first. Each part follows its
// length in four bytes, high byte first. A denial with a reason has the second domain string, and the reason between
// "deny" and the time. The golden files of api/device have examples.
func DecisionMessage(tenant, account string, signIn *SignIn, decide *Decide) []byte {
	decision := "deny"
	if decide.Allow {
		decision = "allow"
	}

	id := signIn.ID + decide.IDSuffix
	if decide.Reason != NoReason {
		return message.New(denialDomain, tenant, account, id, string(signIn.Nonce), decide.Device, decision,
			decide.Reason.String(), message.Uint64(uint64(decide.Time)))
	}
	return message.New(decisionDomain, tenant, account, id, string(signIn.Nonce), decide.Device, decision,
		message.Uint64(uint64(decide.Time)))
}

// FetchMessage is what a device signs to fetch its code: a DecisionMessage without the decision.
func FetchMessage(tenant, account string, signIn *SignIn, fetch *Fetch) []byte {
	return message.New(fetchDomain, tenant, account, signIn.ID+fetch.IDSuffix, string(signIn.Nonce), fetch.Device,
		message.Uint64(uint64(fetch.Time)))
}

// Domain strings of what devices sign. api/device has the same ones, and a test compares them.
const (
	decisionDomain = "strongroom/decision/v1"
	denialDomain   = "strongroom/decision/v2" // with a reason
	fetchDomain    = "strongroom/fetch/v1"
)

// TrustMessage is what a device signs to prove that it is there: the domain string, tenant, account, device, challenge,
// and the time in Unix milliseconds as eight bytes, high byte first. Each part follows its length in four bytes, high
// byte first. The golden files of api/device have an example.
func TrustMessage(tenant, account string, check *CheckDevice) []byte {
	return message.New(trustDomain, tenant, account, check.Device, string(check.Challenge),
		message.Uint64(uint64(check.Time)))
}

const trustDomain = "strongroom/device-trust/v1"

// ResetMessage is what a device signs to ask for a password reset: the domain string, tenant, account, sign-in, nonce,
// device, "present" or "absent", and the time in Unix milliseconds as eight bytes, encoded like a DecisionMessage.
func ResetMessage(tenant, account string, signIn *SignIn, reset *ResetPassword) []byte {
	presence := "absent"
	if reset.Present {
		presence = "present"
	}
	return message.New(resetDomain, tenant, account, signIn.ID, string(signIn.Nonce), reset.Device, presence,
		message.Uint64(uint64(reset.Time)))
}

const resetDomain = "strongroom/password-reset/v1"

// RecoveryMessage is what a device signs about a recovery: the domain string, tenant, account, recovery, nonce, device,
// "confirm" or "cancel", and the time in Unix milliseconds as eight bytes, encoded like a DecisionMessage.
func RecoveryMessage(tenant, account string, recovery *Recovery, signed *RecoverySigned, cancel bool) []byte {
	decision := "confirm"
	if cancel {
		decision = "cancel"
	}
	return message.New(recoveryDomain, tenant, account, recovery.ID, string(recovery.Nonce), signed.Device, decision,
		message.Uint64(uint64(signed.Time)))
}

const recoveryDomain = "strongroom/recovery/v1"

// TextProofMessage returns the start of the message that a new device signs to prove that it received a text message
// itself: the domain string, tenant, account, sign-in, nonce and phone. The SHA-256 of the code's digits has to follow.
func TextProofMessage(tenant, account string, signIn *SignIn, phone string) []byte {
	return message.New("strongroom/text-proof/v1", tenant, account, signIn.ID, string(signIn.Nonce), phone)
}

// StepUpMessage returns what a session's key signs in order to use the session's sign-in as the recent second-factor
// proof (step-up) that authorises a change to the account.
func StepUpMessage(signInID string) []byte { return message.New("strongroom/step-up/v1", signInID) }

// CodeMessage is the message for a code: code = truncate(HMAC(code key, message)), RFC 4226, Section 5.3. It is the
// domain string and SHA-256 over tenant, account, sign-in, channel and the number as eight bytes, high byte first, each
// after its length in four bytes. The hash gives all messages the same length, because modules require that of messages
// that they MAC together. The sign-in is empty for the code that verifies a phone.
func CodeMessage(tenant, account, signInID, channel string, number uint32) []byte {
	sum := sha256.Sum256(message.New(tenant, account, signInID, channel, message.Uint64(uint64(number))))
	return append([]byte(codeDomain), sum[:]...)
}

const codeDomain = "strongroom/code/v1"

// CodeInfo is the info string of HPKE for a code that is sealed to a device: the domain string, tenant, account, sign-in,
// device, and the number of the code as eight bytes, high byte first.
func CodeInfo(tenant, account, signInID, device string, number uint32) []byte {
	return message.New("strongroom/sealed-code/v1", tenant, account, signInID, device, message.Uint64(uint64(number)))
}

// StepMessage is the message for a code of two-step verification: the domain string and SHA-256 over tenant, account,
// phone and the code's number as eight bytes, high byte first, each after its length in four bytes.
func StepMessage(tenant, account, phone string, number uint32) []byte {
	sum := sha256.Sum256(message.New(tenant, account, phone, message.Uint64(uint64(number))))
	return append([]byte("strongroom/two-step/v1"), sum[:]...)
}

// BrowserMessage returns the message whose MAC identifies a browser. The MAC key is the pepper, a secret in the node's
// HSM or TPM. The message is the domain string, tenant, account and the front-end's id of the browser, each after its
// length in four bytes, high byte first.
func BrowserMessage(tenant, account, browser string) []byte {
	return message.New(browserDomain, tenant, account, browser)
}

// BrowserMACMessage returns the message whose MAC under the pepper is in a trusted browser's token: the domain string,
// tenant, account, the front-end's id of the browser, the id of its trust, and N as eight bytes, high byte first. Each
// part follows its length in four bytes.
func BrowserMACMessage(tenant, account, browser, id string, number uint32) []byte {
	return message.New(tokenMACDomain, tenant, account, browser, id, message.Uint64(uint64(number)))
}

// BrowserTokenMessage is what the device-trust key signs for a token below LevelBrowserMACs. It is like
// BrowserMACMessage, with the browser's digest instead of the front-end's id.
func BrowserTokenMessage(tenant, account string, digest []byte, id string, number uint32) []byte {
	return message.New(tokenDomain, tenant, account, string(digest), id, message.Uint64(uint64(number)))
}

const (
	browserDomain  = "strongroom/browser/v1"
	tokenDomain    = "strongroom/browser-token/v1"
	tokenMACDomain = "strongroom/browser-token/v2"
)

// LinkMessage is what the pepper MACs to make a link's token, which is the first LinkTokenSize bytes of the MAC. The
// token is never stored: it is computed again for a repeated request and for the notice.
func LinkMessage(tenant, account string, link []byte) []byte {
	return message.New("strongroom/protection-link/v1", tenant, account, string(link))
}

// GrantMessage is what the pepper MACs to make a grant's token, which is the first GrantTokenSize bytes of the MAC. It
// binds the token to tenant, account, purpose and the proof for which it was given.
func GrantMessage(tenant, account string, grant *Grant) []byte {
	return message.New("strongroom/grant/v1", tenant, account, grant.Purpose.String(), grant.By, string(grant.Random))
}
