package account

import (
	"crypto/sha256"
	"encoding/base32"
	"slices"

	"strongroom.internal/hsm/message"
)

// Phone is a phone number. It receives codes for sign-ins once it is verified.
type Phone struct {
	ID     string `cbor:"1,keyasint"`
	Number string `cbor:"2,keyasint"` // from SealNumber; never in a log entry
	Label  string `cbor:"3,keyasint,omitempty"`
	Added  Time   `cbor:"4,keyasint"`
	// Verified is when a code that was sent to it was typed; 0: it is pending.
	Verified Time `cbor:"5,keyasint,omitempty"`
	// Code is the number of the code that would verify it, and CodeAt the time when it was made; 0: none. Pending
	// phones only.
	Code   uint32 `cbor:"6,keyasint,omitempty"`
	CodeAt Time   `cbor:"7,keyasint,omitempty"`
	// LastUsed is when a code that was sent to it was last right; 0: not since feature level 7.
	LastUsed Time `cbor:"8,keyasint,omitempty"`
}

func (p *Phone) validate(v *validation) {
	v.checkText("phone", p.ID, 1, MaxID)
	v.check(isValidStoredNumber(p.Number), "number", "must be sealed, or E.164")
	v.checkText("label", p.Label, 0, MaxText)
}

// isE164 accepts a plus sign and 7 to 15 digits, the first of which isn't 0 (ITU-T E.164, Section 6). The node
// checks whether the number can exist.
func isE164(s string) bool {
	if len(s) < 8 || len(s) > 16 || s[0] != '+' || s[1] == '0' {
		return false
	}
	for i := 1; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

// Masked is the number as shown to somebody who hasn't proved yet who they are: only its last two digits, which tell
// neither its length nor its country.
func (p *Phone) Masked() string { return maskedNumber(p.Number[len(p.Number)-2:]) }

func maskedNumber(last string) string { return "•••• •• " + last }

// Phone returns the phone with this id, or nil. Don't write to the result.
func (s *State) Phone(id string) *Phone {
	if i := s.phoneIndex(id); i >= 0 {
		return &s.Phones[i]
	}
	return nil
}

func (s *State) phoneIndex(id string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.Phones, func(p Phone) bool { return p.ID == id })
}

// VerifiedPhones counts the verified phones.
func (s *State) VerifiedPhones() (count int) {
	for i := range s.Phones {
		if s.Phones[i].Verified != 0 {
			count++
		}
	}
	return count
}

// phoneOrPhantom returns the phone with this id, or nil. For a name without an account, it looks at the decoy from
// phantomPhone.
func (s *State) phoneOrPhantom(id string) *Phone {
	if !s.Phantom {
		return s.Phone(id)
	}
	if phantom, _ := s.phantomPhone(); phantom != id {
		return nil
	}
	return &Phone{ID: id, Number: "phantom", Verified: s.Time}
}

// phantomPhone is the phone that a name without an account pretends to have. It is derived from the salt, so that it is
// always the same and can't be told from a real one.
func (s *State) phantomPhone() (id, masked string) {
	sum := sha256.Sum256(message.New("strongroom/phantom-phone/v1", string(s.Salt)))
	last := []byte{'0' + sum[10]%10, '0' + sum[11]%10}
	return idEncoding.EncodeToString(sum[:10]), maskedNumber(string(last))
}

// idEncoding is the encoding of ids: 80 bits make 16 characters.
var idEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// AddPhone adds a phone number. It is pending until somebody types the code that is sent to it. If the account has the
// number already, the outcome is Exists, with the phone's id, and the time to confirm a pending phone starts again. The
// owner's proof is checked first, so that a stranger can't learn from Exists whether a guessed number is right.
type AddPhone struct {
	Phone   Phone  `cbor:"1,keyasint"` // ID, Number and Label
	SignIn  string `cbor:"2,keyasint,omitempty"`
	Guarded bool   `cbor:"34,keyasint,omitempty"` // as in Enrol
}

func (*AddPhone) operationName() string { return "add-phone" }

func (q *AddPhone) validate(v *validation) {
	q.Phone.validate(v)
	v.checkNewNumber(q.Phone.Number)
	v.check(q.Phone.LastUsed == 0, "phone", "is new, so it can't have been used")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *AddPhone) fingerprint() (kind uint8, about uint64) {
	return requestAddPhone, digest(q.Phone.Number, q.Phone.Label)
}

func (q *AddPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{subject: q.Phone.ID}
	unproved := prev.needsStepUp(policy, q.SignIn, next.Time) ||
		q.Guarded && prev.lacksProofToAdd(policy, cmd, q.SignIn)
	// before the numbers are compared: else the outcome tells whether a guessed number is right
	if unproved && cmd.Strict {
		result.outcome = StepUp
		return saveAndRemember(next, cmd, result)
	}

	for i := range prev.Phones {
		if prev.Phones[i].Number == q.Phone.Number {
			result.outcome, result.subject, result.credential = Exists, prev.Phones[i].ID, prev.Phones[i].ID
			if cmd.Strict && prev.Phones[i].Verified == 0 {
				next.Phones = slices.Clone(prev.Phones)
				next.Phones[i].Added = next.Time
			}
			return saveAndRemember(next, cmd, result)
		}
	}

	switch {
	case prev.phoneIndex(q.Phone.ID) >= 0:
		result.outcome = Conflict
	case unproved:
		result.outcome = StepUp
	case len(prev.Phones) >= MaxPhones:
		result.outcome = TooMany
	default:
		phone := Phone{ID: q.Phone.ID, Number: q.Phone.Number, Label: q.Phone.Label, Added: next.Time}
		next.Phones = append(slices.Clip(prev.Phones), phone)
		result.outcome, result.credential = Done, phone.ID
	}
	return saveAndRemember(next, cmd, result)
}

// isTooLateToConfirm reports whether the time to confirm a pending phone is over. That time is as long as the proof for
// adding it is valid. Without this limit, somebody could add a number today, and let themselves in with it next year.
func (p Policy) isTooLateToConfirm(cmd *Command, added, now Time) bool {
	return cmd.Strict && now-added >= p.maxProofAge()
}

// removePendingPhones removes the phones that nobody has confirmed. s is the new state.
func (s *State) removePendingPhones() {
	s.Phones = slices.DeleteFunc(slices.Clone(s.Phones), func(p Phone) bool { return p.Verified == 0 })
	if len(s.Phones) == 0 {
		s.Phones = nil
	}
	if s.Enrolment.Mode != TwoStep && len(s.TwoStep.Phones) > 0 {
		s.turnOffTwoStep()
	}
}

// needsStepUp reports whether a change must be refused because the policy requires a recent second-factor proof, and
// signInID doesn't provide one. It is false for an account that has no factor.
func (s *State) needsStepUp(policy Policy, signInID string, now Time) bool {
	if policy.StepUpMinutes == 0 ||
		!s.hasSeedFactor() && s.VerifiedPhones() == 0 && len(s.BackupCodes.Left) == 0 && len(s.Passkeys.List) == 0 {
		return false
	}
	return !s.hasFreshProof(signInID, Time(policy.StepUpMinutes)*60*1000, now)
}

// EditPhone changes or removes a phone. For the last verified one, see canRemoveLastPhone.
type EditPhone struct {
	Phone  string `cbor:"1,keyasint"`
	Remove bool   `cbor:"2,keyasint,omitempty"`
	Label  string `cbor:"3,keyasint,omitempty"`
	// Position is its new place in the list, from 0. A position past the end is the last place.
	Position uint8  `cbor:"4,keyasint,omitempty"`
	SignIn   string `cbor:"5,keyasint,omitempty"`  // verified recently, if that is required
	Guarded  bool   `cbor:"34,keyasint,omitempty"` // as in AddPhone; for removing a phone
}

func (q *EditPhone) operationName() string {
	if q.Remove {
		return "remove-phone"
	}
	return "edit-phone"
}

func (q *EditPhone) validate(v *validation) {
	v.checkText("phone", q.Phone, 1, MaxID)
	v.checkText("label", q.Label, 0, MaxText)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *EditPhone) fingerprint() (kind uint8, about uint64) {
	return requestEditPhone, digest(q.Phone, q.operationName(), q.Label, message.Uint64(uint64(q.Position)))
}

func (q *EditPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: NotFound, subject: q.Phone}
	i := prev.phoneIndex(q.Phone)
	if i < 0 {
		return saveAndRemember(next, cmd, result)
	}

	phone := prev.Phones[i]
	switch {
	case prev.needsStepUp(policy, q.SignIn, next.Time) && !prev.hasPasskeyApproval(policy, cmd, q.SignIn),
		(q.Guarded || prev.Passkeys.Only) && prev.lacksProofToAdd(policy, cmd, q.SignIn):
		result.outcome = StepUp
		return saveAndRemember(next, cmd, result)
	case q.Remove && phone.Verified != 0 && prev.VerifiedPhones() == 1 &&
		!prev.canRemoveLastPhone(policy, cmd, q.SignIn):
		result.outcome = LastPhone
		return saveAndRemember(next, cmd, result)
	}

	next.Phones = slices.Delete(slices.Clone(prev.Phones), i, i+1)
	result.outcome, result.credential = Done, phone.ID
	if !q.Remove {
		phone.Label = q.Label
		next.Phones = slices.Insert(next.Phones, min(int(q.Position), len(next.Phones)), phone)
		return saveAndRemember(next, cmd, result)
	}

	if len(next.Phones) == 0 {
		next.Phones = nil
	}
	next.revokeChannelCodes(PhoneChannel(phone.ID))

	decision := saveAndRemember(next, cmd, result)
	if phone.Verified != 0 {
		decision.addNotices(cmd, Notice{
			Kind: NoticePhoneRemoved, Phone: phone.ID, Masked: phone.Masked(), Devices: prev.devicesToNotify(&SignIn{}),
		})
		decision.addNotices(cmd, prev.phoneRemovedTexts(policy, &phone, next.Time)...)
	}
	return decision
}

// levelLastPhoneIsRemovable is the feature level from which an account's only verified phone can be removed: see
// canRemoveLastPhone.
const levelLastPhoneIsRemovable = 7

// canRemoveLastPhone reports whether the only verified phone may go: protection is off, and another factor stays. That
// needs the owner's proof under every policy, because the phone gets the warnings of a removal or a recovery.
func (s *State) canRemoveLastPhone(policy Policy, cmd *Command, signInID string) bool {
	rest := *s
	rest.Phones = nil
	if policy.Level < levelLastPhoneIsRemovable || s.Enrolment.Mode == TwoFactor || !rest.hasFactor() {
		return false
	}

	return s.hasFreshProof(signInID, policy.maxProofAge(), committedTime(s, cmd)) ||
		s.hasPasskeyApproval(policy, cmd, signInID)
}

// phoneRemovedTexts returns the text messages that announce a phone's removal. They go to all verified phones,
// including the removed one: removing the owner's number must not keep the news from the owner. It returns none if the
// policy doesn't ask for them, or if so many messages are queued that these would delay sign-in codes. The phone is
// removed in any case.
func (s *State) phoneRemovedTexts(policy Policy, removed *Phone, now Time) (list []Notice) {
	if !policy.TellPhones || !policy.Gateway || policy.NoticesFull {
		return nil
	}
	for i := range s.Phones {
		if phone := &s.Phones[i]; phone.Verified != 0 {
			notice := Notice{
				Kind: NoticeTell, About: NoticePhoneRemoved, Phone: phone.ID, Number: phone.Number,
				Expires: now + TellFor,
			}
			if phone.ID != removed.ID {
				notice.Masked = removed.Masked()
			}
			list = append(list, notice)
		}
	}
	return list
}
