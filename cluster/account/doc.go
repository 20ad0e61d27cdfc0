// Package account is the functional core: the state of one account and its transitions.
//
// It is pure. It has no clock, randomness, module, goroutine, logger or map iteration: the same command on the same
// state gives the same result on every node and in every engine. Commands carry facts: the time, random bytes, sealed
// blobs, and the steps whose codes matched. A node collects them before it proposes the command. A refusal is an
// outcome with a log entry, like everything else.
//
// This comment is the map, and DESIGN.md gives the reasons. This package is a part of the server, and isn't meant to be
// imported by other programs.
//
// # Terms
//
//   - A credential is anything that an account can sign in with. A factor is a credential that proves who owns the
//     account. A seed is the secret of a trusted device or of an authenticator: the type [Credential].
//   - A proof is a demonstration of a second factor: a right code, signature or token. A step-up is a recent proof that
//     authorises a change to the account.
//   - A permit is the value that lets a user in, and a mark is what a front-end remembers of an account: see PERMITS.md.
//   - Two-step verification is the older scheme. It has its own phones, codes and commands, so a rule about phones or
//     proofs usually has a second place in the files with "twostep" in their names.
//   - A phantom is the record of a name without an account. It answers like an account, to prevent user enumeration.
//   - To charge an attempt is to count it against the account's budget for guesses, which leads to delays and the lock.
//   - A module is the node's HSM or TPM. The pepper is a MAC key inside it.
//   - An entry is a record in the key-usage log. A notice is a notification for a front-end or a phone gateway.
//
// # Rooms
//
// The first word of a file's name is its room. A file uses only its own room and those above it in this map, which
// tests/rooms_test.go enforces. First comes the data (base, state, policy, command), then what several rules share
// (question, effect), then the commands by subject (containment, dispatch, account, credential, signin), and last what
// surrounds every command (apply).
//
// A command runs through them like this: [Apply] calls dispatch, dispatch calls the command's decide method, and Apply
// then takes the steps that follow every command.
//
// The room base knows no account.
//
//	base_limits.go      the bounds, with their reasons
//	base_levels.go      the feature level from which each rule holds
//	base_outcomes.go    why a command succeeds or is refused
//	base_time.go        Time, and dates
//	base_validation.go  the collector of invalid fields, and checks of texts
//	base_hashes.go      digests, request ids, and an account's pseudonym in the log
//	base_lists.go       copies of slices
//
// The room state is what is stored. Each record comes with its validation, its lookups and its simple edits.
//
//	state.go               State, its invariants and its encoding
//	state_credentials.go   the list of the credentials of all kinds, and the records of what authorised each
//	state_seed.go          Credential: the seed of a device or an authenticator
//	state_device.go        what only a device has: its key, its presence, being a web app, being lost
//	state_phone.go         phones, and a phantom's decoy phone
//	state_phone_number.go  the encryption of phone numbers
//	state_passkey.go       passkeys, their transports, and a sign-in's WebAuthn challenge
//	state_backupcodes.go   backup codes, and the temporary pass, whose codes are typed like them
//	state_apppassword.go   app passwords
//	state_browser.go       trusted browsers
//	state_suspension.go    suspensions, and who has made them
//	state_protection.go    the mode of protection, and levels of assurance
//	state_twostep.go       two-step verification: its phones, its code and its recovery key
//	state_signin.go        a sign-in and its states
//	state_channels.go      the codes and prompts that were sent for sign-ins
//	state_attempts.go      failed and refused attempts
//	state_proofs.go        the counters that end earlier proofs, and the names of methods
//	state_session.go       sessions, and the applications that they have signed in to
//	state_tickets.go       single-use tickets
//	state_recovery.go      a recovery and its evidence
//	state_grant.go         single-use grants for a new password or a recovery
//	state_management.go    what a managed account has: its invitation, and its user in the directory
//	state_warnings.go      warnings of a break-in, and whether the account is at risk
//	state_origins.go       the places and browsers of sign-ins
//	state_requests.go      the answers that an account remembers for retries
//	state_standing.go      whether the account has had a factor, and the Mark that a front-end keeps of that
//	state_permit.go        Permit, and what a sign-in remembers for a double click
//	state_keys.go          the versions of the keys behind codes and MACs
//
// The room policy has a tenant's settings, with their validation and their defaults.
//
//	policy.go             Policy, and the settings that belong to no part
//	policy_signin.go      sign-ins, limits on sent codes, the age of a step-up, trusted browsers and web apps
//	policy_passkey.go     passkeys
//	policy_protection.go  who may turn protection on, and which devices may show codes
//	policy_managed.go     managed accounts and their officers
//	policy_recovery.go    recoveries and password resets
//	policy_rules.go       access rules
//	policy_waiver.go      the enrolment grace period
//
// The room command has what goes in and what comes out. It has each kind's fields, validation and name in the log, but
// decides nothing.
//
//	command.go               Command, its validation and its encoding
//	command_kinds.go         the methods that each kind has, the list of all kinds, and their stored numbers
//	command_traits.go        what several kinds have in common, such as naming a step-up or adding a factor
//	command_fingerprints.go  how a retry and a repeated code are recognised
//	command_claims.go        what a client says about its request
//	command_messages.go      the messages that devices sign and that modules MAC
//	command_decision.go      Decision and Result
//	command_notice.go        Notice and its kinds
//	command_containment.go   Suspend, ReportDirectory, DismissWarnings
//	command_account.go       Create, Delete, TurnOff, Classify, SetPerson, LinkPerson
//	command_managed.go       Manage, Invite, ReturnMail, Reset, IssuePass, InviteToAdd, Resume, RemoveFactors
//	command_protection.go    Protect, Unprotect
//	command_twostep.go       EnrolTwoStep, EndTwoStep, MakeRecoveryKey, SendTwoStep, VerifyTwoStep
//	command_password.go      ChangePassword, ResetPassword
//	command_recovery.go      StartRecovery, RecoveryAct, RedeemGrant, Veto
//	command_seed.go          Enrol, Resync, SkipCodes, Remove
//	command_device.go        CheckDevice, UpdateDevice, ReportPresence, Lose
//	command_phone.go         AddPhone, ImportPhones, EditPhone, SendPhone, VerifyPhone, SealPhones
//	command_passkey.go       AddPasskey, VerifyPasskey, SetKeysOnly
//	command_backupcodes.go   MakeBackupCodes, VerifyBackupCode
//	command_apppassword.go   CreateAppPassword, RevokeAppPassword, VerifyAppPassword
//	command_browser.go       TrustBrowser, CheckBrowser, EndTrust
//	command_signin.go        Begin, Cancel, Decide, Fetch, Send, Waive
//	command_verify.go        Verify, Enter, CountRefusals, ReportRefusal
//	command_session.go       IssueToken, EndSession, Spend
//
// The room question has what several rules ask about an account. Nothing in it changes a state.
//
//	question_factor.go    Is this a factor? Does the account have one?
//	question_working.go   Does this credential work now, or is it suspended or refused? May this phone be offered?
//	question_newcomer.go  Has the user ever had a factor? May they be invited, or sign in without one?
//	question_fresh.go     Is this proof fresh?
//	question_stepup.go    Does this change lack a step-up, or have to wait?
//	question_lock.go      Is the account locked? What does a guess cost?
//	question_code.go      With which seeds and steps is a typed code compared? Is it spent?
//	question_methods.go   Which methods, devices and phones does a sign-in offer? Which decoys does a phantom offer?
//	question_rules.go     Do the access rules refuse this proof?
//	question_session.go   Is this session still valid?
//	question_verdict.go   Is this user's password enough? What is their next mark?
//	question_permit.go    Is this permit still valid? Which does a sign-in or a change give?
//	question_veto.go      Which of the owner's links work?
//
// The room effect has the changes that several commands make.
//
//	effect_decision.go     building a Decision and its log entries
//	effect_notices.go      notices for the owner, and every text message that has no code
//	effect_attempts.go     charging a wrong attempt, and refusing one on a locked account
//	effect_codes.go        spending a right code, following a clock's drift, issuing a code within the rate limits
//	effect_credentials.go  removing credentials
//	effect_proofs.go       ending proofs, sign-ins and every other pending way in
//	effect_waits.go        starting the wait before a removal, and cancelling a removal or a recovery
//
// The room containment has the commands that shut an intruder out. A name such as Suspend stands for its decide method
// from here on.
//
//	containment.go             the table of what each security event revokes
//	containment_suspension.go  Suspend: suspending and resuming an account or credentials, and theft reports
//	containment_directory.go   ReportDirectory, and the suspension of a user who has left the directory
//	containment_risk.go        whether a password change answers a break-in; DismissWarnings
//
// The room dispatch has the checks that come before every decide method. It follows containment because it turns some
// reports of a loss into a suspension. It precedes the other commands because three of them pass an Enrol through it.
//
//	dispatch.go               retries, unknown names, and proofs or additions that the account or the policy rules out
//	dispatch_change_rules.go  which changes need a step-up, and that the last working factor stays
//	dispatch_double_click.go  the second click of a double click
//
// The room account has the commands about the account as a whole.
//
//	account.go             Create, Delete, Classify; SetPerson and LinkPerson, which link it to a user
//	account_turnoff.go     TurnOff
//	account_invitation.go  Invite, ReturnMail, and whether an invitation's token works
//	account_officers.go    what officers approve: Reset, IssuePass, InviteToAdd, Resume, RemoveFactors; and Manage
//	account_protection.go  Protect, Unprotect
//	account_twostep.go     EnrolTwoStep, EndTwoStep, MakeRecoveryKey
//	account_password.go    ChangePassword, ResetPassword
//	account_recovery.go    StartRecovery; RecoveryAct, which sends a code to a phone, takes evidence, or cancels
//	account_grant.go       RedeemGrant, which completes a password reset or a recovery
//	account_veto.go        Veto
//
// The room credential has the commands that add, change and remove one credential.
//
//	credential_seed.go          Enrol, Resync
//	credential_device.go        UpdateDevice, ReportPresence, Lose
//	credential_removal.go       Remove: a seed, a passkey, the backup codes or the pass
//	credential_phone.go         AddPhone; EditPhone, which also removes one
//	credential_phone_import.go  ImportPhones
//	credential_phone_code.go    SendPhone and VerifyPhone: the code that confirms a new phone
//	credential_phone_compat.go  SealPhones, for numbers that were stored in clear
//	credential_passkey.go       AddPasskey, SetKeysOnly
//	credential_backupcodes.go   MakeBackupCodes
//	credential_apppassword.go   CreateAppPassword, RevokeAppPassword
//	credential_browser.go       TrustBrowser; EndTrust, which also signs a device out
//
// The room signin has the commands that let somebody in.
//
//	signin_begin.go        Begin, which prompts the devices; Cancel
//	signin_approval.go     Decide and Fetch: a device allows or denies a sign-in, and shows its code
//	signin_send.go         Send: a sign-in's code goes to a phone
//	signin_verify.go       Verify: a seed's code, outside a sign-in
//	signin_enter.go        Enter: a seed's code or a sent one finishes a sign-in
//	signin_passkey.go      VerifyPasskey
//	signin_backupcodes.go  VerifyBackupCode, also for a temporary pass
//	signin_apppassword.go  VerifyAppPassword
//	signin_trust.go        CheckBrowser, CheckDevice and Waive, which ask the user for nothing
//	signin_twostep.go      SendTwoStep and VerifyTwoStep: the code of two-step verification, and the recovery key
//	signin_refusals.go     ReportRefusal, CountRefusals
//	signin_token.go        IssueToken, for an ID token; Spend, for a ticket
//	signin_logout.go       EndSession
//
// The room apply has what holds for every command, so that no kind can forget it. The last four files adjust a state
// each time it is read.
//
//	apply.go                 Apply: the order of the steps
//	apply_rules.go           access rules overrule an accepted proof
//	apply_unproved.go        the first factor ends what was added without a proof; unused seeds expire
//	apply_proofs.go          proofs end with their credential
//	apply_dependants.go      browsers and unfinished enrolments end with the factor that authorised them
//	apply_inherited.go       a new credential counts as the method that added it
//	apply_bookkeeping.go     times of last use, used invitations, and the marks of managed, suspended and at-risk accounts
//	apply_notices.go         the details of notices
//	apply_permits.go         the account's standing, the sign-in of a confirmation, and the first click
//	apply_sessions.go        an accepted proof opens its sessions
//	apply_applications.go    the list of the applications that a user is signed in to
//	apply_logouts.go         which of them are logged out
//	apply_logouts_level8.go  the same, for commands of feature level 8
//	apply_warnings.go        warnings for denied prompts and wrong codes, and the origins of sign-ins
//	apply_log.go             the facts about a sign-in in its log entry
//	apply_epoch.go           after a restore from a backup
//	apply_clock.go           after a clock correction
//	apply_rotation.go        after a key rotation
//	apply_tightenings.go     after the policy has become stricter
//
// # What happens in several places
//
// A rule about one of these acts has to hold in each of its files.
//
//   - A phone gets an SMS or a call with a code (NoticeSend): signin_send.go, account_recovery.go,
//     credential_phone_code.go and signin_twostep.go. Each asks question_working.go, and queues nothing for a phone that
//     is suspended. The first two, and the offer in question_methods.go, ask isPhoneOffered. The other two ask
//     isBarredByAccount.
//   - A phone gets an SMS without a code (NoticeTell): effect_notices.go alone. These warnings go to suspended phones
//     too.
//   - A queued notice is delivered: cluster/node/notices.go, outside this package. It drops a code that has expired or
//     was replaced, and looks at nothing else. So a rule that must also stop what is already queued goes there too.
//   - A device is prompted, or gets a code: signin_begin.go and signin_approval.go. The offer is in
//     question_methods.go, and effect_notices.go lists the devices to tell.
//   - A seed's code is accepted: signin_verify.go, signin_enter.go and, for Resync, credential_seed.go. All three call
//     acceptCode in effect_codes.go.
//   - A sent code is accepted: signin_enter.go, signin_twostep.go, credential_phone_code.go and account_recovery.go.
//   - A device's signature is accepted: signin_approval.go, signin_trust.go, account_password.go and
//     account_recovery.go.
//   - Any proof is accepted: the files of the last three items, signin_passkey.go, signin_backupcodes.go and
//     signin_apppassword.go. Each asks question_working.go whether the credential is barred, so a new reason to bar one
//     goes there.
//   - A factor is added: credential_seed.go (every seed, whichever command brings it), credential_phone_code.go,
//     credential_passkey.go, credential_backupcodes.go and account_twostep.go. An unused seed becomes a factor in
//     effect_codes.go, and a two-step phone in signin_twostep.go. Whether that needs a step-up is in question_stepup.go,
//     except that backup codes always do.
//   - A factor is removed: credential_removal.go, credential_phone.go, credential_device.go, credential_browser.go,
//     account_twostep.go and account_protection.go; several at once in account_officers.go, account_password.go,
//     account_turnoff.go and account_grant.go. Whether that has to wait is in question_stepup.go.
//   - A credential is suspended: containment_suspension.go, account_password.go and account_veto.go.
//   - Sessions, browsers or app passwords are revoked after an event: the table in containment.go.
//
// # Where something new goes
//
// A new rule changes what commands decide, so it needs a new feature level in base_levels.go. Old commands are replayed,
// and must keep their results.
//
//   - If it is about one command, it goes into that command's decide method.
//   - If several commands ask the same thing, the answer goes into the room question. Look there first: the question
//     may exist. If several commands make the same change, it goes into the room effect.
//   - If it refuses a class of commands beforehand, it goes into dispatch.go. If it must hold after every command, it
//     is a step in the room apply.
//
// A new kind of command has its struct and its methods in the room command, and its decide method in the room of its
// subject. Add it to Command in command.go, and to the list and the numbers in command_kinds.go. If it names a step-up
// or a sign-in, or adds or removes a credential, say so in command_traits.go.
//
// A new kind of credential has its record in a new file of the room state, its field in state.go, and its commands in
// the rooms credential and signin. Then add it to the places that go through all kinds:
//
//   - state_credentials.go, question_factor.go, question_working.go and question_methods.go, so that rules see it
//   - state_proofs.go, question_rules.go, apply_rules.go, apply_sessions.go and apply_inherited.go, for its method
//   - dispatch.go and apply.go, which say where its proof counts, and for how much
//   - account_officers.go, account_password.go, account_grant.go and containment.go, which take it away
//   - apply_epoch.go, apply_clock.go and, if it is stored as a MAC, state_keys.go and apply_rotation.go
//
// A new setting is a field in the file of its subject in the room policy, with its bound in base_limits.go and a check
// in that file's validate method. Its zero value must change nothing. If turning it on refuses a kind of proof, count
// it in apply_tightenings.go. .github/CONTRIBUTING.md lists what a setting needs outside this package.
//
// # Conventions
//
// In a decide method, cmd is the command, the receiver q is its kind, and prev is the state before it. prev is never
// written to: nextState makes the new state, next, and a slice of next must be cloned before it is changed. The method
// collects its verdict in result, and returns saveAndRemember, saveState, logOnly or staleDecision. When one
// decision calls another, it passes its next as that one's prev.
//
// A parameter named state can be either state. So can the receiver s, unless the method changes it: then it is next.
package account
