package portal

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/guard"
)

// browserRecord says whose browser it is, and what they have opened there. Its cookie outlasts a restart of the
// browser, and a new id.
type browserRecord struct {
	User    holdings   `json:",omitzero"`
	Unended []holdings `json:",omitempty"` // of earlier turns, at whose end the cluster didn't answer
}

// holdings lead to what one account has opened in a browser. They are recorded before a session is opened, because the
// answer with that session's cookie can get lost.
type holdings struct {
	Account string
	SignIns []begunSignIn `json:",omitempty"`
	// Provers are the ids of the browser's trust and of its app. With those, a session opens without any page before it.
	Provers []string `json:",omitempty"`
	// Sessions are ended even if the account no longer lists them, because their applications can outlive them.
	Sessions []string `json:",omitempty"`
}

// begunSignIn is a sign-in of this browser, with the key ids of the sessions that its proof opens.
type begunSignIn struct {
	ID   string   `json:",omitzero"` // without its secret
	Keys []string `json:",omitempty"`
}

func (s begunSignIn) isOpenIn(a *wire.Account) bool {
	return slices.ContainsFunc(a.SignIns, func(in wire.SignIn) bool { return in.ID == s.ID && isAwaitingProof(in.State) })
}

func (s begunSignIn) hasOpened(held wire.Session) bool { return slices.Contains(s.Keys, held.KeyID) }

func isAwaitingProof(state string) bool {
	return state == wire.SignInOpen || state == wire.SignInAllowed
}

// listSessions returns those of an account's valid sessions that this browser has opened.
func (h holdings) listSessions(a *wire.Account) (own []wire.Session) {
	for _, held := range a.Sessions {
		isOfSignIn := slices.ContainsFunc(h.SignIns, func(s begunSignIn) bool { return s.hasOpened(held) })
		neededNoCode := held.Method == methodBrowser || held.Method == methodDevice
		if isOfSignIn || (neededNoCode && slices.Contains(h.Provers, held.Credential)) {
			own = append(own, held)
		}
	}
	return own
}

// browserRecords reads and writes the cookie of a browserRecord.
type browserRecords struct {
	*site
	ssoSessions *ssoSessions
}

const browserRecordCookie = "user"

// These bounds keep the cookie below 4 KiB.
const (
	maxRecordedSignIns  = 8
	maxRecordedSessions = 8
	maxRecordedProvers  = 4
	maxUnendedTurns     = 2
	maxRecordSize       = 3500
)

func (p *browserRecords) read(r *http.Request) (record browserRecord) {
	if !p.unseal(browserRecordCookie, p.readCookie(r, browserRecordCookie), &record) {
		return browserRecord{}
	}
	return record
}

func (p *browserRecords) write(w http.ResponseWriter, r *http.Request, record browserRecord) {
	if record.User.Account == "" && len(record.Unended) == 0 {
		p.deleteCookie(w, r, browserRecordCookie)
		return
	}

	record.Unended = keepNewest(record.Unended, maxUnendedTurns)
	sealed := p.seal(browserRecordCookie, time.Now().Add(year), record)
	for len(sealed) > maxRecordSize && len(record.Unended) > 0 {
		record.Unended = record.Unended[1:]
		sealed = p.seal(browserRecordCookie, time.Now().Add(year), record)
	}
	guard.ReplaceCookie(r, p.setCookie(w, browserRecordCookie, sealed, year))
}

// newSignIn is what a flow tells addSignIn.
type newSignIn struct {
	id      string // empty if nothing waits for a proof
	session *wire.NewSession
	provers []string // as in holdings; empty ids are ignored
}

// addSignIn records a sign-in that the browser's user has just begun, and forgets those that have left nothing.
// a is their account from before that sign-in.
func (p *browserRecords) addSignIn(w http.ResponseWriter, r *http.Request, a *wire.Account, in newSignIn) {
	record := p.read(r)
	h := &record.User
	h.Account = cmp.Or(h.Account, a.Account)
	if !isSpellingOf(h.Account, a) { // the user has come through a portal of the previous release
		return
	}

	for _, id := range in.provers {
		h.Provers = addOnce(h.Provers, id, maxRecordedProvers)
	}
	current, _ := p.ssoSessions.readSSOSessionToEnd(w, r)
	for _, held := range h.listSessions(a) {
		if held.Kind == wire.SessionSSO && held.ID != current.ID {
			h.Sessions = addOnce(h.Sessions, held.ID, maxRecordedSessions)
		}
	}

	h.SignIns = slices.DeleteFunc(h.SignIns, func(s begunSignIn) bool {
		return !s.isOpenIn(a) && !slices.ContainsFunc(a.Sessions, s.hasOpened)
	})
	var begun begunSignIn
	begun.ID, _, _ = strings.Cut(in.id, ".")
	for _, use := range in.session.Uses {
		begun.Keys = append(begun.Keys, wire.SessionKeyID(in.session.Key, use.Kind))
	}
	h.SignIns = keepNewest(append(h.SignIns, begun), maxRecordedSignIns)
	p.write(w, r, record)
}

// addProver records that the browser's user has just trusted it.
func (p *browserRecords) addProver(w http.ResponseWriter, r *http.Request, credential string) {
	record := p.read(r)
	record.User.Provers = addOnce(record.User.Provers, credential, maxRecordedProvers)
	p.write(w, r, record)
}

// addOnce appends an id unless it is empty or listed, and keeps the newest ones.
func addOnce(ids []string, id string, limit int) []string {
	if id == "" || slices.Contains(ids, id) {
		return ids
	}
	return keepNewest(append(ids, id), limit)
}

func keepNewest[T any](list []T, limit int) []T { return list[max(0, len(list)-limit):] }
