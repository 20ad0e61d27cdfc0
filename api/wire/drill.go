package wire

import "time"

// DisasterRecovery says whether the cluster could be restored if all nodes were lost.
type DisasterRecovery struct {
	// Proved: within the last 100 days, a drill has opened a backup from off the nodes in a safe: with a schedule,
	// one from the backup place. Neither the keys nor the operators have changed since, a recent backup exists, and scheduled
	// backups work. If a node wrote its backups off the nodes at that drill, one still does.
	// No: the last drill has failed, or no backup is known.
	Verdict string `json:"verdict" enum:"proved,not proved,no"`
	// When the drill has passed. Absent unless the verdict is proved.
	ProvedAt time.Time `json:"proved_at,omitzero"`
	// When that drill stops counting. Absent unless the verdict is proved.
	NextDrillBy time.Time `json:"next_drill_by,omitzero"`
	// Why it isn't proved, as human-readable text.
	Reason string `json:"reason,omitzero"`
	// The next step, as human-readable text. Commands are in backticks.
	Next string `json:"next,omitzero"`
	// The newest known backup that needs no retired key. Absent if there is none.
	Backup *KnownBackup `json:"backup,omitzero"`
	// The newest such backup that a drill or the node's schedule has opened. Absent if there is none.
	CheckedBackup *KnownBackup `json:"checked_backup,omitzero"`
	// What would be lost with all nodes.
	AtRisk *DataAtRisk `json:"at_risk,omitzero"`
	// The last drill whose backup was current at that time. Absent if there was none.
	LastDrill *LastDrill `json:"last_drill,omitzero"`
	// The number of the epoch that the last restore has begun. Absent if there was no restore.
	Epoch uint32 `json:"epoch,omitzero"`
	// How many drills the cluster has logged.
	Drills uint32 `json:"drills,omitzero"`
	// The approved safe, and those to which it has copied its keys, as far as they have reported.
	Safes []KnownSafe `json:"safes,omitzero"`
	// What puts a recovery at risk, whatever the verdict.
	Risks []Trouble `json:"risks,omitzero"`
}

// The verdicts of [DisasterRecovery].
const (
	VerdictProved    = "proved"
	VerdictNotProved = "not proved"
	VerdictNo        = "no"
)

// KnownBackup is a backup that the node's schedule has found, or that an operator has stored.
type KnownBackup struct {
	MadeAt time.Time `json:"made_at"`
	// Whether it is in a bucket, on a network file system, or on an operator's machine.
	OffNodes bool `json:"off_nodes"`
	// The versions of the wrapping key that it needs.
	Versions []uint32 `json:"versions"`
}

// DataAtRisk is what no known backup off the nodes has.
type DataAtRisk struct {
	// Whether no usable backup is known to be off the nodes.
	Everything bool `json:"everything,omitzero"`
	// When the newest one was made. All later changes would be lost.
	Since time.Time `json:"since,omitzero"`
	// Whether that backup is an operator's copy, so that nodes can't check that it still exists.
	Unchecked bool `json:"unchecked,omitzero"`
	// All of this in a sentence, as human-readable text.
	Text string `json:"text"`
}

// LastDrill is the result of a recovery drill.
type LastDrill struct {
	At time.Time `json:"at"`
	// Why it has failed. Absent if it has passed.
	Problem      string    `json:"problem,omitzero"`
	BackupMadeAt time.Time `json:"backup_made_at"`
	// How many seeds the backup has.
	Seeds int64 `json:"seeds"`
	// How many of them the safe has unwrapped and used.
	SeedsTried int64 `json:"seeds_tried"`
	// Whether its backup came from elsewhere than the backup place of the node that answers.
	ReadOtherPlace bool `json:"read_other_place,omitzero"`
}

// KnownSafe is a safe as it has last reported itself.
type KnownSafe struct {
	// The end of the path of its folder.
	Name string `json:"name"`
	// The first 16 hexadecimal digits of the SHA-256 of its key.
	Key string `json:"key"`
	// Whether the nodes take keys from it.
	Approved bool `json:"approved"`
	// Whether it has each version in use, knows the present operators and the last restore, has today's secrets,
	// and no drill has found a fault in it.
	Current bool `json:"current"`
	// The operator who has its folder. Absent if nobody was named.
	Keeper string `json:"keeper,omitzero" example:"alice"`
	// The operator who knows its secrets. Absent if nobody was named.
	SecretHolder string `json:"secret_holder,omitzero" example:"bob"`
	// How often its secrets were replaced.
	Renewals uint32 `json:"renewals,omitzero"`
	// Its versions of the wrapping key.
	Versions []uint32 `json:"versions"`
}

// SafeStatements is what a safe tells the cluster about itself and its copies.
type SafeStatements struct {
	// The check values of the safe's keys, as CBOR.
	Keys []byte `json:"keys" maxLength:"32768"`
	// The list of what each safe has signed about itself, as CBOR.
	Statements []byte `json:"statements" maxLength:"65536"`
	// Who has each safe, as the safes have signed it, in CBOR. It needs feature level 10.
	Custody []byte `json:"custody,omitzero" maxLength:"16384"`
}

// SafeHistory is what a safe needs to catch up with the cluster.
type SafeHistory struct {
	// The signed changes of the operators, the safes' statements, the last restore, and which nodes have recovery keys, as CBOR.
	History []byte `json:"history"`
}

// RecoveryRecipient is the safe's public key for which nodes on the image generate the recovery keys of their disks.
type RecoveryRecipient struct {
	// With the safe's signatures, as CBOR.
	Recipient []byte `json:"recipient" maxLength:"512"`
}

// DrillResult is what a safe has found in a recovery drill.
type DrillResult struct {
	// With the safe's signature, as CBOR.
	Result []byte `json:"result" maxLength:"8192"`
}

// BackupReceipt says that a backup was stored and read back.
type BackupReceipt struct {
	// The backup's time, state and keys, as CBOR.
	Receipt []byte `json:"receipt" maxLength:"8192"`
}
