package account

// Outcome says whether a command succeeded, or why it was refused.
type Outcome uint8

// The general outcomes of a command. Only Stale has no effect and no log entry: the node evaluates the request again.
const (
	InvalidOutcome Outcome = iota
	Accepted
	Wrong
	Spent   // the code was right, but it or a later one was used before
	Expired // too old: a token, a grant or an app password
	Locked
	Stale
	Done
	Exists
	NotFound
	RefusedByPolicy
	TooMany  // a limit in base_limits.go is reached
	Conflict // the request id was used for something else, or the credential's id is taken

	Ended        // the sign-in, or the code that was sent, is over
	TooSoon      // a code was sent a moment ago, or too many within an hour: see RetryAt
	BadSignature // the device's key didn't sign this
	NotEligible  // this device may not do it
	LastPhone    // one verified phone must remain
	StepUp       // the change needs a second factor that was proved recently
	Full         // too many notices wait for delivery

	OutOfScope Outcome = 20 // the app password is for another service or network
	Reused     Outcome = 22 // a newer token has replaced the browser's token: two browsers have had it. Or a passkey's counter fell
)

// Outcomes of commands that turn two-factor protection on or off.
const (
	NoPhone    Outcome = 24 + iota // a verified phone is needed first
	Permanent                      // protection is on and can no longer be turned off
	Ineligible                     // policy excludes accounts of this class

	AlreadyOn Outcome = 32 // protection was to be turned on in the same step, and is on already
)

// Outcomes of commands about two-step verification, the older scheme with 4-digit codes.
const (
	TwoStepOn      Outcome = 30 + iota // end two-step verification first, or move to two factors
	TwoFactorFirst                     // the account has two factors, or can have them
)

// Outcomes of commands about account recovery.
const (
	NotYet     Outcome = 27 + iota // the wait isn't over: see RetryAt
	NoEvidence                     // a recovery needs at least one piece of evidence
)

// Suspended refuses a proof that was right, because its credential or the account is suspended. It costs what a wrong one
// costs, and front-ends are told that it was wrong.
const Suspended Outcome = 33

// Outcomes about invitations and managed accounts.
const (
	NotInvited      Outcome = 40 + iota // the token isn't that of an open invitation
	InvitationWaits                     // the owner can still stop the reset: see RetryAt
	HadFactor                           // only officers can invite the owner
	NotManaged
)

// Outcomes of commands on accounts that accept only passkeys (keys-only mode).
const (
	KeysOnly    Outcome = 44 + iota // the account takes nothing but passkeys
	FewPasskeys                     // too few would be left
)

// Outcomes of DismissWarnings.
const (
	FactorTooNew    Outcome = 47 + iota // the step-up's factor isn't older than the first open warning
	WarningsChanged                     // the open warnings aren't those that the owner has seen
)

// Outcomes of commands that link an account to a person's id in the directory.
const (
	PersonTaken Outcome = 50 + iota // another account has the id
	PersonFixed                     // only officers can give this account the id
)

// Outcomes about access rules.
const (
	Waived Outcome = 60 + iota // the person gets in without a second factor
	RefusedByRule
	RulesChanged // the client has a different version of the access rules
)

// LastFactor refuses to remove the last factor that works.
const LastFactor Outcome = 63

// outcomeNames are the names in log entries. They are signed: never change one.
var outcomeNames = [...]string{
	InvalidOutcome: "invalid", Accepted: "accepted", Wrong: "wrong", Spent: "spent", Expired: "expired", Locked: "locked",
	Stale: "stale", Done: "done", Exists: "exists", NotFound: "not-found", RefusedByPolicy: "refused-by-policy",
	TooMany: "too-many", Conflict: "conflict",

	Ended: "ended", TooSoon: "too-soon", BadSignature: "bad-signature", NotEligible: "not-eligible",
	LastPhone: "last-phone", StepUp: "step-up-needed", Full: "notices-full",
	OutOfScope: "out-of-scope", Reused: "token-reused",
	NoPhone: "phone-needed", Permanent: "permanent", Ineligible: "account-not-eligible",
	AlreadyOn:  "protection-on",
	NotInvited: "not-invited", InvitationWaits: "invitation-waits", HadFactor: "had-factor", NotManaged: "not-managed",
	TwoStepOn: "two-step-on", TwoFactorFirst: "two-factor-eligible",
	NotYet: "not-yet", NoEvidence: "evidence-needed",
	Suspended: "suspended",
	KeysOnly:  "keys-only", FewPasskeys: "passkeys-needed",
	FactorTooNew: "factor-too-new", WarningsChanged: "warnings-changed",
	PersonTaken: "person-taken", PersonFixed: "person-fixed",
	Waived: "waived", RefusedByRule: "refused-by-rule", RulesChanged: "rules-changed",
	LastFactor: "last-factor",
}

// String is the outcome's name in log entries.
func (o Outcome) String() string {
	if int(o) >= len(outcomeNames) || outcomeNames[o] == "" {
		return outcomeNames[0]
	}
	return outcomeNames[o]
}
