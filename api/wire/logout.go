package wire

// Logouts lists the back-channel logouts that are due.
type Logouts struct {
	// At most 64 for each client, in the order in which to deliver them.
	Logouts []Logout `json:"logouts"`
	// The clients that have logouts, due or not.
	Queues []LogoutQueue `json:"queues,omitzero"`
}

// LogoutQueue sums up the logouts of one client.
type LogoutQueue struct {
	// The client_id.
	Client string `json:"client" example:"wiki"`
	// How long the oldest logout has waited that the application hasn't accepted yet; 0: there is none.
	WaitSeconds int64 `json:"wait_seconds"`
}

// Logout is a session that an application must be told to end.
type Logout struct {
	ID string `json:"id"`
	// The client_id.
	Client string `json:"client" example:"wiki"`
	// The claim sid of the ID token, and so of the logout token.
	SID string `json:"sid"`
	// new: nobody has taken it yet. unreachable: it was taken, and no answer was reported. scheduled: it is due again
	// after an answer.
	State string `json:"state,omitzero" enum:"new,unreachable,scheduled"`
}

// The values of Logout.State.
const (
	LogoutNew         = "new"
	LogoutUnreachable = "unreachable"
	LogoutScheduled   = "scheduled"
)

// LogoutTokenRequest describes the logout token that you are about to sign, for the audit log.
type LogoutTokenRequest struct {
	// The id of the logout.
	Logout string `json:"logout" minLength:"1" maxLength:"128"`
	Client string `json:"client" minLength:"1" maxLength:"128" example:"wiki"`
	// The token's jti. Draw it at random.
	TokenID string `json:"jti" minLength:"1" maxLength:"64"`
	// The kid of the token's header.
	KeyID string `json:"kid" minLength:"1" maxLength:"64"`
}

// LogoutReport is an application's answer to a logout token.
type LogoutReport struct {
	// The id of the logout.
	Logout string `json:"logout" minLength:"1" maxLength:"128"`
	Client string `json:"client" minLength:"1" maxLength:"128" example:"wiki"`
	// false: the application has rejected the token.
	Accepted bool `json:"accepted"`
}

// SessionSuccessor names the session that replaces another one in the same browser.
type SessionSuccessor struct {
	// The id of the new session.
	Session string `json:"session" minLength:"1" maxLength:"64"`
}
