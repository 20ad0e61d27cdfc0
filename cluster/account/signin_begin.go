package account

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"strongroom.internal/hsm/message"
)

func (q *Begin) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(cmd.Salt) != SaltSize {
		return staleDecision
	}

	prev = prev.orPhantom(cmd)
	next := nextState(prev, cmd)
	result := verdict{credential: q.SignIn, subject: q.SignIn}
	if prev.signInIndex(q.SignIn) >= 0 {
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	}
	if policy.NoticesFull && policy.Level < LevelSignInNoticesYield {
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	}

	displaced, hasRoom := next.makeRoomForSignIn(policy, q.Purpose)
	if !hasRoom {
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	next.SignIns = append(slices.Clip(next.SignIns), SignIn{
		ID: q.SignIn, Nonce: q.Nonce, Purpose: q.Purpose,
		Begun: next.Time, Expires: next.Time + policy.signInLifetime(), Own: q.Own,
		Device: q.Device, Place: q.Place, Service: q.Service,
		Quiet: prev.hasTooManyDenials(next.Time), Session: q.Session,
	})
	result.outcome = Done
	if q.Service != "" { // for the help desk
		result.detail = ServiceDetail + q.Service
	}

	decision := saveAndRemember(next, cmd, result)
	signIn := &next.SignIns[len(next.SignIns)-1]
	signIn.Limits = policy.findMethodLimits(cmd.Rules)
	if policy.Level >= levelSignInFacts {
		signIn.LimitingRules = policy.listLimitingRules(cmd.Rules)
	}
	if policy.Level >= levelNoCodesInVain && policy.refusesCodesIn(signIn) || signIn.Limits.Refused.has(methodOTP) {
		signIn.Quiet = true
	}

	toAsk := prev.devicesToAsk(policy, signIn)
	// a suspended account and a name without an account pretend
	seemsToAsk := len(toAsk) > 0 || prev.Options(policy, signIn).Devices
	if policy.Level >= levelPromptsAreBounded && !signIn.Quiet && seemsToAsk {
		signIn.Quiet = !next.recordPromptIfAllowed(signIn)
	}
	if q.Passkey != nil && policy.HasPasskeys() {
		signIn.Challenge = next.newChallenge(cmd, q)
	}
	hasBareID := q.Passkey != nil && q.Session == nil && !q.HasSecret && q.Purpose != ForPasswordReset
	if policy.Level >= LevelPermits && hasBareID {
		signIn.Client = digest(cmd.Actor)
	}

	if prev.Phantom {
		return decision // nobody to tell
	}
	if displaced != nil && policy.Level >= levelSignInsMakeRoom {
		cancelled := signInNotice(NoticeCancelled, displaced)
		cancelled.Devices = prev.devicesToNotify(displaced)
		decision.addNotices(cmd, cancelled)
	}

	notice := signInNotice(NoticeBegun, signIn)
	if !signIn.Quiet {
		notice.Devices = toAsk
	}
	decision.addNotices(cmd, notice)
	return decision
}

// devicesToAsk lists the trusted devices that may be prompted to approve a new sign-in. It omits web apps if the policy
// refuses them.
func (s *State) devicesToAsk(policy Policy, signIn *SignIn) []string {
	return copyWithout(s.devicesToNotify(signIn), func(id string) bool { return policy.refusesWebApp(s.Find(id)) })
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

// newChallenge creates the WebAuthn challenge of a new sign-in. A node can't make a challenge repeat in order to replay
// a recorded signature: the counter rises here, and a restore that sets it back begins a new epoch. s is the new state.
func (s *State) newChallenge(cmd *Command, begin *Begin) *Challenge {
	s.Passkeys.Challenges++
	serial := saltedHash(s.Salt, message.New("strongroom/passkey-serial/v1", message.Uint32(s.Epoch), message.Uint64(s.Passkeys.Challenges)))
	challenge := &Challenge{
		Serial: serial, Sum: begin.ChallengeOf(cmd.Tenant, cmd.Account, serial), Action: begin.Passkey.Action,
		Origin: begin.Passkey.Origin,
	}
	if challenge.Action != "" {
		challenge.Change = hashChange(challenge.Action, begin.Passkey.Subject)
	}
	return challenge
}

// ChallengeOf computes the WebAuthn challenge that a passkey signs in this sign-in. Package wire has the same function
// for front-ends, and a golden file that tests both functions.
func (q *Begin) ChallengeOf(tenant, account, serial string) []byte {
	request := q.Passkey
	signed := message.New("strongroom/passkey-challenge/v1", tenant, account, q.SignIn,
		strings.ReplaceAll(q.Purpose.String(), "-", "_"), request.Action, request.Subject,
		string(request.Random), serial)
	if request.Origin != "" {
		signed = append(signed, message.New(request.Origin)...)
	}
	sum := sha256.Sum256(append(signed, q.Session.encodeForChallenge()...))
	return sum[:]
}

// makeRoomForSignIn frees a slot for a new sign-in. It drops the sign-ins that ended long ago. If that isn't enough, it
// drops the one that ended first, or else an open one, which it returns. ok is false if the feature level doesn't allow
// evicting an open one. Password resets have MaxResets slots of their own, and never take those of others. s is the new
// state.
func (s *State) makeRoomForSignIn(policy Policy, purpose Purpose) (displaced *SignIn, ok bool) {
	kept := slices.DeleteFunc(slices.Clone(s.SignIns), func(x SignIn) bool { return s.Time-x.Expires >= KeepSignIns })
	isReset, places := purpose == ForPasswordReset, MaxSignIns
	if isReset {
		places = MaxResets
	}
	var rivals []SignIn
	for _, signIn := range kept {
		if (signIn.Purpose == ForPasswordReset) == isReset {
			rivals = append(rivals, signIn)
		}
	}

	if len(rivals) < places {
		s.SignIns = kept
		return nil, true
	}

	if policy.Level >= levelSignInsMakeRoom {
		rivals = withoutNewestProofs(rivals, min(maxKeptProofs, places-1), s.Time-policy.maxProofAge())
	}
	leaving := earliestEndedSignIn(rivals, s.Time)
	if leaving == nil {
		displaced = s.chooseSignInToDisplace(policy, purpose, rivals)
		leaving = displaced
	}

	if leaving == nil {
		return nil, false
	}
	s.SignIns = slices.DeleteFunc(kept, func(x SignIn) bool { return x.ID == leaving.ID })
	return displaced, true
}

// withoutNewestProofs returns the candidates for eviction: list without the count sign-ins that were verified last, of
// those verified after the given time. Otherwise, if the rest are abandoned sign-ins, a new one would evict the step-up
// that the owner has just made.
func withoutNewestProofs(list []SignIn, count int, after Time) []SignIn {
	proofs := copyWithout(list, func(x SignIn) bool { return x.End != Verified || x.Ended <= after })
	slices.SortStableFunc(proofs, func(x, y SignIn) int { return cmp.Compare(x.Ended, y.Ended) })
	newest := proofs[max(0, len(proofs)-count):]
	return copyWithout(list, func(signIn SignIn) bool {
		return slices.ContainsFunc(newest, func(proof SignIn) bool { return proof.ID == signIn.ID })
	})
}

// earliestEndedSignIn returns the sign-in that ended or expired first, or nil if all are open.
func earliestEndedSignIn(list []SignIn, now Time) (first *SignIn) {
	for i := range list {
		if signIn := &list[i]; !signIn.Open(now) && (first == nil || signIn.endTime() < first.endTime()) {
			first = signIn
		}
	}
	return first
}

// chooseSignInToDisplace returns the open sign-in to evict for a new one, or nil if none may be evicted. It picks the
// oldest of the purpose that has the most, so that abandoned prompts in a browser don't end a sign-in to a VPN.
func (s *State) chooseSignInToDisplace(policy Policy, purpose Purpose, open []SignIn) *SignIn {
	if policy.Level < levelSignInsMakeRoom {
		i := slices.IndexFunc(open, func(x SignIn) bool { return x.Purpose == ForLegacy })
		if policy.Level < levelLegacySignInsMakeRoom || purpose != ForLegacy || i < 0 ||
			len(s.devicesToNotify(&SignIn{})) > 0 {
			return nil
		}
		return &open[i]
	}
	var places [len(purposeNames)]int
	for _, signIn := range open {
		places[signIn.Purpose]++
	}
	most := slices.Max(places[:])
	return &open[slices.IndexFunc(open, func(x SignIn) bool { return places[x.Purpose] == most })]
}

func (q *Cancel) decide(_ Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotFound, subject: q.SignIn}
	i := prev.signInIndex(q.SignIn)
	if i < 0 {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	if !prev.SignIns[i].Open(next.Time) {
		result.outcome = Ended
		if prev.SignIns[i].End == Cancelled {
			result.outcome = Done
		}
		return saveAndRemember(next, cmd, result)
	}

	signIn := next.endSignIn(i, Cancelled, "")
	result.outcome = Done
	decision := saveAndRemember(next, cmd, result)
	if !prev.Phantom {
		notice := signInNotice(NoticeCancelled, signIn)
		notice.Devices = prev.devicesToNotify(signIn)
		decision.addNotices(cmd, notice)
	}
	return decision
}
