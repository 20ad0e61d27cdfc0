package policysetting

// SecondFactor is the name of a setting that counts as a switch: it is on if it is required, and off if it is optional.
const SecondFactor = "second_factor"

// tenantSettings has a row for each field of wire.Policy. The row of a table, such as groups, applies to each entry.
var tenantSettings = []Setting{
	// Seeds and enrolment
	{Name: "allow_import", Weaker: IfOn, Risk: "seeds can be imported, and somebody else may know those"},
	{
		Name: "allow_reveal", Weaker: IfOn, IsUsual: true,
		Risk: "new seeds are shown as QR codes, which authenticator apps need, and which can be copied",
	},
	{
		Name: "allow_two_step_import", Weaker: IfOn,
		Risk: "phone numbers and recovery keys can be taken over from another system",
	},
	{Name: "open_enrolment", Weaker: IfOn, IsGrave: true, Risk: "factors can be added without the owner's sign-in"},
	{Name: "born_protected", Weaker: IfOff, Risk: "new accounts begin without two-factor protection"},
	{Name: "no_way_back", Weaker: IfOff, Risk: "users can turn two-factor protection off in its first 14 days"},
	{Name: "excluded_classes", Weaker: IfAdded, Risk: "more classes of accounts can't have two-factor protection"},
	{
		Name: "max_credentials", Weaker: IfHigher, Default: 25, Access: OpensNothing,
		Risk: "an account can have more factors, among which an intruder's is harder to notice",
	},
	{
		Name: "step_up_minutes", Weaker: IfHigher, Default: 10, IsWeakerIfAbsent: true,
		Risk: "an older sign-in is enough to change factors. By default, unprotected accounts need none for phones",
	},
	// These two can't be turned off any more, but a log can be from before that.
	{
		Name: "signed_step_ups", Weaker: IfOff, IsGrave: true, FormerDefault: Off,
		Risk: "any client can use a person's recent sign-in to add a factor to their account",
	},
	{
		Name: "enforce_step_ups", Weaker: IfOff, IsGrave: true, FormerDefault: Off,
		Risk: "unless each front-end prevents it, a stolen session can remove or resume factors and add app passwords",
	},

	// Sign-ins
	{
		Name: SecondFactor, Weaker: IfOff, IsGrave: true,
		Risk: "users who have never had a second factor sign in with their password alone",
	},
	{Name: "allow_app_passwords", Weaker: IfOn, Risk: "an app password opens its service without a second factor"},
	{
		Name: "max_app_passwords", Weaker: IfHigher, Default: 25, Access: OpensNothing,
		Risk: "an account can have more passwords that need no second factor",
	},
	{
		Name: "tell_spent", Weaker: IfOn, Access: OpensNothing,
		Risk: "somebody who guesses codes learns when a used or expired one was right",
	},
	{Name: "sign_in_minutes", Weaker: IfHigher, Default: 10, Risk: "a sign-in and its codes stay usable for longer"},
	{Name: "no_browser_trust", Weaker: IfOff, Risk: "a trusted browser signs in without a code"},
	{Name: "browser_days", Weaker: IfHigher, Default: 30, Risk: "a trusted browser needs no code for longer"},
	{
		Name: "fold_names", Weaker: IfChanged, IsSetup: true,
		Risk: "it decides whether names such as Ann and ann are one account, so a name may lead to another account",
	},
	{
		Name: "case_sensitive_names", Weaker: IfOn,
		Risk: "if a front-end passes on a name as it was typed, ANN isn't asked for the second factor of ann",
	},

	// Devices
	{Name: "listed_only", Weaker: IfOff, Risk: "devices with any operating system can be trusted"},
	{Name: "minimum_versions", Weaker: IfOlder, Risk: "devices with older or other operating systems get codes"},
	{Name: "no_codes", Weaker: IfRemoved, Risk: "devices with more operating systems get codes"},
	{
		Name: "no_web_devices", Weaker: IfOff,
		Risk: "an app in a browser counts as a trusted device, although its key isn't in hardware",
	},

	// Phones
	{
		Name: "code_domain", Weaker: IfChanged, IsSetup: true, Access: OpensNothing,
		Risk: "it decides on which website phones fill in a code from a text message",
	},
	{
		Name: "tell_phones", Weaker: IfOff, Access: OpensNothing,
		Risk: "an account's phones get no text message when one of them is removed",
	},
	{
		Name: "sends_per_sign_in", Weaker: IfHigher, Default: 5, Access: OpensNothing,
		Risk: "more codes can be sent for one sign-in",
	},
	{
		Name: "sends_per_phone", Weaker: IfHigher, Default: 5, Access: OpensNothing,
		Risk: "more codes can be sent to one phone in an hour",
	},
	{
		Name: "sends_per_account", Weaker: IfHigher, Default: 10, Access: OpensNothing,
		Risk: "more codes can be sent for one account in an hour",
	},
	{
		Name: "send_cooldown_seconds", Weaker: IfLower, Default: 30, Access: OpensNothing,
		Risk: "codes can be sent to one phone in quicker succession",
	},

	// Passkeys
	{
		Name: "passkey_rp_id", Weaker: IfChanged, IsSetup: true, Access: OpensNothing,
		Risk: "it decides for which domain passkeys work, and those for another domain stop working",
	},
	{
		Name: "passkey_origins", Weaker: IfAdded, IsSetup: true, Access: OpensNothing,
		Risk: "further websites or apps can sign people in with their passkeys",
	},
	{
		Name: "passkey_user_verification", Weaker: IfOff,
		Risk: "a passkey works with a touch, without a PIN or a fingerprint",
	},
	{Name: "passkey_device_bound", Weaker: IfOff, Risk: "passkeys that are copied to other devices work"},
	{Name: "passkey_required", Weaker: IfOff, Risk: "codes sign people in again, and codes can be phished"},

	// Password resets, recoveries and removals
	{Name: "reset_by_code", Weaker: IfOn, IsGrave: true, Risk: "a stolen phone is enough to reset a password"},
	{Name: "reset_local_presence", Weaker: IfOff, Risk: "a device can reset a password without being unlocked"},
	{
		Name: "allow_web_reset", Weaker: IfOn,
		Risk: "a stolen phone and its PIN are enough to reset a password",
	},
	{
		Name: "web_reset_days", Weaker: IfLower, Default: 7,
		Risk: "an app that was added more recently can reset a password",
	},
	{Name: "allow_recovery", Weaker: IfOn, Risk: "an account can be recovered without its factors, after a wait"},
	{Name: "recovery_wait_days", Weaker: IfLower, Default: 14, Risk: "an owner has less time to stop a false recovery"},
	{
		Name: "recovery_floor_days", Weaker: IfLower, Default: 3,
		Risk: "evidence can shorten the wait of a recovery to fewer days",
	},
	{
		Name: "recovery_pause_days", Weaker: IfLower, Default: 7,
		Risk: "a recovery that the owner has stopped can be tried again sooner",
	},
	{Name: "recovery_hours", Weaker: IfHigher, Risk: "this evidence shortens the wait of a recovery by more"},
	{
		Name: "removal_days", Weaker: IfLower, Default: 7, Access: OpensNothing,
		Risk: "an owner has less time to stop the removal of their account",
	},

	// Officers
	{
		Name: "managed", Weaker: IfChanged, IsSetup: true, Access: MayOpenAllIfOff,
		Risk: "while it is on, officers can reset accounts. While it is off, a leaver can stop their own deletion",
	},
	{
		Name: "officers", Weaker: IfAdded, IsSetup: true, Access: OpensNothing,
		Risk: "other people or keys can approve resets. By default, the operators do",
	},
	{
		Name: "officer_origins", Weaker: IfAdded, IsSetup: true, Access: OpensNothing,
		Risk: "further websites can have officers approve resets",
	},
	{
		Name: "officer_approvals", Weaker: IfLower, IsGrave: true, Default: 2, Access: OpensNothing,
		Risk: "fewer officers must approve a reset. With 1, any one officer can take over any account",
	},
	{
		Name: "reset_wait_minutes", Weaker: IfLower, Default: 15, FormerDefault: "0", Access: OpensNothing,
		Risk: "an owner has less time to stop a reset that they didn't ask for",
	},
	{
		Name: "no_reset_wait", Weaker: IfOn, IsGrave: true, Access: OpensNothing,
		Risk: "an owner has no time to stop a reset that they didn't ask for",
	},

	// The log
	{
		Name: "keep_names_days", Weaker: IfLower, Access: OpensNothing,
		Risk: "erased accounts lose their names sooner, so leavers can't be traced. By default, they lose them at once",
	},
	{
		Name: "log_countries", Weaker: IfOff, Access: OpensNothing,
		Risk: "the log doesn't record from which country somebody signs in",
	},

	// Access rules, and the grace period for enrolment
	{
		Name: "rules", Weaker: IfRemoved, Access: MayOpenByRules,
		Risk: "this access rule is deleted, and what it refused can be allowed",
	},
	{
		Name: "groups", Weaker: IfChanged, Access: MayOpenByRules,
		Risk: "access rules with this name apply to another group of the directory",
	},
	{
		Name: "groups_may_be_empty", Weaker: IfAdded, Access: MayOpenByRules,
		Risk: "members of these groups escape the access rules if the directory hides them",
	},
	{
		Name: "rule_clients", Weaker: IfRemoved, Access: MayOpenByRules,
		Risk: "these clients may ignore the access rules if they are exempt, as all are below feature level 10",
	},
	{
		Name: "rule_exemptions", Weaker: IfAdded, Access: MayOpenByRules,
		Risk: "these clients may skip access rules. The upgrade to feature level 10 lists those that already could",
	},
	{
		Name: "enrol_until", Weaker: IfLater, Access: MayOpenByRules,
		Risk: "until then, listed people who haven't enrolled sign in with their password alone",
	},
	{
		Name: "enrol_applications", Weaker: IfAdded, Access: MayOpenByRules,
		Risk: "more applications take the password alone from listed people who haven't enrolled",
	},
	{
		Name: "enrol_accounts", Weaker: IfHigher, Access: MayOpenByRules,
		Risk: "more or other people who haven't enrolled may sign in with their password alone",
	},
}

const scopeRisk = "the access rule applies to fewer or other sign-ins"

// ruleFields has a row for each field of wire.Rule, and for a rule's place in their order. The direction of a field
// with scopeRisk is that for a rule that denies. Any other rule also shields its sign-ins from the rules after it.
var ruleFields = []Setting{
	{Name: "rules.name", Weaker: Never}, // a rule that also changes otherwise counts as deleted and added
	{Name: "rules.before", Weaker: IfAdded, Risk: "the access rule lets people in before another one is tried"},
	{Name: "rules.deny", Weaker: IfOff, Risk: "the access rule lets in those whom it refused"},
	{
		Name: "rules.report_only", Weaker: IfOn,
		Risk: "with report_only, the access rule refuses nobody. Without it, the rule overrides those after it",
	},
	{Name: "rules.methods", Weaker: IfAdded, IsAllIfAbsent: true, Risk: "the access rule takes more kinds of factors"},
	{
		Name: "rules.remember_days", Weaker: IfHigher, Default: unlimited,
		Risk: "the access rule takes a trusted browser without a code for longer",
	},
	{Name: "rules.groups", Weaker: IfRemoved, IsAllIfAbsent: true, Risk: scopeRisk},
	{Name: "rules.applications", Weaker: IfRemoved, IsAllIfAbsent: true, Risk: scopeRisk},
	{Name: "rules.networks", Weaker: IfRemoved, IsAllIfAbsent: true, Risk: scopeRisk},
	{Name: "rules.except_groups", Weaker: IfAdded, Risk: scopeRisk},
	{Name: "rules.except_networks", Weaker: IfAdded, Risk: scopeRisk},
}

// The names of the settings that apply to a whole cluster.
const (
	KeepDays          = "keep_days"
	LogKeepers        = "log_keepers"
	LogWitnesses      = "log_witnesses"
	Operators         = "operators"
	OperatorApprovals = "operator_approvals"
)

// clusterSettings protect the log, and each tenant's policy.
var clusterSettings = []Setting{
	{
		Name: KeepDays, Weaker: IfLower, Default: unlimited,
		Risk: "entries can be deleted from the servers after so many days. By default, they are kept for ever",
	},
	{
		Name: LogKeepers, Weaker: IfAdded, IsSetup: true,
		Risk: "the servers delete old entries automatically, and rely on the copies of these keepers",
	},
	{Name: LogWitnesses, Weaker: IfRemoved, Risk: "fewer outside witnesses would notice a rewritten log"},
	{Name: Operators, Weaker: IfAdded, IsSetup: true, Risk: "other people or keys can approve changes of the system"},
	{
		Name: OperatorApprovals, Weaker: IfLower, IsGrave: true, Default: 2,
		Risk: "fewer operators must approve a change. With 1, any one operator can change everything",
	},
}
