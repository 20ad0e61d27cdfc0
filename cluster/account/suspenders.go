package account

import "slices"

// Requester names who has sent a request.
type Requester struct {
	Client string `cbor:"1,keyasint,omitempty"` // such as "helpdesk/desk" or "operator/olga"
	Staff  string `cbor:"2,keyasint,omitempty"` // the account of the user at a help desk, as the desk claims
}

// Suspender records who has made a suspension that is still in force. The log has only a pseudonym for help desk staff.
type Suspender struct {
	Credential string    `cbor:"1,keyasint,omitempty"` // empty: the whole account
	By         Requester `cbor:"2,keyasint"`
}

// MaxSuspenders is for how many credentials an account records who has suspended them.
const MaxSuspenders = 16

// SuspendedBy returns who has suspended a credential, or the account if credential is empty. It returns the zero value
// if that isn't recorded.
func (s *State) SuspendedBy(credential string) Requester {
	for _, suspender := range s.Suspenders {
		if suspender.Credential == credential {
			return suspender.By
		}
	}
	return Requester{}
}

// updateSuspenders records who has made the new suspensions, and forgets the lifted ones. s is the new state.
func (s *State) updateSuspenders(prev *State, by Requester) {
	isLifted := func(x Suspender) bool {
		if x.Credential == "" {
			return !s.IsSuspendedByHand()
		}
		return s.SuspendedAt(x.Credential) == 0
	}
	if slices.ContainsFunc(s.Suspenders, isLifted) {
		s.Suspenders = copyWithout(s.Suspenders, isLifted)
	}
	if by == (Requester{}) {
		return
	}

	if s.IsSuspendedByHand() && !prev.IsSuspendedByHand() {
		s.Suspenders = append(slices.Clip(s.Suspenders), Suspender{By: by})
	}
	for _, suspension := range s.Suspensions {
		if prev.SuspendedAt(suspension.Credential) == 0 && len(s.Suspenders) < MaxSuspenders {
			s.Suspenders = append(slices.Clip(s.Suspenders), Suspender{suspension.Credential, by})
		}
	}
}
