// Package fence keeps the nodes from before a restore from serving beside the restored cluster (fencing).
//
//  1. A restore refuses while most former members run: see [CheckFormerMajorityIsOff].
//  2. The restored node countersigns the operators' order before it first serves. That makes a machine.StopNotice.
//     It stays unready if most former members reject that notice.
//  3. All members of the restored cluster keep offering the notice at the former members' addresses.
//  4. A starting node asks the other members, and then listens for several of those offers' intervals before it serves.
//     Asking isn't enough: after a restore on new machines, none of the nodes that it knows has the notice.
//  5. A node accepts an authentic notice (machine.Standing.CheckStop) if its cluster was really down
//     (machine.Uptime.CheckRestore). Otherwise, it keeps serving, and both sides report the conflict.
//  6. A node that accepts the notice stores it, closes its API, its state and its module, and offers the notice to the
//     members that it knows. Some of them may have joined after the backup. Each judges by its own copy of the state.
//  7. Operators can undo the stop: see [Resume].
//
// The messages share the port for nodes, and don't use TLS. Old and new nodes don't know each other's keys, and may not
// even share a root. No message has a secret, and only the signatures in it can stop or resume a node.
//
//	guard.go        a node's record, and its answers
//	notice.go       judging a notice
//	conflict.go     reporting a second cluster
//	telling.go      asking and telling other nodes
//	message.go      the messages
//	listener.go     sharing the port with the engine
//	resume.go       the operators' side of undoing a stop
//	majority.go     the check before a restore
//	first_start.go  the check before a restored node first serves
package fence
