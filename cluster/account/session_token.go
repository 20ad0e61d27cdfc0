package account

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/hsm/message"
)

// TokenGrant is a session's signed consent to one ID token.
type TokenGrant struct {
	KeyID     string `cbor:"1,keyasint"`
	ID        string `cbor:"2,keyasint"` // the token's jti
	Client    string `cbor:"3,keyasint"`
	Nonce     string `cbor:"4,keyasint,omitempty"`
	Challenge string `cbor:"5,keyasint,omitempty"` // of PKCE, with S256
	Issued    Time   `cbor:"6,keyasint"`
	Signature []byte `cbor:"7,keyasint"`
}

const maxNonce, maxVerifier = 256, 512

// Message is what the session's key signs. Package wire has the same function for front-ends, and tests its bytes.
func (g *TokenGrant) Message() []byte {
	return message.New("strongroom/token-grant/v1", g.KeyID, g.ID, g.Client, g.Nonce, g.Challenge, message.Uint64(uint64(g.Issued)))
}

// RedeemedGrants remembers which signed requests for ID tokens (TokenGrant) one session key has used, to detect
// replays. A full list forgets its oldest grant. From then on, a grant that isn't in the list is refused unless it was
// issued after the forgotten one. The times of issue are the front-end's, and are only compared with each other,
// because its clock may be wrong.
type RedeemedGrants struct {
	List      []RedeemedGrant `cbor:"1,keyasint,omitempty"` // sorted by Issued
	Forgotten Time            `cbor:"2,keyasint,omitempty"`
	Reused    Time            `cbor:"3,keyasint,omitempty"` // Issued of the newest replayed grant, even a forgotten one
}

// RedeemedGrant records that a session's signed consent to an ID token (a TokenGrant) was used, to detect replays.
type RedeemedGrant struct {
	Digest   uint64 `cbor:"1,keyasint"` // of its id
	Issued   Time   `cbor:"2,keyasint"`
	IsReused bool   `cbor:"3,keyasint,omitempty"`
}

// maxRedeemedGrants is how many redeemed grants a session key remembers. It is enough for a browser that opens 30
// protected pages at once.
const maxRedeemedGrants = 32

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

// IssueToken authorises one ID token, by using up the grant that a session has signed for it. Every node checks its
// signature.
type IssueToken struct {
	Grant    TokenGrant `cbor:"1,keyasint"`
	Verifier string     `cbor:"2,keyasint,omitempty"` // of PKCE
	Service  string     `cbor:"3,keyasint,omitempty"` // the client, as people know it

	Statement *TokenStatement `cbor:"4,keyasint,omitempty"` // nil below levelTokenStatements
	HasLogout bool            `cbor:"5,keyasint,omitempty"` // the client takes back-channel logouts; from LevelLogouts on
}

func (*IssueToken) operationName() string { return audit.OpIssueToken }

func (q *IssueToken) validate(v *validation) {
	grant := &q.Grant
	v.checkText("key id", grant.KeyID, 1, MaxID)
	v.checkText("id", grant.ID, 1, MaxID)
	v.checkText("client", grant.Client, 1, MaxText)
	v.checkText("nonce", grant.Nonce, 0, maxNonce)
	v.checkText("challenge", grant.Challenge, 0, MaxID)
	v.checkSignature(grant.Issued, grant.Signature)
	v.checkText("verifier", q.Verifier, 0, maxVerifier)
	v.checkText("service", q.Service, 0, MaxText)
	q.Statement.validate(v)
}

func (q *IssueToken) fingerprint() (kind uint8, about uint64) {
	return requestIssueToken, digest(string(q.Grant.Message()), string(q.Grant.Signature), q.Verifier)
}

func (q *IssueToken) hasRightVerifier() bool {
	sum := sha256.Sum256([]byte(q.Verifier))
	return q.Grant.Challenge == "" && q.Verifier == "" || q.Grant.Challenge == base64.RawURLEncoding.EncodeToString(sum[:])
}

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
