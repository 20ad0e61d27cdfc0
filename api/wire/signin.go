package wire

import "time"

// Purposes of a sign-in.
const (
	PurposeDevice        = "device"
	PurposeBrowser       = "browser"
	PurposeChange        = "change"
	PurposePasswordReset = "password_reset"
	PurposeLegacy        = "legacy"
)

// States of a sign-in.
const (
	SignInPasswordOnly = "password_only"
	SignInTrusted      = "trusted"
	SignInOpen         = "open"
	SignInAllowed      = "allowed"
	SignInFinished     = "finished"
	SignInDenied       = "denied"
	SignInExpired      = "expired"
	SignInCancelled    = "cancelled"
)

// NewSignIn begins a sign-in. You have checked the password before. You get a notice that says which devices to ask.
type NewSignIn struct {
	// The user's newest mark, or "" if they have none yet. It says that their password is right, and has the cluster
	// decide: the answer has a permit or an id, or is a problem. Absent: the sign-in always asks for a code.
	Mark *string `json:"mark,omitzero" maxLength:"64" example:"mark.3q2-7wAAAAEAAAAAAAAAAAAAAAABAA"`
	// What the last answer gave this browser as remembered. If it is still good, no code is needed. A damaged one is
	// ignored.
	Remembered Secret `json:"remembered,omitzero" maxLength:"4096"`
	// device: on a device, which can become trusted. browser: in a browser, which can become trusted. change: for a
	// change that needs a fresh second factor. password_reset: to set a new password. legacy: for software that can't
	// show a code field. Default: browser with mark, and otherwise device.
	Purpose string `json:"purpose,omitzero" enum:"device,browser,change,password_reset,legacy"`
	// The device or browser on which the user signs in.
	Device *Device `json:"device,omitzero"`
	// What the user signs in to, for their devices to show. Default for the purpose legacy: the name in device.
	Service string `json:"service,omitzero" maxLength:"128" example:"Wiki"`
	// The IP address of the user. Only the approximate place is kept.
	Address string `json:"address,omitzero" maxLength:"45" example:"203.0.113.7"`
	// The device is trusted already, and signed your challenge. Then no code is needed.
	Signed *Signed `json:"signed,omitzero"`
	// Your own id of the browser. Needs browser_token.
	Browser Secret `json:"browser,omitzero" minLength:"16" maxLength:"128"`
	// The token that the browser got when it became trusted. If it is still good, no code is needed.
	BrowserToken Secret `json:"browser_token,omitzero" maxLength:"256"`
	// The id of the account's running recovery, if you have asked the user and it is theirs. A trusted browser or device
	// then signs in without cancelling it. A code or a passkey cancels it in any case.
	KeepRecovery string `json:"keep_recovery,omitzero" maxLength:"64"`
	// Answer with the options for a passkey, if the tenant has passkeys. Not with the purpose legacy.
	Passkey *PasskeyRequest `json:"passkey,omitzero"`
	// With the purpose browser or change.
	Session *NewSession `json:"session,omitzero"`
}

// SignIn is a sign-in. A name without an account gets one that looks the same.
type SignIn struct {
	// Let the user in, and only then. Keep it in their session, check it for each request, and send it as Step-Up.
	Permit Secret `json:"permit,omitzero"`
	// Store it with the user, in place of the last one.
	Mark string `json:"mark,omitzero"`
	// Keep it in a cookie that scripts can't read, in place of the last one.
	Remembered Secret `json:"remembered,omitzero"`
	// Ask for a code, and send this with it. Keep it on your server: for the client that began the sign-in, it can end
	// with a dot and a secret, which lists and notices leave out. Absent if nothing is left to wait for.
	ID string `json:"id,omitzero" example:"mfzgk5dfon2gs3th"`
	// With mark, for a user who has never had a second factor, and may not have scanned the QR code that they were shown.
	// Offer to enrol again, as after the problem enrolment-needed.
	Enrolment Secret `json:"enrolment,omitzero"`
	// password_only: the user needs no second factor. trusted: the device or browser proved that it is trusted.
	// open: waits for a code. allowed: a device
	// allowed it, and shows the code; the user still has to type it. finished: another request sent the correct code; don't
	// let in the user who waits here. denied, expired, cancelled: over.
	State   string `json:"state" enum:"password_only,trusted,open,allowed,finished,denied,expired,cancelled"`
	Purpose string `json:"purpose" enum:"device,browser,change,password_reset,legacy"`
	// off: neither two-factor protection nor two-step verification is on. The account can still have devices and
	// authenticators, or have lost its last one. So don't skip the code because of this field.
	Protection string `json:"protection" enum:"off,pending,two_factor,two_step"`
	// Devices sign their decisions over it.
	Nonce []byte `json:"nonce,omitzero"`
	// The device or browser on which the user signs in.
	Device *Device `json:"device,omitzero"`
	Place  *Place  `json:"place,omitzero"`
	// What the user signs in to.
	Service string `json:"service,omitzero" example:"Wiki"`
	// The account has trusted devices. They ask their owner, and show codes. An authenticator is none, so offer the field for
	// the code in any case. Always false if the state is trusted.
	Devices bool `json:"devices"`
	// A trusted device was told to ask its owner. If the account has some and this is absent, tell the user to open one: Allow
	// still works, and so does the code in its settings.
	Asked bool `json:"asked,omitzero"`
	// All the trusted devices are web apps without a push. They may have been deleted long ago, so offer a phone as if there were none.
	Unreachable bool `json:"unreachable,omitzero"`
	// What can finish the sign-in, while it is open. Offer nothing else. If it is empty, nothing can: the account or the tenant takes only
	// passkeys. A name without an account pretends to have some. So that accounts look like such names, one without a factor that works
	// lists otp, and one with a device lists backup_code. New values can be added.
	Methods []string `json:"methods,omitzero" enum:"passkey,otp,push,phone,backup_code"`
	// The phones to which a code can be sent.
	Phones  []PhoneChoice `json:"phones"`
	BegunAt time.Time     `json:"begun_at"`
	// When the sign-in and its codes end.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	// Why the owner denied it. not_me: someone else knows the password.
	Reason string `json:"reason,omitzero" enum:"not_me,mistake"`
	// If the state is trusted: what the proof is worth.
	Assurance string `json:"assurance,omitzero" enum:"password,two_step,two_factor"`
	// If the state is trusted: what the proof was.
	Method string `json:"method,omitzero" enum:"browser_token,device_signature"`
	// If the state is trusted: the trusted device or browser.
	Credential string `json:"credential,omitzero"`
	// If the state is trusted: the browser's next token.
	Issued *Issued `json:"issued,omitzero"`
	// If the state is trusted or finished: the proof is right, but the account's name is no longer its user's. Reject
	// the sign-in unless you have found the account by the user's directory id.
	Renamed bool `json:"renamed,omitzero"`
	// If the state is trusted or finished.
	Proof *Proof `json:"proof,omitzero"`
	// If you asked for them, and the sign-in is open.
	Passkey *PasskeyOptions `json:"passkey,omitzero"`
	// The index of the entry in the audit log, if something was done.
	Entry int64 `json:"entry,omitzero" example:"4709"`
}

// SignInQuery waits for a sign-in to change.
type SignInQuery struct {
	// Hold the response for up to this many seconds, until the state is no longer was.
	Wait int `json:"wait,omitzero" minimum:"0" maximum:"30" example:"30"`
	// The state that you know. Default: open.
	Was string `json:"was,omitzero" enum:"open,allowed"`
}

// Place is about where an IP address is used.
type Place struct {
	Label     string  `json:"label,omitzero" example:"Zürich, Switzerland"`
	Latitude  float64 `json:"latitude" example:"47.4"`
	Longitude float64 `json:"longitude" example:"8.5"`
	// The radius. 0: only the label is known.
	AccuracyKM int `json:"accuracy_km" example:"50"`
	// Always true. Tell users so.
	Approximate bool `json:"approximate"`
}

// PhoneChoice is a phone as shown to a user who has not proved who they are.
type PhoneChoice struct {
	ID     string `json:"id" example:"k2v5qhxn7ayd3wcr"`
	Masked string `json:"masked" example:"•••• •• 67"`
}

// Decisions.
const (
	Allow   = "allow"
	Deny    = "deny"
	Confirm = "confirm"
	Cancel  = "cancel"
)

// Decision decides a sign-in (allow, deny) or a recovery (confirm, cancel). Exactly one of signed, code and vouched is
// present. A sign-in is always decided by signed.
type Decision struct {
	Decision string `json:"decision" enum:"allow,deny,confirm,cancel"`
	// Why the owner denied a sign-in, if they said it. A reason can follow later, from the same device.
	Reason string `json:"reason,omitzero" enum:"not_me,mistake"`
	// The signature of a trusted device over the decision.
	Signed *Signed `json:"signed,omitzero"`
	// For a recovery: the code that was sent to a phone.
	Code Secret `json:"code,omitzero" maxLength:"32" example:"392886"`
	// Evidence that you checked yourself. password: the user knows the password. email, only for confirm: they answered
	// a message to an address that you knew before.
	Vouched string `json:"vouched,omitzero" enum:"password,email"`
}

// States of a recovery.
const (
	RecoveryWaiting   = "waiting"
	RecoveryReady     = "ready"
	RecoveryCompleted = "completed"
	RecoveryCancelled = "cancelled"
	RecoveryWithdrawn = "withdrawn"
	RecoveryExpired   = "expired"
)

// Recovery is the recovery of an account whose owner has no device and no phone. A name without an account gets one
// that looks the same.
type Recovery struct {
	ID    string `json:"id" example:"mfzgk5dfon2gs3th"`
	State string `json:"state" enum:"waiting,ready,completed,cancelled,withdrawn,expired"`
	// The state in a sentence, for the user or the help desk.
	Explanation string `json:"explanation"`
	// Devices sign their decisions over it.
	Nonce     []byte    `json:"nonce"`
	StartedAt time.Time `json:"started_at"`
	// When it can be completed. Only evidence makes it sooner.
	ReadyAt time.Time `json:"ready_at"`
	// No evidence makes it ready before then.
	FloorAt time.Time `json:"floor_at"`
	// Until when it can be completed.
	ExpiresAt time.Time `json:"expires_at"`
	// When the first grant was given.
	GrantedAt time.Time `json:"granted_at,omitzero"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	// The evidence that was given.
	Evidence []string `json:"evidence" enum:"phone_code,device,password,email"`
	// For each kind of evidence that is missing: the hours that it would save.
	Hours map[string]int `json:"hours"`
	// The phones to which a code can be sent.
	Phones []PhoneChoice `json:"phones"`
}

// Completion completes a recovery. Only the new device and the phones stay.
type Completion struct {
	Grant Secret `json:"grant" minLength:"1" maxLength:"64"`
	// The new device, with its public_key.
	Device Device `json:"device"`
}
