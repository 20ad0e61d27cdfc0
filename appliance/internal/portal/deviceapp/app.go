package deviceapp

import (
	"context"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/portal/push"
)

// Path is where the portal mounts the app.
const Path = "/key/"

// Settings are what the company decides about the app.
type Settings struct {
	RequireLock bool // the app keeps no key that a passkey doesn't lock
	HideBorders bool // of countries, on the map
}

// Config has what the app needs of the portal. Only Texts and Push can be nil.
type Config struct {
	Settings
	Company, Help     string
	Brand             brand.Brand
	Texts             *texts.Catalog // nil: the built-in languages
	IsHTTPS           bool
	HasGateways       bool // users may have to type a code into a VPN's field for the password
	CanSignIn         bool // the portal has "My account"
	CanResetPassword  bool // the portal can set passwords in the directory
	CanChangePassword bool // the portal has a form for people who know their old password

	Cluster *client.Client
	Watcher *push.Watcher
	Push    *push.Sender
	Log     hclog.Logger

	// Seal encrypts a value for all portals. Unseal is false for a text that is forged, too old, or for another purpose.
	Seal   func(purpose string, until time.Time, value any) string
	Unseal func(purpose, text string, value any) bool
	// ChargeAttempt counts an attempt against its sender's address. Refund it unless it was wrong.
	ChargeAttempt func(r *http.Request) (refund func(), ok bool)
	// MarkBrowser tells the portal's own pages which device this browser is.
	MarkBrowser func(w http.ResponseWriter, deviceID string)
	// ClaimBrowser ends what other users have opened in the browser in which an account has got a device.
	ClaimBrowser func(w http.ResponseWriter, r *http.Request, account string) (hasChanged bool)
	// AdmitInvitation turns a link's token into the one for the cluster. That is zero if the access rules refuse it.
	AdmitInvitation func(ctx context.Context, account string, token wire.Secret) (wire.Secret, error)
	// RedeemPass returns ErrPass unless the owner has asked for a new device. A pass works for only one key.
	RedeemPass func(ctx context.Context, account, pass string, publicKey []byte) (Redemption, error)
	// DescribeOutlook tells the owner of a new device what to type at the gateways, in the language of their request.
	DescribeOutlook func(r *http.Request, account string) (paragraphs []string)
	// FindLogin returns what people call an account, or ErrNoOwner.
	FindLogin func(ctx context.Context, account string) (login string, err error)
}

// App answers all requests under Path. It limits the time of its calls itself, because some of them wait.
type App struct {
	Config
	mux     *http.ServeMux
	watches *watches
}

// New returns an App with its routes. It makes no network calls.
func New(c Config) *App {
	app := &App{Config: c, mux: http.NewServeMux(), watches: newWatches()}
	app.addFileRoutes()
	app.mux.HandleFunc("POST "+callPath+"inbox", app.serveInbox)
	Handle(app, "welcome", app.describeWelcome)
	Handle(app, "enrol", app.enrol)
	Handle(app, "check-subscription", app.checkSubscription)
	HandleSigned(app, "token", app.renewToken)
	HandleSigned(app, "decide", app.carryDecision)
	HandleSigned(app, "begin-backup-codes", app.beginBackupCodes)
	HandleSigned(app, "make-backup-codes", app.makeBackupCodes)
	HandleSigned(app, "rename", app.rename)
	HandleSigned(app, "subscribe", app.storeSubscription)
	HandleSigned(app, "sign-out", app.signOut)
	return app
}

func (app *App) ServeHTTP(w http.ResponseWriter, r *http.Request) { app.mux.ServeHTTP(w, r) }

// IsAllowed reports whether the tenant's policy allows the app.
// It asks the cluster each time, so that a new policy applies immediately.
func (app *App) IsAllowed(ctx context.Context) (bool, error) {
	e, err := app.Cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: wire.PlatformWeb})
	if err != nil {
		return false, err
	}
	return e.Offers != nil && e.Offers.WebDevices, nil
}
