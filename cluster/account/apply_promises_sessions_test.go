//go:build !race

package account

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// sessionPage is a single sign-on session, as an onlooker knows it. TestSessionsFollowTheirModel has the other kinds.
type sessionPage struct {
	signIn, credential string
	expires            Time
	grants             []string // the ids of its tokens

	isProofEnded bool
	isSignedOut  bool
	successor    string // the session with which its tokens go on after the sign-out
}

func (s sessionPage) hasProof(at Time) bool { return !s.isProofEnded && at < s.expires }

func (s sessionPage) isValid(at Time) bool { return s.hasProof(at) && !s.isSignedOut }

// sessionsThen are the sessions after the deed, by id.
func (x *deed) sessionsThen() map[string]sessionPage {
	then := maps.Clone(x.book.sessions)
	for id, s := range then {
		isActing := s.signIn == x.c.FindStepUp() && x.after.SignIn(s.signIn) != nil
		goesOn := isActing && x.after.hasCredential(s.credential) && !x.isSuspendedThen(s.credential)
		if x.endsProofsOf(s.credential) && !goesOn {
			s.isProofEnded = true
			then[id] = s
		}
	}

	switch c, verified := x.c, x.ended(Verified); {
	case verified != nil && verified.Session != nil && (c.Enter == nil || !c.Enter.Combined):
		id := SessionKeyID(verified.Session.Key, SessionSSO)
		then[id] = sessionPage{signIn: verified.ID, credential: verified.Prover(), expires: x.at + hour}
	case c.IssueToken != nil && x.done():
		s := then[c.IssueToken.Grant.KeyID]
		s.grants = append(slices.Clip(s.grants), c.IssueToken.Grant.ID)
		then[c.IssueToken.Grant.KeyID] = s
	case c.EndSession != nil && x.done():
		signOutOf(then, c.EndSession, x.at)
	}
	return then
}

// signOutOf ends one session, and passes its tokens on to the successor. A second replacement changes nothing.
func signOutOf(sessions map[string]sessionPage, q *EndSession, at Time) {
	ended, isKnown := sessions[q.Session]
	if !isKnown || (ended.isSignedOut && q.Successor != "") {
		return
	}

	for id, earlier := range sessions {
		if earlier.successor == q.Session && ended.isValid(at) {
			earlier.successor = q.Successor
			sessions[id] = earlier
		}
	}

	ended.isSignedOut, ended.successor = true, q.Successor
	sessions[q.Session] = ended
}

// forgetDeadSessions drops the sessions that have expired, or whose credential is gone. Nodes never draw a credential's
// id again, but the model does.
func (b *book) forgetDeadSessions(s *State) {
	maps.DeleteFunc(b.sessions, func(_ string, page sessionPage) bool {
		return s.Time >= page.expires || !s.hasCredential(page.credential)
	})
}

func (x *deed) misjudgesSession() string {
	if x.after == nil {
		return ""
	}

	then := x.sessionsThen()
	for id, s := range then {
		if x.after.IsSessionValid(x.policy, x.after.Sessions.FindByKey(id), x.at) != s.isValid(x.at) {
			return fmt.Sprintf("%+v must be valid: %t", s, s.isValid(x.at))
		}
		if len(s.grants) == 0 {
			continue
		}

		isPassedOn := s.hasProof(x.at) && then[s.successor].isValid(x.at)
		want := s.isValid(x.at) || isPassedOn
		if (x.after.FindSessionOfToken(x.policy, id, x.at) != nil) != want {
			return fmt.Sprintf("the tokens of %+v must count: %t", s, want)
		}
		if isPassedOn {
			x.house.tally["tokens are passed on"]++
		}
	}
	return ""
}

func (x *deed) misjudgesGrant() string {
	if x.c.IssueToken == nil || x.r.Replayed || x.r.Outcome == Conflict {
		return ""
	}

	grant := x.c.IssueToken.Grant
	s := x.book.sessions[grant.KeyID]
	isSigned := bytes.Equal(grant.Signature, ed25519.Sign(newHeldKey(s.signIn, SessionSSO).PrivateKey, grant.Message()))
	if want := s.isValid(x.at) && isSigned && !slices.Contains(s.grants, grant.ID); x.done() != want {
		return fmt.Sprintf("%+v must get the token: %t", s, want)
	}
	return ""
}

// borrowsStepUp reports whether the deed names a verified sign-in that its sender may not use as a step-up.
func (x *deed) borrowsStepUp() bool {
	stepUp := x.before.SignIn(x.c.FindStepUp())
	switch {
	case stepUp == nil || stepUp.End != Verified:
		return false
	case stepUp.Session != nil:
		return !bytes.Equal(x.c.StepUpSignature, x.house.ledger.stepUpSignatures[stepUp.ID])
	}

	lacksSecret := !x.c.HasStepUpSecret && x.c.ResetPassword == nil
	return lacksSecret || stepUp.Purpose == ForLegacy || x.book.finishedElsewhere[stepUp.ID]
}

func (x *deed) takesBorrowedStepUp() string {
	if x.borrowsStepUp() && (x.r.Outcome != StepUp || x.d.Next != nil) {
		return "it has an effect"
	}
	return ""
}

// addSession has a new sign-in ask for a session of an hour.
func (h *house) addSession(q *Begin) {
	key := newHeldKey(q.SignIn, SessionSSO)
	q.Session = &NewSession{Key: key.Public().(ed25519.PublicKey), Uses: []SessionUse{hourOfSSO}}
	h.ledger.stepUpSignatures[q.SignIn] = key.signStepUp(&Command{}).StepUpSignature
}

// signStepUp mostly gives a command the secret of the sign-in that it names, or the signature of its session.
// Otherwise, another client sends it.
func (h *house) signStepUp(c *Command) {
	c.HasStepUpSecret = h.serial%24 != 0
	if h.serial%6 != 0 {
		c.StepUpSignature = h.ledger.stepUpSignatures[c.FindStepUp()]
	}
}

// session draws the id of a session, which may have ended.
func (h *hand) session() string {
	if ids := slices.Sorted(maps.Keys(h.books[h.name].sessions)); len(ids) > 0 && !h.in(10) {
		return h.one(ids...)
	}
	return "no session"
}

// askForToken has a session sign a grant.
func (h *hand) askForToken(session, grantID string) {
	grant := TokenGrant{KeyID: session, ID: grantID, Client: "wiki", Issued: h.now}
	key := newHeldKey(h.books[h.name].sessions[session].signIn, SessionSSO)
	grant.Signature = ed25519.Sign(key.PrivateKey, grant.Message())
	h.c.IssueToken = &IssueToken{Grant: grant}
}

var sessionKinds = map[string]func(*hand) *Command{
	"IssueToken": func(h *hand) *Command {
		h.askForToken(h.session(), h.one(h.id("jti"), h.id("jti"), "used again"))
		if h.in(5) {
			h.c.IssueToken.Grant.Client = "vault" // which it hasn't signed
		}
		return h.c
	},
	"EndSession": func(h *hand) *Command {
		h.c.EndSession = &EndSession{Session: h.session(), Successor: h.one("", h.session())}
		if h.in(2) {
			h.c.EndSession = &EndSession{Session: "all"}
		}
		return h.c
	},
}

// signInAgain is a person who signs in several times in one browser. Each session gets a token, and replaces the
// one before.
func (h *house) signInAgain(rt *rapid.T, n name) {
	former := ""
	for range evenly([]int{2, 2, 3}).Draw(rt, "sign-ins") {
		signIn := h.begin(n, ForBrowser, true)
		h.finish(rt, n, signIn)

		session := newHeldKey(signIn, SessionSSO).keyID
		h.send(rt, n, func(x *hand) { x.askForToken(session, h.id("jti")) })
		if former != "" {
			h.send(rt, n, func(x *hand) { x.c.EndSession = &EndSession{Session: former, Successor: session} })
		}
		former = session
	}

	h.maybe(rt, n, func(x *hand) { generators[x.one("EndSession", "IssueToken", "Suspend", "Remove")](x) })
}

// changePolicy gives a tenant another policy, and applies that to its accounts as the state machine does.
func (h *house) changePolicy(tenant string, next Policy) {
	former := h.policies[tenant]
	h.policies[tenant] = next

	for _, n := range names {
		before := h.states[n]
		if n.tenant != tenant || before == nil {
			continue
		}

		counts := before.Tightenings.CountChange(&former, &next)
		if former.Recovery.Allow && !next.Recovery.Allow {
			counts.Recoveries++
			h.books[n].cancelRecovery(before.Time)
		}

		after := before.ApplyTightenings(counts)
		h.states[n], h.encoded[n] = after, EncodeState(after)
		for _, id := range listProvers(before) {
			isRefused := h.books[n].isNewlyRefused(id, former, next)
			if was := before.ProofGeneration(id); was != "" && (after.ProofGeneration(id) != was) != isRefused {
				h.t.Fatalf("the new policy must end the proofs of %s: %t", id, isRefused)
			}
			if isRefused {
				h.books[n].endProofsOf(id, before)
				h.tally["a policy ends proofs"]++
			}
		}
	}
}

// isNewlyRefused reports whether a policy stops accepting a credential. A web app can stand in for a trusted browser.
func (b *book) isNewlyRefused(id string, former, next Policy) bool {
	refusesBrowsers := next.NoBrowserTrust && !former.NoBrowserTrust
	refusesWebApps := next.NoWebDevices && !former.NoWebDevices

	if k := b.trusted[id]; k.Kind == Device && k.Platform == "web" {
		return refusesBrowsers || refusesWebApps
	}
	_, isBrowser := b.browsers[id]
	return isBrowser && refusesBrowsers
}

// endProofsOf notes that a credential's sessions, step-ups and grant have ended without a command.
func (b *book) endProofsOf(credential string, s *State) {
	for id, page := range b.sessions {
		if page.credential == credential {
			page.isProofEnded = true
			b.sessions[id] = page
		}
	}

	maps.DeleteFunc(b.verified, func(id string, _ Time) bool {
		return s.SignIn(id) != nil && s.SignIn(id).Prover() == credential
	})
	if strings.TrimPrefix(b.grants[GrantReset].by, "device/") == credential {
		delete(b.grants, GrantReset)
	}
}

// cancelRecovery notes that the policy has ended a running recovery. No pause follows.
func (b *book) cancelRecovery(at Time) {
	if b.recovery.running(at) {
		b.recovery.over, b.recovery.code = true, 0
		delete(b.grants, GrantRecovery)
	}
}
