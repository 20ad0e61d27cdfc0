package access

import (
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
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

// explainWait names a credential that will get the person in when its wait is over; empty if they have none.
func (c explainedCase) explainWait() string {
	allowed := c.decision.KeepAllowed(c.request.Application.Methods)
	for _, k := range c.account.Credentials {
		rule := c.decision.FindRuleAgainstOrigin(&k)
		if rule != "" && IsWaiting(k) && isUsableNow(k) && slices.Contains(allowed, methodOfKind[k.Kind]) {
			return "the rule " + rule + " refuses their new " + k.Kind + ", which also counts as " +
				strings.Join(k.Inherited.Methods, " and ") + " until " + k.Inherited.WaitsUntil.Format(time.RFC3339) +
				"; a factor that comes with an officers' invitation doesn't wait"
		}

		countsAsCode := k.Passkey != nil && k.Passkey.Usable && !k.Passkey.WaitsUntil.IsZero()
		if countsAsCode && isUsableNow(k) && slices.Contains(allowed, wire.MethodPasskey) {
			return "their new passkey counts only as otp until " + k.Passkey.WaitsUntil.Format(time.RFC3339) +
				"; a factor that comes with an officers' invitation doesn't wait"
		}
	}
	return ""
}
