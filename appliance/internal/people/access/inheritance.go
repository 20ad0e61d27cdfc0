package access

import (
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// FindRuleAgainstOrigin names the first rule that refuses the proof that has added a credential; empty if none does.
func (d Decision) FindRuleAgainstOrigin(k *wire.Credential) string {
	if k.Inherited == nil {
		return ""
	}

	isFactor := func(method string) bool { return method != wire.MethodAppPassword && method != wire.MethodBrowser }
	d.Steps = slices.DeleteFunc(slices.Clone(d.Steps), func(step Step) bool {
		return !slices.ContainsFunc(step.Rule.Methods, isFactor)
	})

	for _, method := range k.Inherited.Methods {
		if rule := d.FindRuleAgainst(method); rule != "" {
			return rule
		}
	}
	return ""
}

// IsWaiting reports whether a credential is still too new to count as its own method alone.
func IsWaiting(k wire.Credential) bool { return k.Inherited != nil && !k.Inherited.WaitsUntil.IsZero() }

// credentialWait says until when an application refuses a new credential. The zero value is no wait.
type credentialWait struct {
	until time.Time
	why   string
}

func (w credentialWait) describe() string {
	return w.why + " until " + w.until.Format(time.RFC3339) +
		"; a factor that comes with an officers' invitation doesn't wait"
}

// findWait returns the longest wait that keeps a credential from working.
func (c Case) findWait(k wire.Credential) (wait credentialWait) {
	if rule := c.Decision.FindRuleAgainstOrigin(&k); rule != "" && IsWaiting(k) {
		wait.until = k.Inherited.WaitsUntil
		wait.why = "the rule " + rule + " refuses their new " + k.Kind + ", which also counts as " +
			strings.Join(k.Inherited.Methods, " and ")
	}
	if !credential.IsWaitingPasskey(k) || !k.Passkey.WaitsUntil.After(wait.until) {
		return wait
	}

	takesCodes := slices.Contains(c.Decision.KeepAllowed(c.Application.Methods), wire.MethodOTP)
	hasOlder := slices.ContainsFunc(c.Account.Credentials, func(other wire.Credential) bool {
		return c.Policy.takesPasskey(other) && !credential.IsWaitingPasskey(other) && !other.AddedAt.After(k.AddedAt)
	})
	if !takesCodes || c.Policy.Passkeys.Required && hasOlder {
		return credentialWait{k.Passkey.WaitsUntil, "their new passkey counts only as otp"}
	}
	return wait
}
