// Package cli is the command line: commands, flags, help, and what they print. The work on a node is done by the other packages
// of appliance/internal; the work on a cluster, through its API.
//
// A file is named after its command, and a function newXCommand builds the command X. Start with root.go.
//
// What all commands share:
//
//	root.go          Program, the tree of commands, and usage errors
//	connection.go    how a command reaches the cluster, sends a request, and prints the answer
//	operator_key.go  an operator's SSH key: in a file, in ssh-agent, or on a security key
//	inspector.go     requests to single nodes
//	batch.go         the flags of commands for many accounts; package bulk does the work
//	fields.go        flags that are made from the fields of the API's types
//	table.go         the flags of commands that read a table
//	login.go         looks an account up in the directory
//	linux_only.go    the commands that Windows and macOS refuse
//	duration.go      durations in days
//	manpages.go      the man pages, with the build tag manpages
//
// Commands on a node:
//
//	bootstrap.go     init, join and restore
//	pairing.go       pair, and setup --pair
//	setup.go, config.go, module.go, serve.go, health.go, clock.go, version.go
//
// Commands for operators and auditors:
//
//	cluster*.go      cluster status, the troubles that it lists, and the support bundle
//	provision.go     cluster create and cluster restore; operator.go has each operator's part
//	labels.go        cluster acknowledge-software
//	console.go       console, and the data of its pages
//	proposal.go      proposal and operators; checks a proposal's text before it is signed
//	node*.go         node; attestation.go checks what a new node has booted
//	safe.go          ceremony, and the hidden commands that the safe runs in processes of their own
//	safe_*.go        the second safe, and who has a safe
//	client*.go       client
//	tenant.go        tenant and webhook
//	audit*.go        audit
//	key*.go, policy*.go, log*.go, backup.go
//
// Commands for accounts, sign-ins and connectors:
//
//	account*.go      account; package invitation does the work of invite, reset and unlock
//	import.go        account import; package bulk does the work
//	signin.go        sign-in and recovery
//	connect*.go      connect; package connect runs the connectors
//	pam.go           connect pam; package connect/pam does the work
//	credential.go, device.go
//
// It may import every group of appliance/internal but image and helpdesk. Only the program strongroom imports it.
package cli
