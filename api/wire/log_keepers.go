package wire

import "time"

// NewLogDeletion turns on the automatic deletion of old entries.
type NewLogDeletion struct {
	// How many days the nodes keep an entry.
	KeepDays int `json:"keep_days" minimum:"1" maximum:"36525" example:"90"`
	// At least two. They replace the earlier ones.
	Keepers []LogKeeper `json:"keepers" maxItems:"8"`
}

// LogKeeper is a machine off the nodes that keeps a copy of the log.
type LogKeeper struct {
	// Lower-case letters, digits, dots and hyphens.
	Name string `json:"name" minLength:"1" maxLength:"32" example:"basement"`
	// Its Ed25519 public key: 64 hexadecimal digits.
	Key string `json:"key" minLength:"64" maxLength:"64"`
	// When it last verified its copy. Only in answers.
	VerifiedAt time.Time `json:"verified_at,omitzero"`
	// The verdict on its whole copy. Absent if it has never reported one. Only in answers.
	Copy string `json:"copy,omitzero" enum:"intact,shared,damaged,incomplete,unverified"`
	// The day (UTC) from which its copy has every entry. Only in answers.
	UnbrokenFrom string `json:"unbroken_from,omitzero" maxLength:"16"`
	// The day (UTC) before which operators accept missing entries. Only in answers.
	KeepFrom string `json:"keep_from,omitzero" maxLength:"16"`
	// When it last reported on its copy, also after a failed run. Only in answers.
	CheckedAt time.Time `json:"checked_at,omitzero"`
	// The id of its folder or database, in hexadecimal. Keepers with the same id count as one. Only in answers.
	Storage string `json:"storage,omitzero" maxLength:"32"`
}

// LogCopy is a keeper's statement that it has verified its copy of a tree's entries, without a gap.
type LogCopy struct {
	// The keeper's Ed25519 public key.
	Key  []byte `json:"key" maxLength:"64"`
	Tree string `json:"tree" minLength:"1" maxLength:"64" example:"2026"`
	// The position of the first entry.
	From int64 `json:"from" minimum:"0"`
	// The position after the last entry.
	Size int64 `json:"size" minimum:"1"`
	// The root of the tree at that size (RFC 6962).
	Root []byte `json:"root" maxLength:"64"`
	// When the keeper verified the copy, in Unix milliseconds: at most 24 hours ago, or 5 minutes ahead.
	VerifiedMS int64 `json:"verified_ms" minimum:"0"`
	// Over six lines, each with a line feed: `strongroom log copy v1`, `origin: "ORIGIN"`, `from: FROM`, `size: SIZE`,
	// `root: HEX` and `verified: VERIFIED_MS`.
	Signature []byte `json:"signature" maxLength:"128"`
}

// LogCopyReport is a keeper's report on its whole copy, including the entries that the nodes have deleted.
type LogCopyReport struct {
	// The keeper's Ed25519 public key.
	Key []byte `json:"key" maxLength:"64"`
	// When the run began, in Unix milliseconds: at most 24 hours ago, or 5 minutes ahead.
	CheckedMS int64 `json:"checked_ms" minimum:"0"`
	// damaged: a file doesn't verify. unverified: the run failed, which withdraws the keeper's earlier signatures.
	Finding string `json:"finding" enum:"intact,damaged,unverified"`
	// 16 bytes that identify the folder or database. All zero: unknown.
	Storage []byte `json:"storage" maxLength:"32"`
	// The index of the copy's first entry.
	Oldest int64 `json:"oldest" minimum:"0"`
	// The index from which the copy has no gap.
	Unbroken int64 `json:"unbroken" minimum:"0"`
	// The time of that entry, in Unix milliseconds.
	UnbrokenMS int64 `json:"unbroken_ms" minimum:"0"`
	// Over eight lines, each with a line feed: `strongroom log copy report v1`, `trust domain: "DOMAIN"`,
	// `checked: CHECKED_MS`, `finding: FINDING`, `storage: HEX`, `oldest: OLDEST`, `unbroken: UNBROKEN` and
	// `unbroken time: UNBROKEN_MS`.
	Signature []byte `json:"signature" maxLength:"128"`
}

// LogCopyVerdict is the cluster's answer to a keeper's report.
type LogCopyVerdict struct {
	Keeper LogKeeper `json:"keeper"`
	// What is wrong, and how to fix it. Absent if the copy is intact.
	Problem string `json:"problem,omitzero"`
}

// LogCopyRetention says how far back the keepers' copies must reach.
type LogCopyRetention struct {
	// A day in UTC, no later than tomorrow. Entries before it may be missing.
	KeepFrom string `json:"keep_from" minLength:"10" maxLength:"10" example:"2026-01-01"`
	// The name of one keeper. Default: all. If both are set, the later day applies to that keeper.
	Keeper string `json:"keeper,omitzero" maxLength:"32" example:"basement"`
}
