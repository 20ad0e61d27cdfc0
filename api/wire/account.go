package wire

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// MaxAccountName is the length of the longest account name, in bytes.
const MaxAccountName = 128

// IsAccountName reports whether the API takes a text as the name of an account. "." and ".." can't be part of a URL's path.
func IsAccountName(s string) bool {
	return s != "" && len(s) <= MaxAccountName && s != "." && s != ".." && utf8.ValidString(s) &&
		!strings.ContainsFunc(s, unicode.IsControl)
}

// NewAccount creates an account, or changes its class.
type NewAccount struct {
	// The kind of account, for example "child" or "managed". The tenant's policy can exclude classes from protection.
	// Absent: no class for a new account; an existing account keeps its class. Empty: no class.
	Class *string `json:"class,omitzero" maxLength:"24" pattern:"^[a-z0-9-]*$" example:"child"`
	// Whose account it is. The id can be set once, on an account that has never had a factor. With the same id, login and
	// renamed are replaced. Absent: no change.
	Person *Person `json:"person,omitzero"`
}

// Account is an account with everything that it trusts.
type Account struct {
	// The name that the front-end gave to the account.
	Account string `json:"account" example:"u-1042"`
	// What a sign-in with an empty mark would decide. password_is_enough: the user has never had a second factor, or has
	// turned it off, and needs none. second_factor_needed: it would ask for a code. refuse: the account is suspended, or
	// needs a second factor and has none that works. Treat a value that you don't know as second_factor_needed.
	Verdict string `json:"verdict,omitzero" enum:"password_is_enough,second_factor_needed,refuse"`
	// Absent if the account has no directory id.
	Person *Person `json:"person,omitzero"`
	// Only with a person, or if directory sync has suspended the account by its name.
	Directory *DirectoryState `json:"directory,omitzero"`
	// The kind of account, for example "child".
	Class      string     `json:"class,omitzero" example:"child"`
	CreatedAt  time.Time  `json:"created_at"`
	Protection Protection `json:"protection"`
	// Since then the account is suspended, and accepts no proof. Absent: it isn't.
	SuspendedAt time.Time `json:"suspended_at,omitzero"`
	// Who has suspended it. Only for the help desk and officers. Absent if only the directory has, or it isn't recorded.
	SuspendedBy *Requester `json:"suspended_by,omitzero"`
	// The time of the first warning since the last password change or dismissal. It doesn't expire. Absent: there is
	// none.
	WarnedSince time.Time `json:"warned_since,omitzero"`
	// The warnings of the last seven days, newest first; at most 8.
	Warnings []Warning `json:"warnings,omitzero"`
	// An opaque value that names the open warnings in a dismissal. Absent if none is open.
	WarningsVersion string `json:"warnings_version,omitzero" example:"1767225600000-1"`
	// Codes are rejected now, correct ones too: by the cluster, or by the module of a node.
	Locked bool `json:"locked"`
	// When the next attempt is possible. Absent if the account is not locked, or if waiting doesn't help.
	RetryAt time.Time `json:"retry_at,omitzero"`
	// Failed attempts in a row.
	Failures int `json:"failures" minimum:"0"`
	// Devices, authenticators, passkeys, phones, browsers, app passwords, backup codes, the recovery key and a temporary pass.
	Credentials []Credential `json:"credentials"`
	// Someone who hasn't authenticated as the owner wants to remove the account or its last credential. That is
	// possible from this time on, for 14 days. If the last credential is gone already, nothing can be added before.
	// Absent: nobody does.
	RemovableAt time.Time `json:"removable_at,omitzero"`
	// The account has a factor, or had one and didn't turn two-factor off.
	HadFactor bool `json:"had_factor,omitzero"`
	// An enroller can invite its owner. With had_factor, no factor must be left, and removable_at must have passed or the
	// policy must have open_enrolment.
	Invitable bool `json:"invitable,omitzero"`
	// Absent if there is none that works.
	Invitation *Invitation `json:"invitation,omitzero"`
	// Officers have reset the account. No recovery starts until its owner has redeemed an invitation or proved a factor.
	AwaitsOwner bool `json:"awaits_owner,omitzero"`
	// Officers can reset the account.
	Managed bool `json:"managed,omitzero"`
	// Since when the account is managed, or from when it will be.
	ManagedFrom time.Time `json:"managed_from,omitzero"`
	// The managed account was deleted. It is suspended, and is erased at this time.
	ErasedAt time.Time `json:"erased_at,omitzero"`
	// Only for the help desk and officers: the last ten attempts, the newest first. Between them are up to 1,000 sign-ins to applications,
	// with the operation issue-token.
	Attempts []Attempt `json:"attempts,omitzero"`
	// Only for the help desk and officers.
	History *History `json:"history,omitzero"`
	// The version of the tenant's access rules. Absent: it has none.
	RulesVersion string `json:"rules_version,omitzero" example:"5f0c2a91d7e3b846"`
	// Absent: it needs a second factor everywhere.
	Waiver *Waiver `json:"waiver,omitzero"`
	// The sign-ins that are open.
	SignIns []SignIn `json:"sign_ins"`
	// The sessions that count, the oldest first; at most 32.
	Sessions []Session `json:"sessions,omitzero"`
	// The OpenID clients without back-channel logout that got an ID token in the last 30 days, the most recent first.
	// Their own sessions outlive a sign-out or a suspension.
	ApplicationsWithoutLogout []string `json:"applications_without_logout,omitzero"`
	// Absent: no password change needs a report.
	PasswordWatch *PasswordWatch `json:"password_watch,omitzero"`
	// The recovery that is waiting or ready. Absent: none is.
	Recovery *Recovery `json:"recovery,omitzero"`
	// The user should do this. Otherwise, one lost device or phone can lock them out.
	Advice []string `json:"advice" enum:"add_phone,add_device,check_phone,add_passkey"`
}

// What a front-end does with a user whose password is right.
const (
	VerdictPasswordIsEnough   = "password_is_enough"
	VerdictSecondFactorNeeded = "second_factor_needed"
	VerdictRefuse             = "refuse"
)

// Modes of protection.
const (
	ProtectionOff       = "off"
	ProtectionPending   = "pending"
	ProtectionTwoFactor = "two_factor"
	ProtectionTwoStep   = "two_step"
)

// Levels of assurance, lowest first.
const (
	AssurancePassword  = "password"
	AssuranceTwoStep   = "two_step"
	AssuranceTwoFactor = "two_factor"
)

// Protection says whether an account has a second factor.
type Protection struct {
	// It doesn't say whether the account has a second factor: had_factor does.
	// off: none of the protection rules apply. pending: on as soon as the first phone is confirmed. two_factor: devices and phones
	// bring codes. two_step: the older scheme with codes of four digits.
	Mode string `json:"mode" enum:"off,pending,two_factor,two_step"`
	// The assurance of an accepted verification for this account. The weakest is named first. A web app's proof can have more.
	Assurance string    `json:"assurance" enum:"password,two_step,two_factor"`
	StartedAt time.Time `json:"started_at,omitzero"`
	// Protection was on from the start, because the tenant's policy says so.
	Born bool `json:"born,omitzero"`
	// Until when the link in the notice can turn protection off. Absent: it can't be turned off.
	UndoEndsAt time.Time `json:"undo_ends_at,omitzero"`
	// The account needs this before protection can be on.
	Missing []string `json:"missing" enum:"phone"`
	// Two-step verification was taken over from another system.
	Imported bool `json:"imported,omitzero"`
	// When a code or the recovery key of two-step verification was last right.
	ProvedAt time.Time `json:"proved_at,omitzero"`
	// Only passkeys prove something, and only their signatures allow a change.
	KeysOnly bool `json:"keys_only,omitzero"`
}

// PhoneImport has the phones of one account that another system has verified.
type PhoneImport struct {
	// Each has phone.number, and may have a name. The first gets the codes.
	// Absent: the phones of an imported two-step verification become ordinary ones, and its recovery key is removed.
	Phones []NewCredential `json:"phones,omitzero" maxItems:"5"`
}

// ProtectionChange turns protection on or off.
type ProtectionChange struct {
	// two_factor: on. two_step: the older scheme, only for accounts that can't have two factors. off: both off.
	// Required, except with keys_only.
	Mode string `json:"mode,omitzero" enum:"two_factor,two_step,off"`
	// Accept only passkeys from now on, or all credentials again. Name in Step-Up the sign-in in which a passkey signed this.
	KeysOnly *bool `json:"keys_only,omitzero"`
	// For two_factor: the device on which the user turns it on. Either the id of a trusted device, or the public_key
	// of a new device, which becomes trusted in the same step. For two_step: platform and system_version of the best
	// device that the user has.
	Device *Device `json:"device,omitzero"`
	// For two_factor: settings that you want back if protection is turned off, such as old security questions; base64,
	// at most 16 KiB of data. The hardware seals them and destroys their key after 14 days.
	EarlierSettings Secret `json:"earlier_settings,omitzero" maxLength:"21848"`
	// You asked the user your own questions before. The log notes it.
	Checked bool `json:"checked,omitzero"`
	// For off: the token from the notice that protection is on.
	LinkToken Secret `json:"link_token,omitzero" maxLength:"64"`
	// For two_step: one new phone, or with imported up to five phones. With channel, the new phone gets its code at once.
	Phones []NewCredential `json:"phones,omitzero" maxItems:"5"`
	// For two_step: another system has verified the phones before. The tenant's policy has to allow it.
	Imported bool `json:"imported,omitzero"`
}

// AccountSuspension suspends an account or one of its credentials, or lifts the suspension.
type AccountSuspension struct {
	// true: suspend. false: lift the suspension, which only an enroller may. One that an operator, an officer or the
	// help desk has made needs their approval instead.
	Suspended bool `json:"suspended"`
	// The user's newest mark, or "" if they have none yet. The answer then has the next one. Only for the whole account.
	Mark *string `json:"mark,omitzero" maxLength:"64"`
	// The id of a credential of any kind. Absent: the whole account.
	Credential string `json:"credential,omitzero" minLength:"1" maxLength:"64" example:"c4tq7m2zyh5wn8kd"`
	// Instead of credential: several, such as all on a stolen phone. All change, or none.
	Credentials []string `json:"credentials,omitzero" minItems:"1" maxItems:"64"`
	// With suspended and credentials: they may be compromised. All sessions are revoked, and the next reset also
	// revokes whatever is added from now on. All app passwords are revoked too.
	Stolen bool `json:"stolen,omitzero"`
	// Set or lift the suspension for a user who has left the directory. It is separate from the other one: either
	// blocks the account. Only for an enroller.
	Directory bool `json:"directory,omitzero"`
	// With suspended and directory: delete the account, if it has that suspension and a directory id. The usual wait
	// applies, and lifting that suspension takes this deletion back.
	Delete bool `json:"delete,omitzero"`
}

// Veto stops a deletion or a recovery that the owner of the account doesn't want.
type Veto struct {
	// From the notice or the text message about it.
	LinkToken Secret `json:"link_token" minLength:"1" maxLength:"64"`
}

// PasswordChange tells that the password of an account was changed.
type PasswordChange struct {
	// Someone else may know the old password: remove browsers and devices, and suspend authenticators, passkeys and
	// backup codes. The passkeys of a keys-only account stay as they are.
	Security bool `json:"security,omitzero"`
	// The id of the trusted device, authenticator or passkey in use now. It is unaffected.
	Device string `json:"device,omitzero" maxLength:"64"`
	// The grant from a verification for a password reset. It is used up.
	Grant Secret `json:"grant,omitzero" maxLength:"64"`
	// The new password_mark of the sessions that the sign-in in Step-Up has opened. Not with a grant.
	PasswordMark string `json:"password_mark,omitzero" maxLength:"64"`
}

// Eligibility says whether a device or an account can have protection.
type Eligibility struct {
	// The name of the account, if you have asked by directory id.
	Account  string `json:"account,omitzero" example:"u-1042"`
	Eligible bool   `json:"eligible"`
	// Such a device gets codes and notices. For an account alone: one of its devices does.
	ShowsCodes bool `json:"shows_codes"`
	// Why it is not eligible.
	Reasons []string `json:"reasons"`
	// The first version of the platform that is eligible.
	Minimum string `json:"minimum,omitzero" example:"9"`
	// Whatever was asked. Absent: the tenant has no passkeys.
	Passkeys *PasskeyPolicy `json:"passkeys,omitzero"`
	// Whatever was asked.
	Offers *Offers `json:"offers,omitzero"`
	// Whatever was asked. The policy rejects the codes of all devices of the platform web.
	NoWebDevices bool `json:"no_web_devices,omitzero"`
	// Whatever was asked. The tenant was created at feature level 10 or later, so no user depends on a former default.
	IsNewTenant bool `json:"is_new_tenant,omitzero"`
	// Only the version, unless you ask for rules. Absent: the tenant has neither access rules nor enrol_until.
	Access *AccessRules `json:"access,omitzero"`
	// Whatever was asked. Only for the help desk of a managed tenant.
	Officers *Officers `json:"officers,omitzero"`
}

// Offers says what the tenant's policy and gateway allow, so that pages offer only what can work.
type Offers struct {
	// A device of the platform web can be added, and its codes sign users in.
	WebDevices bool `json:"web_devices"`
	// Some of those devices can ask for a password reset: see password_reset_from of a device.
	WebPasswordReset bool `json:"web_password_reset"`
	// Browsers can be trusted, and the signature of a device of the platform web replaces a code.
	TrustedBrowsers bool `json:"trusted_browsers"`
	// Codes can be sent to phones.
	Phones bool `json:"phones"`
	// Protection can be turned on, on a device of the platform web. That needs a phone.
	Protection bool `json:"protection"`
	// A link turns protection off again within 14 days.
	UndoProtection bool `json:"undo_protection"`
	// Recoveries can be started.
	Recovery bool `json:"recovery"`
	// The seed of a new authenticator can be shown, and its codes sign users in.
	Authenticators bool `json:"authenticators"`
	// App passwords can be created, and sign users in.
	AppPasswords bool `json:"app_passwords"`
}

// EligibilityQuery asks about a platform, an account, or both.
type EligibilityQuery struct {
	// The platform as devices name it. Upper and lower case are the same.
	Platform string `json:"platform,omitzero" maxLength:"64" example:"iOS"`
	// The system version of the device.
	Version string `json:"version,omitzero" maxLength:"64" example:"18.1"`
	// The name of an account.
	Account string `json:"account,omitzero" maxLength:"128" example:"u-1042"`
	// Answer with the whole list of access rules.
	Rules bool `json:"rules,omitzero"`
	// Instead of account: the user's directory id.
	Person string `json:"person,omitzero" maxLength:"64" pattern:"^[a-z0-9][a-z0-9._-]*$"`
}

// HasSuspensionByStaff reports whether the account or a credential has a suspension that only an approval lifts.
// That approval is also possible if the account is deleted, or not managed yet.
func (a *Account) HasSuspensionByStaff() bool {
	isStaff := func(by *Requester) bool { return by != nil && by.IsStaff }
	return isStaff(a.SuspendedBy) || slices.ContainsFunc(a.Credentials, func(c Credential) bool { return isStaff(c.SuspendedBy) })
}
