package pairing

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm"
)

// Route is one request to a waiting node, with its answer. Both are CBOR. Each request can be repeated.
type Route[In, Out any] struct {
	name string
	// isForSigners lets the operators of the node's order ask too. Otherwise, only the operator who has paired the node may.
	isForSigners bool
}

func (r Route[In, Out]) path() string { return "/pairing/v1/" + r.name }

// None is an empty request or answer.
type None struct{}

// The routes, in the order of their use.
var (
	claim       = Route[Secret, None]{name: "claim"}
	Describe    = Route[None, Description]{name: "describe"}
	GetSettings = Route[None, wire.NodeSettings]{name: "get-settings"}
	// Probe has the node connect to other nodes. It answers what went wrong with each; empty: nothing.
	Probe = Route[[]Target, []string]{name: "probe"}
	// Join has the node ask a running cluster to let it in. It takes the place of all that follows.
	Join = Route[Cluster, None]{name: "join"}

	// PutOrder replaces the node's order. If the text is the same, the node keeps its signatures.
	PutOrder = Route[Order, None]{name: "put-order"}
	GetOrder = Route[None, Order]{name: "get-order", isForSigners: true}
	// AddSignatures takes signatures of the order, by operators' names.
	AddSignatures = Route[map[string][]byte, None]{name: "add-signatures", isForSigners: true}

	// GiveKeys, and all after it, need an order that enough operators have signed.
	GiveKeys  = Route[Keys, None]{name: "give-keys"}
	PutBackup = Route[BackupPart, None]{name: "put-backup"}
	// MakeState has the first node create the cluster's state, or restore it.
	MakeState = Route[None, State]{name: "make-state"}
	// Start ends the pairing: the node keeps its certificate, and is ready to be served.
	Start = Route[Certificates, None]{name: "start"}
)

// Description is what a waiting node says about itself.
type Description struct {
	Request    wire.JoinRequest
	ModuleKind string // config.TPM or config.PKCS11
	Version    string
	KnownLevel uint32
	Time       int64          // Unix milliseconds
	Keys       []hsm.KeyCheck // of the wrapping keys that it has taken in
	IsGreeting bool           // on its cluster port: see Target
}

// MaxTargets bounds a Probe. A cluster may have more members than an engine takes while nodes are replaced.
const MaxTargets = 16

// Target is a port that a node has to reach.
type Target struct {
	Address string
	// Greeting is what a waiting node sends on its cluster port: the digest of its identity key. Zero: any answer will do.
	Greeting Digest
}

// Cluster is the one that a node joins.
type Cluster struct {
	Peers       []string // API addresses
	Authority   []byte   // PEM
	SafeKey     string   // see bootstrap.JoinOptions
	ApprovalKey string   // of a cluster of TPMs: a line of an SSH public key file
}

// Keys are what the safe has wrapped for a node.
type Keys struct {
	Wrapped     wire.WrappedKeys
	ApprovalKey string // as in Cluster
}

// Limits of a backup that is sent to a node.
const (
	MaxBackupFiles = 10_000
	BackupPartSize = 256 << 10
)

// BackupPart is a piece of a backup. The first piece of the first file removes what was sent before.
type BackupPart struct {
	File    int // counts from 0, oldest first
	Offset  int64
	Content []byte
}

// State is what the first node has made.
type State struct {
	Certificates Certificates
	// RosterChanges are the signed changes of the operators that a backup has, and the order lacks; each is a machine.Proposal.
	// If there are any, nothing was restored.
	RosterChanges [][]byte
}

// Certificates are those of a cluster's first nodes.
type Certificates struct {
	Authority []byte            // PEM
	Chains    map[string][]byte // PEM, by node id
}
