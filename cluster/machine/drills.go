package machine

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// LevelDrills is the feature level from which the cluster keeps track of its safes, its backups and its recovery drills.
const LevelDrills = 7

// RestoreBasis lists the versions of the keys, operators and epoch that restoring a backup depends on. When one
// changes, earlier backups are outdated, and earlier recovery drills no longer count.
type RestoreBasis struct {
	Epoch     uint32   `cbor:"1,keyasint"`
	Keys      []uint32 `cbor:"2,keyasint"` // the versions of the wrapping key that are in use
	Roster    uint32   `cbor:"3,keyasint"` // Roster.Number
	Authority uint32   `cbor:"4,keyasint"` // the version of the root that certifies the nodes
}

// RestoreBasis reads what a backup of this state would depend on.
func (s State) RestoreBasis() (RestoreBasis, error) {
	epoch, errEpoch := s.Epoch()
	keys, errKeys := s.VersionsInUse()
	roster, _, errRoster := s.Roster()
	sets, errSets := s.KeySets()

	basis := RestoreBasis{Epoch: epoch.Number, Keys: keys, Roster: roster.Number, Authority: sets.Trusted()[0].Version}
	return basis, errors.Join(errEpoch, errKeys, errRoster, errSets)
}

// NameChange describes the first difference from an earlier basis, or returns "" if there is none.
func (b RestoreBasis) NameChange(earlier RestoreBasis) string {
	switch {
	case b.Epoch != earlier.Epoch:
		return "the cluster was restored"
	case !slices.Equal(b.Keys, earlier.Keys):
		return "the keys have changed"
	case b.Roster != earlier.Roster:
		return "the operators have changed"
	case b.Authority != earlier.Authority:
		return "the old root has ended"
	}
	return ""
}

// BackupReceipt is an operator's unverified report that a backup was stored and read back.
type BackupReceipt struct {
	Made     account.Time      `cbor:"1,keyasint"`
	State    [sha256.Size]byte `cbor:"2,keyasint"` // of what the members have signed
	Basis    RestoreBasis      `cbor:"3,keyasint"`
	IsOnNode bool              `cbor:"4,keyasint,omitempty"` // the file would be lost with a node
}

func (q *BackupReceipt) describe() string {
	return fmt.Sprintf("made %s, state sha256 %x, epoch %d, versions %v, roster %d, root %d, on a node %t",
		rfc3339(q.Made), q.State, q.Basis.Epoch, q.Basis.Keys, q.Basis.Roster, q.Basis.Authority, q.IsOnNode)
}

// maxBackupVersions bounds the versions of the wrapping key in a receipt.
const maxBackupVersions = 1024

// Validate refuses a receipt that is too long.
func (q *BackupReceipt) Validate() error {
	if len(q.Basis.Keys) > maxBackupVersions {
		return fmt.Errorf("a backup's receipt can list at most %d versions of the wrapping key", maxBackupVersions)
	}
	return nil
}

func (q *BackupReceipt) check(string) error { return q.Validate() }

func (q *BackupReceipt) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "store-backup", detail: q.describe()}, outcome: account.RefusedByPolicy,
	}
	isKnown, errLevel := State{tx}.AtLeast(LevelDrills)
	record, errRecord := State{tx}.DrillRecord()
	basis, errBasis := State{tx}.RestoreBasis()
	if err := errors.Join(errLevel, errRecord, errBasis); err != nil || !isKnown {
		return result, err
	}

	record.keepBetterBackup(*q, basis, now)
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(drillsRecord), Encode(record)) }
	return result, nil
}

// Drill is the result of a recovery drill: a test that a safe (an offline HSM that holds the wrapping keys) can decrypt
// a backup. That safe signs the result. A failure needs only an operator's word, because a safe that can't be opened
// can't sign.
type Drill struct {
	Number   uint32        `cbor:"1,keyasint"` // one more than DrillRecord.Count, so that no result can be sent again
	Safe     []byte        `cbor:"2,keyasint"` // the key with which it signs, PKIX DER
	Versions []uint32      `cbor:"3,keyasint"` // of the wrapping key in the safe
	Backup   BackupReceipt `cbor:"4,keyasint"`

	Seeds      int64  `cbor:"5,keyasint"` // in the backup
	SeedsTried int64  `cbor:"6,keyasint"`
	Problem    string `cbor:"7,keyasint,omitempty"` // empty: it has passed

	Signature []byte `cbor:"8,keyasint"` // over Text
	// IsSafesFault says that the safe, its folder or a secret has failed, so that it would fail with any backup.
	IsSafesFault bool `cbor:"9,keyasint,omitempty"`

	// FolderRoster and FolderEpoch are the numbers of the newest roster and epoch that the safe's folder knows.
	FolderRoster uint32 `cbor:"10,keyasint,omitempty"`
	FolderEpoch  uint32 `cbor:"11,keyasint,omitempty"`

	// LacksRecoveryKeys says that the safe couldn't give the recovery keys that nodes on the image make now.
	LacksRecoveryKeys bool `cbor:"12,keyasint,omitempty"`

	// Source is nil below LevelDrillSources, and in the drills of release 1.11.
	Source *BackupSource `cbor:"13,keyasint,omitempty"`
}

// LevelDrillSources is the feature level from which a drill may have a Source.
const LevelDrillSources = account.LevelSafeDefaults

// BackupSource says where a drill has read its backup.
type BackupSource struct {
	IsScheduled bool   `cbor:"1,keyasint,omitempty"` // a node's schedule has made the file
	Bucket      string `cbor:"2,keyasint,omitempty"` // its name; empty for a folder
}

// line returns the line of a drill's text, which is empty for a nil source.
func (s *BackupSource) line() string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("source: scheduled %t, bucket %s\n", s.IsScheduled, quoteASCII(s.Bucket))
}

// hasPassed reports whether there is a drill that has passed, with a backup from the schedule or not.
func (q *Drill) hasPassed(isScheduled bool) bool {
	return q != nil && q.Problem == "" && q.Source != nil && q.Source.IsScheduled == isScheduled
}

func (q *Drill) hasSafeFailed() bool { return q.Problem != "" && q.IsSafesFault }

// maxDrill bounds an encoded Drill, in bytes.
const maxDrill = 4096

// Text returns the recovery drill's result as the text that the safe signs. The log has it, with the safe's key and its
// signature.
func (q *Drill) Text(cluster string) string {
	result := "passed"
	if q.Problem != "" {
		result = "failed: " + quoteASCII(q.Problem)
	}
	if q.IsSafesFault {
		result += ", whatever the backup"
	}
	if q.LacksRecoveryKeys {
		result += ", but it can't give the nodes' recovery keys"
	}
	return fmt.Sprintf("strongroom drill v1\ncluster: %s\nnumber: %d\nversions in the safe: %v\n"+
		"its folder: roster %d, epoch %d\nbackup: %s\n%sseeds: %d tried of %d\nresult: %s\n",
		cluster, q.Number, q.Versions, q.FolderRoster, q.FolderEpoch, q.Backup.describe(), q.Source.line(),
		q.SeedsTried, q.Seeds, result)
}

// Validate refuses a result that is too long.
func (q *Drill) Validate() error {
	if len(Encode(q)) > maxDrill {
		return fmt.Errorf("a recovery drill's result can have at most %d bytes", maxDrill)
	}
	return nil
}

func (q *Drill) check(string) error { return q.Validate() }

func (q *Drill) decide(tx Tx, now account.Time) (decision, error) {
	result, state := decision{entryDraft: entryDraft{operation: "drill-recovery"}}, State{tx}
	neededLevel := uint32(LevelDrills)
	if q.Source != nil {
		neededLevel = LevelDrillSources
	}
	isKnown, errLevel := state.AtLeast(neededLevel)
	info, _, errInfo := state.Cluster()
	approved, errSafe := state.Safe()
	safes, errSafes := state.SafeStatements()
	record, errRecord := state.DrillRecord()
	basis, errBasis := state.RestoreBasis()
	hasWriterOffNodes, errWriters := state.HasWriterOffNodes()
	if err := errors.Join(errLevel, errInfo, errSafe, errSafes, errRecord, errBasis, errWriters); err != nil {
		return result, err
	}

	isApproved := bytes.Equal(q.Safe, approved)
	isKnownSafe := isApproved || FindStatement(safes, q.Safe) != nil
	isUnsignedFailure := q.Problem != "" && len(q.Signature) == 0
	switch {
	case !isKnown:
		result.outcome = account.RefusedByPolicy
	case !isUnsignedFailure && !(isKnownSafe && Signed(q.Safe, q.Text(info.ID), q.Signature)):
		result.outcome = account.BadSignature
	case q.Number != record.Count+1:
		result.outcome = account.Conflict
	default:
		result.outcome = account.Done
	}
	if result.outcome != account.Done {
		return result, nil
	}

	// An outdated backup, or an outdated second safe, says nothing about a restore of the present cluster.
	isSafeCurrent := isApproved || CheckSafeIsCurrent(q.Versions, basis.Keys) == nil
	isAboutPresent := isSafeCurrent && (q.hasSafeFailed() || basis.NameChange(q.Backup.Basis) == "")

	// A backup by hand says less than one from the backup place, so its drill doesn't replace that proof.
	provesLess := hasWriterOffNodes && q.hasPassed(false) && record.Last.hasPassed(true) &&
		basis.NameChange(record.Last.Backup.Basis) == ""
	if (isUnsignedFailure || isAboutPresent) && !provesLess {
		last := *q
		last.Backup.Basis = basis
		record.Last, record.LastTime = &last, now
		record.HadWriterOffNodes = hasWriterOffNodes
	}
	if isKnownSafe {
		record.recordFault(q, FindStatement(safes, q.Safe), basis.Epoch)
	} else if len(q.Safe) == 0 && q.hasSafeFailed() {
		record.doubtAll(safes)
	}
	if q.Problem == "" {
		record.keepBetterBackup(q.Backup, basis, now)
	}
	record.Count = q.Number

	encode := base64.StdEncoding.EncodeToString
	result.detail = fmt.Sprintf("%s\nsafe: %s\nsignature: %s", q.Text(info.ID), encode(q.Safe), encode(q.Signature))
	result.write = func() { tx.Set([]byte(drillsRecord), Encode(record)) }
	return result, nil
}

// DrillRecord is what the cluster knows about recovery drills (tests that a backup can be decrypted), and about backups
// that operators have stored.
type DrillRecord struct {
	Count    uint32         `cbor:"1,keyasint"`
	Last     *Drill         `cbor:"2,keyasint,omitempty"` // the last one that concerned the cluster as it was then
	LastTime account.Time   `cbor:"3,keyasint,omitempty"`
	Backup   *BackupReceipt `cbor:"4,keyasint,omitempty"`

	FaultySafes []FaultySafe `cbor:"5,keyasint,omitempty"`

	// HadWriterOffNodes is what State.HasWriterOffNodes said at LastTime. It is false below levelReports.
	HadWriterOffNodes bool `cbor:"6,keyasint,omitempty"`
}

// DrillRecord returns what the cluster knows about recovery drills and stored backups. It is the zero value until the
// first drill or backup is reported.
func (s State) DrillRecord() (DrillRecord, error) { return readOrZero[DrillRecord](s, drillsRecord) }

// keepBetterBackup records next as the cluster's backup, unless next is outdated (see RestoreBasis) or worse than the
// recorded one. It prefers a backup that isn't outdated, then one that is stored away from the nodes, and then the
// newer one.
func (r *DrillRecord) keepBetterBackup(next BackupReceipt, present RestoreBasis, now account.Time) {
	next.Made = min(next.Made, now)

	switch old := r.Backup; {
	case present.NameChange(next.Basis) != "":
	case old == nil, present.NameChange(old.Basis) != "":
		r.Backup = &next
	case old.IsOnNode && !next.IsOnNode, old.IsOnNode == next.IsOnNode && next.Made >= old.Made,
		old.IsOnNode == next.IsOnNode && old.Made > now: // the clocks were set back
		r.Backup = &next
	}
}
