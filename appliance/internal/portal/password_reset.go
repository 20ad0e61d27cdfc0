package portal

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// passwordResetFlow lets a device set a new password in the directory.
type passwordResetFlow struct {
	*site
	rules *accessRules

	Directory     *directory.Directory
	PasswordReset *directory.Delegation

	app *deviceapp.App
}

// resetPass lets a device that was unlocked set one password. It outlives a password that the directory refuses, so that the person can
// try another without a new sign-in.
type resetPass struct {
	Account, Device string
	Grant           string // of the cluster
	Ticket          string // is spent when a password is set
	Issued          time.Time
	AllowedFrom     time.Time // the device's PasswordResetFrom, which a stricter policy makes later
	Record          proofRecord
}

const (
	resetPassPurpose = "password reset"
	// resetPassLifetime ends before the cluster's grant does.
	resetPassLifetime = 10 * time.Minute
)

const (
	errOlderAccount directory.Refusal = "the account has no person's id, and is older than the directory's entry, so it may be a leaver's"
	errOtherAccount directory.Refusal = "the person signs in with another account"
)

var (
	errResetRefused = &deviceapp.Refusal{Name: "reset-refused"}
	errResetOver    = &deviceapp.Refusal{Name: "reset-over"}
	errResetUnsure  = &deviceapp.Refusal{Name: "reset-unsure"}
	errResetTries   = &deviceapp.Refusal{Name: "reset-tries"}
)

func (p *passwordResetFlow) addPasswordResetRoutes() {
	p.mux.HandleFunc("GET /forgot", p.showForgotPage)
	deviceapp.HandleSigned(p.app, "begin-password-reset", p.beginPasswordReset)
	deviceapp.HandleSigned(p.app, "grant-password-reset", p.grantPasswordReset)
	deviceapp.Handle(p.app, "set-password", p.setPassword)
}

// showForgotPage explains how to reset a forgotten password.
// The page is the same for everyone, so it reveals nothing about a name.
func (p *passwordResetFlow) showForgotPage(w http.ResponseWriter, r *http.Request) {
	policy, err := p.fetchTenantPolicy(r)
	switch {
	case err != nil:
		p.showCallError(w, r, "reading the policy", err)
	case p.PasswordReset == nil || !policy.Offers.WebPasswordReset:
		p.showMessage(w, r, http.StatusOK, notePage("note.no-password-reset"))
	default:
		p.renderPage(w, r, view{Page: "forgot", Title: "forgot.title"})
	}
}

// findPersonToReset returns the owner of a device that may set their password. The cluster checks the device's age and its signature.
func (p *passwordResetFlow) findPersonToReset(ctx context.Context, a *wire.Account, device *wire.Credential) (directory.Person, error) {
	if p.PasswordReset == nil || device == nil || device.Device.PasswordResetFrom.IsZero() {
		return directory.Person{}, errResetRefused
	}
	person, err := p.Directory.FindOwner(ctx, a)
	if err == nil {
		err = p.Directory.CheckReset(*p.PasswordReset, person)
	}
	if err == nil {
		err = p.checkAccountOfPerson(ctx, person, a)
	}
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Warn("a device gets no new password", "account", directory.LoginOf(a), "reason", string(refusal))
		return directory.Person{}, errResetRefused
	}
	return person, err
}

// checkAccountOfPerson refuses an account that only has a person's name. Otherwise, a leaver's phone could set a newcomer's password.
func (p *passwordResetFlow) checkAccountOfPerson(ctx context.Context, person directory.Person, a *wire.Account) error {
	if a.Person == nil && person.Created.After(a.CreatedAt) {
		return errOlderAccount
	}
	account, err := person.FindConfirmedAccount(ctx, p.Cluster)
	if err == nil && account != a.Account {
		return errOtherAccount
	}
	return err
}

// resetSignIn is what the device signs.
type resetSignIn struct {
	ID    string `json:"id"`
	Nonce []byte `json:"nonce"`
}

func (p *passwordResetFlow) beginPasswordReset(ctx context.Context, call deviceapp.DeviceCall, _ *struct{}) (any, error) {
	if _, err := p.findPersonToReset(ctx, call.Account, call.Device); err != nil {
		return nil, err
	}
	q := describeSignIn(call.Request)
	q.Purpose, q.Service, q.Device.ID = wire.PurposePasswordReset, deviceapp.NewPasswordService, call.Device.ID
	in, err := p.Cluster.BeginSignIn(ctx, call.Account.Account, q)
	if err != nil {
		return nil, err
	}
	return resetSignIn{in.ID, in.Nonce}, nil
}

// grantResetCall has the device's signature for the cluster, which says that its owner has unlocked it.
type grantResetCall struct {
	SignIn    string `json:"sign_in"`
	TimeMS    int64  `json:"time_ms"`
	Signature []byte `json:"signature"`
}

type resetPassAnswer struct {
	Pass string `json:"pass"`
}

func (p *passwordResetFlow) grantPasswordReset(ctx context.Context, call deviceapp.DeviceCall, q *grantResetCall) (any, error) {
	if p.PasswordReset == nil || q.SignIn == "" { // without a sign-in, the cluster would check another kind of signature
		return nil, errResetRefused
	}
	signed := &wire.Signed{By: call.Device.ID, TimeMS: q.TimeMS, Signature: q.Signature, LocalPresence: "present"}
	answer, err := p.Cluster.Verify(ctx, call.Account.Account, wire.Verification{SignIn: q.SignIn, Signed: signed})
	switch {
	case wire.ProblemName(err) == "policy":
		_ = p.Cluster.CancelSignIn(ctx, call.Account.Account, q.SignIn) // otherwise it expires
		if from := call.Device.Device.PasswordResetFrom; time.Now().Before(from) {
			return nil, refuseUntil("reset-waits", from)
		}
		return nil, errResetRefused
	case err != nil:
		return nil, err
	case answer.Outcome != wire.Done || answer.Issued == nil:
		return nil, errResetOver
	}
	pass := resetPass{
		Account: call.Account.Account, Device: call.Device.ID, Grant: answer.Issued.Grant.Reveal(), Ticket: rand.Text(), Issued: time.Now(),
		AllowedFrom: call.Device.Device.PasswordResetFrom,
		Record:      newProofRecord(call.Account, proof{Credential: call.Device.ID, Generation: call.Device.Generation}),
	}
	return resetPassAnswer{p.seal(resetPassPurpose, pass.Issued.Add(resetPassLifetime), pass)}, nil
}

type setPasswordCall struct {
	Pass     string      `json:"pass"`
	Password wire.Secret `json:"password"`
}

// setPassword sets a new directory password for the holder of a resetPass.
// It repeats all checks, because the pass can be minutes old.
func (p *passwordResetFlow) setPassword(ctx context.Context, call deviceapp.Call, q *setPasswordCall) (any, error) {
	var pass resetPass
	if !p.unseal(resetPassPurpose, q.Pass, &pass) {
		return nil, errResetOver
	}
	// Each try counts, because a refusal can say that the person once had that password.
	if _, ok := p.guard.ChargeKey(resetPassPurpose + "\x00" + pass.Account); !ok {
		return nil, errResetTries
	}
	a, err := p.Cluster.GetAccount(ctx, pass.Account)
	if err != nil {
		return nil, err
	} else if !pass.Record.isValidFor(a) {
		return nil, errResetOver
	}
	device := findCredential(a, pass.Device)
	person, err := p.findPersonToReset(ctx, a, device)
	if err != nil {
		return nil, err
	} else if device.Device.PasswordResetFrom.After(pass.AllowedFrom) {
		return nil, errResetOver
	}
	if isUnused, err := p.spendTicket(ctx, pass.Account, pass.ticket(true)); err != nil {
		return nil, err
	} else if !isUnused {
		return nil, errResetOver
	}

	rules, err := p.rules.gate.FindRulesOf(ctx, a)
	if err != nil {
		return nil, err
	}
	delegation := *p.PasswordReset
	delegation.MayBeEmpty = access.ListMayBeEmpty(rules)

	err = p.Directory.ResetPassword(ctx, delegation, person, q.Password)
	if rejection, isRejected := errors.AsType[directory.PasswordRejection](err); isRejected {
		p.Log.Info("the directory refuses a new password", "account", person.Login, "reason", err)
		return nil, p.explainToApp(call.Request, explainPasswordRejection(rejection))
	} else if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Warn("a device gets no new password", "account", person.Login, "reason", string(refusal))
		return nil, errResetRefused
	} else if err != nil && !errors.Is(err, directory.ErrPasswordUnconfirmed) {
		return nil, err
	}
	p.reportPasswordReset(ctx, pass)
	if err != nil {
		p.Log.Error("setting a password", "account", person.Login, "error", err)
		return nil, errResetUnsure
	}
	p.Log.Info("a device has set a new password", "account", person.Login, "credential", pass.Device, "address", clientAddress(call.Request))
	return struct{}{}, nil
}

func (pass resetPass) ticket(keep bool) wire.Ticket {
	return wire.Ticket{ID: wire.NewSecret(pass.Ticket), IssuedAt: pass.Issued, Holder: wire.NewSecret(pass.Device), Keep: keep}
}

// reportPasswordReset has the cluster revoke the app passwords, end all sessions and tell the owner. It goes on if the app has hung
// up: otherwise a thief could keep the owner from being told.
func (p *passwordResetFlow) reportPasswordReset(ctx context.Context, pass resetPass) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	_, err := p.Cluster.ChangePassword(ctx, pass.Account, wire.PasswordChange{Grant: wire.NewSecret(pass.Grant)})
	if client.IsRejection(err) { // a newer grant has replaced it, or the policy has just changed
		_, err = p.Cluster.ChangePassword(ctx, pass.Account, wire.PasswordChange{})
	}
	_, ticketErr := p.spendTicket(ctx, pass.Account, pass.ticket(false))
	if err = errors.Join(err, ticketErr); err != nil {
		p.Log.Error("the cluster wasn't told of a new password: revoke the account's app passwords", "account", pass.Account, "error", err)
	}
}
