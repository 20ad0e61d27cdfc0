package audit

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SessionTrail follows each ID token to its session and its accepted proof, by the log alone. It shares no code with the rules that
// it checks. It remembers the sessions that haven't run out. The zero value is ready for the first entry.
type SessionTrail struct {
	first    *Entry                      // of the entries that have come without a gap
	next     int64                       // the index of the entry that is due
	proof    *Entry                      // the last accepted one, or the last waiver
	sessions map[string][]trailedSession // by pseudonym
	count    int
	sweepAt  int // the count at which those that have run out are forgotten
}

// trailedSession is one proof of a session.
type trailedSession struct {
	id, kind, method, credential string
	signIn                       string // the subject of the proof
	proof                        int64
	expires                      int64
	endedBy                      int64 // the index of an entry; 0: none
}

// ErrProofBeforeRange says that a token's proof may be in the day before the first entry.
var ErrProofBeforeRange = errors.New("the token's sign-in can't be checked: the log entry of that sign-in is before " +
	"the range of the export")

// ErrNoRunningSession says that a token's session was never opened, or had expired by the time of the token's entry.
var ErrNoRunningSession = errors.New("the token's account has no running session")

const (
	// ClockSlack is how far an entry's time can be from that of its act, in milliseconds: commands wait, and clocks differ.
	ClockSlack     = int64(time.Minute / time.Millisecond)
	longestSession = int64(24 * time.Hour / time.Millisecond)
)

// methodsOfProof has the methods that a session can have after each kind of proof.
var methodsOfProof = map[string][]string{
	"verify-backup-code": {"backup_code"},
	"verify-browser":     {"browser"},
	"verify-combined":    codeMethods,
	"verify-device":      {"device"},
	"verify-passkey":     {"passkey", "new_passkey"},
	"verify-sign-in":     codeMethods,
	"verify-text-proof":  codeMethods,
	"waive-sign-in":      {"waived"},
}

var codeMethods = []string{"otp", "sms", "tel"}

// IsIssuedToken reports whether the entry allows one ID token.
func (e *Entry) IsIssuedToken() bool { return e.Operation == OpIssueToken && e.Outcome == outcomeDone }

// Add takes each entry in order. For an issued token, it returns what is wrong with its trail.
func (t *SessionTrail) Add(e *Entry) error {
	if t.first == nil || e.Index > t.next { // missing entries may have opened or ended any session
		*t = SessionTrail{first: e, sessions: map[string][]trailedSession{}}
	}
	t.next = e.Index + 1

	switch {
	case (e.Outcome == "accepted" || e.Outcome == "waived") && methodsOfProof[e.Operation] != nil:
		t.proof = e
	case e.Outcome != outcomeDone:
	case e.Operation == OpBeginEpoch: // a restore ends all sessions
		clear(t.sessions)
	case e.Operation == OpOpenSession:
		t.openSession(e)
	case e.Operation == OpIssueToken:
		return t.checkToken(e)
	default:
		sessions := t.sessions[e.Account]
		for i := range sessions {
			if s := &sessions[i]; s.endedBy == 0 && s.isEndedBy(e) {
				s.endedBy = e.Index
			}
		}
	}
	return nil
}

// openSession ignores a session that its command has no fitting proof for. Its tokens then have none.
func (t *SessionTrail) openSession(e *Entry) {
	p, method := t.proof, e.FindDetail(DetailMethod)
	if p == nil || p.Account != e.Account || p.Request != e.Request || p.Time != e.Time || !slices.Contains(methodsOfProof[p.Operation], method) {
		return
	}
	seconds, _ := strconv.ParseInt(e.FindDetail(DetailSeconds), 10, 32) // then it has run out

	// The strings are copied. Otherwise, each would keep its whole entry in memory.
	t.sessions[strings.Clone(e.Account)] = append(t.sessions[e.Account], trailedSession{
		id: strings.Clone(e.Subject), kind: strings.Clone(e.FindDetail(DetailSessionKind)),
		method: strings.Clone(method), credential: strings.Clone(e.FindDetail(DetailCredential)),
		signIn: strings.Clone(p.Subject), proof: p.Index, expires: e.Time + min(seconds*1000, longestSession) + ClockSlack,
	})
	if t.count++; t.count > t.sweepAt {
		t.forgetExpired(e.Time)
	}
}

func (t *SessionTrail) forgetExpired(now int64) {
	t.count = 0
	for account, sessions := range t.sessions {
		sessions = slices.DeleteFunc(sessions, func(s trailedSession) bool { return now > s.expires })
		t.sessions[account] = sessions
		t.count += len(sessions)
		if len(sessions) == 0 {
			delete(t.sessions, account)
		}
	}
	t.sweepAt = 2 * t.count
}

// isEndedBy knows the entries of an account that end a session for certain.
func (s *trailedSession) isEndedBy(e *Entry) bool {
	isAboutCredential := e.Subject == s.credential || e.Key == s.credential
	switch e.Operation {
	case OpEndSession:
		return e.Subject == s.id || e.Subject == AllSessions
	case "suspend-account", "reset-account", "delete-account", "turn-off-two-factor",
		"redeem-recovery", "redeem-password-reset":
		return true
	case "change-password", "change-password-for-security": // the session that makes the change goes on
		return s.signIn == "" || e.FindDetail(DetailStepUp) != s.signIn
	case "suspend-credential":
		return isAboutCredential || strings.HasPrefix(e.Detail, "reported stolen")
	case "remove-credential", "remove-phone", "report-device-lost", "report-device-erased", "revoke-browser":
		return isAboutCredential
	case "revoke-browsers":
		return s.method == "browser"
	}
	return false
}

func (t *SessionTrail) checkToken(e *Entry) error {
	proof, err := strconv.ParseInt(e.FindDetail(DetailProof), 10, 64)
	if err != nil || proof < 0 {
		return errors.New("the token's log entry names no proof of a sign-in")
	}
	if proof < t.first.Index && e.Time <= t.first.Time+longestSession+ClockSlack {
		return ErrProofBeforeRange
	}
	sessions := t.sessions[e.Account]
	i := slices.IndexFunc(sessions, func(s trailedSession) bool { return s.id == e.Subject && s.proof == proof })
	if i < 0 || e.Time > sessions[i].expires {
		return fmt.Errorf("%w from an accepted proof in entry %d", ErrNoRunningSession, proof)
	}
	switch s := &sessions[i]; {
	case s.endedBy != 0:
		return fmt.Errorf("entry %d had ended its session", s.endedBy)
	case s.method != e.FindDetail(DetailMethod):
		return fmt.Errorf("the token doesn't match its sign-in: its method is %q, and that of its proof is %q",
			e.FindDetail(DetailMethod), s.method)
	case s.kind == "prompt":
		s.endedBy = e.Index
	case s.kind != "sso":
		return fmt.Errorf("a session of the kind %q gives no tokens, yet one was issued", s.kind)
	}
	return nil
}
