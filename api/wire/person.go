package wire

import "time"

// Person links an account to a user in a directory.
type Person struct {
	// An id that never changes, such as objectGUID or entryUUID. No two accounts of a tenant have the same.
	ID string `json:"id" minLength:"1" maxLength:"64" pattern:"^[a-z0-9][a-z0-9._-]*$" example:"4eb2306e-ebeb-4b6c-9f0a-2d1c7a35b8e4"`
	// The name that the user signs in with. Show it instead of the account's name. Any enroller can change it, so never
	// choose the account of a sign-in by it.
	Login string `json:"login,omitzero" maxLength:"128" example:"ann.archer"`
	// The account's name is no longer the user's, and someone else may have it now. Reject a sign-in unless you have found the
	// account by the id.
	Renamed bool `json:"renamed,omitzero"`
}

// DirectoryState is what directory sync has done to an account.
type DirectoryState struct {
	// Since then the account is suspended because its user has left. Absent: it isn't.
	SuspendedAt time.Time `json:"suspended_at,omitzero"`
	// Someone has also suspended or deleted it, so it stays blocked when the user comes back.
	AlsoByHand bool `json:"also_by_hand,omitzero"`
	// How many invitations were emailed.
	Mails int `json:"mails,omitzero"`
	// When the last email failed. Absent: it didn't.
	MailFailedAt time.Time `json:"mail_failed_at,omitzero"`
}

// Links is a part of a list that gives accounts their users' ids. Propose the first part. When the proposal is done, send the
// others in order, before it would have expired.
type Links struct {
	Links []Link `json:"links" minItems:"1" maxItems:"50"`
	// How many links follow in later parts.
	Left int `json:"left,omitzero" minimum:"0" maximum:"10000000"`
	// The digest of the next part; required if links are left. It is the SHA-256 of these fields, each after its length in four
	// bytes: "strongroom/links/v1", that part's left in four bytes, its next_sha256 (32 zeros in the last part), and the
	// account, person and replaces of each of its links. Numbers are big-endian.
	NextSHA256 []byte `json:"next_sha256,omitzero" maxLength:"44"`
	// The id of the proposal that is done. Absent: propose this part. A part that was carried out before changes nothing.
	Proposal string `json:"proposal,omitzero" maxLength:"64"`
}

// Link gives one account a directory id.
type Link struct {
	// The account's name, spelt as it is stored.
	Account string `json:"account" minLength:"1" maxLength:"128" example:"ann"`
	Person  string `json:"person" minLength:"1" maxLength:"64" pattern:"^[a-z0-9][a-z0-9._-]*$"`
	// The id that the account has now. Absent: it has none.
	Replaces string `json:"replaces,omitzero" maxLength:"64" pattern:"^[a-z0-9][a-z0-9._-]*$"`
}
