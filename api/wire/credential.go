package wire

import "time"

// Kinds of credentials.
const (
	KindDevice        = "device"
	KindAuthenticator = "authenticator"
	KindPhone         = "phone"
	KindBrowser       = "browser"
	KindAppPassword   = "app_password"
	KindRecoveryKey   = "recovery_key"
	KindBackupCodes   = "backup_codes"
	KindPasskey       = "passkey"
	KindTemporaryPass = "temporary_pass"
)

// States of a credential.
const (
	StateActive  = "active"
	StatePending = "pending"
	StateLost    = "lost"
	StateErased  = "erased"

	StateSuspended = "suspended"
)

// Credential is anything bound to an account that can prove something, without its secrets.
type Credential struct {
	ID   string `json:"id" example:"mfzgk5dfon2gs3th"`
	Kind string `json:"kind" enum:"device,authenticator,phone,browser,app_password,recovery_key,backup_codes,passkey,temporary_pass"`
	// The display name.
	Name string `json:"name,omitzero" example:"Alice's phone"`
	// pending: a phone that is not confirmed yet. lost, erased: a device or passkey that is no longer trusted. suspended: it
	// proves nothing until an enroller lifts that.
	State   string    `json:"state" enum:"active,pending,lost,erased,suspended"`
	AddedAt time.Time `json:"added_at"`
	// When it last authenticated the user. Absent if no use is recorded. Releases before 1.9 didn't record
	// SMS, calls, a device's answers to prompts, and the recovery key.
	UsedAt time.Time `json:"used_at,omitzero"`
	// When it was reported lost or erased.
	ReportedAt time.Time `json:"reported_at,omitzero"`
	// When it was suspended.
	SuspendedAt time.Time `json:"suspended_at,omitzero"`
	// Who has suspended it. Only for the help desk and officers. Absent if it isn't recorded.
	SuspendedBy *Requester `json:"suspended_by,omitzero"`
	// When it expires. Absent: it never expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Changes whenever the proofs that were made with it are revoked: see Proof. Absent while it can't be used.
	Generation string `json:"generation,omitzero" example:"5f1b7c0de2a94c3880d6b1a7e49f2c35"`
	// What access rules ask beside its own method. Only in a tenant with rules.
	Inherited *Inheritance `json:"inherited,omitzero"`
	// An authenticator whose seed was shown, and of which no code was right yet. It is no factor. It expires with its invitation, or
	// else after 30 days.
	Unused bool `json:"unused,omitzero"`
	// How far the clock of a device or authenticator is ahead, as three codes in a row have shown. Negative: it is behind.
	DriftSeconds int `json:"drift_seconds,omitzero"`
	// Only for kind temporary_pass: from when it works.
	ReadyAt time.Time `json:"ready_at,omitzero"`
	// Only for the kinds backup_codes and temporary_pass: how many of them can still be used.
	CodesLeft *int `json:"codes_left,omitzero" minimum:"0"`
	// Only for kind device.
	Device *Device `json:"device,omitzero"`
	// Only for kind authenticator.
	Authenticator *Authenticator `json:"authenticator,omitzero"`
	// Only for kind phone.
	Phone *Phone `json:"phone,omitzero"`
	// Only for kind app_password.
	AppPassword *AppPassword `json:"app_password,omitzero"`
	// Only for kind passkey. Absent if it was reported lost.
	Passkey *Passkey `json:"passkey,omitzero"`
}

// NewCredential adds a credential. Exactly one of device, authenticator, passkey, phone, app_password, backup_codes,
// recovery_key and browser is present.
type NewCredential struct {
	// The display name.
	Name string `json:"name,omitzero" maxLength:"128" example:"Alice's phone"`
	// A device with a key of its own. It becomes trusted.
	Device *Device `json:"device,omitzero"`
	// An authenticator app. With uri an existing seed is imported. Otherwise a new seed is shown once. The tenant's
	// policy has to allow it.
	Authenticator *Authenticator `json:"authenticator,omitzero"`
	// A passkey or a security key. The tenant's policy has to name a relying party.
	Passkey *NewPasskey `json:"passkey,omitzero"`
	// A phone. With channel it gets its code at once.
	Phone *Phone `json:"phone,omitzero"`
	// A password for a program that can't ask for a code. It is shown once. It works without a second factor: have the
	// user prove one before.
	AppPassword *AppPassword `json:"app_password,omitzero"`
	// Ten codes for the day when the phone is lost. They are shown once and replace the old set.
	BackupCodes bool `json:"backup_codes,omitzero"`
	// A recovery key for two-step verification. It is shown once and replaces the old key.
	RecoveryKey bool `json:"recovery_key,omitzero"`
	// Your own id of a browser, for example a random cookie. The browser becomes trusted. Only a MAC of the id is kept.
	Browser Secret `json:"browser,omitzero" minLength:"16" maxLength:"128" example:"6d1c0a55e1f94a3e8b5b1c3f"`
	// For a device, an authenticator or a passkey: the token of the account's invitation. It replaces Step-Up.
	Invitation Secret `json:"invitation,omitzero" maxLength:"64"`
	// For an authenticator: create the account too, if there is none. If the authenticator is rejected, no account is
	// created. Only a request with the header Known-Accounts-Only needs it.
	CreateAccount bool `json:"create_account,omitzero"`
}

// CredentialChange changes a credential. Absent fields stay as they are.
type CredentialChange struct {
	// The new name of a device, an authenticator, a passkey or a phone.
	Name *string `json:"name,omitzero" maxLength:"128"`
	// For a phone: its new place in the list, from 0.
	Position *int `json:"position,omitzero" minimum:"0" maximum:"10"`
	// For a device: the version that its system has now.
	SystemVersion string `json:"system_version,omitzero" maxLength:"128" example:"26.1"`
	// For a device: whether someone is signed in on it. Only the list shows it; trust doesn't change.
	SignedIn *bool `json:"signed_in,omitzero"`
	// For a device or a passkey: it is lost or erased. Its trust ends on all nodes. A loss also revokes all app
	// passwords, a pending recovery, and all proofs and sessions but those of Step-Up.
	State string `json:"state,omitzero" enum:"lost,erased"`
	// For a device: its new push subscription. Empty: it has none any more. Nobody is notified, and no proof is
	// revoked.
	Push *string `json:"push,omitzero" maxLength:"4096"`
}

// PlatformWeb is the platform of a device that is a web app. The tenant's policy has rules of its own for these.
const PlatformWeb = "web"

// MaxPush is the length of the longest push of a device, in bytes.
const MaxPush = 4096

// Device is a device, as it describes itself.
type Device struct {
	// Only in a ProtectionChange or a NewSignIn: the id of a trusted device. In a NewSignIn, it is the device on which the
	// user signs in. That device isn't notified, and its codes don't count. So take the id from your own session of the
	// user, never from what the device or browser sends. A password reset on a device needs it.
	ID string `json:"id,omitzero" maxLength:"64"`
	// For example computer or phone. Sign-ins show it; a credential doesn't keep it.
	Kind          string `json:"kind,omitzero" maxLength:"128" example:"computer"`
	Name          string `json:"name,omitzero" maxLength:"128" example:"Alice's new Mac"`
	Model         string `json:"model,omitzero" maxLength:"128"`
	Platform      string `json:"platform,omitzero" maxLength:"128" example:"macOS"`
	SystemVersion string `json:"system_version,omitzero" maxLength:"128" example:"26.1"`
	// The help desk sees only the last four characters.
	Serial string `json:"serial,omitzero" maxLength:"128"`
	// Only in requests: the P-256 key of the device, PKIX DER.
	PublicKey []byte `json:"public_key,omitzero" maxLength:"1024"`
	// How front-ends reach the device, such as a sealed Web Push subscription; at most 4096 bytes. Nodes don't look into it, and show
	// it only to verifiers and enrollers.
	Push string `json:"push,omitzero" maxLength:"4096"`
	// The device has a push subscription. A device of the platform web needs one for push notifications.
	HasPush bool `json:"has_push,omitzero" readOnly:"true"`
	// The key has never been stored without a lock that verifies the owner, such as a passkey's. Say so when you add the device: it
	// can't be changed.
	Locked bool `json:"locked,omitzero"`
	// For the platform web: from when the device can ask for a password reset. Absent: it can't. See allow_web_reset in the policy.
	PasswordResetFrom time.Time `json:"password_reset_from,omitzero" readOnly:"true"`
	// Only in answers: the certificate for the key of the device, DER.
	Certificate []byte `json:"certificate,omitzero" readOnly:"true"`
	// The device gets codes: its system is not below the minimum of the tenant's policy.
	ShowsCodes bool `json:"shows_codes,omitzero" readOnly:"true"`
	// Whether someone is signed in on the device. Absent if nobody said so.
	SignedIn *bool `json:"signed_in,omitzero" readOnly:"true"`
	// Since when signed_in is true or false.
	SignedInAt time.Time `json:"signed_in_at,omitzero" readOnly:"true"`
	// When the device last did something, to the hour.
	SeenAt time.Time `json:"seen_at,omitzero" readOnly:"true"`
}

// Authenticator is an authenticator app, and how its codes are computed (RFC 4226, RFC 6238).
type Authenticator struct {
	// Only in requests: an otpauth URI. Its seed is imported, and the other fields are absent.
	URI    Secret `json:"uri,omitzero" maxLength:"2048"`
	Issuer string `json:"issuer,omitzero" maxLength:"64" example:"Example Bank"`
	// Default: totp.
	Type string `json:"type,omitzero" enum:"totp,hotp"`
	// Default: SHA1.
	Algorithm string `json:"algorithm,omitzero" enum:"SHA1,SHA256,SHA512"`
	// Default: 6.
	Digits int `json:"digits,omitzero" minimum:"6" maximum:"8"`
	// In seconds, only for totp. Default: 30.
	Period int `json:"period,omitzero" enum:"30,60"`
}

// Channels to a phone.
const (
	ChannelText  = "text"
	ChannelVoice = "voice"
)

// Phone is a phone to which codes are sent.
type Phone struct {
	// Only in requests: the number in E.164 format.
	Number Secret `json:"number,omitzero" minLength:"8" maxLength:"16" example:"+41445550167"`
	// Only in requests: send the code that confirms the phone at once.
	Channel string `json:"channel,omitzero" enum:"text,voice"`
	// Only in requests: the language of that code, as a BCP 47 tag.
	Language string `json:"language,omitzero" maxLength:"35" pattern:"^[A-Za-z0-9-]*$" example:"de"`
	// The end of the number.
	Masked string `json:"masked,omitzero" readOnly:"true" example:"•••• •• 67"`
	// When a code confirmed the phone.
	VerifiedAt time.Time `json:"verified_at,omitzero" readOnly:"true"`
	// The phone belongs to two-step verification. Sign-ins with two factors don't use it.
	TwoStep bool `json:"two_step,omitzero" readOnly:"true"`
}

// AppPassword limits where an app password works.
type AppPassword struct {
	// The only service that it opens, by your own name. Absent: the one at which it is first used.
	Service string `json:"service,omitzero" maxLength:"64" example:"imap"`
	// The only network from which it works, as CIDR. Absent: all.
	Network string `json:"network,omitzero" maxLength:"64" example:"192.0.2.0/24"`
	// Only in requests: from then on it no longer works. Absent: it never expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// The address from which it was last used.
	UsedFrom string `json:"used_from,omitzero" readOnly:"true"`
}

// Binding ties an envelope to its place. A device needs it to open its seed: api/device/README.md has the format.
type Binding struct {
	Tenant     string `json:"tenant" example:"acme"`
	Account    string `json:"account" example:"u-1042"`
	Credential string `json:"credential" example:"x9d3hf6kq2wv7ran"`
	Version    uint32 `json:"version" example:"1"`
	// The ephemeral P-256 key, an uncompressed point. Absent, like wrapped, if the device may not show codes.
	Ephemeral []byte `json:"ephemeral,omitzero"`
	// The seed of the device, sealed to the device's key.
	Wrapped []byte `json:"wrapped,omitzero"`
	// How it is sealed: 1, 2 or 3. Absent: 1.
	Format uint32 `json:"format,omitzero" example:"1"`
}

// Issued contains what was generated for the user or the device. Deliver it, and never log it.
type Issued struct {
	// The id of the new credential.
	Credential string `json:"credential,omitzero" example:"x9d3hf6kq2wv7ran"`
	// For the new device.
	Binding *Binding `json:"binding,omitzero"`
	// For an authenticator app: the otpauth URI, shown once.
	URI Secret `json:"uri,omitzero"`
	// The same as a QR code, an SVG image, shown once.
	QR Secret `json:"qr,omitzero"`
	// The app password, shown once.
	Password Secret `json:"password,omitzero" example:"abcd-efgh-ijkm-npqr"`
	// The backup codes, shown once, each on a line of its own. Each works once.
	BackupCodes Secret `json:"backup_codes,omitzero"`
	// The recovery key of two-step verification, shown once.
	RecoveryKey Secret `json:"recovery_key,omitzero" example:"0123-4567-89AB-CDEF-GHJK-MNPQ-RSCT"`
	// For the browser: keep it in a cookie that scripts can't read. It replaces the browser's last token, which works for
	// one more minute. If an older token comes, two browsers have it, and the trust is revoked.
	BrowserToken Secret `json:"browser_token,omitzero"`
	// Redeem it once, to reset a password or to complete a recovery.
	Grant Secret `json:"grant,omitzero"`
	// For the message that protection is on: it turns protection off again, once.
	LinkToken Secret `json:"link_token,omitzero"`
	// The earlier_settings that you sent when you turned protection on.
	EarlierSettings Secret `json:"earlier_settings,omitzero"`
	// The token of an invitation, shown once.
	Invitation Secret `json:"invitation,omitzero"`
	// When the browser's trust, the grant, the link token or the invitation expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
}

// Confirmation confirms a new authenticator or phone with one code, or sets the clock or counter of an authenticator
// with two.
type Confirmation struct {
	// The authenticator's first code, or the code that was sent to the phone.
	Code Secret `json:"code,omitzero" maxLength:"1024" example:"392886"`
	// For an authenticator: two codes that follow each other.
	Codes []Secret `json:"codes,omitzero" minItems:"2" maxItems:"2"`
	// For a phone: turn protection on in the same step. If the code is wrong, nothing is done.
	Protection *ProtectionChange `json:"protection,omitzero"`
}

// Removal says why a credential is removed.
type Removal struct {
	// signed_out: the user signed out of the device or browser completely. For a browser, the id in the path can then
	// be your own id of the browser, and it is no error if the browser was not trusted. Default: removed.
	Reason string `json:"reason,omitzero" enum:"removed,signed_out"`
}

// Removals selects the credentials to remove.
type Removals struct {
	Kind string `json:"kind" enum:"browser,app_password"`
}
