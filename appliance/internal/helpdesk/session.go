package helpdesk

import (
	"context"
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

// isSessionValid reports whether the cluster still holds the session, and its passkey works.
func (d *Desk) isSessionValid(v visit, s session, a *wire.Account) bool {
	held := a.FindSession(d.findKeyID(v, s))
	return held != nil && slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool {
		return k.ID == held.Credential && credential.IsWorkingPasskey(k)
	})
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
	if wire.ProblemName(err) == "not-found" || err == nil && !d.isSessionValid(v, s, a) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if isStaff, err := d.isStillStaff(v.context(), s.staffMember); !isStaff {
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
			if err := d.endLeftShowing(v); err != nil {
				return err
			}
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
	sealed := d.guard.Seal(d.guard.BindToBrowser(v.w, v.r, sessionCookie), time.Now().Add(sessionLifetime), s)
	d.guard.SetCookie(v.w, sessionCookie, sealed, 0)
}

// signOut deletes the cookie also if the cluster doesn't answer: the person may be about to leave the computer.
func (d *Desk) signOut(v visit) error {
	d.guard.SetCookie(v.w, sessionCookie, "", 0)
	if s, ok := d.unsealSession(v); ok {
		_, err := d.Keys.Verifier.EndSession(v.context(), s.Account, d.findKeyID(v, s))
		if err != nil && wire.ProblemName(err) != "not-found" {
			d.Log.Warn("the cluster hasn't noted a sign-out, so a copy of the cookie still works", "login", s.Login, "error", err)
		}
	}
	v.redirect("/")
	return nil
}
