package company

import "strongroom.internal/appliance/internal/connect"

// step is what a server is asked to do. Each can be repeated.
type step string

const (
	// These change nothing.
	stepInspect step = "inspect"
	stepTry     step = "try"     // the configuration, from a temporary folder
	stepLookUp  step = "look up" // groups and accounts, which an operator's machine can't read
	stepReveal  step = "reveal"  // a secret that another server needs

	// stepStage adds the keys, the secrets and the attachments that are missing. It replaces nothing that a connector uses.
	stepStage step = "stage"
	// stepClose installs an interim, before the proposal.
	stepClose step = "close"
	// stepSuspend suspends the accounts that the synchronisation's new settings leave out.
	stepSuspend step = "suspend"
	// stepRetire removes a connector that has left the file.
	stepRetire step = "retire"
	// stepPublish gives a portal the public keys of the others.
	stepPublish step = "publish"
	// stepActivate writes the configuration and the secrets, and restarts the service. If that fails, it puts the former ones back.
	stepActivate step = "activate"
	// stepProve signs a challenge with the connector's keys, and changes nothing.
	stepProve step = "prove"
	// stepRoster stores the clients of the file's connectors.
	stepRoster step = "store the roster of"
)

// byApply is the only Writer of a request.
const byApply = "apply"

// request is one step for one connector. It has secrets: never print it.
type request struct {
	Step      step
	Connector string
	Folder    string // empty: the package's
	// Writer is byApply. A server with release 1.11 writes it into the header of the configuration.
	Writer      string
	Config      string // TOML, without a header
	Authority   []byte // of the cluster
	Attachments attachments
	Secrets     map[string]string // by their files

	KeepsConfig bool        // for stepActivate and stepClose: the present configuration stays
	Draft       string      // empty; release 1.11 sends it, and Serve refuses unknown fields
	Reveal      string      // for stepReveal: the file
	PublicKeys  attachments // for stepPublish
	LookUp      lookUp

	Tenant        string             `json:",omitzero"` // for stepStage
	Skips         connect.SetupSkips `json:",omitzero"` // for stepTry
	Stops         bool               `json:",omitzero"` // for stepClose
	WantedSecrets []string           `json:",omitzero"` // for stepClose: the new settings' files, which stay

	Challenge string   `json:",omitempty"` // for stepProve
	Roster    []string `json:",omitempty"` // for stepRoster
}

// reply is a server's answer to a request. It has secrets: never print it.
type reply struct {
	Error    string
	Problems []string // of single settings, in the place of Error
	Notes    []string // for the operator

	State  serverState // after stepInspect and stepStage
	Secret string
	Found  found

	Signatures map[string][]byte // of stepProve, by the settings of their keys
}

// serverState is what a server has of one connector.
type serverState struct {
	Hostname, Folder   string
	Config             string            // empty: there is none
	PublicKeys         map[string][]byte // by their settings
	SecretDigests      map[string]string // by their files
	MissingAttachments []string
	WebhookSecret      string
	TokenKeys          tokenKeyState
	Service            serviceState
	IsUnfinished       bool // an earlier run has written files, and hasn't seen the service run with them
	MayRunFormerConfig bool // an earlier run has ended between writing the configuration and the restart
	Journal            journal
	Roster             []string
	// Neighbours has the configurations of the server's other connectors, as apply has written or staged them.
	Neighbours map[string]string
}

// isPaused reports whether an interim has stopped the service, and nobody has started it since.
func (s serverState) isPaused() bool { return s.Journal.IsPaused && s.Service != serviceRunning }
