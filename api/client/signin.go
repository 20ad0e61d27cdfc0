package client

import (
	"context"
	"slices"

	"strongroom.internal/api/wire"
)

// IsSignedIn reports whether a second factor has signed the person in. A front-end that uses permits doesn't need it,
// and looks for the answer's Permit. Give it the answer of Verify for a sign-in, or that of BeginSignIn, which can be
// enough for a trusted browser or device. It is false for nil, for an account that is marked as renamed, and for a
// sign-in whose purpose is a change or a password reset.
func IsSignedIn[T *wire.Answer | *wire.SignIn](answer T) bool {
	switch a := any(answer).(type) {
	case *wire.Answer:
		return a != nil && a.Outcome == wire.Accepted && !a.Renamed && isProofOfSignIn(a.Proof)
	case *wire.SignIn:
		return a != nil && a.State == wire.SignInTrusted && !a.Renamed && isProofOfSignIn(a.Proof)
	}
	return false
}

// isProofOfSignIn is false for a change, which takes codes even if the tenant requires passkeys, and for a password
// reset, before which nobody has checked a password.
func isProofOfSignIn(p *wire.Proof) bool {
	return p != nil && slices.Contains([]string{wire.PurposeDevice, wire.PurposeBrowser, wire.PurposeLegacy}, p.Purpose)
}

// Prompt says who is asked for a code, and where.
type Prompt struct {
	Account string
	Service string // trusted devices show it to their owner, such as "vpn"
	Address string // the IP address of the person; any other text is left out
}

// TakesNoCode reports that the cluster says that nothing can finish a sign-in of AskForCode: the account or its tenant takes only
// passkeys. Tell the person so, and don't ask.
func TakesNoCode(x *wire.SignIn) bool { return x.Methods != nil && len(x.Methods) == 0 }

// AsksNoDevice reports that the account has trusted devices, and that none of them rings for this sign-in. Their owner can still open
// one, and allow the sign-in or take the code of its settings.
func AsksNoDevice(x *wire.SignIn) bool { return x.Devices && !x.Asked && x.Methods != nil }

// AnswersPrompt reports that an answer is accepted, and isn't that of a sign-in with another purpose than AskForCode gives it. A
// sign-in for a change takes codes even if the tenant requires passkeys.
func AnswersPrompt(a *wire.Answer) bool {
	return a.Outcome == wire.Accepted && (a.Proof == nil || a.Proof.Purpose == wire.PurposeLegacy)
}

// AskForCode begins a sign-in for software that has only one field for a code. The trusted devices show a code after Allow. If
// there is none, or only web apps without a push, a phone gets a text message. Send the id of the sign-in with the code.
func (c *Client) AskForCode(ctx context.Context, p Prompt) (*wire.SignIn, error) {
	x, _, err := c.AskForCodeAndReport(ctx, p)
	return x, err
}

// AskForCodeAndReport is AskForCode for software that can tell the person about the text message. The outcome of text is sent,
// or says why not, such as too_soon or limit. It is nil if no message was needed, or the request for it has failed.
func (c *Client) AskForCodeAndReport(ctx context.Context, p Prompt) (x *wire.SignIn, text *wire.Answer, err error) {
	begin := wire.NewSignIn{Purpose: wire.PurposeLegacy, Device: &wire.Device{Name: p.Service}}
	begin.Address = normalizeAddress(p.Address)
	x, err = c.BeginSignIn(ctx, p.Account, begin)
	if err == nil && (!x.Devices || x.Unreachable) && len(x.Phones) > 0 { // if this fails, an authenticator may still have a code
		text, _ = c.SendCode(WithIdempotencyKey(ctx, "send-"+x.ID), p.Account, wire.CodeRequest{SignIn: x.ID, Phone: x.Phones[0].ID})
	}
	return x, text, err
}

// RenamedReason says why a front-end that knows only an account's name refuses an answer with Renamed.
const RenamedReason = "the account's name is no longer its person's: give this connector the table [ldap]"
