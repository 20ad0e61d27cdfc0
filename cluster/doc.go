// Package cluster groups what is decided and remembered: Raft, the state and the key-usage log.
//
//	account  the rules about one account, as pure functions
//	machine  the replicated state machine around them, pure as well
//	engine   Raft, storage, snapshots and peers
//	node     what a node does without being asked
//	audit    the key-usage log: entries, trees, exports, the verifier and the archive
//
// These small packages serve them, and some also serve the API and the appliance:
//
//	backup       the file format of backups
//	durable      files that survive a power cut
//	text         decodes text that people have saved
//	pebbles      shared Pebble code
//	memo         a cache
//	sshpasskey   passkeys that are SSH keys
//	failpoint    points at which tests stop a node
//	clustertest  certificates and passkeys for tests
//
// They may import hsm, and nothing of api or the appliance.
package cluster
