package wire

import "time"

// Tenant is what operators set for the front-ends of one tenant.
type Tenant struct {
	Name   string `json:"name" example:"acme"`
	Policy Policy `json:"policy"`
	// Where notices go. Absent: nowhere but to the stream.
	Frontend *Webhook `json:"frontend,omitzero"`
	// Where codes go that are sent to phones. Absent: no codes can be sent.
	Gateway *Webhook `json:"gateway,omitzero"`
	// Notices that were dropped, because too many waited.
	Lost uint64 `json:"lost"`
	// All clients of the tenant are rejected.
	Suspended bool `json:"suspended,omitzero"`
	// Absent until this node has counted; ask again in a second.
	Accounts *AccountCounts `json:"accounts,omitzero"`
}

// Tenants are all tenants that have a policy, a webhook, a client or an account.
type Tenants struct {
	Names []string `json:"names"`
}

// Webhook is a URL to which notices are posted, as Standard Webhooks specifies it.
type Webhook struct {
	URL string `json:"url" minLength:"1" maxLength:"512" example:"https://push.example.com/strongroom"`
	// "whsec_" and 24 to 64 bytes in base64. If a request has none, the hardware generates one. Only the response to
	// that request shows it.
	Secret Secret `json:"secret,omitzero" maxLength:"128"`
	// Notices that wait.
	Waiting int `json:"waiting,omitzero" readOnly:"true"`
	// When the oldest of them was written.
	OldestAt time.Time `json:"oldest_at,omitzero" readOnly:"true"`
	// Why the last delivery failed. Only the leader knows it.
	Failure string `json:"failure,omitzero" readOnly:"true"`
	// The index of the entry in the audit log, if the webhook was changed.
	Entry int64 `json:"entry,omitzero" readOnly:"true"`
}

// Policy is the policy of a tenant. An absent field, or 0, has the default.
type Policy struct {
	// Whether a user who has never had a second factor is refused (required), or signs in with the password (optional).
	// Absent: it stays as it is. A new tenant starts as required if it is managed, and otherwise as optional. With
	// enrol_until, it is required.
	SecondFactor string `json:"second_factor,omitzero" enum:"required,optional"`
	// Existing seeds can be imported as otpauth URIs.
	AllowImport bool `json:"allow_import,omitzero"`
	// New seeds can be shown once as a QR code.
	AllowReveal bool `json:"allow_reveal,omitzero"`
	// App passwords can be created and used.
	AllowAppPasswords bool `json:"allow_app_passwords,omitzero"`
	// Phone numbers can be taken over from another system, as ordinary phones or for two-step verification.
	AllowTwoStepImport bool `json:"allow_two_step_import,omitzero"`
	// Recoveries can be started and completed.
	AllowRecovery bool `json:"allow_recovery,omitzero"`
	// Devices and authenticators can be added without a fresh second factor, and removed without a wait. Accounts are
	// deleted without a wait too, unless the tenant is managed. Use it only while you move accounts from another
	// system: a stolen front-end key can then take accounts over.
	OpenEnrolment bool `json:"open_enrolment,omitzero"`
	// New accounts are protected from the start.
	BornProtected bool `json:"born_protected,omitzero"`
	// Protection can't be turned off, not even in the first 14 days.
	NoWayBack bool `json:"no_way_back,omitzero"`
	// Browsers can't be trusted. A device of the platform web then needs a code for its own sign-ins too.
	NoBrowserTrust bool `json:"no_browser_trust,omitzero"`
	// Only the platforms in minimum_versions and no_codes are eligible.
	ListedOnly bool `json:"listed_only,omitzero"`
	// Front-ends receive "spent" and "expired" instead of "wrong". An attacker who guesses then learns that a code was
	// right.
	TellSpent bool `json:"tell_spent,omitzero"`
	// When a phone is removed, all phones of the account get an SMS.
	TellPhones bool `json:"tell_phones,omitzero"`
	// A code is enough to reset a password. Then a stolen phone is enough.
	ResetByCode bool `json:"reset_by_code,omitzero"`
	// For a password reset, the owner has to unlock the device.
	ResetLocalPresence bool `json:"reset_local_presence,omitzero"`
	// Devices of the platform web, such as the portal's app, can't be added, and those that exist prove nothing. Their keys aren't in
	// hardware.
	NoWebDevices bool `json:"no_web_devices,omitzero"`
	// A device of the platform web can ask for a password reset, if a passkey has locked its key from the start and it is web_reset_days
	// old. Then a stolen phone and its PIN are enough to take over an account. Accounts with the name of an officer are
	// rejected.
	AllowWebReset bool `json:"allow_web_reset,omitzero"`
	// How many days old such a device must be. Default: 7.
	WebResetDays int `json:"web_reset_days,omitzero" minimum:"0" maximum:"90"`
	// Text messages bind their code to this domain, so that phones fill it in only there.
	CodeDomain string `json:"code_domain,omitzero" maxLength:"253" example:"example.com"`
	// Platforms whose devices never get codes.
	NoCodes []string `json:"no_codes,omitzero" maxItems:"12"`
	// Classes of accounts that can't have protection.
	ExcludedClasses []string `json:"excluded_classes,omitzero" maxItems:"8"`
	// Credentials for each account. Default: 25.
	MaxCredentials int `json:"max_credentials,omitzero" minimum:"0" maximum:"255"`
	// App passwords for each account. Default: 25.
	MaxAppPasswords int `json:"max_app_passwords,omitzero" minimum:"0" maximum:"25"`
	// How long a sign-in and its codes last. Default: 10.
	SignInMinutes int `json:"sign_in_minutes,omitzero" minimum:"0" maximum:"60"`
	// Maximum age, in minutes, of the second factor that is needed to change phones. 0: phones of accounts without
	// protection need none; everything else needs one that is at most 10 minutes old.
	StepUpMinutes int `json:"step_up_minutes,omitzero" minimum:"0" maximum:"1440"`
	// How long a browser is trusted. Default: 30.
	BrowserDays int `json:"browser_days,omitzero" minimum:"0" maximum:"400"`
	// Codes that can be sent to phones for one sign-in. Default: 5.
	SendsPerSignIn int `json:"sends_per_sign_in,omitzero" minimum:"0" maximum:"20"`
	// Codes that can be sent to one phone in an hour. Default: 5.
	SendsPerPhone int `json:"sends_per_phone,omitzero" minimum:"0" maximum:"20"`
	// Codes that can be sent for one account in an hour. Default: 10.
	SendsPerAccount int `json:"sends_per_account,omitzero" minimum:"0" maximum:"40"`
	// Time between two codes to one phone. Default: 30.
	SendCooldownSeconds int `json:"send_cooldown_seconds,omitzero" minimum:"0" maximum:"600"`
	// How long a recovery waits without evidence. Default: 14.
	RecoveryWaitDays int `json:"recovery_wait_days,omitzero" minimum:"0" maximum:"90"`
	// How long a recovery waits at least, whatever the evidence. Default: 3.
	RecoveryFloorDays int `json:"recovery_floor_days,omitzero" minimum:"0" maximum:"90"`
	// How long no recovery can start after the owner cancelled one. Default: 7.
	RecoveryPauseDays int `json:"recovery_pause_days,omitzero" minimum:"0" maximum:"90"`
	// How long the removal of an account waits if its owner didn't agree. Default: 7.
	RemovalDays int `json:"removal_days,omitzero" minimum:"0" maximum:"90"`
	// Names that differ only in case or width, such as Ann and ann, are one account (RFC 8265). It is rejected while
	// two accounts would become one.
	FoldNames bool `json:"fold_names,omitzero"`
	// Names that differ only in case, such as Ann and ann, are different users. Otherwise, a name without an account is
	// refused if it differs from an account's only in case. It excludes fold_names.
	CaseSensitiveNames bool `json:"case_sensitive_names,omitzero"`
	// An employer owns the accounts: officers can reset and unlock them, and the owner can't stop a deletion. An account that
	// is older than this setting becomes managed after removal_days, and its owner is notified first.
	Managed bool `json:"managed,omitzero"`
	// It decides nothing from feature level 10 on, where no client can use another's sign-in. Below that level, a
	// sign-in is the proof for a change only with the signature of its session's key. It can't be turned off.
	SignedStepUps bool `json:"signed_step_ups,omitzero"`
	// It decides nothing from feature level 10 on, where the cluster enforces step-ups for every tenant. Below that
	// level, it makes the cluster demand a fresh second factor to remove or resume a factor, and to add an app password.
	// It can't be turned off.
	EnforceStepUps bool `json:"enforce_step_ups,omitzero"`
	// Who signs resets and unlocks. Each is a name, account= with their own account or with none, and up to four SSH
	// keys and passkeys. Default: the operators.
	Officers []string `json:"officers,omitzero" maxItems:"32"`
	// The exact origins of the help desk's pages, on which officers sign with passkeys. None can be in passkey_origins.
	OfficerOrigins []string `json:"officer_origins,omitzero" maxItems:"8"`
	// How many officers must sign. With 1, each of them can take over any account. Default: 2.
	OfficerApprovals int `json:"officer_approvals,omitzero" minimum:"0" maximum:"8"`
	// How long an invitation or a temporary pass of officers waits, so that the owner can stop it. Default: 15.
	ResetWaitMinutes int `json:"reset_wait_minutes,omitzero" minimum:"0" maximum:"10080"`
	// An invitation or a temporary pass of officers works at once, so the owner can't stop an impostor. It excludes
	// reset_wait_minutes.
	NoResetWait bool `json:"no_reset_wait,omitzero"`
	// How many days auditors can still get the name, the login and the dates of an erased account. A lower number also
	// erases the names that are kept already. Default: 0.
	KeepNamesDays int `json:"keep_names_days,omitzero" minimum:"0" maximum:"3660"`
	// The log has the country of each sign-in that begins with an address, for ever. It needs a database of places.
	LogCountries bool `json:"log_countries,omitzero"`
	// The relying party of passkeys: the domain of your sign-in pages, or a parent of it. Passkeys work only for the one for which
	// they were created, so don't change it. Absent: there are no passkeys.
	PasskeyRPID string `json:"passkey_rp_id,omitzero" maxLength:"253" example:"example.com"`
	// The exact origins of the pages and apps that use passkeys, such as https://login.example.com.
	PasskeyOrigins []string `json:"passkey_origins,omitzero" maxItems:"8"`
	// A passkey has to check a PIN or a fingerprint. Otherwise a touch is enough.
	PasskeyUserVerification bool `json:"passkey_user_verification,omitzero"`
	// Passkeys that can be synced to other devices are rejected.
	PasskeyDeviceBound bool `json:"passkey_device_bound,omitzero"`
	// Only passkeys sign users in. Codes and backup codes still finish a sign-in for a change, so that users can add a passkey.
	PasskeyRequired bool `json:"passkey_required,omitzero"`
	// For each platform, the first system version whose devices get codes. An empty version: all versions.
	MinimumVersions map[string]string `json:"minimum_versions,omitempty"`
	// For each kind of evidence (phone_code, device, password, email), the hours that it saves in a recovery.
	RecoveryHours map[string]int `json:"recovery_hours,omitempty"`
	// The groups that rules name: for each name of your choice, the objectGUID or entryUUID. At most 200.
	Groups map[string]string `json:"groups,omitempty"`
	// The names in groups that count as empty while the directory shows no members of them, or doesn't contain them.
	// Members that are only hidden then escape the rules.
	GroupsMayBeEmpty []string `json:"groups_may_be_empty,omitzero" maxItems:"200"`
	// Access rules for the portal and the connectors. The first that matches decides.
	Rules []Rule `json:"rules,omitzero" maxItems:"100"`
	// The names of the clients that may skip rules. PAM, privacyIDEA and LemonLDAP then apply only those that name their
	// service. Any other client's sign-ins are rejected if it ignores the rules. Absent: the list stays as it is.
	RuleExemptions []string `json:"rule_exemptions,omitzero" maxItems:"4000"`
	// The names of the clients that are known to apply the rules, and are never exempt. connect apply lists its own.
	RuleClients []string `json:"rule_clients,omitzero" maxItems:"32"`
	// Until then, enrol_accounts sign in to enrol_applications with their password alone. At most 90 days ahead. It needs
	// managed and fold_names.
	EnrolUntil time.Time `json:"enrol_until,omitzero"`
	// The services of RADIUS gateways, and the ids of OpenID clients with ask_password, for which enrol_until applies.
	EnrolApplications []string `json:"enrol_applications,omitzero" maxItems:"32"`
	// The waiver_id of each account for which enrol_until applies.
	EnrolAccounts []string `json:"enrol_accounts,omitzero" maxItems:"4000"`
}
