package radius

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// MaxHelp is the longest Config.Help in bytes. It keeps each advice within the 253 bytes of a Reply-Message.
const MaxHelp = 100

// composeHint returns the Reply-Message of each rejection that has no advice of its own. It depends only on the
// configuration, so it says nothing about the name, the password or the code.
func (x exchange) composeHint() string {
	accepts := func(f Form) bool { return slices.Contains(x.from.Accepts, f) }
	needsComma := x.hasDirectoryPasswordCheck() && x.from.CodeDigits > otp.MinDigits // an app's code is shorter

	var hint string
	switch {
	case accepts(Challenge):
		hint = "Type your password alone. You are asked for your code next."
	case accepts(PasswordAndCode) && needsComma:
		hint = "Type your password, a comma and your code, in the same field."
	case accepts(PasswordAndCode):
		hint = "Type your password and then your code in one field (a comma before a backup code)."
	case accepts(Code):
		hint = "Type a new code by itself."
	default:
		hint = "Type an app password, not your usual password."
	}
	if accepts(AppPassword) && len(x.from.Accepts) > 1 {
		hint += " Or an app password."
	}
	return hint + " Setup not finished? " + x.adviseEnrolment()
}

func (x exchange) adviseEnrolment() string { return "Use your invitation, or ask " + x.help + "." }

// composeChallenge returns the prompt for a sign-in's code. Only somebody who knows the password learns what the
// account lacks.
func (x exchange) composeChallenge(ctx context.Context, account string, signIn *wire.SignIn, text *wire.Answer) string {
	const plainPrompt = "Enter your code"
	switch {
	case !x.isPasswordRight:
		return cmp.Or(client.ExplainDevices(signIn, text), plainPrompt)
	case x.lacksCredentials(ctx, account):
		return "You need a code, and have no second factor yet. " + x.adviseEnrolment()
	case !signIn.Devices && text != nil && text.Outcome == wire.Sent:
		return plainPrompt + ". One was just sent to your phone."
	}
	return cmp.Or(client.ExplainDevicesAfterPassword(signIn, text), plainPrompt)
}

// lacksCredentials reports whether an account is empty or doesn't exist. It is false if the cluster doesn't answer.
func (x exchange) lacksCredentials(ctx context.Context, account string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	found, err := x.cluster.GetAccount(ctx, account)
	return wire.ProblemName(err) == "not-found" || err == nil && len(found.Credentials) == 0
}
