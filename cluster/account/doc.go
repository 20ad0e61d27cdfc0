// Package account is the functional core: the state of one account and its transitions.
//
// It is pure. It has no clock, randomness, module, goroutine, logger or map iteration: the same command on the same
// state gives the same result on every node and in every engine. Commands carry facts: the time, random bytes, sealed
// blobs, and the steps whose codes matched. A node collects them before it proposes the command. A refusal is an
// outcome with a log entry, like everything else.
//
// DESIGN.md is the place to start. This package is a part of the server, and isn't meant to be imported by other programs.
//
// # Terms
//
//   - A proof is a demonstration of a second factor: a right code, signature or token. A step-up is a recent proof that
//     authorises a change to the account.
//   - A phantom is the record of a name without an account. It answers like an account, to prevent user enumeration.
//   - To charge an attempt is to count it against the account's budget for guesses, which leads to delays and the lock.
//   - A module is the node's HSM or TPM. The pepper is a MAC key inside it.
//   - An entry is a record in the key-usage log. A notice is a notification for a front-end or a phone gateway.
//
// # Files
//
// A file's prefix is its noun. Each kind of command has its struct, validation and decision together in one file.
//
//	apply.go       Apply: the checks that come first for every command, and the helpers that build a Decision
//	command.go     Command, and the methods that each kind of command has
//	decision.go    outcomes, results and log entries
//	state.go       what is stored of an account; codec.go encodes states and commands
//	policy.go      a tenant's policy; its parts are in the files *_policy.go
//	limits.go      every bound, with its reason
//	levels.go      the feature level from which each rule holds
//	account*       creating and deleting an account, and the wait before a removal
//	verify*        one attempt with a one-time code: windows, replays, rate limits and the lock
//	signin*        a sign-in from its beginning to its end: approval on a device, codes that are sent, proofs and tickets
//	credential*    devices, authenticators, phones, backup codes, app passwords and trusted browsers; suspensions
//	passkey*       WebAuthn credentials, their challenges, and keys-only accounts
//	protection*    turning two-factor protection on and off
//	twostep*       two-step verification, the older scheme, and its recovery key
//	recovery*      account recovery, its evidence, grants, and the owner's veto
//	managed*       accounts that an employer owns: invitations, resets by officers, and leavers
//	access*        access rules: which methods an application accepts
//	session*       sessions, and the ID tokens that they authorise
//	person*        the link to a user of the directory
//	waiver*        sign-ins without a second factor, during the enrolment grace period
//	password.go    what follows from a change or a reset of the password
//	requests.go    idempotency: the answers that an account remembers
//	notice.go      notices for front-ends and gateways
//	epoch.go       what an account assumes after a restore from a backup
//	clock.go       how an account's time is set back after a clock correction
//	pseudonym.go   an account's name in the log
//	message.go     digests, and the messages for text proofs and sealed codes
//	compat.go      what only the data of an earlier release needs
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
