package deviceapp

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/portal/push"
)

// inbox is all that an open app knows of its account.
type inbox struct {
	Version string `json:"version"` // changes with the rest
	State   string `json:"state"`

	// The rest is only for the state active.
	Name              string         `json:"name,omitzero"`
	Title             string         `json:"title,omitzero"` // this and the next two are those of naming.Credential
	Model             string         `json:"model,omitzero"`
	ShortID           string         `json:"short_id,omitzero"`
	Requests          []request      `json:"requests"` // the newest first
	IsOnlyFactor      bool           `json:"is_only_factor,omitzero"`
	NeedsPhone        bool           `json:"needs_phone,omitzero"` // protection is on as soon as the account has one
	Recovery          *wire.Recovery `json:"recovery,omitzero"`
	PasswordResetFrom time.Time      `json:"password_reset_from,omitzero"`
}

// States of an inbox, besides those of a credential: active, suspended, lost and erased.
const (
	stateRemoved          = "removed"
	stateAccountSuspended = "account-suspended"
	stateKeysOnly         = "keys-only"
	stateNotAllowed       = "not-allowed" // by the tenant's policy
)

// NewPasswordService names the sign-in in which a device asks for a new password. That device signs it at once, so no inbox lists it.
const NewPasswordService = "New password"

// request is a sign-in that the device can allow.
type request struct {
	ID        string      `json:"id"`
	Nonce     []byte      `json:"nonce"`
	Purpose   string      `json:"purpose"`
	Service   string      `json:"service,omitzero"`
	Browser   string      `json:"browser,omitzero"`
	Place     *wire.Place `json:"place,omitzero"`
	IsAllowed bool        `json:"is_allowed,omitzero"` // by one of the devices
	BegunAt   time.Time   `json:"begun_at"`
	ExpiresAt time.Time   `json:"expires_at"`
}

// newInbox builds a device's inbox from its account. Either argument is nil if it doesn't exist.
func newInbox(account *wire.Account, device *wire.Credential) inbox {
	box := inbox{State: describeState(account, device)}
	if box.State == wire.StateActive {
		// An app always has a name, so its title needs neither a login nor a translation.
		named := naming.FindCredential(naming.ListCredentials(account, "", texts.English()), device.ID)
		box.Title, box.Model, box.ShortID = named.Title, named.Model, named.ShortID

		box.Name, box.Recovery, box.PasswordResetFrom = device.Name, account.Recovery, device.Device.PasswordResetFrom
		box.IsOnlyFactor = !slices.ContainsFunc(account.Credentials, IsLastingFactor)
		box.NeedsPhone = account.Protection.Mode == wire.ProtectionPending
		for _, signIn := range account.SignIns {
			if push.IsCodeless(signIn.Device) || signIn.Purpose == wire.PurposePasswordReset && signIn.Service == NewPasswordService {
				continue
			}
			if slices.Contains(signIn.Methods, wire.MethodPush) {
				box.Requests = append(box.Requests, newRequest(signIn))
			}
		}
		slices.SortStableFunc(box.Requests, func(x, y request) int { return y.BegunAt.Compare(x.BegunAt) })
	}
	text, _ := wire.Marshal(box) // it has only what was JSON before
	box.Version = fmt.Sprintf("%.12x", sha256.Sum256(text))
	return box
}

func describeState(account *wire.Account, device *wire.Credential) string {
	switch {
	case device == nil:
		return stateRemoved
	case device.State != wire.StateActive:
		return device.State
	case !account.SuspendedAt.IsZero():
		return stateAccountSuspended
	case account.Protection.KeysOnly:
		return stateKeysOnly
	case !device.Device.ShowsCodes:
		return stateNotAllowed
	}
	return wire.StateActive
}

// translateNames puts the stored names of services and browsers into the reader's language.
func (box *inbox) translateNames(l texts.Language) {
	for i := range box.Requests {
		r := &box.Requests[i]
		r.Service, r.Browser = naming.TranslateService(r.Service, l), naming.TranslateBrowser(r.Browser, l)
	}
}

func newRequest(signIn wire.SignIn) request {
	r := request{
		ID: signIn.ID, Nonce: signIn.Nonce, Purpose: signIn.Purpose, Service: signIn.Service, Place: signIn.Place,
		IsAllowed: signIn.State == wire.SignInAllowed, BegunAt: signIn.BegunAt, ExpiresAt: signIn.ExpiresAt,
	}
	switch {
	case signIn.Device == nil:
	case signIn.Purpose == wire.PurposeLegacy && (r.Service == "" || r.Service == signIn.Device.Name):
		r.Service = signIn.Device.Name // RADIUS and PAM put the service there
	default:
		r.Browser = signIn.Device.Name
	}
	return r
}

// IsLastingFactor reports whether a credential still gets its owner in after a browser has erased the app's storage.
// Backup codes count, and so does a temporary pass.
func IsLastingFactor(k wire.Credential) bool {
	if !credential.Works(k) || IsWebApp(k) {
		return false
	}
	return credential.IsEverydayFactor(k) || credential.HasCodesLeft(k)
}
