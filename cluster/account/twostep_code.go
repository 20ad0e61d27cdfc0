package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

// SendTwoStep sends a code of four digits. The code is computed when it is delivered.
type SendTwoStep struct {
	Phone string `cbor:"1,keyasint,omitempty"` // empty: the first phone
	Voice bool   `cbor:"2,keyasint,omitempty"`
}

func (*SendTwoStep) operationName() string { return "send-two-step-code" }

func (q *SendTwoStep) validate(v *validation) { v.checkText("phone", q.Phone, 0, MaxID) }

func (q *SendTwoStep) fingerprint() (kind uint8, about uint64) {
	return requestSendTwoStep, digest(q.Phone)
}

func (*SendTwoStep) decidesAnyName() {}

func (q *SendTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(cmd.Salt) != SaltSize {
		return staleDecision
	}

	prev = prev.orPhantom(cmd)
	next := nextState(prev, cmd)
	result := verdict{outcome: NotFound, subject: q.Phone}
	phone, real := prev.StepPhone(q.Phone)
	if phone == nil {
		return saveAndRemember(next, cmd, result)
	}

	result.subject = phone.ID
	switch {
	case real && prev.Enrolment.Mode != TwoStep && policy.isTooLateToConfirm(cmd, phone.Added, next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case !policy.Gateway:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	case !prev.hasTwoStepGuessesLeft():
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	if retryAt, ok := next.recordTwoStepSendIfAllowed(policy); !ok {
		result.outcome, result.retryAt = TooSoon, retryAt
		return saveAndRemember(next, cmd, result)
	}

	next.TwoStep.Made++
	next.TwoStep.Code, next.TwoStep.To, next.TwoStep.Until =
		next.TwoStep.Made, phone.ID, next.Time+policy.signInLifetime()
	next.startDelayIfOverBudget()
	result.outcome, result.credential = Done, phone.ID

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, phone.ID)
	if real && !prev.isBarred(phone.ID) {
		decision.addNotices(cmd, Notice{
			Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: next.TwoStep.Code,
			Expires: next.TwoStep.Until,
			TwoStep: true,
		})
	}
	return decision
}

// recordTwoStepSendIfAllowed applies the rate limits for codes of two-step verification. It records a code that is sent now, or
// returns the time from which one is allowed. s is the new state.
func (s *State) recordTwoStepSendIfAllowed(policy Policy) (retryAt Time, ok bool) {
	recent := s.TwoStep.Sent
	for len(recent) > 0 && s.Time-recent[0] >= SendsWithin {
		recent = recent[1:]
	}
	if n := len(recent); n > 0 {
		retryAt = recent[n-1] + policy.sendCooldown()
		if most := policy.sendsPerPhone(); n >= most {
			retryAt = max(retryAt, recent[n-most]+SendsWithin)
		}
	}

	if retryAt > s.Time {
		return retryAt, false
	}
	s.TwoStep.Sent = append(slices.Clone(recent), s.Time)
	return 0, true
}

// StepPhone returns the phone of two-step verification (the older scheme) with this id, or the first one if id is
// empty. It returns nil if there is no such phone. To prevent user enumeration, an account without two-step
// verification and a name without an account get a decoy phone that is derived from the salt, and real is false. Don't
// write to the result.
func (s *State) StepPhone(id string) (phone *StepPhone, real bool) {
	list, real := s.stepPhonesOrDecoy()
	i := slices.IndexFunc(list, func(p StepPhone) bool { return id == "" || p.ID == id })
	if i < 0 {
		return nil, real
	}
	return &list[i], real
}

// StepPhones lists the phones of two-step verification (the older scheme) with masked numbers, for somebody who isn't
// authenticated yet. If there are none, it lists a decoy phone, so that the answer doesn't reveal whether the account
// exists or uses that scheme.
func (s *State) StepPhones() (list []PhoneOption) {
	phones, _ := s.stepPhonesOrDecoy()
	for i := range phones {
		list = append(list, PhoneOption{phones[i].ID, phones[i].Masked()})
	}
	return list
}

func (s *State) stepPhonesOrDecoy() (list []StepPhone, real bool) {
	if len(s.TwoStep.Phones) > 0 {
		return s.TwoStep.Phones, true
	}
	sum := sha256.Sum256(message.New("strongroom/phantom-step-phone/v1", string(s.Salt)))
	return []StepPhone{{
		ID: idEncoding.EncodeToString(sum[:10]), Number: "+0000000" + string([]byte{'0' + sum[10]%10, '0' + sum[11]%10}),
	}}, false
}

// hasTwoStepGuessesLeft reports whether one more wrong code is allowed. If not, codes are neither sent nor compared until the
// recovery key is right.
func (s *State) hasTwoStepGuessesLeft() bool { return s.TwoStep.Wrong < MaxStepGuesses }

// LiveStepCode returns the sequence number and the phone of the two-step code that would be accepted now. number is 0
// if there is none.
func (s *State) LiveStepCode(at Time) (number uint32, phone string) {
	if s == nil || s.TwoStep.Code == 0 || max(at, s.Time) >= s.TwoStep.Until || !s.hasTwoStepGuessesLeft() {
		return 0, ""
	}
	return s.TwoStep.Code, s.TwoStep.To
}

// VerifyTwoStep is one attempt with the code that was sent, or with the recovery key. The command doesn't have
// the code or the key.
type VerifyTwoStep struct {
	// Code is the number of the code that was evaluated; 0: there was none.
	Code      uint32 `cbor:"1,keyasint,omitempty"`
	Evaluated bool   `cbor:"2,keyasint,omitempty"`
	Matched   bool   `cbor:"3,keyasint,omitempty"`
	// Recovery says that a recovery key was typed, and Key is its MAC. The MAC is empty if the node saw that the
	// account was locked or the request was answered, and asked no module. If neither is true after all, the outcome is
	// Stale. Each attempt costs one MAC.
	Recovery bool   `cbor:"4,keyasint,omitempty"`
	Key      []byte `cbor:"5,keyasint,omitempty"`
	MACs     uint32 `cbor:"6,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (q *VerifyTwoStep) operationName() string {
	if q.Recovery {
		return "verify-recovery-key"
	}
	return "verify-two-step"
}

func (q *VerifyTwoStep) validate(v *validation) {
	v.check(!q.Recovery || q.Code == 0 && !q.Evaluated, "code", "can't be combined with a recovery key")
	v.check(!q.Matched || q.Evaluated && q.Code != 0, "matched", "is set, but nothing was compared")
	v.check(len(q.Key) == 0 || q.Recovery && len(q.Key) == MACSize, "recovery key", "its MAC must have 32 bytes")
}

func (q *VerifyTwoStep) fingerprint() (kind uint8, about uint64) {
	return requestVerifyTwoStep, digest(q.operationName())
}

func (q *VerifyTwoStep) macCount() uint32 { return q.MACs }

func (*VerifyTwoStep) decidesAnyName() {}

// decide checks a two-step code or the recovery key. A code allows one attempt: right or wrong, it is invalid
// afterwards.
func (q *VerifyTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{macs: q.MACs, clusterKey: CodeKey}
	if q.Recovery {
		result.clusterKey = PepperKey
	}

	if prev == nil && !q.Recovery {
		result.outcome = Ended
		return logOnly(nil, cmd, result)
	}
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt = Locked, retryAt
		return refuseLocked(prev, cmd, result)
	}
	if q.Recovery {
		return q.decideRecoveryKey(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	code, to := prev.LiveStepCode(next.Time)
	phone, real := prev.StepPhone(to)
	pending := real && phone != nil && prev.Enrolment.Mode != TwoStep
	switch {
	case code == 0,
		policy.Level >= levelPendingPhoneCodesExpire && pending &&
			policy.isTooLateToConfirm(cmd, phone.Added, next.Time):
		result.outcome = Ended // whatever was typed, so nothing is charged
		return saveAndRemember(next, cmd, result)
	case !q.Evaluated || q.Code != code || cmd.Time < prev.Time-MaxLag:
		return staleDecision
	}

	result.subject = to
	next.clearTwoStepCode()
	if !q.Matched || !real || prev.isBarred(to) {
		next.TwoStep.Wrong++
		next.chargeFailure(twoStepCodeCost, next.Time)
		result.outcome = wrongOrSuspended(q.Matched && real)
		return saveAndRemember(next, cmd, result)
	}

	result.outcome, result.credential = Accepted, to
	if prev.Enrolment.Mode == TwoStep {
		next.recordTwoStepProof()
		return saveAndRemember(next, cmd, result)
	}

	// The pending phone is verified. As with other phones, that doesn't end a series of failures: the phone may belong
	// to the person who guesses.
	next.turnOnTwoStep()
	next.TwoStep.Proved, next.TwoStep.Wrong = next.Time, 0

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opTurnOnTwoStep, "", to)
	if decision.Entry != nil {
		entry := decision.Also[len(decision.Also)-1]
		entry.KeyVersion, entry.MACs, entry.Outcome = 0, 0, Done.String()
	}
	decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOn))
	return decision
}

// recordTwoStepProof records a right code or recovery key, which ends every series of failures. s is the new state.
func (s *State) recordTwoStepProof() {
	s.resetFailures()
	s.TwoStep.Proved, s.TwoStep.Wrong = s.Time, 0
}

// clearTwoStepCode ends the live code. s is the new state.
func (s *State) clearTwoStepCode() { s.TwoStep.Code, s.TwoStep.To, s.TwoStep.Until = 0, "", 0 }

// StepMessage is the message for a code of two-step verification: the domain string and SHA-256 over tenant, account,
// phone and the code's number as eight bytes, high byte first, each after its length in four bytes.
func StepMessage(tenant, account, phone string, number uint32) []byte {
	sum := sha256.Sum256(message.New(tenant, account, phone, message.Uint64(uint64(number))))
	return append([]byte("strongroom/two-step/v1"), sum[:]...)
}
