// Package node is one node of the cluster. It has what a node does by itself, such as signing the log and delivering
// notices, and what the operations of the API are made of. The module computes, package machine decides, and an answer
// goes out only after its log entry is committed. It is a part of the server, and not meant for import by other programs.
//
// # Files
//
// What the API's operations use:
//
//	node.go         Node and its Config
//	commands.go     proposing commands, and judging an attempt
//	gate.go         one attempt on an account at a time; signals for those who wait
//	view.go         reading the state; status and readiness
//	module.go       what a node asks of its HSM or TPM
//	queue*.go       the queue in which all of a request's work waits for a TPM; queue.go has the shares
//	clients.go      authenticating clients and operators' sessions
//	officers.go     the officers of managed tenants
//	names.go        case folding of account names
//	numbers.go      encrypted phone numbers
//	errors.go       the errors, and which outcome is which
//	refusals.go     logging refused requests without filling the log
//	census.go       counts of accounts
//	outlook.go      expiry dates and backlogs, for monitoring
//
// Members and certificates:
//
//	founding.go     creating a cluster
//	joining.go      letting a node join
//	membership.go   Run, which starts all background work; keeping Raft's members in line with the state
//	upkeep.go       repeating background tasks, and reporting those that fail or hang
//	moving.go       new addresses, and renewing the node's certificate
//	certificates.go templates of certificates, and signing them
//	authority.go    renewing the authority's certificate
//	level.go        raising the cluster's feature level, and waiting for the floor
//	compat.go       what only the data of an earlier release needs
//
// Keys:
//
//	wrapping.go     a node's part in rotating the wrapping key
//	ceremony.go     the tasks of the safe
//	resealing.go    re-wrapping seeds under a new version
//	prior.go        earlier settings, and the keys of days that encrypt them
//	backup.go       backups, and the identity of a restored node; backup_uses.go: their log entries
//
// The key-usage log:
//
//	log.go          tiles, checkpoints and receipts
//	search.go       searching it
//	signing.go      signing checkpoints and states; signing_pace.go: leaving a busy TPM time for codes
//	history.go      detecting a fork of the log (split brain); history_memory.go: remembering it
//	witness.go      cosignatures of external witnesses; recent_checkpoints.go: those that come late
//
// Notices and other work of the leader:
//
//	notices.go      the bodies of notices, and streams of them
//	delivery.go     posting them to webhooks; delivery_steps.go: which step holds them up
//	delivery_skips.go  the notices that a receiver has asked not to get
//	fitness.go      probing webhooks, so that the engine can tell whether another node would deliver better
//	outbox.go       how their delivery stands
//	outside.go      the HTTP client and the retries for webhooks and witnesses
//	sweeps.go       changes to all accounts of a tenant; erasing leavers
package node
