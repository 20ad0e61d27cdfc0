package pkcs11

import "time"

// Report is what Check found out about a module.
type Report struct {
	Module   string `json:"module"`
	Firmware string `json:"firmware"`
	Token    string `json:"token,omitzero"`
	Serial   string `json:"serial"`
	// OAEPHash is the hash with which the module wraps keys for another one, if it is the safe.
	OAEPHash string  `json:"oaep_hash,omitzero"`
	Trials   []Trial `json:"trials,omitzero"`
	Speeds   []Speed `json:"speeds,omitzero"`
	// NotChecked names the module's mechanisms of which it isn't known whether they let keys out, each with the reason.
	NotChecked []string `json:"not_checked,omitzero"`
	// Warning is what the status of a node on this module would say about leaks, also of keys that are on the token.
	// For a TPM, it has the problems with which a node still runs.
	Warning string `json:"warning,omitzero"`
}

// Trial is the result of one test of a module: something that the module must do, or must refuse.
type Trial struct {
	What string `json:"what"`
	For  string `json:"for"`
	OK   bool   `json:"ok"`
	// How the module does it, if there are several ways, or why it can't.
	How string `json:"how,omitzero"`
	// Cure names the settings that may help after a failure, if any are known.
	Cure string `json:"cure,omitzero"`
	// Leak is the name of the leak that a failed trial has found. Unlike other failures, a leak lets a node start.
	Leak string `json:"leak,omitzero"`
}

// Speed is how often a module does something in a second.
type Speed struct {
	What string `json:"what"`
	// One is the number with one session, and All with as many as a node uses.
	One int `json:"one_session"`
	All int `json:"all_sessions"`
	// Latency is how long one operation takes with one session.
	Latency time.Duration `json:"-"`
}

// The values of Speed.What for a usual verification, and for the enrolment of a device.
const (
	SpeedOfVerification = "codes of sealed seeds"
	SpeedOfEnrolment    = "new devices"
)

// Rehearsal says for which role Rehearse tests a token: that of a node, or that of the safe (the offline module that
// holds the wrapping keys). The zero value tests it as a node whose safe is the same HSM product.
type Rehearsal struct {
	// OAEPHash is that of the safe's Report. A node has to unwrap with it.
	OAEPHash string
	// Trust makes it the rehearsal of a safe. It has to call TrustTransportKey in another process.
	Trust func(pkix []byte) error
}
