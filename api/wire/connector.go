package wire

import "time"

// ConnectorReport is a running connector's word on whether it is ready.
type ConnectorReport struct {
	// Connectors of one kind and one tenant stand in for each other.
	Kind string `json:"kind" minLength:"1" maxLength:"32" example:"radius"`
	// Why it isn't ready. Absent if it is. The cluster keeps the first 300 characters, as printable ASCII.
	Problem string `json:"problem,omitzero" maxLength:"4096"`
}

// Connector is a connector, or its replicas that share a key, as the cluster hears from it.
type Connector struct {
	// The SPIFFE ID of its key.
	Client string `json:"client"`
	// Absent if the client has never reported, as PAM and your own front-ends don't.
	Kind  string `json:"kind,omitzero" example:"radius"`
	State string `json:"state" enum:"ready,not ready,silent,not checked"`
	// Why it isn't ready, in the connector's own words.
	Problem string `json:"problem,omitzero"`
	// When it has last reported. Absent if it never has.
	HeardAt time.Time `json:"heard_at,omitzero"`
}

// The states of a [Connector].
const (
	ConnectorReady      = "ready"
	ConnectorNotReady   = "not ready"
	ConnectorSilent     = "silent"
	ConnectorNotChecked = "not checked"
)
