package account

import "strongroom.internal/hsm/otp"

// driftAt is how many steps the credential's clock is ahead if it shows the code of this step now: RFC 6238, Section 6.
func driftAt(credential *Credential, step otp.Step, at Time) int32 {
	drift := step - otp.StepAt(int64(at), credential.Params.Period)
	return int32(max(-MaxDrift, min(drift, MaxDrift)))
}

// Trend tracks a run of accepted codes that were all off by the same number of time steps, where that number differs
// from the stored drift.
type Trend struct {
	Drift int32 `cbor:"1,keyasint,omitempty"`
	Codes uint8 `cbor:"2,keyasint,omitempty"` // how many; less than DriftCodes
}

// observeDrift records that an accepted code was off by seen time steps, and returns the clock drift to store. The
// drift changes only after DriftCodes codes in a row were off by the same amount. One late code says nothing about the
// clock: the person may have been slow. c must belong to the new state.
func (c *Credential) observeDrift(seen int32) (drift int32) {
	if c.Trend.Drift != seen {
		c.Trend = Trend{Drift: seen}
	}
	if c.Trend.Codes++; seen != c.Drift && c.Trend.Codes < DriftCodes {
		return c.Drift
	}
	return seen
}

// hasDrifted reports whether the credential has drifted so far that the current time step is outside its window.
func (c *Credential) hasDrifted() bool { return c.Drift < -skewSteps || c.Drift > skewSteps }

// withWidenedWindows returns a state in which credentials whose clocks have drifted also accept the code for the
// correct time. Otherwise a phone would stop working when its clock is corrected. One more valid code makes a guess
// likelier to be right, so a window is widened only if the account's guessing budget allows it. Apply calls it before
// each command, for credentials that drifted before feature level 4.
func (s *State) withWidenedWindows() *State {
	if s == nil {
		return nil
	}

	for i := range s.Credentials {
		credential := &s.Credentials[i]
		if credential.Wide || !credential.hasDrifted() ||
			s.attemptCost("")+s.countLiveCodes("", s.Time)*costPerCode[CodeDigits]+
				costPerCode[credential.Params.Digits] > Budget {
			continue
		}
		next := *s
		next.cloneCredentials()
		next.Credentials[i].Wide = true
		next.startDelayIfOverBudget()
		s = &next
	}
	return s
}
