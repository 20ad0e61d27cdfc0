package helpdesk

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// staffMember is somebody who may use the desk.
type staffMember struct {
	Login    string
	PersonID string // empty if the directory has none
	Account  string
	// PasswordSet and PasswordChecked are the directory.PasswordMark of the sign-in.
	PasswordSet     string
	PasswordChecked int64
}

// session is a member of staff who has signed in. Its cookie leads to the cluster's session, which is compared with the directory on
// each request.
type session struct {
	staffMember
	KeySalt string `json:",omitzero"` // see guard.DeriveSessionKey

	// Below feature level 6, the cluster holds no sessions, and these count in their place.
	Passkey, Generation string // of the proof; see wire.Proof
	ID                  string
	Began               time.Time
}

const (
	sessionCookie   = "session"
	sessionLifetime = 9 * time.Hour // a shift
)

func (c Config) isStaff(person directory.Person) bool {
	return !person.HasLeft() && c.Directory.StandingOf(person, c.StaffGroup) == directory.Member
}

// findStaffAccount returns a name as StaffAccounts spells it. The exact spelling comes first: Ann and ann can be two accounts.
func (c Config) findStaffAccount(name string) (account string, isListed bool) {
	i := slices.Index(c.StaffAccounts, name)
	if i < 0 {
		i = slices.IndexFunc(c.StaffAccounts, func(listed string) bool { return strings.EqualFold(listed, name) })
	}
	if i < 0 {
		return "", false
	}
	return c.StaffAccounts[i], true
}

// isStillStaff asks the directory again, or looks at the list. It is false after a new password.
func (d *Desk) isStillStaff(ctx context.Context, member staffMember) (bool, error) {
	if d.Directory == nil {
		return slices.Contains(d.StaffAccounts, member.Login), nil
	}
	var person directory.Person
	var err error
	if member.PersonID != "" {
		person, err = d.Directory.FindByID(ctx, member.PersonID)
	} else {
		person, err = d.Directory.Find(ctx, member.Login)
	}
	if directory.RefusalOf(err) != "" {
		return false, nil
	}
	password := directory.PasswordMark{Set: member.PasswordSet, At: member.PasswordChecked}
	return err == nil && d.isStaff(person) && !password.IsOutdated(person, time.Now()), err
}

func (d *Desk) findKeyID(v visit, s session) string {
	return d.guard.DeriveSessionKey(v.w, v.r, s.KeySalt).ID(wire.SessionDesk)
}

// isSessionValid reports whether the passkey's proof still counts. Below feature level 5, no credential has a generation.
func (d *Desk) isSessionValid(v visit, s session, a *wire.Account) bool {
	if a.Sessions != nil || s.KeySalt != "" {
		held := a.FindSession(d.findKeyID(v, s))
		return held != nil && slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool {
			return k.ID == held.Credential && credential.IsWorkingPasskey(k)
		})
	}

	k := findCredential(a, s.Passkey)
	works := k != nil && credential.Works(*k) && credential.IsAllowedFactor(*k)
	return works && k.Generation == s.Generation && a.SuspendedAt.IsZero()
}

// newTicket returns the ticket that the session holds, and that a sign-out spends. It is nil below feature level 5, where proofs have no
// generation, and no ticket lasts long enough. It is also nil for a session that the cluster holds.
func (s session) newTicket() *wire.Ticket {
	if s.Generation == "" || s.KeySalt != "" {
		return nil
	}
	return &wire.Ticket{ID: wire.NewSecret("desk session " + s.ID), IssuedAt: s.Began, Holder: wire.NewSecret("desk"), LongLived: true}
}

// isSignedOut asks the cluster, so that no copy of the cookie outlives a sign-out.
func (d *Desk) isSignedOut(ctx context.Context, s session) (bool, error) {
	ticket := s.newTicket()
	if ticket == nil {
		return false, nil
	}
	ticket.Keep = true
	answer, err := d.Keys.Verifier.Verify(ctx, s.Account, wire.Verification{Ticket: ticket})
	return err == nil && answer.Outcome != wire.Done, err
}

func (d *Desk) unsealSession(v visit) (s session, ok bool) {
	ok = d.guard.Unseal(d.guard.BindToBrowser(v.w, v.r, sessionCookie), d.guard.ReadCookie(v.r, sessionCookie), &s)
	return s, ok
}

// readValidSession returns nil if the request has none.
func (d *Desk) readValidSession(v visit) (*session, error) {
	s, ok := d.unsealSession(v)
	if !ok {
		return nil, nil
	}
	a, err := d.Keys.Verifier.GetAccount(v.context(), s.Account)
	if hasProblem(err, "not-found") || err == nil && !d.isSessionValid(v, s, a) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if isStaff, err := d.isStillStaff(v.context(), s.staffMember); !isStaff {
		return nil, err
	}
	if isSignedOut, err := d.isSignedOut(v.context(), s); isSignedOut || err != nil {
		return nil, err
	}
	return &s, nil
}

// requireStaff shows the page for signing in unless the request has a valid session. All calls of next name the person to the cluster.
func (d *Desk) requireStaff(next handler) handler {
	return func(v visit) (err error) {
		if v.staff, err = d.readValidSession(v); err != nil {
			return err
		}
		if v.staff != nil {
			v.r = v.r.WithContext(client.WithOnBehalfOf(v.context(), v.staff.Account))
			d.serveVisit(v, next)
			return nil
		}
		var problem refusal
		if d.guard.ReadCookie(v.r, sessionCookie) != "" || v.r.Method == http.MethodPost {
			d.guard.SetCookie(v.w, sessionCookie, "", 0)
			problem = refusal{http.StatusForbidden, "Your session has ended, and nothing was changed. Please sign in again."}
		}
		form := nameForm{}
		if v.r.Method != http.MethodPost {
			form.Next = v.r.URL.RequestURI()
		}
		return d.showNameForm(v, form, problem)
	}
}

func (d *Desk) startSession(v visit, s session) {
	s.ID, s.Began = rand.Text(), time.Now()
	sealed := d.guard.Seal(d.guard.BindToBrowser(v.w, v.r, sessionCookie), s.Began.Add(sessionLifetime), s)
	d.guard.SetCookie(v.w, sessionCookie, sealed, 0)
}

// signOut deletes the cookie also if the cluster doesn't answer: the person may be about to leave the computer.
func (d *Desk) signOut(v visit) error {
	d.guard.SetCookie(v.w, sessionCookie, "", 0)
	var err error
	s, ok := d.unsealSession(v)
	if ok && s.KeySalt != "" {
		_, err = d.Keys.Verifier.EndSession(v.context(), s.Account, d.findKeyID(v, s))
	} else if ok && s.newTicket() != nil {
		_, err = d.Keys.Verifier.Verify(v.context(), s.Account, wire.Verification{Ticket: s.newTicket()})
	}
	if err != nil && !hasProblem(err, "not-found") {
		d.Log.Warn("the cluster hasn't noted a sign-out, so a copy of the cookie still works", "login", s.Login, "error", err)
	}
	v.redirect("/")
	return nil
}
