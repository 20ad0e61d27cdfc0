// Package machine is the replicated state machine of a cluster. An engine calls [Machine.Apply] with each committed
// command, in the same order on every node, and every node gets the same state, the same log entries and the same
// answer.
//
// A command's first byte says what it is about:
//
//	a  one account; package account decides it
//	e  the cluster, its tenants or its log's settings: a [Command]
//	l  the signing of the log: a [LogCommand]
//	n  the delivery of notices: a [NoticeCommand]
//	o  the delivery of back-channel logouts: a [LogoutCommand]
//
// Each kind of command is a type of its own, in the file of its noun, and decides itself. [State] reads the records
// that commands have written. Stored and signed bytes never change: the files in testdata fix them.
//
// The package is pure. It has no clock, no randomness, no module and no goroutine; commands carry the facts. A node
// that meets a command which it doesn't know stops, because skipping it would let two versions drift apart.
//
// This package is a part of the server, and isn't meant to be imported by other programs.
//
// # Files
//
// The frame:
//
//	machine.go      Machine: decoding, checking and applying a command
//	engine.go       what the machine needs of an engine, and what it returns
//	command.go      Command, and the log entries of its decision
//	details.go      what entries say about authority and circumstances; reads.go: reads of the log
//	keptnames.go    the names of erased accounts; client_names.go: which auditors get names
//	records.go      the keys and the encoding of all records
//	levels.go       feature levels, and the level from which each rule holds
//	compat.go       commands that only an earlier release makes
//	calendar.go     dates, without package time
//
// Accounts and tenants:
//
//	accounts.go     applying an account's command; list.go lists accounts
//	tenants.go      policies; sweeps.go has the work on each account that a new policy needs
//	officers.go     resets of managed accounts; leavers.go has the index of those that wait for erasure
//	outbox.go       notices that wait for delivery; noticeindex.go finds those of one account
//	webhooks.go     where notices go
//	priors.go       earlier settings of front-ends, and the keys of each day that seal them
//
// Operators, clients and nodes:
//
//	roster.go       operators and their SSH keys
//	proposals*      M-of-N approval; changes.go writes differences for the text that operators sign
//	orders.go       approved proposals in which the safe takes part
//	client*         the API's clients: admission, renewal, suspension and expiry
//	founding.go     creating the cluster
//	members.go      adding and removing nodes; moves.go changes their addresses
//	admission.go    proving to a node that another one was admitted
//	states.go       what an engine asks about members, such as who may sign a state
//	epoch.go        going on from a backup
//	epoch_stop.go   stopping the nodes from before a restore; epoch_standing.go says when a node stops
//
// Keys and the key-usage log:
//
//	wrapping.go     rotation of the wrapping key
//	resealing.go    re-wrapping seeds under a new version; binding.go says what a seed is bound to
//	log.go          LogCommand, and the change to a new Merkle tree
//	checkpoints.go  signing checkpoints; witnesses.go adds the cosignatures of witnesses
//	retention*.go   copies of the log, and the deletion of old entries; archivers.go records when archivers run
//	remark.go       remarks of operators
package machine
