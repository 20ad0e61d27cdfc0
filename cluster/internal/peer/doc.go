// Package peer connects the nodes of a cluster. A [Link] owns a node's one TCP port and all its connections. Two protocols
// share the port, and ALPN tells them apart: Raft's own ([Link.RaftStream]), and requests from one node to another
// ([Client.Call] and Config.Handle). The package knows no members and no state: its [Config] says who may talk.
//
// # Contract
//
//   - Each connection is TLS 1.3 with a certificate on both sides. The certificate leads to Config.Roots, has the one URI
//     spiffe://<trust domain>/node/<id>, and has a key that Config.CheckKey accepts.
//   - A connection that this node opens reaches the node that its [Address] names, or fails. A connection is accepted only
//     from a node that Config.IsAllowed lets in, so the sender that Config.Handle gets is authenticated. The owner calls
//     [Link.DisconnectNonMembers] regularly, to end the connections of nodes that are no longer allowed.
//   - A request is sent once at most. Each error of [Client.Call] is either [ErrNoEffect] or [ErrUnknown]. It is
//     [ErrNoLeader], a kind of ErrNoEffect, if the request can't have left this node.
//   - What another node can use up is bounded: handshakes, connections, the length of a message, and the memory for its
//     requests and their answers. Strangers can't take the handshakes that are kept for the members' addresses.
//   - All methods are safe for concurrent use.
//
// # Files
//
//	link.go         the listener, handshakes, and who is at the other end of each connection
//	queue.go        the wait of an accepted handshake for a slow module
//	address.go      ids and addresses of nodes
//	shun.go         keeping out a leader that has served nobody
//	request.go      the frames, kinds and errors of requests
//	client.go       sending requests
//	server.go       answering them
//	raftstream.go   Raft's connections, with a bound on each message
package peer
