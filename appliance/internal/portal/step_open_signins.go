package portal

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// openSignIns remembers a browser's last sign-ins in a cookie. Somebody who begins the same step again, as in a second tab, goes on with
// its sign-in. So their phone is asked once, and the code that it shows stays right.
type openSignIns struct {
	*site
	detours  *detours
	purposes purposes
}

// openSignIn is what a step needs to go on with a sign-in, and can't ask the cluster for.
type openSignIn struct {
	Step       string // see digestStep
	Attempt    client.Attempt
	SessionKey keyRef `json:",omitzero"`
	Until      time.Time
}

const (
	openSignInsCookie = "sign-ins"
	maxOpenSignIns    = 3
	// leastTimeToAnswer is what a sign-in must have left. Otherwise, a new one replaces it.
	leastTimeToAnswer = 30 * time.Second
)

// digestStep returns a digest that is equal for steps that can share one sign-in.
// It covers everything that decides what the sign-in's proof grants.
func (p *openSignIns) digestStep(w http.ResponseWriter, r *http.Request, s step) string {
	inputs := []any{
		s.For, s.Account, s.Person.ID, s.Person.Password.Set,
		s.Change, s.Fresh, s.NoCodes, s.Refused, s.changeToSign, s.Continues,
	}
	for _, part := range p.purposes.findTerms(s.stepRequest).identity {
		inputs = append(inputs, part)
	}
	d, _ := p.detours.readDetour(w, r)
	inputs = append(inputs, d.ID, p.readCookie(r, trustCookieName(s.Account)))

	described, _ := json.Marshal(inputs) // strings and flags
	return fmt.Sprintf("%.16x", sha256.Sum256(described))
}

func (p *openSignIns) readOpenSignIns(w http.ResponseWriter, r *http.Request) (list []openSignIn) {
	if !p.unseal(p.bindToBrowser(w, r, openSignInsCookie), p.readCookie(r, openSignInsCookie), &list) {
		return nil
	}
	return list
}

// rememberSignIn adds the sign-in that a step has just begun to the browser's cookie.
func (p *openSignIns) rememberSignIn(w http.ResponseWriter, r *http.Request, s step) {
	begun := openSignIn{Step: p.digestStep(w, r, s), Attempt: s.Attempt, SessionKey: s.SessionKey, Until: s.Until.Truncate(time.Second)}
	list := slices.DeleteFunc(p.readOpenSignIns(w, r), func(o openSignIn) bool { return o.Step == begun.Step || time.Now().After(o.Until) })
	list = append(list, begun)
	list = list[max(0, len(list)-maxOpenSignIns):]
	p.setCookie(w, openSignInsCookie, p.seal(p.bindToBrowser(w, r, openSignInsCookie), s.Until, list), 0)
}

// resumeSignIn gives a step the sign-in that this browser has open for it. It returns nil if there is none.
func (p *openSignIns) resumeSignIn(w http.ResponseWriter, r *http.Request, s *step) *wire.SignIn {
	list, digest := p.readOpenSignIns(w, r), p.digestStep(w, r, *s)
	i := slices.IndexFunc(list, func(o openSignIn) bool { return o.Step == digest })
	if i < 0 {
		return nil
	}
	open := list[i]
	in, err := p.Cluster.GetSignIn(r.Context(), open.Attempt.Account, open.Attempt.SignIn, wire.SignInQuery{})
	if err != nil || in.ID != open.Attempt.SignIn || !isAwaitingProof(in.State) {
		return nil
	}
	// A node must not choose what a passkey signs.
	hasOurChallenge := in.Passkey == nil || in.Passkey.Get.Challenge == base64.RawURLEncoding.EncodeToString(open.Attempt.Challenge)
	if !hasOurChallenge || s.deviceSignature != nil || time.Until(open.Until) < leastTimeToAnswer {
		_ = p.Cluster.CancelSignIn(r.Context(), open.Attempt.Account, in.ID) // otherwise it expires
		return nil
	}
	s.Attempt, s.SessionKey, s.Until = open.Attempt, open.SessionKey, open.Until
	return in
}
