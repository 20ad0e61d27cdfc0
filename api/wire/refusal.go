package wire

// Refusal says that you have denied a user access without asking for a second factor.
type Refusal struct {
	// Why: not_in_group, the user is in no group that may use the service; broken_group, a group that decides is
	// missing or set up wrongly; suspended, the account is; no_factor, the user has no second factor; no_method, none
	// of their factors counts here.
	Reason string `json:"reason" enum:"not_in_group,broken_group,suspended,no_factor,no_method"`
	// What the user wanted to sign in to.
	Service string `json:"service,omitzero" maxLength:"128" example:"vpn"`
	// The user's IP address. The log gets only its country, and only with log_countries.
	Address string `json:"address,omitzero" maxLength:"64" example:"192.0.2.7"`
}

// Reasons of a Refusal.
const (
	RefusalNotInGroup  = "not_in_group"
	RefusalBrokenGroup = "broken_group"
	RefusalSuspended   = "suspended"
	RefusalNoFactor    = "no_factor"
	RefusalNoMethod    = "no_method"
)
