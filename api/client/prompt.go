package client

import (
	"context"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// ExplainDevices tells a person how to get a code from their devices, after AskForCodeAndReport. It is empty if the account has none.
//
// It mentions text messages whether the account has a phone or not. Otherwise it would tell accounts from other
// names, which pretend to have one. Pass what the person types to IsTextRequest.
func ExplainDevices(x *wire.SignIn, text *wire.Answer) string {
	return explainDevices(x, text, " If you have added a phone number, type sms for a text message.")
}

// ExplainDevicesAfterPassword is ExplainDevices for somebody whose password was right. It offers a text message only if
// the sign-in can send one.
func ExplainDevicesAfterPassword(x *wire.SignIn, text *wire.Answer) string {
	if !slices.Contains(x.Methods, wire.MethodPhone) {
		return explainDevices(x, text, "")
	}
	return explainDevices(x, text, " For a text message, type sms.")
}

func explainDevices(x *wire.SignIn, text *wire.Answer, offerText string) string {
	const openApp = "Open the app on your device and enter the code that it gives you, or enter the code of your authenticator."
	switch {
	case !x.Devices:
		return ""
	case text != nil && text.Outcome == wire.Sent:
		return "Enter the code that was sent to your phone, or a code from the app on your device or from your authenticator."
	case x.Unreachable:
		return openApp + offerText
	case AsksNoDevice(x):
		return "Your devices weren't asked this time. " + openApp + offerText
	}
	return "Choose Allow on your device and enter the code that it shows, or enter the code of your authenticator." + offerText
}

// IsTextRequest reports that a person has typed the word for a text message in the place of a code.
func IsTextRequest(typed string) bool { return strings.EqualFold(strings.TrimSpace(typed), "sms") }

// ErrSignInOver says that a sign-in of AskForCode is no longer open, or that there is none with the id.
var ErrSignInOver = errors.New("the sign-in is over, or doesn't exist; begin a new one")

// SendTextOnRequest sends a code for a sign-in of AskForCode to the account's first phone, and returns the next prompt. It is for a
// person whose device is gone, and still seems to ring.
func (c *Client) SendTextOnRequest(ctx context.Context, account, signIn string) (prompt string, err error) {
	const maybeSent = "If your account has a phone number, a code is on its way to it. Enter that code, or a backup code."
	x, err := c.GetSignIn(ctx, account, signIn, wire.SignInQuery{})
	switch {
	case wire.ProblemName(err) == "not-found":
		return "", ErrSignInOver
	case err != nil:
		return "", err
	case x.Purpose != wire.PurposeLegacy || x.State != wire.SignInOpen && x.State != wire.SignInAllowed:
		return "", ErrSignInOver
	case len(x.Phones) == 0:
		return maybeSent, nil
	}
	answer, err := c.SendCode(ctx, account, wire.CodeRequest{SignIn: signIn, Phone: x.Phones[0].ID})
	switch {
	case wire.ProblemName(err) == "policy": // the tenant has no gateway
		return maybeSent, nil
	case err != nil:
		return "", err
	case answer.Outcome == wire.Ended:
		return "", ErrSignInOver
	case answer.Outcome != wire.Sent:
		return "No new code was sent: there was one a moment ago, or too many. Enter a code that you have, or try again later.", nil
	}
	return maybeSent, nil
}
