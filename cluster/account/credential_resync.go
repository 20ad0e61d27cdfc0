package account

import "strongroom.internal/hsm/otp"

// Resync moves a credential's counter or clock drift to where two consecutive codes were found (RFC 4226, Section 7.4).
// It marks both codes as used, and never makes a used code valid again. A failure counts towards the lockout as much as
// one wrong code that is compared with all of the account's credentials, although guessing two codes at once is a
// million times harder.
type Resync struct {
	Keys       uint64 `cbor:"1,keyasint"`
	Credential string `cbor:"2,keyasint"`
	Evaluated  bool   `cbor:"3,keyasint"`
	// Matches are the steps n for which the first code is that of n and the second is that of n+1.
	Matches []otp.Step `cbor:"4,keyasint,omitempty"`
	MACs    uint32     `cbor:"5,keyasint"`
}

func (*Resync) operationName() string { return "resynchronise" }

func (q *Resync) validate(v *validation) {
	v.checkText("credential", q.Credential, 1, MaxID)
	v.check(len(q.Matches) <= MaxMatches, "matches", "too many")
}

func (q *Resync) fingerprint() (kind uint8, about uint64) { return requestResync, digest(q.Credential) }

func (q *Resync) macCount() uint32 { return q.MACs }

// decide resynchronises the credential if two consecutive codes matched. It signs nobody in, but resets the failed
// attempts, because the codes prove possession of the credential.
func (q *Resync) decide(policy Policy, prev *State, cmd *Command) Decision {
	credential := prev.Find(q.Credential)
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		return refuseLocked(prev, cmd, verdict{outcome: Locked, retryAt: retryAt, key: credential, macs: q.MACs})
	}
	if !q.Evaluated || q.Keys != prev.Keys || cmd.Time < prev.Time-MaxLag {
		return staleDecision
	}

	next := nextState(prev, cmd)
	if credential == nil || credential.hasExpired(next.Time) {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, macs: q.MACs})
	}

	outcome := Wrong
	first, last := credential.resyncRange(cmd.Time)
	for _, step := range q.Matches {
		if step < first || step > last {
			continue
		}
		if step <= credential.Watermark {
			outcome = Spent
			continue
		}
		if prev.isBarredUnder(policy, credential.ID) {
			outcome = Suspended
			continue
		}
		i := prev.credentialIndex(credential.ID)
		next.acceptCode(policy, i, step+1, cmd)
		return saveAndRemember(next, cmd, verdict{
			outcome: Accepted, credential: credential.ID, key: &next.Credentials[i], macs: q.MACs,
		})
	}
	next.chargeFailure(prev.attemptCost(""), next.Time)
	return saveAndRemember(next, cmd, verdict{outcome: outcome, key: credential, macs: q.MACs})
}

// ResyncWindow lists the steps in which to search for two consecutive codes. The last step can only be that of the
// second code.
func ResyncWindow(credential *Credential, now Time) []otp.Step {
	first, last := credential.resyncRange(now)
	return otp.Window(first, last+1)
}

// resyncRange returns the steps in which a resynchronisation searches for the first of its two codes.
func (c *Credential) resyncRange(now Time) (first, last otp.Step) {
	if c.Params.Mode == otp.HOTP {
		return c.Counter, c.Counter + ResyncCounters - 1
	}
	current := otp.StepAt(int64(now), c.Params.Period)
	return max(current-ResyncSteps, 0), current + ResyncSteps
}
