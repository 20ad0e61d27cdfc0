package account

import (
	"slices"
	"strings"
)

// Suspension says since when a credential is suspended.
type Suspension struct {
	Credential string `cbor:"1,keyasint"`
	Since      Time   `cbor:"2,keyasint"`
}

func (s *State) validateSuspensions(v *validation) {
	v.check(s.Suspended >= 0 && s.Suspended <= MaxTime, "suspension", "its time is out of bounds")
	v.check(len(s.Suspensions) <= maxSuspensions, "suspensions", "too many")
	v.check(!s.Phantom || s.Suspended == 0 && len(s.Suspensions) == 0, "phantom", "is suspended")
	for _, suspension := range s.Suspensions {
		v.checkText("suspension", suspension.Credential, 1, MaxID)
		v.check(suspension.Since > 0 && suspension.Since <= MaxTime, "suspension", "its time is out of bounds")
	}
}

// SuspendedAt returns when a credential of any kind was suspended, or 0 if it isn't suspended. It doesn't consider a
// suspension of the whole account.
func (s *State) SuspendedAt(credential string) Time {
	for _, suspension := range s.Suspensions {
		if suspension.Credential == credential {
			return suspension.Since
		}
	}
	return 0
}

// setSuspension suspends a credential that isn't suspended yet, or lifts its suspension. If credential is empty, it
// does that for the whole account. s is the new state.
func (s *State) setSuspension(credential string, isSuspended bool) {
	switch {
	case !isSuspended && credential == "":
		s.Suspended = 0
	case !isSuspended:
		s.liftSuspensions(func(id string) bool { return id == credential })
		if len(s.Suspensions) == 0 {
			s.Management.Theft = 0 // all has turned up
		}
	case credential == "":
		s.Suspended = s.Time
	default:
		s.Suspensions = append(slices.Clip(s.Suspensions), Suspension{credential, s.Time})
		if s.isTwoStepCredential(credential) {
			s.TwoStep.Proved = 0 // it doesn't say what the proof was
		}
	}

	if !isSuspended {
		s.WrongTexts = nil // some may be right now
	}
}

// liftSuspensions ends the suspensions of some credentials. s is the new state.
func (s *State) liftSuspensions(shouldLift func(credential string) bool) {
	var kept []Suspension
	for _, suspension := range s.Suspensions {
		if !shouldLift(suspension.Credential) {
			kept = append(kept, suspension)
		}
	}
	s.Suspensions = kept
}

// DirectorySuspension records that an account is suspended because its person has left the directory. An account can
// also be suspended by hand, and is usable again only when both suspensions are lifted. Either one sets
// State.Suspended, which is the only field that blocks the account. The zero value means that the directory hasn't
// suspended it.
type DirectorySuspension struct {
	Since Time `cbor:"1,keyasint,omitempty"`
	// Alone says that nobody else has suspended or deleted the account.
	Alone bool `cbor:"2,keyasint,omitempty"`
	// Deleted is true if the account's pending deletion was requested by the directory.
	Deleted bool `cbor:"3,keyasint,omitempty"`
}

func (s *State) validateDirectorySuspension(v *validation) {
	suspension := s.Person.Suspension
	v.check(suspension == DirectorySuspension{} ||
		suspension.Since > 0 && suspension.Since <= MaxTime && s.Suspended != 0,
		"directory's suspension", "requires a valid time and a suspended account")
}

// IsSuspendedByHand reports whether the account is suspended for another reason than the directory.
func (s *State) IsSuspendedByHand() bool { return s.Suspended != 0 && !s.Person.Suspension.Alone }

// Suspender records who has made a suspension that is still in force. The log has only a pseudonym for help desk staff.
type Suspender struct {
	Credential string    `cbor:"1,keyasint,omitempty"` // empty: the whole account
	By         Requester `cbor:"2,keyasint"`
}

// Requester names who has sent a request.
type Requester struct {
	Client string `cbor:"1,keyasint,omitempty"` // such as "helpdesk/desk" or "operator/olga"
	Staff  string `cbor:"2,keyasint,omitempty"` // the account of the user at a help desk, as the desk claims
}

// ShortenIdentity returns the role and name in a SPIFFE ID, such as "operator/olga".
func ShortenIdentity(identity, tenant string) string {
	_, path, _ := strings.Cut(strings.TrimPrefix(identity, "spiffe://"), "/")
	return strings.TrimPrefix(path, "tenant/"+tenant+"/")
}

// IsStaff reports whether an operator, an officer or the help desk has sent the request.
func (r Requester) IsStaff() bool {
	return slices.Contains([]string{"operator", "officer", "helpdesk"}, r.role())
}

func (r Requester) role() string {
	role, _, _ := strings.Cut(r.Client, "/")
	return role
}

// MaxSuspenders is for how many credentials an account records who has suspended them. From LevelSafeDefaults on, it
// also records the role for each further suspension by staff, because clients can't lift those.
const MaxSuspenders = 16

// IsSuspendedByStaff reports whether an operator, an officer or the help desk has suspended one of some credentials.
// Without any, it is about the whole account.
func (s *State) IsSuspendedByStaff(credentials ...string) bool {
	if len(credentials) == 0 {
		return s.SuspendedBy("").IsStaff()
	}
	return slices.ContainsFunc(credentials, func(id string) bool { return s.SuspendedBy(id).IsStaff() })
}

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
