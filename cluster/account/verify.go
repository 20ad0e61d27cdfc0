package account

import (
	"slices"

	"strongroom.internal/hsm/otp"
)

// Verify is one attempt with a code. A module has already compared the code with all codes of the candidates' windows.
// The code itself is not in the command.
type Verify struct {
	// Keys is the version number of the credentials (State.Keys) that was evaluated. If the account's has changed since, the
	// outcome is Stale.
	Keys uint64 `cbor:"1,keyasint"`
	// Device is the id of the only credential to compare with, of any kind and not only a trusted device; empty: all.
	Device string `cbor:"2,keyasint,omitempty"`
	// Evaluated is false if the node saw that the account was locked, and asked no module. If the account isn't locked
	// after all, the outcome is Stale.
	Evaluated bool `cbor:"3,keyasint"`
	// Matches are the codes that were equal, at most one for each credential and step, in the order of the candidates.
	// The core computes the windows again from Command.Time and ignores matches outside of them.
	Matches []Match `cbor:"4,keyasint,omitempty"`
	// MACs is how many MACs the module computed for this attempt, including evaluations that were stale.
	MACs uint32 `cbor:"5,keyasint"`
	// Repeat is a MAC of the code: see WrongText. A node may leave it out for a right code, if the account
	// remembers none. Only from feature level 4 on.
	Repeat []byte `cbor:"6,keyasint,omitempty"`
}

func (*Verify) operationName() string { return "verify" }

func (q *Verify) validate(v *validation) {
	v.checkText("device", q.Device, 0, MaxID)
	v.checkMatches(q.Matches)
	v.check(len(q.Repeat) == 0 || len(q.Repeat) == RepeatSize, "repeat", "must have 16 bytes")
}

func (q *Verify) fingerprint() (kind uint8, about uint64) {
	if q.Device == "" {
		return requestVerify, 0
	}
	return requestVerify, digest(q.Device)
}

func (q *Verify) macCount() uint32 { return q.MACs }

func (*Verify) decidesAnyName() {}

func (q *Verify) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}

	// A locked account gives its answer before anyone looks at what matched.
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		return refuseLocked(prev, cmd, verdict{
			outcome: Locked, retryAt: retryAt, key: prev.lastUsedCredential(q.Device), macs: q.MACs,
		})
	}
	if prev.wrongTextIndex(q.Repeat) >= 0 {
		return refuseRepeatedText(prev, q.Repeat, q.MACs)
	}
	if prev.lacksRepeatMAC(q.Repeat) {
		return staleDecision
	}
	if !q.Evaluated || q.Keys != prev.Keys || cmd.Time < prev.Time-MaxLag {
		return staleDecision
	}

	next := nextState(prev, cmd)
	spent := policy.Level >= levelSpentForAllCredentials && prev.isCodeSpent(q.Matches, cmd.Time)
	for _, match := range q.Matches {
		i := prev.credentialIndexOfMatch(q.Device, match, cmd.Time)
		if i < 0 || spent || match.Step <= prev.Credentials[i].Watermark {
			continue
		}
		if prev.isBarredUnder(policy, match.Credential) {
			next.chargeFailure(prev.attemptCost(q.Device), next.Time)
			return recordWrongCode(policy, next, cmd,
				verdict{outcome: Suspended, key: &prev.Credentials[i], macs: q.MACs}, q.Repeat)
		}
		next.acceptCode(policy, i, match.Step, cmd)
		credential := &next.Credentials[i]
		return saveAndRemember(next, cmd, verdict{
			outcome: Accepted, credential: credential.ID, key: credential, macs: q.MACs,
		})
	}

	// A spent code costs as much as a wrong one. Otherwise somebody who saw it over a shoulder could try similar codes
	// for free, or learn from the lock that it was right.
	next.chargeFailure(prev.attemptCost(q.Device), next.Time)
	for _, match := range q.Matches {
		if i := prev.credentialIndexOfMatch(q.Device, match, cmd.Time); i >= 0 {
			if prev.needsRepeatMAC(policy, q.Repeat, q.Matches) {
				return staleDecision
			}
			return recordWrongCode(policy, next, cmd,
				verdict{outcome: Spent, key: &prev.Credentials[i], macs: q.MACs}, q.Repeat)
		}
	}
	return recordWrongCode(policy, next, cmd,
		verdict{outcome: Wrong, key: prev.lastUsedCredential(q.Device), macs: q.MACs}, q.Repeat)
}

// Match says that a typed code equals the code that a credential has for one TOTP time step or HOTP counter value.
type Match struct {
	Credential string   `cbor:"1,keyasint"`
	Step       otp.Step `cbor:"2,keyasint"`
}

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

// acceptCode spends the code of a step and all codes before it, ends a series of failures, and moves the counter or the drift.
// s is the new state.
func (s *State) acceptCode(policy Policy, i int, step otp.Step, cmd *Command) {
	s.cloneCredentials()
	credential := &s.Credentials[i]
	credential.Watermark = step
	if credential.Unused && policy.Level >= levelDismissals {
		credential.Confirmed = s.Time
	}
	credential.LastUsed, credential.Unused, credential.Expires = s.Time, false, 0
	s.resetFailures()
	for j := range s.Credentials {
		if policy.Level >= levelSharedSeedsSpendTogether && j != i && hasSameCodeStream(credential, &s.Credentials[j]) {
			s.Credentials[j].spendThrough(step)
		}
	}

	if credential.Params.Mode == otp.HOTP {
		credential.Counter = step + 1
		s.Keys++
		return
	}

	seen := driftAt(credential, step, cmd.Time)
	drift := seen
	if policy.Level >= levelDriftFollowsTrend && cmd.Resync == nil { // which has two codes that agree
		drift = credential.observeDrift(seen)
	}
	if drift == seen {
		credential.Trend = Trend{}
	}

	if drift == credential.Drift {
		return
	}

	credential.Drift, credential.Wide = drift, false
	s.Keys++ // the window has moved: evaluations that are under way looked at the old one
	if policy.Level >= levelDriftFollowsTrend {
		*s = *s.withWidenedWindows()
	}
}
