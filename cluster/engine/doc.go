// Package engine keeps the state of Strongroom on several nodes, and decides commands in one order. It is a part of the
// server, and not meant for import by other programs.
//
// An engine takes a command, commits it on a majority, and lets a [Machine] decide it. It stores what the machine
// wrote, the log entries and the position of the command in one step. The machine is pure; the engine does the I/O.
// This package has the contract of an engine, [Engine], and an engine on Raft, [Raft]. DESIGN.md gives the reasons.
//
// # Files
//
// The contract, and a node's life:
//
//	engine.go       Engine, Machine, Log, and the two classes of errors
//	config.go       Config and its defaults
//	raft.go         Create, Open and Close
//	nodefile.go     the data directory, and the file that says who a node is
//	status.go       Status and Health
//	diskspace_*.go  the free space of a disk
//	restart.go      rolling restarts: nodes take turns
//
// Commands and reads:
//
//	propose.go          the queue, batching, and forwarding to the leader
//	batch.go            the bytes of a Raft entry
//	raft_log.go         Raft's log on disk, with a deadline for each write
//	raft_log_*.go       syncing, timing and checking that log, and reading its end
//	raft_filter.go      checks of other nodes' Raft messages, against Byzantine members
//	fsm.go              applying committed entries
//	read*.go            views, and linearizable reads by ReadIndex
//	leader.go           failover: noticing and replacing a leader that is gone or commits nothing
//	leader_transfer.go  handing the lead to another voter on request
//	leader_slow.go      handing it to a voter that is clearly fitter, by the reports in fitness.go
//	election_timeout.go letting an election wait for a slow disk
//	members.go          adding and removing nodes
//
// The state:
//
//	db.go, db_tx.go         the Pebble database, and a command's view of it
//	db_check.go             checking at the start that the state and Raft's log fit together
//	db_erase.go             clearing erased records from the disk
//	snapshot_marks.go       marked states, which the members sign
//	snapshot_signatures.go  collecting and checking these signatures
//	snapshot_store.go       Raft's snapshot store
//	snapshot_wire.go        the bytes of a snapshot
//	backup.go, restore.go   backups and disaster recovery
//	backup_reader.go        reading and checking a backup
//	rollback.go             detecting a disk that was rolled back
//	rollback_peers.go       detecting that most other disks were
//
// The key-usage log:
//
//	auditlog.go           reading it
//	auditlog_ledger.go    its part in the state
//	auditlog_writer.go    moving entries from the state into files
//	auditlog_backfill.go  fetching older entries from peers
//	auditlog_damage.go    naming a damaged file, and its fix
//	auditlog_index.go     the search index
//
// Other nodes, and time:
//
//	../internal/pace   how often a slow module is asked to sign
//	../internal/peer   TLS connections and requests between nodes
//	peer_transport.go  Raft's transport: retries and heartbeats
//	peer_idle.go       holding back appends that have no news
//	peer_watch.go      pings, and who may connect
//	peer_absence.go    logging that a member is away
//	peer_isolation.go  noticing that no other node answers this one
//	peer_roots.go      trusting the further root certificates that the state names
//	peer_admission.go  proofs that a new member was let in
//	clock*.go          comparing clocks, following their steps, and an operator's confirmation
//	boottime_*.go      the time since the machine's start
package engine
