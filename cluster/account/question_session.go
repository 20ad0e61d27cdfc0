package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// IsSessionValid reports whether a session is still valid. No other code decides that. Whatever ends a proof changes
// its credential's generation: a suspension, a removal, a reset, a new password, a stricter policy, a restore. Only
// browsers and passes run out without a command.
func (s *State) IsSessionValid(policy Policy, session *Session, now Time) bool {
	if s == nil || session == nil {
		return false
	}
	now = max(now, s.Time)
	if session.WaivedFor != "" {
		return now < session.Expires && session.Generation == s.waiverGeneration(policy, session.WaivedFor, now)
	}
	if s.hasCredentialRunOut(policy, session.Credential, now) {
		return false
	}
	return now < session.Expires && session.Generation != "" &&
		session.Generation == s.ProofGeneration(session.Credential)
}

// hasCredentialRunOut reports whether the credential is a browser or a temporary pass whose time is over.
func (s *State) hasCredentialRunOut(policy Policy, credential string, now Time) bool {
	if browser := s.Browser(credential); browser != nil {
		return browser.TrustedUntil(policy.BrowserPolicy, now) == 0
	}
	return credential == PassID && !s.Pass.IsOpen(now)
}

// hasValidSession reports whether any key of the session with this id is valid at the state's time.
func (s *State) hasValidSession(policy Policy, sessions *Sessions, id string) bool {
	return slices.ContainsFunc(sessions.List, func(x Session) bool {
		return x.ID == id && s.IsSessionValid(policy, &x, s.Time)
	})
}

// FindSessionOfToken returns the session on which the tokens of a key rest, or nil if they have ended. It may be a
// replaced one. Don't write to the result.
func (s *State) FindSessionOfToken(policy Policy, keyID string, now Time) *Session {
	if s == nil {
		return nil
	}
	if session := s.Sessions.FindByKey(keyID); s.IsSessionValid(policy, session, now) {
		return session
	}

	for i := range s.Sessions.Replaced {
		replaced := &s.Sessions.Replaced[i]
		if replaced.Session.KeyID() == keyID && s.hasValidTokens(policy, s.Sessions.List, replaced, now) {
			return &replaced.Session
		}
	}
	return nil
}

// hasValidTokens reports whether a replaced session's own proof still counts, and its successor is among the valid
// sessions of the list.
func (s *State) hasValidTokens(policy Policy, list []Session, replaced *ReplacedSession, now Time) bool {
	isValidSuccessor := func(x Session) bool {
		return x.ID == replaced.Successor && x.Kind == SessionSSO && s.IsSessionValid(policy, &x, now)
	}
	return s.IsSessionValid(policy, &replaced.Session, now) && slices.ContainsFunc(list, isValidSuccessor)
}

// ProofGeneration returns an opaque value that changes whenever a credential's earlier proofs are invalidated, and
// never repeats. It also changes with a restore, which may have forgotten a suspension, and when the account is created
// again. It is empty while the credential proves nothing.
func (s *State) ProofGeneration(credential string) string {
	current := s.generationOf(credential)
	if !current.canProve {
		return ""
	}
	return saltedHash(s.Salt, message.New("strongroom/proof-generation/v1", credential, message.Uint32(current.epoch),
		message.Uint64(current.endsOfAll), message.Uint64(current.endsOfCredential)))
}

// generation is a ProofGeneration before it is hashed, which makes it cheap to compare.
type generation struct {
	canProve                    bool
	epoch                       uint32
	endsOfAll, endsOfCredential uint64
}

func (s *State) generationOf(credential string) generation {
	if !s.canProve(credential) {
		return generation{}
	}
	return generation{
		canProve: true, epoch: s.Epoch,
		endsOfAll: s.EndedProofs.All, endsOfCredential: s.EndedProofs.countOf(credential),
	}
}

// waiverGeneration returns a value that changes whenever sessions that were opened without a second factor must end. It
// is empty unless the account is exempt from the second factor for this application. See ProofGeneration.
func (s *State) waiverGeneration(policy Policy, application string, now Time) string {
	if !s.IsWaived(policy, now) || !slices.Contains(policy.EnrolApplications, application) {
		return ""
	}
	return saltedHash(s.Salt, message.New("strongroom/waiver-generation/v1", s.WaiverID(policy, now),
		message.Uint64(s.EndedProofs.All),
		message.Uint32(s.Tightenings.Codes), message.Uint32(s.Tightenings.Waivers)))
}
