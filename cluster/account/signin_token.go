package account

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
)

func (q *IssueToken) decide(policy Policy, prev *State, cmd *Command) Decision {
	next, grant := nextState(prev, cmd), &q.Grant
	session := prev.Sessions.FindByKey(grant.KeyID)
	result := verdict{outcome: prev.checkGrant(policy, grant, next.Time), detail: q.describe(session)}
	if session != nil {
		result.subject = session.ID
	}
	if result.outcome == Done && !q.hasRightVerifier() {
		result.outcome = Wrong
	}

	if result.outcome != Done {
		return logOnly(prev, cmd, result)
	}

	grants, isFirstUse := session.Grants.redeem(grant)
	if !isFirstUse {
		result.outcome = Spent
	} else if session.Kind == SessionPrompt && len(session.Grants.List) > 0 {
		result.outcome = Spent
		return logOnly(prev, cmd, result)
	}

	if result.outcome == Done && q.Statement != nil && policy.Level >= levelTokenStatements {
		result.clusterKey = audit.TokenKeyPrefix + q.Statement.KeyID
		result.detail = q.describe(session, q.Statement.listDetails(prev, cmd, session)...)
	}

	decision := saveAndRemember(next, cmd, result)
	decision.editSessions(prev).FindByKey(grant.KeyID).Grants = grants
	return decision
}

func (q *IssueToken) hasRightVerifier() bool {
	sum := sha256.Sum256([]byte(q.Verifier))
	return q.Grant.Challenge == "" && q.Verifier == "" || q.Grant.Challenge == base64.RawURLEncoding.EncodeToString(sum[:])
}

// describe returns the detail of the command's log entry. session is nil for an unknown session.
func (q *IssueToken) describe(session *Session, moreParts ...string) string {
	parts := []string{audit.DetailToken + audit.EscapeDetail(q.Grant.ID), audit.DetailAudience + audit.EscapeDetail(q.Grant.Client)}
	if session != nil {
		parts = append(parts, audit.DetailMethod+session.Method, audit.DetailProof+strconv.FormatInt(session.Entry, 10))
	}
	parts = append(parts, moreParts...)
	if q.Service != "" {
		parts = append(parts, ServiceDetail+q.Service)
	}
	return strings.Join(parts, ", ")
}

// listDetails returns the facts about an ID token that go into its log entry. The hashed account name and person id are
// those of the session's account, so a front-end can't pass off one person's session as another's.
func (t *TokenStatement) listDetails(prev *State, cmd *Command, session *Session) []string {
	encode := base64.RawURLEncoding.EncodeToString
	parts := []string{
		audit.DetailSessionKind + session.Kind,
		audit.DetailAuthTime + strconv.FormatInt(audit.LimitAuthTime(t.AuthTime, int64(session.Begun)/1000), 10),
		audit.DetailClaimsHash + encode(t.ClaimsHash),
		audit.DetailAccountHash + audit.HashTokenName(t.Salt, cmp.Or(t.Spelling, cmd.Account)),
	}
	if prev.Person.ID != "" {
		parts = append(parts, audit.DetailPersonHash+audit.HashTokenName(t.Salt, prev.Person.ID))
	}
	return append(parts, audit.DetailPublicKey+encode(t.PublicKey))
}

// checkGrant returns Done if the request for an ID token is signed by a valid session that may get one, and otherwise
// the reason to refuse it.
func (s *State) checkGrant(policy Policy, grant *TokenGrant, now Time) Outcome {
	session := s.Sessions.FindByKey(grant.KeyID)
	if !s.IsSessionValid(policy, session, now) {
		return Ended
	}
	return checkSignedGrant(policy, session, grant)
}

// checkSignedGrant is checkGrant for a session that is known to be valid.
func checkSignedGrant(policy Policy, session *Session, grant *TokenGrant) Outcome {
	switch {
	case !ed25519.Verify(session.Key, grant.Message(), grant.Signature):
		return BadSignature
	case session.Kind != SessionSSO && session.Kind != SessionPrompt,
		session.WaivedFor != "" && session.WaivedFor != grant.Client:
		return NotEligible
	case policy.PasskeyRequired && session.Method != methodPasskey && session.Method != sessionMethodNewPasskey:
		// a code for a change
		return RefusedByPolicy
	}
	return Done
}

// IsGrantRedeemed reports whether a grant for an ID token was redeemed exactly once, and its tokens still count.
func (s *State) IsGrantRedeemed(policy Policy, grant *TokenGrant, now Time) bool {
	session := s.FindSessionOfToken(policy, grant.KeyID, now)
	if session == nil || checkSignedGrant(policy, session, grant) != Done {
		return false
	}

	known := session.Grants
	if i := known.indexOf(grant); i >= 0 {
		return !known.List[i].IsReused
	}
	return grant.Issued <= known.Forgotten && grant.Issued > known.Reused
}

func (l RedeemedGrants) indexOf(grant *TokenGrant) int {
	wanted := digest(grant.ID)
	return slices.IndexFunc(l.List, func(known RedeemedGrant) bool { return known.Digest == wanted })
}

// redeem records that the grant was exchanged for an ID token. It returns the updated list, and whether this was
// certainly the grant's first use.
func (l RedeemedGrants) redeem(grant *TokenGrant) (_ RedeemedGrants, isFirstUse bool) {
	l.List = slices.Clone(l.List)
	i := l.indexOf(grant)
	if i >= 0 {
		l.List[i].IsReused = true
	}
	if i >= 0 || grant.Issued <= l.Forgotten {
		l.Reused = max(l.Reused, grant.Issued)
		return l, false
	}

	l.List = append(l.List, RedeemedGrant{Digest: digest(grant.ID), Issued: grant.Issued})
	slices.SortStableFunc(l.List, func(x, y RedeemedGrant) int { return cmp.Compare(x.Issued, y.Issued) })
	if len(l.List) > maxRedeemedGrants {
		l.Forgotten, l.List = l.List[0].Issued, l.List[1:]
	}
	return l, true
}

func (q *Spend) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}

	next, ticket := nextState(prev, cmd), q.Ticket
	list := slices.DeleteFunc(slices.Clone(prev.Tickets.List), func(old Ticket) bool {
		return old.hasExpired(next.Time)
	})
	i := slices.IndexFunc(list, func(old Ticket) bool { return bytes.Equal(old.ID, ticket.ID) })
	switch {
	case i >= 0 && (len(list[i].Holder) == 0 || !bytes.Equal(list[i].Holder, ticket.Holder)):
		return logOnly(prev, cmd, verdict{outcome: Spent})
	case i < 0 && (prev.Tickets.mayHaveForgotten(ticket) ||
		ticket.hasExpired(next.Time) || ticket.Issued-next.Time > TicketAhead):
		return logOnly(prev, cmd, verdict{outcome: Expired})
	case i < 0:
		i, list = len(list), append(list, ticket)
	}

	if !q.Keep {
		list[i].Holder = nil
	}
	slices.SortStableFunc(list, func(x, y Ticket) int { return cmp.Compare(x.Issued, y.Issued) })
	next.Tickets.List = list
	dropped := next.Tickets.forgetOverflow()
	if policy.Level >= levelDroppedTickets {
		expired := copyWithout(prev.Tickets.List, func(old Ticket) bool { return !old.hasExpired(next.Time) })
		next.Tickets.recordDropped(append(dropped, expired...), next.Time)
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}
