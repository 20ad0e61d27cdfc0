package web

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// problemTexts has the sentence that people read for each problem, by its name.
var problemTexts = map[string]string{
	"not-found":    "That is no longer there.",
	"exists":       "That is there already.",
	"ended":        "That is over. Please begin again.",
	"grant":        "That took too long. Please begin again.",
	"limit":        "There can't be more.",
	"notices-full": "That can't be done right now. Please try again in a moment.",
	"last-factor":  "That is your only second factor. Add another one first.",
	"last-phone":   "One confirmed phone number has to stay. Add another one first.",
	"not-eligible": "This device can't do that.",
	"invalid":      "That doesn't have the right form. Please check it.",
	"policy":       "That is not allowed here.",
	"step-up":      "Sign in again with a code first, or do this on a trusted device.",
	"phone-needed": "First confirm a phone number.",
	"permanent":    "It can't be turned off any more.",
	"link":         "This link no longer works.",
	"keys-only":    "This account takes only passkeys. Allow codes again first.",

	"factor-too-new":         "That second factor is newer than the warning. Use an older one, or change the password.",
	"warnings-changed":       "The warnings have changed, so none was dismissed. Read them again.",
	"passkeys-needed":        "“Passkeys only” needs two passkeys that work, and the last one has to stay. Add another one first.",
	"account-not-eligible":   "This account can't have it.",
	"idempotency-key-reused": "Please type it once more.", // something else was typed on a page that went back
}

// Explain says in plain words why a call of the API has failed. It is empty for an error that isn't for people: log that one.
func Explain(err error) string {
	switch {
	case errors.Is(err, client.ErrUnknownOutcome):
		return "We could not find out whether that worked. Please look, and try again."
	case errors.Is(err, client.ErrOverloaded):
		return "The sign-in service is busy. Please try again in a moment."
	case errors.Is(err, client.ErrUnproven):
		return "We could not confirm that. Please begin again."
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return "That can't be done right now. Please try again in a moment."
	}
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return problemTexts[strings.TrimPrefix(p.Type, wire.ProblemPrefix)]
	}
	return ""
}

// Refusal says in plain words why a code wasn't accepted, or wasn't sent.
func Refusal(a *wire.Answer) string {
	switch {
	case a.Outcome == wire.TooSoon && a.Entry == 0: // the cluster was restored a moment ago
		return "Codes can't be checked yet." + retryHint(a.RetryAt)
	case a.Outcome == wire.TooSoon:
		return "No new code was sent: there was one a moment ago, or too many within an hour." + retryHint(a.RetryAt)
	case a.Outcome == wire.Limit:
		return "No more codes can be sent for now."
	case a.Outcome == wire.Locked:
		return "There were too many wrong codes." + retryHint(a.RetryAt)
	case a.Outcome == wire.Ended:
		return problemTexts["ended"]
	}
	return "That code is not right."
}

// retryHint says how long to wait. It avoids times of day, because the reader may be in another time zone.
func retryHint(t time.Time) string {
	switch wait := time.Until(t); {
	case t.IsZero():
		return ""
	case wait < 2*time.Minute:
		return " Try again in " + (max(wait, 0).Round(time.Second) + time.Second).String() + "."
	case wait < 2*time.Hour:
		return fmt.Sprintf(" Try again in %d minutes.", wait/time.Minute+1)
	default:
		return fmt.Sprintf(" Try again in %d hours.", wait/time.Hour+1)
	}
}
