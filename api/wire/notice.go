package wire

import "time"

// Types of notices.
const (
	NoticeSignInBegun   = "sign_in.begun"
	NoticeSignInAllowed = "sign_in.allowed"
	NoticeSignInDenied  = "sign_in.denied"
	NoticeSignInNotMe   = "sign_in.not_me"

	NoticeSignInWrongCodes = "sign_in.wrong_codes"

	NoticeSignInAccepted  = "sign_in.accepted"
	NoticeSignInCancelled = "sign_in.cancelled"

	NoticeCredentialAdded   = "credential.added"
	NoticeCredentialRemoved = "credential.removed"
	NoticeCredentialLost    = "credential.lost"
	NoticeCredentialCopied  = "credential.copied"
	NoticeCredentialUsed    = "credential.used"

	NoticeCredentialConfirmed = "credential.confirmed"

	NoticeProtectionOn  = "protection.on"
	NoticeProtectionOff = "protection.off"
	NoticeKeysOnlyOn    = "keys_only.on"
	NoticeKeysOnlyOff   = "keys_only.off"

	NoticePasswordChanged = "password.changed"
	NoticePasswordReset   = "password.reset"

	NoticeRecoveryStarted   = "recovery.started"
	NoticeRecoveryShortened = "recovery.shortened"
	NoticeRecoveryGranted   = "recovery.granted"
	NoticeRecoveryCancelled = "recovery.cancelled"
	NoticeRecoveryCompleted = "recovery.completed"

	NoticeRemovalStarted   = "removal.started"
	NoticeRemovalCancelled = "removal.cancelled"

	NoticeSuspensionStarted = "suspension.started"
	NoticeSuspensionLifted  = "suspension.lifted"

	NoticeAccountManaged = "account.managed"
	NoticeAccountDeleted = "account.deleted"
	NoticeResetStarted   = "reset.started"
	NoticeResetCancelled = "reset.cancelled"

	NoticePassIssued          = "pass.issued"
	NoticePassUsed            = "pass.used"
	NoticePassCancelled       = "pass.cancelled"
	NoticeInvitationIssued    = "invitation.issued"
	NoticeInvitationCancelled = "invitation.cancelled"

	NoticeCodeSend = "code.send"
	NoticeTextSend = "text.send"
)

// Notice tells the front-end what happened to an account. It is the body of a webhook, and the data of a server-sent
// event. A webhook can come twice: ignore a webhook-id that you have seen.
type Notice struct {
	// sign_in.begun, allowed, denied, accepted, cancelled; sign_in.not_me: someone else knows the password.
	// sign_in.wrong_codes: five different wrong codes in 24 hours, each with Password-Verified; sent at most hourly.
	// credential.added, removed, lost; credential.copied: two browsers had one token, and its trust was revoked, or
	// the counter of a passkey fell; credential.used: the recovery key or a backup code was used. protection.on, off.
	// keys_only.on, off. password.changed, reset. recovery.started,
	// shortened, granted, cancelled, completed. removal.started, cancelled: someone who hasn't authenticated as the
	// owner wants to remove the account or its last credential. suspension.started, lifted: of the credential, or
	// without one of the whole account. account.managed: officers can reset the account from ready_at on.
	// account.deleted: a managed account is suspended, and is erased at ready_at. reset.started, cancelled.
	// pass.issued, used, cancelled: a temporary pass. invitation.issued, cancelled: officers let someone add a
	// credential. credential.confirmed: the first code of an unused authenticator was right. New types can be added.
	Type      string     `json:"type" example:"sign_in.begun"`
	Timestamp time.Time  `json:"timestamp"`
	Data      NoticeData `json:"data"`
}

// NoticeData has what devices need to show, and to sign a decision.
type NoticeData struct {
	Account string `json:"account" example:"u-1042"`
	// The id of the sign-in.
	SignIn string `json:"sign_in,omitzero" example:"mfzgk5dfon2gs3th"`
	// The id of the recovery.
	Recovery string `json:"recovery,omitzero"`
	// The id of the credential that was added, removed or used, or that decided.
	Credential string `json:"credential,omitzero"`
	// The kind of the credential.
	Kind string `json:"kind,omitzero" enum:"device,authenticator,phone,browser,app_password,recovery_key,backup_codes,passkey"`
	// The name of the credential.
	Name string `json:"name,omitzero"`
	// For credential.added and removed: the authenticator has had no correct code, so it isn't a factor. If it gets
	// one, credential.confirmed follows.
	Unused bool `json:"unused,omitzero"`
	// For credential.added and confirmed: a user has set up a passkey, a device or an authenticator, and had no factor before.
	First bool `json:"first,omitzero"`
	// For credential.added: the first backup codes or the first passkey, added in the sign-in that first proved that factor.
	WithFirst bool `json:"with_first,omitzero"`
	// For credential.used: no backup code is left.
	Last bool `json:"last,omitzero"`
	// For credential.copied: the passkey is synced, and was accepted. Its devices count apart, so this is no sign of a theft.
	Synced bool `json:"synced,omitzero"`
	// For suspension.started: the credential was reported stolen. Only the first notice of each report has this.
	TheftReport bool `json:"theft_report,omitzero"`
	// Devices sign their decisions over it.
	Nonce   []byte `json:"nonce,omitzero"`
	Purpose string `json:"purpose,omitzero" enum:"device,browser,change,password_reset,legacy"`
	// The device on which someone signs in, or that was added or removed.
	Device *Device `json:"device,omitzero"`
	Place  *Place  `json:"place,omitzero"`
	// What someone signs in to.
	Service string `json:"service,omitzero" example:"Wiki"`
	// The ids of the devices to notify. Empty: notify none. Then only your message reaches the user.
	Devices []string `json:"devices,omitzero"`
	// The ids of the phones that the gateway tells.
	Phones []string `json:"phones,omitzero"`
	// The end of the phone number.
	Masked string `json:"masked,omitzero" example:"•••• •• 67"`
	Reason string `json:"reason,omitzero" enum:"not_me,mistake"`
	// For protection.on and protection.off: which protection.
	Mode string `json:"mode,omitzero" enum:"two_factor,two_step"`
	// When the recovery can be completed, or the account can be removed.
	ReadyAt time.Time `json:"ready_at,omitzero"`
	// When the sign-in, the recovery or the link token expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Put it into a link in your message to the user, at an address that you know, such as their email address. For
	// protection.on, it turns protection off again, once. For removal.started, reset.started, pass.issued, invitation.issued
	// and recoveries, it is the token of a veto. Only webhooks have it.
	LinkToken Secret `json:"link_token,omitzero"`
}

// Message asks the gateway to send an SMS or to make a call. It is the body of a webhook.
type Message struct {
	// code.send: with a code. text.send: without one.
	Type      string      `json:"type" enum:"code.send,text.send"`
	Timestamp time.Time   `json:"timestamp"`
	Data      MessageData `json:"data"`
}

// MessageData is what the gateway sends.
type MessageData struct {
	Account string `json:"account" example:"u-1042"`
	// The id of the phone.
	Phone   string `json:"phone"`
	Channel string `json:"channel" enum:"text,voice"`
	// The number in E.164 format.
	To Secret `json:"to" example:"+41445550167"`
	// For text: the whole message, in English.
	Text Secret `json:"text,omitzero"`
	// For voice: the digits, with spaces between them, to read aloud.
	Digits Secret `json:"digits,omitzero" example:"3 9 2 8 8 6"`
	// For text.send: the notice that it tells the user about.
	About string `json:"about,omitzero" example:"recovery.started"`
	// Don't send it later than this.
	ExpiresAt time.Time `json:"expires_at"`
	// For code.send: the language in which the user has asked, as a BCP 47 tag, if the front-end has named one.
	Language string `json:"language,omitzero" example:"de"`
	// For text: what the text is made of.
	Parts *MessageParts `json:"parts,omitzero"`
}

// MessageParts lets a gateway write an SMS in its own words.
type MessageParts struct {
	// For code.send: the code.
	Code Secret `json:"code,omitzero" example:"392886"`
	// For code.send: whether the code signs in, decides a recovery, or confirms the phone.
	CodeFor string `json:"code_for,omitzero" enum:"sign_in,recovery,phone"`
	// For code.send: the domain to which the last line binds the code, as "@DOMAIN #CODE".
	CodeDomain string `json:"code_domain,omitzero" example:"example.com"`
	// For credential.removed: the end of the number that was removed. Absent: it is the number that gets this message.
	Masked string `json:"masked,omitzero" example:"•••• •• 67"`
	// For suspension.started: the id of the credential. Absent: the whole account is suspended.
	Credential string `json:"credential,omitzero"`
	// As in the notice that the message is about.
	ReadyAt time.Time `json:"ready_at,omitzero"`
	// The token that stops what the message is about.
	VetoToken Secret `json:"veto_token,omitzero"`
}
