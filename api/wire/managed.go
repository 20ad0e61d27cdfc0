package wire

import (
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// NewInvitation invites the owner of an account to add a first credential.
type NewInvitation struct {
	// When it expires, at most 30 days from now. Default: in 7 days.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Reserve the invitation email with this number, counted from 1 for the account's user. If it isn't the next
	// number, the request fails with the problem type exists, and nothing changes. So if several senders ask, only one
	// gets the token.
	Mail int `json:"mail,omitzero" minimum:"0" maximum:"100"`
	// Issue no invitation, but release the reservation of the email, because it wasn't sent. The invitation with this
	// expires_at is revoked.
	Unsent bool `json:"unsent,omitzero"`
	// Don't revoke an enroller's invitation that expires later than this one, such as that in the user's mailbox. Both
	// tokens then work, until one has added a factor. Not with mail.
	KeepEarlier bool `json:"keep_earlier,omitzero"`
}

// Invitation is an invitation that wasn't used yet, without its token.
type Invitation struct {
	// Officers issued it, with a reset.
	Reset bool `json:"reset,omitzero"`
	// Officers issued it, and revoked no credential.
	Additional bool `json:"additional,omitzero"`
	// From when it works.
	ReadyAt   time.Time `json:"ready_at"`
	ExpiresAt time.Time `json:"expires_at"`
	// The first 8 bytes of the SHA-256 of its token, in hexadecimal. With it, a front-end can tell that a link is out of date without
	// using it.
	Fingerprint string `json:"fingerprint,omitzero" example:"5f1b7c0de2a94c38"`
	// That of the token that was issued with keep_earlier, while it works.
	SecondFingerprint string `json:"second_fingerprint,omitzero"`
}

// FingerprintInvitation returns the Fingerprint of the invitation that has this token.
func FingerprintInvitation(token Secret) string {
	sum := sha256.Sum256([]byte(token.Reveal()))
	return hex.EncodeToString(sum[:8])
}

// Resets is a request for officers to approve an action on accounts. The action is a reset, unless the request has one
// of link, unlock, resume, remove, invite and pass_hours. In a tenant that isn't managed, the operators approve link,
// resume and remove, and the other actions are refused.
type Resets struct {
	// Required, except with link.
	Accounts []Reset `json:"accounts,omitzero" minItems:"1" maxItems:"50"`
	// Link accounts to their users' ids in the directory. Send it instead of accounts. In a tenant that isn't
	// managed, operators sign it.
	Link *Links `json:"link,omitzero"`
	// Only unlock the accounts. No credential is revoked, and no invitation is issued.
	Unlock bool `json:"unlock,omitzero"`
	// Only lift the suspension of each account, or of its named credentials. That of the directory stays.
	Resume bool `json:"resume,omitzero"`
	// Only remove the named factors of each account. No invitation is issued. Taking the last one starts the waiting
	// period of a removal.
	Remove bool `json:"remove,omitzero"`
	// Only issue an invitation, which adds a credential. None is revoked.
	Invite bool `json:"invite,omitzero"`
	// Only give each account a temporary pass, which works for so many hours after the wait of a reset.
	PassHours int `json:"pass_hours,omitzero" minimum:"0" maximum:"168"`
	// The call that has led to this request. Officers sign it, and the audit log records it.
	SupportCase SupportCase `json:"support_case,omitzero"`
}

// SupportCase says which call has led to a proposal to officers, as its proposer claims. Both fields are optional.
type SupportCase struct {
	// The number in your ticket system, such as INC0012345, HELP-123 or #4711. It has an optional #, an optional prefix
	// and a number. The prefix is a capital letter, up to 9 more capital letters or digits, and an optional hyphen.
	// The number is one to three groups of digits, with a hyphen or a dot between them. From feature level 10 on, forms
	// like IT_1234, IT-HELP-123, ITSERVICEDESK-12, 2027/0105 and 1234A are valid too.
	TicketNumber string `json:"ticket_number,omitzero" maxLength:"32" example:"INC0012345"`
	// How the help desk has made sure who is calling. none means that it hasn't.
	CallerVerifiedBy string `json:"caller_verified_by,omitzero" enum:"call-back,in-person,video-call,manager,other,none"`
}

// Reset is one account in an operation that officers approve.
type Reset struct {
	Account string `json:"account" minLength:"1" maxLength:"128" example:"alice"`
	// The ids of the credentials that end. Default: all. With resume: those whose suspension is lifted. Default: the account's.
	// Required with remove.
	Credentials []string `json:"credentials,omitzero" maxItems:"32"`
	// The SHA-256 of the invitation's token. Draw the token yourself, with 128 random bits in at most 64 characters, and give it
	// only to the owner. Required for a reset, and with invite.
	InvitationSHA256 []byte `json:"invitation_sha256,omitzero" maxLength:"44"`
	// Required with pass_hours: a hash of each code. Draw the codes yourself:
	// see "Propose a temporary pass" in api-reference.md.
	PassCodes [][]byte `json:"pass_codes,omitzero" maxItems:"10"`
}

// Officers are those who sign for the accounts of a managed tenant.
type Officers struct {
	// How many must sign.
	Approvals int `json:"approvals"`
	// How long an invitation or a pass waits for a veto.
	WaitMinutes int       `json:"wait_minutes"`
	List        []Officer `json:"list"`
	// Always true: a request to them can have a support_case.
	SignSupportCases bool `json:"sign_support_cases,omitzero"`
}

// Officer is one entry of the policy's officers.
type Officer struct {
	Name string `json:"name" example:"olga"`
	// Their own account, for which they can't approve. Absent: the entry names none.
	Account string `json:"account,omitzero" example:"olga"`
	// Those of the entry's passkeys that can sign now.
	Passkeys []OfficerPasskey `json:"passkeys,omitzero"`
}

// OfficerPasskey is a passkey with which an officer signs.
type OfficerPasskey struct {
	// Its id among the credentials of the officer's account.
	Credential string `json:"credential"`
	// For allowCredentials.
	Descriptor PasskeyDescriptor `json:"descriptor"`
	// As in Passkey.
	SSHKey string `json:"ssh_key"`
}

// Filters of a list of accounts.
const (
	OnlyNoFactor  = "no_factor"
	OnlyNeverUsed = "never_used"
	OnlyLocked    = "locked"
	OnlySuspended = "suspended"
	OnlyLeaving   = "leaving"
	OnlyExposed   = "exposed"
	OnlyWaived    = "waived"
	OnlyWarned    = "warned"
)

// AccountQuery selects accounts.
type AccountQuery struct {
	// Only these accounts. no_factor: nothing can prove who owns it. never_used: none of its credentials was ever right. leaving:
	// deleted, and waiting to be erased. waived: it relies on enrol_until. exposed: it has credentials that were on a stolen node.
	// warned: it has had a warning in the last seven days. This filter uses an index, and reads no other accounts.
	Only string `json:"only,omitzero" enum:"no_factor,never_used,locked,suspended,leaving,waived,exposed,warned"`
	// Only accounts that weren't used since this time.
	UnusedSince time.Time `json:"unused_since,omitzero"`
	// Only accounts with this name, or whose user has this login. The match is case-insensitive.
	Login string `json:"login,omitzero" maxLength:"128" example:"ann.archer"`
	// The next of the page before.
	After string `json:"after,omitzero" maxLength:"128"`
	// The most accounts of a page. Default: 100.
	Limit int `json:"limit,omitzero" minimum:"0" maximum:"2000"`
	// Give each account's labels too.
	Labels bool `json:"labels,omitzero"`
	// Count the tenant's failures, locks and resets from this time on: see activity. Only for the help desk and officers.
	ActivityFrom time.Time `json:"activity_from,omitzero"`
	// Count them until just before this time, which is at most 26 hours later. Required with activity_from.
	ActivityTo time.Time `json:"activity_to,omitzero"`
}

// Accounts is a page of accounts, in the byte order of their names.
type Accounts struct {
	Accounts []AccountRow `json:"accounts"`
	// Send it as after to get the next page. Absent on the last page.
	Next string `json:"next,omitzero"`
	// The counts of the whole tenant. Absent until this node has counted; ask again in a second.
	Counts *AccountCounts `json:"counts,omitzero"`
	// Who has asked, and so whose tenant this is. A client's first certificate doesn't say that.
	Caller string `json:"caller,omitzero" example:"spiffe://strongroom.example/tenant/acme/frontend/web-1"`
	// When the tenant has reached feature level 10, or now if it hasn't yet. Absent: it was created at that level.
	UpgradedAt time.Time `json:"upgraded_at,omitzero"`
	// Only with activity_from. It is that of the whole tenant, whatever the filters are.
	Activity *Activity `json:"activity,omitzero"`
}

// Activity counts entries of the log for one tenant. Guesses at names without an account count too.
type Activity struct {
	// Codes, passkeys and app passwords that were rejected. The same wrong code, sent again and again, counts once.
	Failures int64 `json:"failures"`
	// Accounts that rejected an attempt because they were locked.
	Locks int64 `json:"locks"`
	// Resets by officers.
	Resets int64 `json:"resets"`
	// The true numbers may be higher: some entries are pruned, or the node couldn't count all of them in five seconds.
	Incomplete bool `json:"incomplete,omitzero"`
}

// AccountRow is an account in a list.
type AccountRow struct {
	Account   string    `json:"account" example:"alice"`
	Class     string    `json:"class,omitzero"`
	CreatedAt time.Time `json:"created_at"`
	// Something can prove who owns the account.
	Factor bool `json:"factor"`
	// When one of its present credentials was last right. Absent: never.
	UsedAt    time.Time `json:"used_at,omitzero"`
	Locked    bool      `json:"locked"`
	Suspended bool      `json:"suspended"`
	// Its newest warning of the last seven days. Absent: it has none.
	Warning *Warning `json:"warning,omitzero"`
	// When its invitation expires. Absent: it has none.
	InvitedUntil time.Time `json:"invited_until,omitzero"`
	// When an offboarded user's account is erased.
	ErasedAt time.Time `json:"erased_at,omitzero"`
	// From when the account can be removed without its owner, for 14 days. Absent: nobody has asked for that.
	RemovableAt time.Time `json:"removable_at,omitzero"`
	// The account has a factor, or had one. An enroller can neither invite its owner nor give it an id, unless
	// no factor is left and the policy has open_enrolment.
	HadFactor bool `json:"had_factor,omitzero"`
	// Absent if the account has no directory id.
	Person *Person `json:"person,omitzero"`
	// Only with a person, or if directory sync has suspended the account by its name.
	Directory *DirectoryState `json:"directory,omitzero"`
	// The kinds of its factors, suspended ones too. Of a keys-only account, only passkey. Absent: it has none.
	Factors []string `json:"factors,omitzero" enum:"passkey,device,authenticator,phone,backup_codes"`
	// The ids of its credentials that were on a stolen node, and that its owner should replace.
	Exposed []string `json:"exposed,omitzero"`
	// Only if the query asks for them: the labels that its authenticators were added with, such as the serial number of a key fob.
	Labels []string `json:"labels,omitzero"`
	// What enrol_accounts of the policy calls it. Only if it has a directory id, has never had a factor, and was never
	// reset.
	WaiverID string `json:"waiver_id,omitzero" example:"q3Zr8xKd"`
	// Absent: it needs a second factor everywhere.
	Waiver *Waiver `json:"waiver,omitzero"`
}

// AccountCounts are the accounts of a tenant. A node counts them in the background, and less often the more there are.
type AccountCounts struct {
	CountedAt time.Time `json:"counted_at"`
	Total     int64     `json:"total"`
	NoFactor  int64     `json:"no_factor"`
	NeverUsed int64     `json:"never_used"`
	Locked    int64     `json:"locked"`
	Suspended int64     `json:"suspended"`
}

// Attempt is an attempt to prove something, as the log has it.
type Attempt struct {
	At time.Time `json:"at"`
	// The operation of the log entry.
	Operation string `json:"operation" example:"verify"`
	// The true outcome, also where the front-end received "wrong".
	Outcome string `json:"outcome" example:"spent"`
	// Why a passkey was rejected, such as an origin that the policy doesn't have.
	Reason string `json:"reason,omitzero"`
	// What the user signed in to, as the client has named it.
	Service string `json:"service,omitzero" example:"vpn"`
	// About where the sign-in came from, while the cluster remembers it or its session.
	Place string `json:"place,omitzero" example:"Zürich, Switzerland"`
	// The code was one of a temporary pass.
	Pass bool `json:"pass,omitzero"`
	// The client that asked.
	Client string `json:"client" example:"frontend/vpn"`
	// The index of the log entry.
	Entry int64 `json:"entry"`
}
