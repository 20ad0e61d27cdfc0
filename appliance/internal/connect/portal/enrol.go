package portal

import (
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

// enrolment is an authenticator app whose seed was shown, and that waits for its first code. It is sealed into the form.
// The seed is not in it: it is shown once.
type enrolment struct {
	Account, Credential string
	Link                string // of the invitation, which can show another seed; empty on "my account"
}

// enrolmentLife leaves time to install an app.
const enrolmentLife = time.Hour

var usedInvitation = note{
	"This invitation no longer works",
	"It was used, has expired, or a newer one has replaced it. If you have set up your passkey or app, you are done. Otherwise, ask for a new invitation.",
}

func (p *Portal) enrolRoutes() {
	p.linkForm("invitation", p.redeem, func(r *http.Request) view {
		policy, _ := p.passkeyPolicy(r) // without it the page offers the app, and its form reports what is wrong
		return view{Page: "invitation", Title: "Set up two-factor sign-in", Data: policy}
	})
	p.form("/enrol", p.firstCode)
	p.form("/passkey", p.savePasskey)
	p.endings["first-key"] = ending{
		proved: func(w http.ResponseWriter, r *http.Request, s step, by proof) {
			if a, err := p.Cluster.GetAccount(r.Context(), s.Account); err != nil {
				p.fail(w, r, "reading an account", err)
			} else {
				p.enrolled(w, r, a, by, "passkey")
			}
		},
		cancelled: func(w http.ResponseWriter, r *http.Request, _ step) { p.refuse(w, r, http.StatusOK, passkeyIsSetUp) },
	}
}

func (p *Portal) newApp() wire.NewCredential {
	return wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: p.Company}}
}

func (p *Portal) redeem(w http.ResponseWriter, r *http.Request, l Link) (wrong bool) {
	if r.PostForm.Get("with") == "passkey" {
		return p.invitationFailed(w, r, l, p.offerPasskey(w, r, l.Account, l.Token))
	}
	q := p.newApp()
	q.Invitation = l.Token
	answer, err := p.Cluster.AddCredential(web.Once(r), l.Account, q)
	if err == nil {
		p.showSeed(w, r, enrolment{l.Account, answer.Issued.Credential, l.Invitation(p.URL)}, answer.Issued, saying{})
	}
	return p.invitationFailed(w, r, l, err)
}

// invitationFailed shows why an invitation didn't work, if there is an error. Only the problems that it names need a right token. All
// other refusals get one page, so that they tell nothing about the name.
func (p *Portal) invitationFailed(w http.ResponseWriter, r *http.Request, l Link, err error) (wrong bool) {
	switch problemName(err) {
	case "invitation-waits":
		when := "later"
		if a, err := p.Cluster.GetAccount(r.Context(), l.Account); err == nil && a.Invitation != nil {
			when = "on " + a.Invitation.ReadyAt.Add(time.Minute).Local().Format("2 Jan at 15:04 MST")
		}
		p.refuse(w, r, http.StatusConflict, note{
			"This invitation doesn't work yet", "After a reset there is a wait, so that the owner can stop a false one. Open the same link again " + when + ".",
		})
	case "not-eligible":
		p.refuse(w, r, http.StatusForbidden, suspended)
	case "policy", "limit":
		p.fail(w, r, "redeeming an invitation", err)
	default:
		if client.IsRejection(err) {
			p.refuse(w, r, http.StatusForbidden, usedInvitation)
			return true
		} else if err != nil {
			p.fail(w, r, "redeeming an invitation", err)
		}
	}
	return false
}

// showSeed asks for the first code. issued has no seed after a wrong code, or if the page is loaded again.
func (p *Portal) showSeed(w http.ResponseWriter, r *http.Request, e enrolment, issued *wire.Issued, said saying) {
	p.show(w, r, view{
		Page: "enrol", Title: "Add the account to your app", Said: said,
		Flow: p.seal(p.inBrowser(w, r, "enrolment"), time.Now().Add(enrolmentLife), e),
		Data: map[string]any{"Account": e.Account, "Link": e.Link, "Issued": issued},
	})
}

func (p *Portal) firstCode(w http.ResponseWriter, r *http.Request) {
	var e enrolment
	over := note{"Please begin again", "This QR code is too old, or a newer one has replaced it. Open your invitation or your account again."}
	if !p.unseal(p.inBrowser(w, r, "enrolment"), r.PostForm.Get("flow"), &e) {
		p.refuse(w, r, http.StatusBadRequest, over)
		return
	}
	a, err := p.Cluster.GetAccount(r.Context(), e.Account)
	if err != nil {
		p.fail(w, r, "reading an account", err)
		return
	}
	switch k := find(a, e.Credential); {
	case k == nil:
		p.refuse(w, r, http.StatusBadRequest, over)
	case !k.Unused: // otherwise, this form would sign in without a password
		p.refuse(w, r, http.StatusBadRequest, note{
			"Your app is set up already", "You are done. Backup codes are shown only once: if you didn't save them, make new ones in your account.",
		})
	default:
		if by, said := p.checkFirstCode(r, e); said.Bad {
			p.showSeed(w, r, e, &wire.Issued{}, said)
		} else {
			p.enrolled(w, r, a, by, "app")
		}
	}
}

// checkFirstCode verifies the code in a sign-in, because making backup codes needs one.
func (p *Portal) checkFirstCode(r *http.Request, e enrolment) (proof, saying) {
	q, ok := typed.ParseProof(r.PostForm.Get("code"))
	if !ok || q.Code.IsZero() {
		return proof{}, complains("Type the six digits that the app shows.")
	}
	var answer *wire.Answer
	in, _, err := p.beginSignIn(r, e.Account, wire.NewSignIn{Purpose: wire.PurposeChange})
	if err == nil {
		q.SignIn, q.Credential = in.ID, e.Credential
		if answer, err = p.Cluster.Verify(r.Context(), e.Account, q); err == nil && answer.Outcome == wire.Accepted {
			p.Log.Info("enrolled", "account", e.Account, "credential", e.Credential, "entry", answer.Entry, "address", address(r))
			return proofOfAnswer(answer, in.ID, ""), saying{}
		}
		_ = p.Cluster.CancelSignIn(r.Context(), e.Account, in.ID) // otherwise it expires
	}
	if err != nil {
		said, _ := p.explain("checking a first code", err)
		return proof{}, said
	}
	if answer.Outcome == wire.Wrong {
		return proof{}, complains("That code is not right. Use the newest entry in the app, and check that your phone sets its clock automatically.")
	}
	return proof{}, complains(web.Refusal(answer))
}

// enrolled makes backup codes for an account that has none. what is the new factor, as people call it.
func (p *Portal) enrolled(w http.ResponseWriter, r *http.Request, a *wire.Account, by proof, what string) {
	s, signedIn := p.session(w, r)
	if signedIn = signedIn && s.isValidFor(a); signedIn { // so it goes on when the former app is removed
		s.proofRecord, s.SignIn, s.Proved = recordProof(a, by), by.SignIn, time.Now()
		p.keepSession(w, r, s)
	}
	data := map[string]any{"Enrolled": what, "SignedIn": signedIn}
	if !slices.ContainsFunc(a.Credentials, hasBackupCodes) {
		answer, err := p.Cluster.AddCredential(client.WithStepUp(r.Context(), by.SignIn), a.Account, wire.NewCredential{BackupCodes: true})
		if err != nil {
			p.Log.Error("making backup codes", "error", err)
			data["Failed"] = true
		} else {
			data["Codes"] = answer.Issued.BackupCodes.Reveal()
		}
	}
	p.show(w, r, view{Page: "backup-codes", Title: "Your " + what + " is set up", Data: data})
}

func hasBackupCodes(k wire.Credential) bool {
	return k.Kind == wire.KindBackupCodes && k.State == wire.StateActive && isFactor(k)
}

func find(a *wire.Account, id string) *wire.Credential {
	if i := slices.IndexFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id }); i >= 0 {
		return &a.Credentials[i]
	}
	return nil
}
