// Package company is `strongroom connect plan` and `apply`. It makes a tenant and its connectors match one file, with
// one proposal.
//
// It runs on an operator's machine, and has each connector's server do its own steps, through ssh. So no client key leaves its
// server, the operator's key stays with the operator, and the directory is tried from where it will be used.
//
// The company's file:
//
//	company.go    reads and checks it; policy.go, officers.go and access.go read their tables
//	group_names.go has settings take the names of [groups]
//	parts.go      the connectors that it can have, and their defaults
//	paths.go      which settings name secrets, and which name files to copy
//	export.go     writes it for a tenant that runs
//
// On the operator's machine:
//
//	apply.go      plan and apply; run.go has their steps on the servers
//	instance.go   what one connector on one server has to change; secrets.go says where its secrets come from
//	tokenkeys.go  where the portals have their keys for ID tokens
//	plan.go       what the cluster has to change, with webhook.go and doors.go; proposal.go finds or opens the proposal
//	admissions.go warns of the end dates of admissions, and proposes to remove them
//	closing.go    what must close before the proposal: policy_change.go says where, and interim.go how
//	leftovers.go  connectors that have left the file; suspects.go finds servers that must get no secret
//	roster.go     servers that have left the file
//	survey.go     who gains and who loses access
//	next.go       the commands that are left to run
//	server.go     how a request.go reaches a server
//
// On a server:
//
//	install.go    inspects, stages and activates; folder.go writes the files, and undoes that
//	uninstall.go  installs an interim, or removes a connector; journal.go remembers what is left to delete
//	departures.go the accounts that the synchronisation will suspend
//	trial.go      tries a configuration; advice.go says what a failure means
//	lookup.go     reads accounts and groups for the operator
//	module.go     makes a portal's key in its TPM or token; generator.go makes the other secrets
//	service.go    restarts a connector, and waits for it
//
// The operator's machine keeps no state. Each run first looks at the files on the servers, and at the clients, the policy and the
// proposals in the cluster. So a run can stop anywhere, and the next one does the rest, also that of another operator.
package company
