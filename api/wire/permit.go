package wire

// PermitCheck asks whether a user's session may go on.
type PermitCheck struct {
	// The newest permit that an answer has given for this session.
	Permit Secret `json:"permit,omitzero" maxLength:"256" example:"permit.oQKkARsAAAGZ"`
}

// Headers with which a client says what it intends. Each counts if its value is "true".
const (
	// WithoutOwnerHeader says that support deletes an account, or turns its two-factor off, without its owner's proof.
	WithoutOwnerHeader = "Without-Owner"
	// EvenIfSuspendedHeader says that a deletion may end the account's suspension.
	EvenIfSuspendedHeader = "Even-If-Suspended"
	// KnownAccountsOnlyHeader has a name without an account answered with the problem not-found, and creates none by
	// itself. It is for tools whose users type names, and for connectors that look for a user's account.
	KnownAccountsOnlyHeader = "Known-Accounts-Only"
	// BareChallengeHeader says that the sender computes a passkey's challenge from [BareSignInID], so that the
	// sign-in's id can have a secret. A request with a mark or a permit implies it.
	BareChallengeHeader = "Bare-Challenge"
)
