package helpdesk

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
)

// A sign-in has two pages: the name with the directory's password, and a passkey. No other second factor counts. Without a directory,
// the first page asks only for the name, and the passkey has to verify its user.

const (
	maxName, maxPassword = 256, 1024
	maxPasskeyResponse   = 32 << 10
	maxNextPath          = 2000
)

var (
	// errNotAdmitted is the same for a wrong password, an unknown name, and somebody outside the group.
	errNotAdmitted    = refusal{http.StatusForbidden, "That name and password don't open the help desk. Check both. Only its staff can sign in here."}
	errTooManyTries   = refusal{http.StatusTooManyRequests, "There were too many tries. Wait a minute, and try again."}
	errPasskeyRefused = refusal{http.StatusForbidden, "That passkey was refused. It may be suspended, or not that of a member of staff."}
	errSignInOver     = badRequest("That took too long. Please sign in again.")
)

// nameForm is the first page.
type nameForm struct {
	Name, Next  string
	HasPassword bool
}

func (d *Desk) showNameForm(v visit, form nameForm, problem refusal) error {
	form.HasPassword = d.Directory != nil
	return d.renderPage(v, view{Page: "sign-in", Title: "Sign in", Problem: problem, Data: form})
}

// passkeyStep is a sign-in that waits for its passkey. It is sealed into the form.
type passkeyStep struct {
	// Without a directory, only Login is set, as it was typed. Otherwise the sealed length would show whether the name is listed.
	Member    staffMember
	SignIn    string
	KeySalt   string `json:",omitzero"`
	Challenge []byte
	Options   wire.PasskeyGet
	Until     time.Time
	Next      string
}

func (d *Desk) handleNameForm(v visit) error {
	form := nameForm{Name: strings.TrimSpace(v.r.PostForm.Get("user")), Next: cleanNextPath(v.r.PostForm.Get("next"))}
	member, err := d.admitByName(v, form.Name)
	var step passkeyStep
	if err == nil {
		step, err = d.beginPasskeyStep(v, member)
	}
	if err != nil {
		return d.showNameForm(v, form, d.logAndExplainError(v, err))
	}
	step.Next = form.Next
	return d.showPasskeyStep(v, step, refusal{})
}

// cleanNextPath returns a path of this site.
func cleanNextPath(text string) string {
	u, err := url.ParseRequestURI(text)
	if err != nil || len(text) > maxNextPath || u.Scheme != "" || !strings.HasPrefix(u.RequestURI(), "/") || strings.HasPrefix(u.RequestURI(), "//") {
		return "/"
	}
	return u.RequestURI()
}

// admitByName checks the password and the group, within the limits on wrong passwords. Without a directory, it only counts the try.
func (d *Desk) admitByName(v visit, name string) (staffMember, error) {
	password := v.r.PostForm.Get("password")
	if name == "" || len(name) > maxName || len(password) > maxPassword {
		return staffMember{}, badRequest("Your username is missing, or it or the password is too long. Type both again.")
	}
	limited := guard.NameForLimits(name, d.StripDomains)
	refund, ok := d.guard.ChargePassword(v.w, v.r, limited)
	if !ok {
		return staffMember{}, errTooManyTries
	}
	if d.Directory == nil {
		return staffMember{Login: name}, nil
	}
	person, err := d.Directory.Authenticate(v.context(), name, wire.NewSecret(password), d.StripDomains...)
	why := directory.RefusalOf(err)
	isPasswordRight := err == nil || why.NeedsNewPassword()
	if isPasswordRight && !d.isStaff(person) {
		why = "the person isn't in staff_group"
	}
	if why != "" { // the log never gets what was typed as the name: people type passwords there
		d.Log.Info("sign-in refused", "reason", string(why), "login", person.Login, "address", guard.ClientAddress(v.r))
	}
	if why != "" && !why.NeedsNewPassword() {
		return staffMember{}, errNotAdmitted
	}
	refund()
	if why != "" {
		return staffMember{}, refusal{http.StatusForbidden, "Your password has expired, or must be changed. Change it, and then sign in again."}
	} else if err != nil {
		return staffMember{}, err
	}
	d.guard.RememberName(v.w, v.r, limited)
	return d.findAccountOfStaff(v, person)
}

func (d *Desk) findAccountOfStaff(v visit, person directory.Person) (staffMember, error) {
	account, err := person.FindConfirmedAccount(v.context(), d.Keys.Verifier)
	if why := directory.RefusalOf(err); why != "" {
		return staffMember{}, refusal{http.StatusForbidden, "You can't sign in, because " + string(why) + "."}
	} else if err != nil {
		return staffMember{}, err
	}
	a, err := d.Keys.Verifier.GetAccount(v.context(), account)
	if wire.ProblemName(err) == "not-found" || err == nil && !slices.ContainsFunc(a.Credentials, credential.IsWorkingPasskey) {
		return staffMember{}, refusal{http.StatusForbidden, "The help desk takes only passkeys, and you have none that works. " +
			"Add one in your account at " + d.Portal.URL + ", and then sign in again."}
	}
	return staffMember{
		Login: person.Login, PersonID: person.ID, Account: account, PasswordSet: person.PasswordSet, PasswordChecked: time.Now().Unix(),
	}, err
}

// resolveListedName completes a member without a directory. A name that isn't listed gets an account that nobody has: the cluster
// makes up passkeys for it, and no real account is touched.
func (d *Desk) resolveListedName(member staffMember) staffMember {
	if d.Directory != nil {
		return member
	}
	if account, isListed := d.findStaffAccount(member.Login); isListed {
		return staffMember{Login: account, Account: account}
	}
	decoy := make([]byte, 16)
	_, _ = d.deriveStream("decoy", strings.ToLower(member.Login)).Read(decoy) // it never fails
	return staffMember{Account: "desk-" + hex.EncodeToString(decoy)}
}

func (d *Desk) beginPasskeyStep(v visit, member staffMember) (passkeyStep, error) {
	policy, err := d.fetchPolicy(v.context())
	if err != nil {
		return passkeyStep{}, err
	}
	if err := policy.checkSignInsAt(Origin(d.URL)); err != nil {
		d.Log.Warn("nobody can sign in", "reason", err)
		return passkeyStep{}, refusal{http.StatusServiceUnavailable, "Passkeys are not set up for this address. " +
			"Ask the operators to run “strongroom connect helpdesk check”."}
	}
	salt := rand.Text()
	use := wire.SessionUse{Kind: wire.SessionDesk, Minutes: int(sessionLifetime.Minutes())}
	request := wire.NewSignIn{
		Purpose: wire.PurposeBrowser, Service: "Help desk", Passkey: &wire.PasskeyRequest{Origin: Origin(d.URL)},
		Session: &wire.NewSession{Key: d.guard.DeriveSessionKey(v.w, v.r, salt).PublicKey(), Uses: []wire.SessionUse{use}},
	}
	if at := guard.ClientAddress(v.r); at.IsValid() {
		request.Address = at.String()
	}
	in, attempt, err := d.signIns.Begin(v.context(), d.resolveListedName(member).Account, request)
	if err != nil {
		return passkeyStep{}, err
	}
	step := passkeyStep{
		Member: member, SignIn: attempt.SignIn, KeySalt: salt, Challenge: attempt.Challenge, Options: in.Passkey.Get,
		Until: time.Now().Add(in.ExpiresAt.Sub(in.BegunAt)).Truncate(time.Second),
	}
	if d.Directory == nil {
		step.Options.UserVerification = "required"
	}
	return step, nil
}

const passkeyStepPurpose = "passkey"

func (d *Desk) showPasskeyStep(v visit, step passkeyStep, problem refusal) error {
	flow := d.guard.Seal(d.guard.BindToBrowser(v.w, v.r, passkeyStepPurpose), step.Until, step)
	return d.renderPage(v, view{Page: "passkey", Title: "Use your passkey", Problem: problem, Data: map[string]any{"Step": step, "Flow": flow}})
}

func (d *Desk) handlePasskeyForm(v visit) error {
	var step passkeyStep
	if !d.guard.Unseal(d.guard.BindToBrowser(v.w, v.r, passkeyStepPurpose), v.r.PostForm.Get("flow"), &step) {
		return d.showNameForm(v, nameForm{}, errSignInOver)
	}
	s, err := d.verifyPasskey(v, step)
	if spent, isSpent := errors.AsType[spentSignIn](err); isSpent {
		return d.showNameForm(v, nameForm{Name: step.Member.Login, Next: step.Next}, spent.refusal)
	} else if err != nil {
		return d.showPasskeyStep(v, step, d.logAndExplainError(v, err))
	}
	if d.Directory == nil {
		d.guard.RememberName(v.w, v.r, s.Login)
	}
	d.startSession(v, s)
	v.redirect(step.Next)
	return nil
}

// verifyPasskey believes the receipt, not the node that answers.
func (d *Desk) verifyPasskey(v visit, step passkeyStep) (session, error) {
	response, err := readPasskeyResponse(v)
	if err != nil {
		return session{}, err
	}
	if d.Directory == nil && !hasVerifiedUser(response) {
		return session{}, badRequest("That passkey didn't ask for a PIN or a fingerprint, which is required here. Use another one.")
	}
	member := d.resolveListedName(step.Member)
	attempt := client.Attempt{Account: member.Account, SignIn: step.SignIn, Challenge: step.Challenge}
	answer, err := d.signIns.Verify(v.context(), attempt, wire.Verification{Passkey: response})
	switch {
	case slices.Contains([]string{"ended", "not-found"}, wire.ProblemName(err)), err == nil && answer.Outcome == wire.Ended:
		return session{}, spentSignIn{errSignInOver}
	case client.IsRejection(err), err == nil && answer.Outcome != wire.Accepted:
		d.Log.Info("sign-in refused", "reason", "the passkey is refused", "login", member.Login, "address", guard.ClientAddress(v.r))
		return session{}, errPasskeyRefused
	case err != nil:
		return session{}, err
	}
	a, err := d.Keys.Verifier.GetAccount(v.context(), member.Account)
	if err != nil {
		return session{}, err
	}
	if err := d.requireEndOfWait(v, a, answer.Credential); err != nil {
		return session{}, err
	}
	member.Account = a.Account // as the tenant has folded it, and as proposals and officers' entries have it
	d.Log.Info("signed in", "login", member.Login, "credential", answer.Credential, "address", guard.ClientAddress(v.r))
	return session{staffMember: member, KeySalt: step.KeySalt}, nil
}

// spentSignIn is a refusal after which the person has to begin again.
type spentSignIn struct{ refusal }

// requireEndOfWait refuses a passkey that still counts as a code, unless operators have signed for it in an officer's entry.
func (d *Desk) requireEndOfWait(v visit, a *wire.Account, passkey string) error {
	k := findCredential(a, passkey)
	if k == nil || k.Passkey == nil {
		return errPasskeyRefused
	}
	if k.Passkey.WaitsUntil.IsZero() {
		return nil
	}
	policy, err := d.fetchPolicy(v.context())
	officer, _ := policy.findOfficer(a.Account)
	if err != nil || slices.ContainsFunc(officer.Passkeys, func(listed wire.OfficerPasskey) bool { return listed.Credential == passkey }) {
		return err
	}
	d.Log.Info("sign-in refused", "reason", "the passkey still waits", "login", directory.LoginOf(a), "address", guard.ClientAddress(v.r))
	return spentSignIn{refusal{http.StatusForbidden, "That passkey was added with a code, so it opens the help desk only from " +
		formatTime(k.Passkey.WaitsUntil) + ". Use an older one, or remove it and ask the officers for an invitation."}}
}

func readPasskeyResponse(v visit) (string, error) {
	response := v.r.PostForm.Get("passkey")
	if _, err := wire.ParsePasskeyResponse(response); err != nil || len(response) > maxPasskeyResponse {
		return "", badRequest("No answer of a passkey has arrived, or it has more than 32 KiB. Turn on JavaScript for this site, and try again.")
	}
	return response, nil
}

// hasVerifiedUser reads the flag UV (WebAuthn, Section 6.1). The passkey's signature covers it, and the nodes check that signature.
func hasVerifiedUser(response string) bool {
	const flagsOffset, userVerified = 32, 0x04
	r, err := wire.ParsePasskeyResponse(response)
	return err == nil && len(r.AuthenticatorData) > flagsOffset && r.AuthenticatorData[flagsOffset]&userVerified != 0
}
