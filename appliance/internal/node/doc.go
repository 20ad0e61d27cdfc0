// Package node groups the code that runs on a node, or beside the safe.
//
//	daemon       the service: it assembles a node, and runs it
//	module       the process that holds the PIN
//	modulecheck  the module's trials; apart, so that strongroom-module stays small
//	datadir      a node's files
//	place        finds the place of an IP address in a GeoIP database
//	backups      where backups are kept, and when they are made
//	bootstrap    the node's side of creating, joining and restoring a cluster
//	revocation   what a restore suspends again, by an export of the audit log
//	fence        stopping the nodes from before a restore
//	pairing      the protocol between an operator's machine and a node that is in no cluster yet
//	safe         the offline module, and its ceremonies
//	recoverykey  the key that opens a locked node on the image
//	nodereport   the file in which a node tells the image's supervisor its state
//
// They may import api, cluster and the group base.
// Nothing that talks to a directory or shows pages to people belongs here.
package node
