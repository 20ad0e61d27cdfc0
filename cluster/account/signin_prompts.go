package account

import "slices"

// Prompt is a sign-in of which the devices were told, and that nobody has answered. Prompts are kept apart from the sign-ins, so
// that cancelling or displacing a sign-in earns no new prompt.
type Prompt struct {
	SignIn  string `cbor:"1,keyasint"`
	Time    Time   `cbor:"2,keyasint"`
	IsReset bool   `cbor:"3,keyasint,omitempty"`
}

// recordPromptIfAllowed applies the rate limit for approval prompts to a new sign-in. It records the prompt and returns
// true, or returns false if the devices must not be prompted. Password resets may use only a part of the limit, because
// anybody can begin one without a password. s is the new state.
func (s *State) recordPromptIfAllowed(signIn *SignIn) bool {
	recent := copyWithout(s.Channels.Unanswered, func(p Prompt) bool { return s.Time-p.Time >= PromptsWithin })
	resets := copyWithout(recent, func(p Prompt) bool { return !p.IsReset })
	isReset := signIn.Purpose == ForPasswordReset
	if len(recent) >= MaxPrompts || isReset && len(resets) >= MaxResets {
		return false
	}
	s.Channels.Unanswered = append(slices.Clip(recent), Prompt{SignIn: signIn.ID, Time: s.Time, IsReset: isReset})
	return true
}

// markPromptAnswered stops counting a sign-in's prompt as unanswered, after it was allowed, denied or verified. c must
// belong to the new state.
func (c *Channels) markPromptAnswered(signInID string) {
	c.Unanswered = copyWithout(c.Unanswered, func(p Prompt) bool { return p.SignIn == signInID })
}

// devicesToAsk lists the trusted devices that may be prompted to approve a new sign-in. It omits web apps if the policy
// refuses them.
func (s *State) devicesToAsk(policy Policy, signIn *SignIn) []string {
	return copyWithout(s.devicesToNotify(signIn), func(id string) bool { return policy.refusesWebApp(s.Find(id)) })
}
