package wire

import "time"

// History lists an account's latest accepted and rejected sign-ins. They are the rows of the auditor's report.
type History struct {
	// The newest first. They cover the last seven days, and go back at least as far as the account's attempts.
	// Consecutive equal refusals of one day share a row, and so do uses of an app password.
	SignIns []PastSignIn `json:"sign_ins,omitzero"`
	// The sign-ins of the last seven days that were denied on a trusted device, the newest first. Later sign-ins don't
	// displace them.
	Denials []PastSignIn `json:"denials,omitzero"`
	// The node couldn't read all of the log that it needed, so both lists may be missing rows.
	Incomplete bool `json:"incomplete,omitzero"`
	// There were too many accepted sign-ins in the last seven days: the oldest are missing, or lack their place and
	// browser. Refusals never cause this.
	Truncated bool `json:"truncated,omitzero"`
	// Older refusals of the last seven days may be missing.
	RefusalsTruncated bool `json:"refusals_truncated,omitzero"`
}

// Kinds of warnings.
const (
	WarningDenied     = "denied"
	WarningWrongCodes = "wrong_codes"
)

// Warning is a sign that someone else may know the account's password.
type Warning struct {
	At time.Time `json:"at"`
	// denied: the owner denied a prompt, and didn't call that a mistake. wrong_codes: five different wrong codes within
	// 24 hours, each sent with the header Password-Verified. The other fields describe the last of them.
	Kind string `json:"kind" enum:"denied,wrong_codes"`
	// The application, as the client has named it.
	Application string `json:"application,omitzero" example:"vpn"`
	// The approximate place of the IP address.
	Place string `json:"place,omitzero" example:"Zürich, Switzerland"`
	// The name of the browser or device, as the client has reported it.
	Browser string `json:"browser,omitzero" example:"Firefox on Linux"`
	// The password has changed since.
	Cleared bool `json:"cleared,omitzero"`
	// The owner has said that they caused it, and has proved a second factor that is older than the warning.
	Dismissed bool `json:"dismissed,omitzero"`
}

// IsOpen reports whether the warning still puts the account at risk: it is neither cleared nor dismissed.
func (w Warning) IsOpen() bool { return !w.Cleared && !w.Dismissed }

// WarningDismissal is the owner's statement that they caused all open warnings themselves.
type WarningDismissal struct {
	// The account's warnings_version when the owner saw the warnings. If another warning has come since, none is
	// dismissed.
	WarningsVersion string `json:"warnings_version" minLength:"1" maxLength:"64" pattern:"^[0-9-]+$" example:"17-1"`
}

// Requester names who has made a change.
type Requester struct {
	// It is an operator, an officer or the help desk. No client can lift their suspension.
	IsStaff bool `json:"is_staff,omitzero"`
	// The client or operator whose key was used.
	Client string `json:"client" example:"helpdesk/desk"`
	// The login of the user at the help desk, as the help desk has claimed it.
	Staff string `json:"staff,omitzero" example:"hal"`
}

// PastSignIn is one accepted or rejected sign-in. A field is absent if the log doesn't have it.
type PastSignIn struct {
	At time.Time `json:"at"`
	// waived: admitted without a second factor.
	Result string `json:"result" enum:"admitted,waived,refused"`
	// Why it was rejected, as in the auditor's spreadsheet. A denial on a device has denied, not-me or mistake.
	Reason string `json:"reason,omitzero" example:"spent"`
	// The access rule that denied it.
	Rule string `json:"rule,omitzero" example:"admins"`
	// What the user signed in to, as the client has named it.
	Application string `json:"application,omitzero" example:"vpn"`
	// The kind of proof, as in the auditor's spreadsheet.
	Factor string `json:"factor,omitzero" example:"sms"`
	// The id of the credential, or of the device that has denied. Absent for a wrong proof.
	Credential string `json:"credential,omitzero" example:"mfzgk5dfon2gs3th"`
	// The proof is that of an earlier sign-in.
	SingleSignOn bool `json:"single_sign_on,omitzero"`
	// How many attempts the row stands for. 0: it only gives the reason for an earlier denial.
	Count int64 `json:"count" example:"1"`
	// The approximate place of the IP address, for seven days. Later, at most the country.
	Place string `json:"place,omitzero" example:"Zürich, Switzerland"`
	// The name of the browser or device, for seven days. For single sign-on, it is the one that opened the session.
	Browser string `json:"browser,omitzero" example:"Firefox on Linux"`
	// The operation of the log entry.
	Operation string `json:"operation" example:"verify"`
	// The client that asked.
	Client string `json:"client,omitzero" example:"frontend/vpn"`
	// The index of the log entry.
	Entry int64 `json:"entry"`
}
