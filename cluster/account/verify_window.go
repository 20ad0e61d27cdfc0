package account

import (
	"slices"

	"strongroom.internal/hsm/otp"
)

// Candidate is a credential that an attempt may be for, and the steps whose codes are accepted.
type Candidate struct {
	Credential *Credential // of the state: don't write to it
	Steps      []otp.Step
	Spent      otp.Step // codes up to this step are right, and not accepted
}

// Candidates lists the credentials with which a typed code is compared, the last used first: the one whose id is
// device, or all if device is empty. The list is empty for a nil state, for the placeholder record of an unknown name,
// and for an account without credentials. Compare with DecoyWindow then.
func (s *State) Candidates(device string, now Time) []Candidate {
	if s == nil || len(s.Credentials) == 0 {
		return nil
	}

	candidates := make([]Candidate, 0, len(s.Credentials))
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; device == "" || credential.ID == device {
			spent := credential.Watermark
			if s.isBarred(credential.ID) {
				spent = MaxCounter // so a right code takes as long as a wrong one
			}
			steps := Window(credential, now)
			if credential.hasDrifted() { // Apply decides whether it counts: see withWidenedWindows
				steps = slices.Insert(steps, 0, otp.StepAt(int64(now), credential.Params.Period))
			}
			candidates = append(candidates, Candidate{Credential: credential, Steps: steps, Spent: spent})
		}
	}

	slices.SortStableFunc(candidates, func(a, b Candidate) int {
		switch {
		case a.Credential.LastUsed > b.Credential.LastUsed:
			return -1
		case a.Credential.LastUsed < b.Credential.LastUsed:
			return 1
		}
		return 0
	})
	return candidates
}

// Window lists the steps whose codes are accepted. TOTP: the step that the credential's clock should show, and one on
// each side. HOTP: the next counter and LookAhead more.
func Window(credential *Credential, now Time) []otp.Step {
	first, last := credential.acceptedSteps(now)
	return otp.Window(first, last)
}

// acceptedSteps is the range of Window. Transitions use it too, so that it is defined once.
func (c *Credential) acceptedSteps(now Time) (first, last otp.Step) {
	if c.Params.Mode == otp.HOTP {
		return c.Counter, c.Counter + LookAhead
	}
	expected := otp.StepAt(int64(now), c.Params.Period) + otp.Step(c.Drift)
	return max(expected-skewSteps, 0), expected + skewSteps
}

// decoyCredential stands in for a missing credential.
var decoyCredential = Credential{Params: DecoyParams}

// DecoyParams are the OTP parameters of the decoy for a missing credential. They are those of most authenticator apps.
var DecoyParams = otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: otp.MinDigits, Period: 30}

// DecoyWindow lists the steps to compute when there is no candidate, so that the answer takes as long.
func DecoyWindow(now Time) []otp.Step { return Window(&decoyCredential, now) }
