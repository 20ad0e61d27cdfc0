package wire

import "time"

// DirectoryReport says what you have read about a user in your directory.
type DirectoryReport struct {
	// The user is disabled, or past their end date. Don't set it for a lockout, or for a user whom you couldn't find.
	Disabled bool `json:"disabled,omitzero"`
	// When the password was last changed. A time more than five minutes ahead is ignored.
	PasswordChangedAt time.Time `json:"password_changed_at,omitzero"`
}

// PasswordWatch says which password changes in your directory the cluster needs to hear of.
type PasswordWatch struct {
	// Report a change that is later than this. After a restore, it is in 1970 until the last change has been reported.
	// For a password without a date, then report 1970-01-01T00:00:01Z.
	ChangedAfter time.Time `json:"changed_after"`
	// The account has had a warning, a suspension or a disabling, or a restore may have lost one. The next password
	// change revokes its trusted browsers and app passwords.
	AtRisk bool `json:"at_risk,omitzero"`
}
