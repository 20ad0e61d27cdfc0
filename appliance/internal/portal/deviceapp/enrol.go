package deviceapp

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// SetupLink leads a phone to the app, which then sets itself up. It has an invitation or a pass. They are in the link's fragment, which
// browsers send to no server.
type SetupLink struct {
	Account    string
	Login      string // what the app calls the account; default: Account
	Invitation wire.Secret
	Pass       wire.Secret // for Config.RedeemPass
}

// URL returns the link, for the portal with this URL. static/setup-link.js reads it.
func (l SetupLink) URL(portal string) string {
	fields := url.Values{"account": {l.Account}}
	if l.Login != "" && l.Login != l.Account {
		fields.Set("login", l.Login)
	}
	if l.Pass.IsZero() {
		fields.Set("token", l.Invitation.Reveal())
	} else {
		fields.Set("pass", l.Pass.Reveal())
	}
	return portal + Path + "#" + fields.Encode()
}

var (
	// ErrPass refuses a pass that is forged, too old or used, or whose sign-in no longer counts.
	ErrPass = &Refusal{Name: "pass"}
	// ErrNoOwner refuses an account whose person may no longer sign in.
	ErrNoOwner = errors.New("the owner of this account may no longer sign in")

	errInvitation = &Refusal{Name: "invitation"}
	errNotAllowed = &Refusal{Name: "not-allowed"}
	errLockNeeded = &Refusal{Name: "lock-needed"}
)

// welcome is what an app without a device needs to know.
type welcome struct {
	IsAllowed bool `json:"is_allowed"`
	HadDevice bool `json:"had_device"` // in this browser, and it wasn't signed out
}

func (app *App) describeWelcome(ctx context.Context, call Call, _ *struct{}) (any, error) {
	_, hadDevice := app.readFormerDevice(call.Request)
	isAllowed, err := app.IsAllowed(ctx)
	return welcome{IsAllowed: isAllowed, HadDevice: hadDevice}, err
}

// NewDevice is an app that wants to become trusted, as it describes itself.
type NewDevice struct {
	PublicKey     []byte `json:"public_key"`
	Name          string `json:"name"`
	Model         string `json:"model"`
	SystemVersion string `json:"system_version"`
	Locked        bool   `json:"locked"`
}

// AdmitDevice checks a new device against the settings and the tenant's policy, and returns it as the cluster takes it.
func (app *App) AdmitDevice(ctx context.Context, d NewDevice) (*wire.Device, error) {
	isAllowed, err := app.IsAllowed(ctx)
	switch {
	case err != nil:
		return nil, err
	case !isAllowed:
		return nil, errNotAllowed
	case app.RequireLock && !d.Locked:
		return nil, errLockNeeded
	case !isDeviceName(d.Name):
		return nil, errName
	}
	return &wire.Device{
		PublicKey: d.PublicKey, Name: d.Name, Model: d.Model, Platform: wire.PlatformWeb, SystemVersion: d.SystemVersion,
		Locked: d.Locked,
	}, nil
}

// Enrolment is what a new device keeps.
type Enrolment struct {
	tokenAnswer
	Binding *wire.Binding `json:"binding"`
	Login   string        `json:"login,omitzero"`
	Outlook []string      `json:"outlook,omitempty"`
}

// CompleteEnrolment returns the answer for a device that the cluster has just bound. If the browser had a device of this account
// before, its key is gone, so that one is removed.
func (app *App) CompleteEnrolment(ctx context.Context, call Call, binding *wire.Binding) Enrolment {
	if former, found := app.readFormerDevice(call.Request); found && former.Account == binding.Account && former.ID != binding.Credential {
		_, device, err := app.fetchDevice(ctx, former)
		if device != nil && device.State == wire.StateActive {
			_, err = app.Cluster.RemoveCredential(ctx, former.Account, former.ID, wire.Removal{Reason: reasonSignedOut})
		}
		if err != nil {
			app.Log.Warn("an erased app stays in its account", "account", former.Account, "credential", former.ID, "error", err)
		}
	}
	login, _ := app.FindLogin(ctx, binding.Account) // without it, the app keeps the name that it has shown
	app.Log.Info("enrolled an app", "account", cmp.Or(login, binding.Account), "credential", binding.Credential, "address", call.Request.RemoteAddr)

	app.ClaimBrowser(call.Writer, call.Request.WithContext(ctx), binding.Account)
	token := app.issueToken(call.Writer, deviceName{Account: binding.Account, ID: binding.Credential})
	return Enrolment{token, binding, login, app.DescribeOutlook(call.Request, binding.Account)}
}

// enrolCall asks to enrol a device with the invitation or the pass of a SetupLink.
type enrolCall struct {
	Account    string      `json:"account"`
	Invitation wire.Secret `json:"token"`
	Pass       string      `json:"pass"`
	Device     NewDevice   `json:"device"`
}

func (app *App) enrol(ctx context.Context, call Call, q *enrolCall) (any, error) {
	device, err := app.AdmitDevice(ctx, q.Device)
	if err != nil {
		return nil, err
	}
	refund, ok := app.ChargeAttempt(call.Request)
	if !ok {
		return nil, errTooManyTries
	}
	answer, err := app.addDevice(ctx, q, device)
	if err != ErrPass && err != errInvitation {
		refund()
	}
	if err != nil {
		return nil, err
	}
	return app.CompleteEnrolment(ctx, call, answer.Issued.Binding), nil
}

func (app *App) addDevice(ctx context.Context, q *enrolCall, device *wire.Device) (*wire.Answer, error) {
	add, refusal := app.addByInvitation, errInvitation
	if q.Pass != "" {
		add, refusal = app.addByPass, ErrPass
	}
	if !wire.IsAccountName(q.Account) {
		return nil, refusal
	}
	if _, err := app.FindLogin(ctx, q.Account); errors.Is(err, ErrNoOwner) {
		return nil, refusal // the link isn't checked yet, so the answer must not say why
	} else if err != nil {
		return nil, err
	}
	return add(ctx, q, device)
}

// withIdempotencyKey lets an app that has lost the answer ask again. The key covers the link, so that it tells a stranger nothing.
func (q *enrolCall) withIdempotencyKey(ctx context.Context) context.Context {
	text, _ := wire.Marshal(q) // it was JSON before
	return client.WithIdempotencyKey(ctx, fmt.Sprintf("app-%.24x", sha256.Sum256(text)))
}

// addByInvitation enrols a device with an invitation. It passes on only the problems that follow a valid token.
// All others look alike, so that they don't reveal whether the account exists.
func (app *App) addByInvitation(ctx context.Context, q *enrolCall, device *wire.Device) (*wire.Answer, error) {
	token, err := app.AdmitInvitation(ctx, q.Account, q.Invitation)
	if err != nil {
		return nil, err
	}
	if token.IsZero() { // without a token, the cluster would let anybody add a first factor
		return nil, errInvitation
	}

	request := wire.NewCredential{Device: device, Invitation: token}
	answer, err := app.Cluster.AddCredential(q.withIdempotencyKey(ctx), q.Account, request)
	switch wire.ProblemName(err) {
	case "invitation-waits":
		return nil, app.explainInvitationWait(ctx, q.Account)
	case "not-eligible", "policy", "limit":
		return nil, err
	}
	if client.IsRejection(err) {
		return nil, errInvitation
	}
	return answer, err
}

func (app *App) explainInvitationWait(ctx context.Context, name string) error {
	account, err := app.Cluster.GetAccount(ctx, name)
	if err != nil {
		return err
	} else if account.Invitation == nil {
		return errInvitation
	}
	return &Refusal{Name: "invitation-waits", Values: map[string]string{"time": account.Invitation.ReadyAt.Add(time.Minute).Format(time.RFC3339)}}
}
