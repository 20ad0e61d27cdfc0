package wire

import "time"

// Log says where the audit log stands, and who signs it.
type Log struct {
	// Oldest first. The last one grows.
	Trees []LogTree `json:"trees"`
	// A C2SP tlog-policy with the keys that have to sign a checkpoint. Compare the keys with what the nodes' owners
	// tell you before you trust them.
	Policy    string       `json:"policy"`
	Witnesses []LogWitness `json:"witnesses"`
	// How many days the nodes keep an entry at least. 0: for ever.
	KeepDays int `json:"keep_days"`
	// Whether older entries are deleted automatically.
	Deletion string `json:"deletion,omitzero" enum:"off,on,stopped,stopped-by-restore"`
	// Two of them must have signed for their copies before entries are deleted automatically.
	Keepers []LogKeeper `json:"keepers,omitzero"`
	// The tree that the next year begins. Give this to witnesses that only cosign logs that they know.
	Next NextLog `json:"next"`
}

// NextLog is how checkpoints of the next tree are signed.
type NextLog struct {
	Origin string `json:"origin" example:"strongroom.example/log/2027"`
	// The keys of the nodes, as C2SP signed-note writes them. A new node has another one.
	Keys []string `json:"keys"`
}

// LogTree is one Merkle tree of the log. There is one for each year.
type LogTree struct {
	Name string `json:"name" example:"2026"`
	// The origin in its checkpoints.
	Origin string `json:"origin" example:"strongroom.example/log/2026"`
	// The index of its first entry in the whole log.
	First int64 `json:"first"`
	// Entries before this position are pruned.
	Minimum int64 `json:"minimum"`
	Size    int64 `json:"size"`
	// The size that its newest checkpoint signs.
	Signed int64 `json:"signed"`
	// The root of the whole tree (RFC 6962).
	Root []byte `json:"root"`
	// The next tree has begun, and this one doesn't grow.
	Closed bool `json:"closed"`
}

// LogQuery selects entries. An entry is found if it has each value that is given.
type LogQuery struct {
	// An index, or a time (RFC 3339). Entries before it are left out.
	From string `json:"from,omitzero" maxLength:"64" example:"2026-01-01T00:00:00Z"`
	// An index, or a time (RFC 3339). This entry and later ones are left out.
	To string `json:"to,omitzero" maxLength:"64"`
	// Which entries come first. Default: newest.
	Order string `json:"order,omitzero" enum:"newest,oldest"`
	// Default: 100.
	Limit int `json:"limit,omitzero" minimum:"1" maximum:"1000"`
	// From the last answer. The other fields have to be the same as before.
	Cursor string `json:"cursor,omitzero" maxLength:"256"`
	Tenant string `json:"tenant,omitzero" maxLength:"64" example:"acme"`
	// The name of an account. Needs tenant.
	Account string `json:"account,omitzero" maxLength:"128" example:"alice"`
	// An account as entries name it: 32 hexadecimal digits.
	Pseudonym string `json:"pseudonym,omitzero" maxLength:"32"`
	// The id of a credential, or the name of a key of the cluster.
	Key string `json:"key,omitzero" maxLength:"512"`
	// Only for cluster operations: the node, the tenant or the client (its SPIFFE ID) that was changed.
	Subject string `json:"subject,omitzero" maxLength:"512"`
	// The SPIFFE ID of a client.
	Actor     string `json:"actor,omitzero" maxLength:"512"`
	Operation string `json:"operation,omitzero" maxLength:"512" example:"verify-sign-in"`
	Outcome   string `json:"outcome,omitzero" maxLength:"512" example:"accepted"`
	// The id of a request as entries have it: 32 hexadecimal digits.
	Request string `json:"request,omitzero" maxLength:"32"`
	// The id of a request, computed from the client's identity and its Idempotency-Key: 32 hexadecimal digits. Needs
	// account.
	RequestOf string `json:"request_of,omitzero" maxLength:"32"`
	// The node that used the key.
	Node string `json:"node,omitzero" maxLength:"512" example:"n1"`
	// Returns no entries. begin: logs that an export begins; from and to describe it, and can be days. names: returns a page of account
	// names, if operators have granted that with names_of.
	Export string `json:"export,omitzero" enum:"begin,names"`
}

// LogEntries is a page of entries. A page can be empty and still have a cursor.
type LogEntries struct {
	// The exact text that was hashed: one JSON object each.
	Entries []string `json:"entries"`
	// There may be more. Send it with the same query.
	Cursor string `json:"cursor,omitzero"`
	// The pseudonym of the account.
	Account string `json:"account,omitzero"`
	// The pseudonyms of erased accounts that had the same name, oldest first, while keep_names_days keeps them. If nobody has used the
	// name since, the entries are those of the last one.
	ErasedAccounts []string `json:"erased_accounts,omitzero"`
	// Where the log begins, if the nodes have deleted older entries. Only the first page of a search has it.
	Begins *LogBeginning `json:"begins,omitzero"`
	// Only for a query with export.
	Export *LogExportRecord `json:"export,omitzero"`
}

// LogBeginning is the entry from which the nodes have the whole log. A search can't find the deleted entries before it.
type LogBeginning struct {
	// The index of the entry.
	Index int64 `json:"index"`
	// Its time. Absent while this node is still fetching the entry.
	Time time.Time `json:"time,omitzero"`
}

// Values of LogQuery.Export.
const (
	ExportBegin = "begin"
	ExportNames = "names"
)

// LogExportRecord is the log's record of an export, or of a page of names.
type LogExportRecord struct {
	// The index of the entry.
	Entry int64 `json:"entry"`
	// The C2SP tlog-proof of the entry.
	Proof string `json:"proof"`
	// For the beginning of an export: C2SP tlog-proofs of the last 64 changes of the nodes that sign, the oldest first. A majority of the
	// nodes before each change has signed its checkpoint.
	SignerChanges []string `json:"signer_changes,omitzero"`
	// One line of JSON about the page, and one for each account. The entry has the SHA-256 of this text.
	Names string `json:"names,omitzero"`
	// More names follow. Send it with the next request.
	Cursor string `json:"cursor,omitzero"`
}

// LogProofQuery names an entry by its index, or by the request that it records.
type LogProofQuery struct {
	Entry *int64 `json:"entry,omitzero" minimum:"0" example:"4711"`
	// 32 hexadecimal digits, as entries have it.
	Request string `json:"request,omitzero" maxLength:"32"`
}

// LogRetention says how long nodes keep entries. Operators can prune what is older and has a copy.
type LogRetention struct {
	// 0: for ever.
	KeepDays int `json:"keep_days" minimum:"0" maximum:"36525"`
}

// LogWitnesses replaces the list of witnesses.
type LogWitnesses struct {
	Witnesses []LogWitness `json:"witnesses" maxItems:"16"`
}

// LogWitness is an external service that cosigns checkpoints (C2SP tlog-witness).
type LogWitness struct {
	// Its key, as C2SP signed-note writes it: Ed25519 (type 0x04) or P-256 (0x02). ML-DSA isn't supported.
	Key string `json:"key" minLength:"1" maxLength:"512"`
	// The prefix of its URLs.
	URL string `json:"url" minLength:"1" maxLength:"512" example:"https://witness.example/"`
}

// LogArchive says that an archive has entries of a tree.
type LogArchive struct {
	Tree string `json:"tree" minLength:"1" maxLength:"64" example:"2026"`
	// The archive has all entries before this position.
	Size int64 `json:"size" minimum:"1"`
	// The root of the archived entries (RFC 6962). It has to be the log's own.
	Root []byte `json:"root" maxLength:"64"`
	// The location of the archive.
	Where string `json:"where,omitzero" maxLength:"256"`
	// Reports a run of an archiver, which lets nothing be pruned. The cluster warns if this auditor reports no other one within
	// so many hours. 0: it expects none. An operator's report changes nothing, nor does the same report within 5 minutes.
	WarnAfterHours *int `json:"warn_after_hours,omitzero" minimum:"0" maximum:"8784"`
}

// LogPruning removes entries of a tree from all nodes.
type LogPruning struct {
	Tree string `json:"tree" minLength:"1" maxLength:"64" example:"2026"`
	// Entries before this position are removed, in bundles of 256.
	Position int64 `json:"position" minimum:"1"`
}

// LogStreamQuery says where a stream of the log begins.
type LogStreamQuery struct {
	// The index of the first entry. Absent: the next entry that is logged.
	From *int64 `json:"from,omitzero" minimum:"0"`
}

// CosignedCheckpointQuery says how new a checkpoint must be.
type CosignedCheckpointQuery struct {
	// The least number of the tree's entries that the checkpoint covers.
	MinSize int64 `json:"min_size,omitzero" minimum:"0"`
}

// LogRemark is a text for auditors.
type LogRemark struct {
	Text string `json:"text" minLength:"1" maxLength:"128" example:"Maintenance of n2 begins"`
	// Also acknowledges the warning about the software modules that hold the keys now, or have held them. The text is
	// the reason. A later module warns again.
	AcknowledgeSoftware bool `json:"acknowledge_software,omitzero"`
}
