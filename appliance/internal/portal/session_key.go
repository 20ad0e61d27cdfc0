package portal

import (
	"cmp"
	"context"
	"crypto/rand"
	"math"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// keyRef leads to the key of a sign-in, in the browser that has begun it. The zero value leads to none.
type keyRef struct {
	Salt      string
	TokenKind string `json:",omitzero"` // of the key's session that gives tokens; empty: it has none
}

// promptMinutes is the lifetime of a prompt's session.
// It outlasts a detour's proof, the authorisation code and its access token.
const promptMinutes = 15

// findKeyID returns the id of the browser's session key for a kind of session. It is empty for the zero keyRef.
func (p *site) findKeyID(w http.ResponseWriter, r *http.Request, key keyRef, kind string) string {
	if key.Salt == "" {
		return ""
	}
	return p.guard.DeriveSessionKey(w, r, key.Salt).ID(kind)
}

// addKeyToProof completes the proof of a sign-in that has named the key. With the zero keyRef, it changes nothing:
// a reused proof already has its key.
func (p *site) addKeyToProof(w http.ResponseWriter, r *http.Request, by proof, key keyRef) proof {
	if key.Salt == "" {
		return by
	}
	if by.Key = key; by.StepUp != "" {
		by.StepUp = wire.SignStepUp(p.guard.DeriveSessionKey(w, r, key.Salt).PrivateKey, by.StepUp)
	}
	return by
}

// endClusterSession ends a session in the cluster. It succeeds if the session is already gone, or the id is empty.
func (p *site) endClusterSession(ctx context.Context, account, id string) error {
	if id == "" {
		return nil
	}
	if _, err := p.Cluster.EndSession(ctx, account, id); wire.ProblemName(err) != "not-found" {
		return err
	}
	return nil
}

// tryToEndClusterSession ends a session in the cluster, and only logs a failure.
// Use it for a session that the portal rejects anyway, or whose cookie it deletes.
func (p *site) tryToEndClusterSession(ctx context.Context, account, id string) {
	if err := p.endClusterSession(ctx, account, id); err != nil {
		p.Log.Warn("a session stays in the cluster until it expires", "account", account, "error", err)
	}
}

// sessionWish says which sessions the proof of a sign-in is to open. The zero value opens none.
type sessionWish struct {
	account           bool          // one on "My account"
	accountIfSignedIn bool          // likewise, but only in a browser that has one, or has given a newcomer's password
	tokensFor         *oidc.Request // one that gives this request its token
	servesDetour      bool          // one that gives a token to the request of the browser's detour, if there is any

	continues string                 // the id of the session on "My account" that steps up
	password  directory.PasswordMark // of the password that was checked; zero if none was
}

// requestSessions draws the key of a sign-in, and says what its proof is to open.
func (p *sessions) requestSessions(
	w http.ResponseWriter, r *http.Request, a *wire.Account, wish sessionWish,
) (*wire.NewSession, keyRef) {
	key, password := keyRef{Salt: rand.Text()}, wish.password
	q := &wire.NewSession{Key: p.guard.DeriveSessionKey(w, r, key.Salt).PublicKey()}
	addAccountUse := func(continues string) {
		use := wire.SessionUse{Kind: wire.SessionAccount, Minutes: int(sessionLifetime.Minutes()), Continues: continues}
		q.Uses = append(q.Uses, use)
	}
	addTokenUse := func(use wire.SessionUse) { q.Uses, key.TokenKind = append(q.Uses, use), use.Kind }

	switch {
	case wish.tokensFor != nil:
		addTokenUse(p.chooseTokenUse(*wish.tokensFor))
	case wish.account:
		addAccountUse(wish.continues)
	case wish.accountIfSignedIn:
		if former, ok := p.findSessionForFirstProof(w, r, a); ok {
			addAccountUse(former.ID)
			password = former.Person.Password
		}
	}

	d, hasDetour := p.detours.readDetour(w, r)
	if hasDetour && wish.servesDetour && strings.EqualFold(d.Request.Account, a.Account) {
		use := p.chooseTokenUse(d.Request)
		if earlier := a.FindSession(p.findKeyID(w, r, d.Proof.Key, use.Kind)); earlier != nil {
			use.Continues = earlier.ID
		}
		addTokenUse(use)
		password = cmp.Or(password, d.Person.Password)
	}

	if password == (directory.PasswordMark{}) {
		password = p.people.markPasswordOfOwner(r.Context(), a, q)
	}
	q.PasswordMark = password.Encode()
	return q, key
}

// chooseTokenUse returns the session from which a request gets its token. A further proof doesn't prolong single sign-on.
func (p *sessions) chooseTokenUse(q oidc.Request) wire.SessionUse {
	if !q.AskPassword {
		return wire.SessionUse{Kind: wire.SessionPrompt, Minutes: promptMinutes}
	}
	left := p.OIDC.SessionLife
	if q.Session.ID != "" {
		left -= max(0, time.Since(q.Session.Began))
	}
	return wire.SessionUse{Kind: wire.SessionSSO, Minutes: max(1, int(math.Ceil(left.Minutes()))), Continues: q.Session.ID}
}

// findTokenKind is the kind of session from which a request gets its token.
func findTokenKind(q oidc.Request) string {
	if q.AskPassword {
		return wire.SessionSSO
	}
	return wire.SessionPrompt
}
