//go:build !race

package account

import (
	"bytes"
	"fmt"
	"slices"
)

// checkLogouts decides a command again, as if each of the account's credentials had just
// opened a session. It says what is wrong with the logouts of those sessions' applications.
func checkLogouts(policy Policy, stored *State, cmd *Command) string {
	if stored == nil || stored.Phantom {
		return ""
	}
	now := committedTime(stored, cmd)
	before, applications := withSessionsOfAllProvers(policy, *stored, now)

	decision := Apply(policy, before, cmd)
	logouts := listLogouts(policy, before, cmd, decision, applications)

	for _, session := range before.Sessions.List {
		isEnded := decision.Erase || (decision.Next != nil && !decision.Next.IsSessionValid(policy, &session, now))
		isDue := isEnded && !isTrustedAgain(before, cmd, session.Credential)

		for _, sid := range []string{"present " + session.ID, "passed to " + session.ID} {
			if slices.Contains(logouts, sid) != isDue {
				return fmt.Sprintf("the application %q must get a logout: %t", sid, isDue)
			}
		}
		if isDue && !slices.Contains(logouts, "expired "+session.ID) {
			return "an application of " + session.ID + " gets no logout, because its session has expired"
		}
	}
	return ""
}

// withSessionsOfAllProvers opens a session with each credential that can, and with the waiver. Each has one
// application of its own, and one that a former session has passed to it. Each credential also has an application whose
// session has been erased.
func withSessionsOfAllProvers(policy Policy, state State, now Time) (*State, ApplicationSessions) {
	var applications ApplicationSessions
	add := func(sid, session, credential string) {
		application := ApplicationSession{Client: "vpn", SID: sid, Session: session, Credential: credential}
		applications.List = append(applications.List, application)
	}

	state.Sessions = Sessions{}
	for _, id := range append(listProvers(&state), noCredential) {
		session := Session{ID: id, Credential: id, Generation: state.ProofGeneration(id), Expires: now + hour}
		if id == noCredential {
			session.WaivedFor, session.Generation = "vpn", state.waiverGeneration(policy, "vpn", now)
		}

		add("expired "+id, "erased", id)
		if session.Generation != "" && state.IsSessionValid(policy, &session, now) {
			state.Sessions.List = append(state.Sessions.List, session)
			add("present "+id, id, id)
			add("passed to "+id, id, "a former credential")
		}
	}
	return &state, applications
}

func isTrustedAgain(before *State, cmd *Command, credential string) bool {
	browser := before.Browser(credential)
	return browser != nil && cmd.TrustBrowser != nil && bytes.Equal(browser.Digest, cmd.TrustBrowser.Browser.Digest)
}
