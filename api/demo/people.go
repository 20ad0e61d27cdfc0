package demo

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"strongroom.internal/api/demo/app"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

type person struct {
	Account string `json:"account"`
	Name    string `json:"name"`
	Passkey bool   `json:"passkey,omitzero"` // they have added one here; guarded like the password
	password
}

// password is this service's business: Strongroom never sees it. That of a person is guarded by their home's mu.
type password struct {
	Password string `json:"password"` // in clear for the visitor to read, which only a demo may do
	Rounds   int    `json:"rounds"`
	Salt     []byte `json:"salt"`
	Hash     []byte `json:"hash"`
}

// defaultRounds is OWASP's number for PBKDF2 with SHA-256.
const defaultRounds = 600_000

func hashPassword(password string, salt []byte, rounds int) []byte {
	key, err := pbkdf2.Key(sha256.New, password, salt, rounds, sha256.Size)
	if err != nil {
		panic(err) // only for lengths that make no sense
	}
	return key
}

func newPerson(rounds int) person {
	words := [...]string{
		"amber", "basil", "cedar", "clover", "coral", "delta", "ember", "fern", "harbor", "indigo", "juniper", "lagoon",
		"maple", "meadow", "nectar", "opal", "pebble", "quartz", "river", "saffron", "tundra", "velvet", "willow", "zephyr",
	}
	var b [5]byte
	_, _ = rand.Read(b[:])
	pick := func(i int) string { return words[int(b[i])%len(words)] }
	return person{
		Name:     "Ada Winter",
		Account:  "ada." + strings.ToLower(rand.Text()[:6]) + "@example.com",
		password: newPassword(pick(0)+"-"+pick(1)+"-"+pick(2), rounds),
	}
}

func newPassword(text string, rounds int) password {
	p := password{Password: text, Rounds: rounds, Salt: make([]byte, 16)}
	_, _ = rand.Read(p.Salt)
	p.Hash = hashPassword(text, p.Salt, rounds)
	return p
}

// checkPassword costs as much for a name that is nobody's, so that the time doesn't tell.
func (a *homes) checkPassword(account, typed string) (h *home, ok bool) {
	h = a.findByAccount(account)
	p := password{Rounds: a.rounds, Salt: make([]byte, 16), Hash: make([]byte, sha256.Size)}
	if h != nil {
		p = h.currentPerson().password
	}
	if len(typed) > maxPassword {
		typed = ""
	}
	right := subtle.ConstantTimeCompare(hashPassword(typed, p.Salt, p.Rounds), p.Hash) == 1
	return h, right && h != nil
}

// Bounds of a password, in bytes.
const (
	minPassword = 8
	maxPassword = 1024
)

// passwordProblem says in words why a new password is refused. It returns "" for a good one.
func passwordProblem(text string) string {
	switch {
	case len(text) < minPassword:
		return "A password needs at least eight characters."
	case len(text) > maxPassword:
		return "That password is too long."
	}
	return ""
}

func (a *homes) setPassword(h *home, text string) {
	p := newPassword(text, a.rounds)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.person.password = p
}

func (h *home) currentPerson() person {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.person
}

// A person who has forgotten the password sets a new one on a trusted phone. Without a phone, they recover the account:
// see recovery.go.

func (s *Site) forgotPage(w http.ResponseWriter, r *http.Request, h *home) {
	s.renderPage(w, r, http.StatusOK, view{Title: "Forgot the password?", Page: "forgot", Pane: paneMac, Data: h.currentPerson()})
}

func (s *Site) phonePasswordPage(w http.ResponseWriter, r *http.Request, h *home) {
	if h.snapshot().phone.ID() == "" {
		redirectTo(w, r, "/phone")
		return
	}
	s.renderPage(w, r, http.StatusOK, view{
		Title: "New password", Page: "phone-password", Pane: panePhone,
		Data: map[string]any{"Account": h.person.Account, "Tab": "protection"},
	})
}

func (s *Site) resetPassword(_ http.ResponseWriter, r *http.Request, h *home) flash {
	text := r.PostFormValue("new")
	if words := passwordProblem(text); words != "" {
		return errorFlash(words)
	}
	if err := s.authorizePasswordReset(r, h.person.Account, h.snapshot().phone); err != nil {
		return errorFlash(s.explainError("setting a new password", err))
	}
	s.storePasswordAndEndSessions(h, text, nil)
	return infoFlash("The new password is set. App passwords no longer work.")
}

// authorizePasswordReset has the phone sign that its owner is there and wants another password. The answer has a grant, which is
// redeemed right before the new password is set.
func (s *Site) authorizePasswordReset(r *http.Request, account string, d *app.Device) error {
	about := d.About()
	about.ID = d.ID()
	in, err := s.api.BeginSignIn(web.Once(r), account, wire.NewSignIn{
		Purpose: wire.PurposePasswordReset, Device: about, Address: addresses[0].IP,
	})
	if err != nil {
		return err
	}
	signed, err := d.AskReset(in)
	if err != nil {
		return err
	}
	answer, err := s.api.Verify(r.Context(), account, wire.Verification{SignIn: in.ID, Signed: signed})
	if err != nil {
		return err
	}
	if answer.Issued == nil {
		return app.ErrUnknownSignIn // it is over
	}
	_, err = s.api.ChangePassword(r.Context(), account, wire.PasswordChange{
		Grant: answer.Issued.Grant, Device: d.ID(), Security: r.PostFormValue("known") != "",
	})
	return err
}

// changePassword tells the API before it takes the new password. If it fails halfway, there is less trust, not more.
func (s *Site) changePassword(w http.ResponseWriter, r *http.Request, h *home) {
	if x, ok := s.requireSignIn(w, r, h); ok {
		h.setFlash(paneAccount, s.checkAndChangePassword(r.PostFormValue("new"), x, r, h))
		redirectTo(w, r, "/account#password")
	}
}

func (s *Site) checkAndChangePassword(text string, x session, r *http.Request, h *home) flash {
	if _, right := s.homes.checkPassword(h.person.Account, r.PostFormValue("password")); !right {
		return errorFlash("That is not your password.")
	}
	if words := passwordProblem(text); words != "" {
		return errorFlash(words)
	}
	q := wire.PasswordChange{Security: r.PostFormValue("known") != "", Device: h.snapshot().mac.ID()}
	if _, err := s.api.ChangePassword(x.stepUpContext(r), h.person.Account, q); err != nil {
		return errorFlash(s.explainError("changing a password", err))
	}
	s.storePasswordAndEndSessions(h, text, r)
	if q.Security {
		return infoFlash("The password was changed. Only this Mac is still trusted.")
	}
	return infoFlash("The password was changed. App passwords no longer work.")
}

// storePasswordAndEndSessions sets a password about which the API was told. It ends all sessions but that of a request on the Mac;
// nil: all.
func (s *Site) storePasswordAndEndSessions(h *home, text string, r *http.Request) {
	s.homes.setPassword(h, text)
	s.sessions.endOthers(h.person.Account, r)
	s.visits.endOthers(h.person.Account, nil)
	s.saveHome(h)
	h.notifyChanged(paneMac, paneBrowser, panePhone, paneAccount)
}
