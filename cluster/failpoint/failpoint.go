// Package failpoint lets a test kill a node at a named point of the code. Without the build tag failpoints, Hit does
// nothing.
//
// At each point, a crash leaves a part of the log's work undone. In the order in which they come:
//
//	log-intended    the leader's intent to sign is committed
//	log-intent      the node has seen the intent, and noted nothing yet
//	log-remembered  it has noted durably what it will sign, and signed nothing yet
//	log-signed      it has signed, and told nobody yet
//	log-voted       its signature is committed, and so is the checkpoint if that made a majority
//	log-tile        the entries of a bundle are in the state, and its files are not begun
//	log-published   the files are durable, and the entries are still in the state
//	log-dropped     the entries have left the state
//
// While the wrapping key changes, the first three are in the program of the safe, and the others in a node:
//
//	safe-made       the safe has the new version, and has told nobody yet
//	safe-wrapped    it has wrapped it for a node
//	safe-resealed   it has sealed seeds again
//	key-asked       the node has made a transport key
//	key-imported    it has taken in the new version
//	key-held        the others know that
//	seeds-compared  it has compared seeds that were sealed again with the old ones
//	seeds-replaced  the new records are committed
//	key-destroyed   it has destroyed the old version
//
// A rotation of all keys has these too. The first two are in the program of the safe:
//
//	safe-made-set     the safe has made the other keys, and has told nobody yet
//	safe-ended-roots  it has signed the end of the old roots
//	set-delivered     the new keys are committed, and the safe has no answer
//	set-opened        the node has opened them, and has told nobody yet
//	key-activated     the leader has made them active
//	roots-ended       the end of the old roots is committed
//	root-certified    the log has the node's next certificate, and its disk hasn't
//
// This package serves Strongroom's own tests, and isn't meant to be imported by other programs.
package failpoint
