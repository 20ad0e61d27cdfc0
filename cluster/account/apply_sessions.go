package account

import (
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
)

// updateSessions applies a decision's side effects on sessions: it drops them with the account, opens those that were
// requested, or keeps the acting session valid.
func (d *Decision) updateSessions(policy Policy, prev *State, cmd *Command) {
	switch {
	case policy.Level < levelSessions || prev == nil:
	case d.Erase:
		*d.editSessions(prev) = Sessions{}
	case d.Next == nil:
	case (d.Result.Outcome == Accepted || d.Result.Outcome == Waived) && cmd.findRequestedSession(prev) != nil:
		d.openSessions(policy, prev, cmd)
	default:
		d.keepActingSession(policy, prev, cmd)
	}
}

// openSessions opens the sessions that were requested with the proof that d has accepted.
func (d *Decision) openSessions(policy Policy, prev *State, cmd *Command) {
	requested := cmd.findRequestedSession(prev)
	next, credential := d.Next, d.Result.Credential
	signIn := next.SignIn(cmd.findSignInToFinish())
	if signIn != nil {
		credential = signIn.Prover()
	} else if cmd.findSignInToFinish() != "" { // the command has ended its own proof
		return
	}

	sessions := d.editSessions(prev)
	sessions.List = slices.DeleteFunc(sessions.List, func(x Session) bool {
		return !next.IsSessionValid(policy, &x, next.Time)
	})
	sessions.dropEndedTokens(policy, next)

	for _, use := range requested.Uses {
		session := Session{
			ID: SessionKeyID(requested.Key, use.Kind), Key: requested.Key, Kind: use.Kind,
			Method:     next.findSessionMethod(cmd, signIn),
			Credential: credential, Generation: next.ProofGeneration(credential), Begun: next.Time,
			PasswordMark: requested.PasswordMark, Browser: requested.Browser, Place: requested.Place,
		}
		if cmd.Waive != nil {
			session.WaivedFor, session.Credential, session.Generation =
				cmd.Waive.Application, noCredential, next.waiverGeneration(policy, cmd.Waive.Application, next.Time)
		}

		if use.Continues != "" {
			// it may have run out while the person looked for their phone
			continued := prev.Sessions.findByIDOrKey(use.Continues)
			if continued == nil || continued.Kind != use.Kind {
				continue
			}
			session.ID, session.Begun = continued.ID, continued.Begun
		}

		session.Expires = min(next.Time+Time(use.Minutes)*minuteInMilliseconds, session.Begun+maxSessionLife)
		if prev.Sessions.FindByKey(session.KeyID()) == nil { // a key has one proof
			sessions.add(session)
			d.openedSessions++
			d.logOpenedSession(&session)
		}
	}
}

// findSessionMethod says how an accepted proof was made. The names are logged: never change one. s is the new state.
func (s *State) findSessionMethod(cmd *Command, signIn *SignIn) string {
	switch {
	case cmd.CheckBrowser != nil:
		return "browser"
	case cmd.CheckDevice != nil:
		return "device"
	case cmd.Waive != nil:
		return methodWaived
	case cmd.VerifyBackupCode != nil:
		return methodBackupCode
	case cmd.VerifyPasskey != nil && s.Passkey(signIn.By).IsWaiting(s.Time):
		return sessionMethodNewPasskey
	case cmd.VerifyPasskey != nil:
		return methodPasskey
	case CodeMethod(signIn.By) != methodPhone:
		return methodOTP
	case slices.Contains(signIn.Called, signIn.Prover()):
		return "tel"
	}
	return "sms"
}

func (d *Decision) logOpenedSession(session *Session) {
	entry := *d.Entry
	entry.Operation, entry.Outcome, entry.Subject = audit.OpOpenSession, Done.String(), session.ID
	entry.Key, entry.KeyVersion, entry.MACs, entry.Coalesced = "", 0, 0, 0
	entry.Detail = strings.Join([]string{
		audit.DetailSessionKind + session.Kind, audit.DetailMethod + session.Method,
		audit.DetailCredential + session.Credential,
		audit.DetailSeconds + strconv.FormatInt(int64(session.Expires-d.Next.Time)/1000, 10),
	}, ", ")
	d.Also = append(d.Also, &entry)
}

// keepActingSession keeps a session valid if a change that it made itself has invalidated the other proofs of its
// credential. d.Next must be set.
func (d *Decision) keepActingSession(policy Policy, prev *State, cmd *Command) {
	spared := d.Next.SignIn(cmd.FindStepUp())
	if spared == nil {
		return
	}
	for i := range prev.Sessions.List {
		if session := &prev.Sessions.List[i]; spared.hasOpened(session) &&
			prev.IsSessionValid(policy, session, cmd.Time) {
			kept := &d.editSessions(prev).List[i]
			kept.Generation = d.Next.ProofGeneration(session.Credential)
			if change := cmd.ChangePassword; change != nil && change.PasswordMark != "" && d.Result.Outcome == Done {
				kept.PasswordMark = change.PasswordMark
			}
		}
	}
}
