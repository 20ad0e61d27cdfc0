// Package admin groups the work behind the commands that operators and IT run by hand.
//
//	setup       the installer's dialogue on a new server
//	provision   the operator's side of creating, joining and restoring a cluster
//	pinseal     seals a node's PIN to its Secure Boot state
//	company     installs the connectors from a company's file
//	policyfile  reads a policy's settings from TOML or JSON
//	console     the operators' pages, on loopback
//	bulk        imports tokens from a file
//	tokenfile   reads the files in which other products export tokens
//	tabular     reads tables and LDIF
//	workbook    reads .xlsx files
//	invitation  invites people to add a credential
//	linking     gives accounts their people's ids
//	keeper      keeps a copy of the log, and signs for it
//	dev         a temporary node and agent, for the tests of a front-end
//
// They may import api, cluster, and the groups node, connect, portal, people and base. Commands and flags are in cli.
package admin
