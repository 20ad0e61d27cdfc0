// Package keylist describes the kinds of keys that a cluster has, for `strongroom key list` and for the auditors' report.
package keylist

// Kind is one kind of key.
type Kind struct {
	Name     string // as log entries have it
	Protects string
	Where    string
	Rotation string // how it is rotated, or that it can't be
}

const (
	inModules = "each node's module, the safe"
	wrapped   = "the database, encrypted"
	inNode    = "the node's module"

	withAll     = "key rotate --all"
	replaceNode = "replace the node"
)

// Kinds has the keys of the cluster first, and then those of which each node has its own.
var Kinds = []Kind{
	{Name: "wrapping", Protects: "seeds, backups, other keys", Where: inModules, Rotation: "key rotate"},
	{Name: "binding", Protects: "stored data, against swapping", Where: inModules, Rotation: "can't be rotated"},
	{Name: "authority", Protects: "certificates of nodes", Where: wrapped, Rotation: withAll},
	{Name: "device-trust", Protects: "certificates of trusted devices", Where: wrapped, Rotation: withAll},
	{Name: "code", Protects: "pushed and texted codes", Where: wrapped, Rotation: withAll},
	{Name: "pepper", Protects: "typed secrets, links, phone numbers, trusted browsers", Where: wrapped, Rotation: withAll},
	{Name: "fingerprint", Protects: "hashes of typed codes", Where: "memory of the module's process", Rotation: "key rotate"},
	{Name: "safe", Protects: "new keys and roots, by signing", Where: "the safe", Rotation: "key copy, key rotate"},
	{Name: "identity", Protects: "the node's TLS connections", Where: inNode, Rotation: replaceNode},
	{Name: "log", Protects: "the log, by signing", Where: inNode, Rotation: replaceNode},
	{Name: "transport", Protects: "wrapping keys on their way", Where: inNode, Rotation: replaceNode},
	{Name: "prior", Protects: "earlier settings of accounts", Where: inNode, Rotation: "by itself, daily"},
}
