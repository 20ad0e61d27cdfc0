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
			if s.isBarredByAccount(credential.ID) {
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

// credentialIndexOfMatch returns the index of the credential that a typed code has matched. It returns -1 if the
// attempt named a different credential (device), if the credential is gone or has expired, or if the matched step is
// outside its window. The window is computed again here, so that a node that is slow or lies can't widen it.
func (s *State) credentialIndexOfMatch(device string, match Match, at Time) int {
	if device != "" && match.Credential != device {
		return -1
	}
	i := s.credentialIndex(match.Credential)
	if i < 0 || s.Credentials[i].hasExpired(max(at, s.Time)) {
		return -1
	}
	if credential := &s.Credentials[i]; credential.Wide &&
		match.Step == otp.StepAt(int64(at), credential.Params.Period) {
		return i
	}
	if first, last := s.Credentials[i].acceptedSteps(at); match.Step < first || match.Step > last {
		return -1
	}
	return i
}

// isCodeSpent reports whether any of the credentials that match a typed code has used that code already. Several can
// match if they have the same seed: somebody has scanned a QR code twice, or a front-end has imported a token again.
// The HSM or TPM stops comparing at the first match that is unused, so it must begin with the credential that was used
// last: see Candidates.
func (s *State) isCodeSpent(matches []Match, at Time) bool {
	return slices.ContainsFunc(matches, func(match Match) bool {
		i := s.credentialIndexOfMatch("", match, at)
		return i >= 0 && match.Step <= s.Credentials[i].Watermark
	})
}

// Acceptable reports whether a matching code would finish a sign-in now. The code must be unused, and its credential
// must be usable and differ from own, the device on which the person signs in.
func (s *State) Acceptable(match Match, own string) bool {
	credential := s.Find(match.Credential)
	return credential != nil && match.Step > credential.Watermark && match.Credential != own &&
		!s.isBarredByAccount(credential.ID)
}

// lacksRepeatMAC reports whether the node has omitted the MAC of the typed code although the account remembers wrong
// ones, so that a repetition can't be recognised.
func (s *State) lacksRepeatMAC(repeat []byte) bool { return len(repeat) == 0 && len(s.WrongTexts) > 0 }

// needsRepeatMAC reports whether the node has omitted the MAC of a typed code because it took the code for right,
// although the code has been used up since. The node must then evaluate the attempt again, with the MAC. Otherwise the
// code isn't remembered as refused, and its next repetition counts towards the lockout too.
func (s *State) needsRepeatMAC(policy Policy, repeat []byte, matches []Match) bool {
	isAcceptable := func(m Match) bool { return s.Acceptable(m, "") }
	return policy.Level >= levelSpentCodeCountsOnce && len(repeat) == 0 && !slices.ContainsFunc(matches, isAcceptable)
}

// CheckConfirmation returns Done unless the attempt is to confirm a seed that awaits no first code. The node compares
// nothing then. s may be nil.
func (s *State) CheckConfirmation(q *Verify) Outcome {
	if !q.Confirms {
		return Done
	}

	switch seed := s.Find(q.Device); {
	case seed == nil:
		return NotFound
	case seed.isFactor():
		return Exists
	}
	return Done
}
